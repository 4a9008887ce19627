package replica

import (
	"errors"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
)

var (
	// ErrBadRecords is wrapped by the error of AppendAsFollower if the records are invalid. They are then fetched
	// again.
	ErrBadRecords = errors.New("replica: bad records")
	// ErrOvertaken is wrapped by the error of a change that is outdated, because newer metadata has changed the
	// replica's role or leader epoch. The fetch is about to be removed, so the error is not logged.
	ErrOvertaken = errors.New("replica: replaced by newer metadata")
)

// Replica is the log of a partition that this broker follows. Only one goroutine at a time calls the methods that
// change the log.
//
// If one of these methods returns an error, the broker stops fetching the partition. [ErrBadRecords] is an exception:
// the broker then fetches the same records again.
type Replica interface {
	partition.Epochs
	// Offsets returns log start, high watermark and log end at one point in time.
	Offsets() (start, high, end int64)
	// LatestEpoch returns the newest leader epoch in the log's cache, or false if the cache is empty.
	LatestEpoch() (image.LeaderEpoch, bool)
	// TruncateTo truncates the log at an offset, or at the start of the batch that contains the offset. It also removes
	// every leader epoch that starts there or later. It returns the new log end.
	TruncateTo(offset int64) (end int64, err error)
	// RestartAt removes all records. The next record gets the given offset.
	RestartAt(offset int64) error
	// AppendAsFollower appends whole batches, which the leader has sent in the given leader epoch. They must start at
	// the log end. If the records are invalid, it appends nothing and the error wraps [ErrBadRecords].
	AppendAsFollower(records []byte, epoch image.LeaderEpoch) error
	// FollowHighWatermark applies the leader's high watermark, limited to the range of the log.
	FollowHighWatermark(leader int64)
	// AdvanceLogStart applies the leader's log start. It may remove segments.
	AdvanceLogStart(offset int64) error
	// Throttle counts fetched bytes, and reports whether the next fetch must wait because of a rate limit (KIP-73).
	Throttle(bytes int) bool
}

// Assignment describes from which leader a partition is fetched.
type Assignment struct {
	Partition image.PartitionID
	Replica   Replica
	Leader    image.BrokerID
	// Address is the host:port of the leader's GRPC listener.
	Address string
	// LeaderEpoch is the current leader epoch. Every fetch request contains it, and the leader refuses a request with
	// another epoch.
	LeaderEpoch image.LeaderEpoch
}

// Status is whether a partition is fetched from its leader.
type Status uint8

// The states of fetching a partition.
const (
	// StatusNone means that the partition is not fetched.
	StatusNone Status = iota
	StatusFetching
	// StatusDelayed means that the last attempt has failed or has exceeded a rate limit. The next one follows after a pause.
	StatusDelayed
	// StatusFailed means that fetching has stopped after an error. It starts again only if the partition is added
	// again.
	StatusFailed
)

// String returns the name of the state.
func (s Status) String() string { return [...]string{"none", "fetching", "delayed", "failed"}[s] }
