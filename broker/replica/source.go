package replica

import (
	"time"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Source reads the partitions of this broker for followers.
type Source interface {
	// ReadForReplica reads records from the fetch offset up to the log end. Before that, it checks in this order: the
	// leader epoch, that this broker is the leader, the follower's assignment and broker epoch, that the logs do not
	// diverge, and that the offset is in the log.
	//
	// If all checks succeed and Counts is set, it also records the follower's fetch offset, together with the leader's
	// log end offset at the same moment. It may be called from any goroutine. It blocks only for the disk.
	ReadForReplica(image.PartitionID, FetchRequest) FetchResult
}

// FetchRequest is the part of a follower's fetch request for one partition.
type FetchRequest struct {
	Replica     image.BrokerID
	BrokerEpoch image.BrokerEpoch
	LeaderEpoch image.LeaderEpoch
	// FetchOffset is the log end offset of the follower, and LogStartOffset is its log start offset.
	FetchOffset, LogStartOffset int64
	// CompactedOffset is the offset below which the follower needs no tombstone and no transaction marker.
	CompactedOffset int64
	// LastFetchedEpoch is the leader epoch of the follower's last record, or [partition.NoLeaderEpoch].
	LastFetchedEpoch image.LeaderEpoch
	// BytesMax limits the size of the records. If OneBatch is set, the first batch is returned even if it is larger.
	BytesMax int
	OneBatch bool
	// If Counts is true, the read also records the follower's progress. The field At is the time of the follower's
	// request. Counts is false if the leader reads again for a request that was already recorded.
	Counts bool
	At     time.Time
}

// FetchResult is the result of a follower's fetch request for one partition.
type FetchResult struct {
	// Error is set if the fetch was refused. If the code is OFFSET_OUT_OF_RANGE, LogStartOffset and LogEndOffset are
	// set, too.
	Error *controllerpb.Error
	// HighWatermark is the leader's high watermark at the start of the read.
	HighWatermark                int64
	LogStartOffset, LogEndOffset int64
	// Diverging is set if the logs diverge. It is the epoch end that the follower needs to truncate its log.
	Diverging *partition.EpochEnd
	// Records contains whole batches. The caller must not change the bytes.
	Records []byte
	// Throttled is set if records were left out because of a rate limit. The next sweep reads the partition again.
	Throttled bool
	// Sync is set if the follower must sync the records before it sends its new position (flush.messages=1).
	Sync bool
	// RemovableOffset is the offset below which tombstones and markers may be removed. It must be read after the records.
	RemovableOffset int64
}

// isUrgent reports whether the result contains records, an error or a divergence, and not only new offsets.
func (r *FetchResult) isUrgent() bool {
	return r.Error != nil || r.Diverging != nil || len(r.Records) > 0
}
