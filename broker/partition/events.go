package partition

import (
	"time"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Event is an input of [State.Step]. All types of events are in this file.
type Event interface {
	step(f *Facts, s State) (State, Effects)
}

// BecomeLeader contains a partition record that has this broker as the leader. The same record may be applied more than
// once. The log must exist.
type BecomeLeader struct {
	Partition image.Partition
	// MinISR is min.insync.replicas of the topic.
	MinISR int
	// MetadataOffset is the offset of the metadata image from which the record comes.
	MetadataOffset image.MetadataOffset
	// LogEndOffset and HighWatermark are read from the log. HighWatermark is used only if this replica did not lead
	// before.
	LogEndOffset, HighWatermark int64
	// Unsynced is the number of offsets before LogEndOffset that wait for a sync.
	Unsynced int64
	Now      time.Time
}

// BecomeFollower contains a partition record that has another leader or no leader. The same record may be applied more
// than once.
type BecomeFollower struct {
	Partition image.Partition
	// InControlledShutdown is set while this broker is shutting down.
	InControlledShutdown bool
}

// MetadataChanged reports a metadata change that affects the partition, although its partition record is the same. The
// change is in the topic's min.insync.replicas or in the registration of a broker that has a replica.
type MetadataChanged struct {
	// MinISR is min.insync.replicas of the topic.
	MinISR int
	// MetadataOffset is the offset of the metadata image that contains the change.
	MetadataOffset image.MetadataOffset
	Now            time.Time
}

// Deleted reports that this broker no longer hosts the replica: the topic was deleted, the replica was removed from the
// assignment, or its directory failed.
type Deleted struct{}

// LocalAppend reports that the leader's log has grown, or that more of it is synced.
type LocalAppend struct {
	LogEndOffset int64
	// Unsynced is the number of offsets before LogEndOffset that wait for a sync.
	Unsynced int64
	Now      time.Time
}

// FollowerFetched reports a fetch request of a follower. The leader has checked that the logs do not diverge. Each
// request is reported once, even if it then waits for new records.
type FollowerFetched struct {
	Follower image.BrokerID
	// LeaderEpoch and BrokerEpoch are the epochs in the request.
	LeaderEpoch image.LeaderEpoch
	BrokerEpoch image.BrokerEpoch
	// FetchOffset is the end offset of the follower's log, and LogStartOffset is its start offset.
	FetchOffset, LogStartOffset int64
	// CompactedOffset is the offset below which the follower needs no tombstone and no transaction marker.
	CompactedOffset int64
	// LeaderLogEndOffset is the leader's log end offset at the time when the records for the response were read.
	LeaderLogEndOffset int64
	// At is the time at which the request arrived.
	At time.Time
}

// CheckLag makes the leader propose to remove followers from the ISR that have fallen behind. The caller sends it twice
// in each period of replica.lag.time.max.ms.
type CheckLag struct{ Now time.Time }

// AlterPartitionAnswered is the controller's response to an AlterPartition request.
type AlterPartitionAnswered struct {
	Proposal *Proposal
	// Code is the error code of the response, or UNSPECIFIED if the change was accepted. If the request could not be
	// queued and was never sent, Code is OPERATION_NOT_ATTEMPTED.
	Code controllerpb.ErrorCode
	// LeaderEpoch, PartitionEpoch and ISR are the partition's state after an accepted change.
	LeaderEpoch    image.LeaderEpoch
	PartitionEpoch image.PartitionEpoch
	ISR            []image.BrokerID
	// MinISR is the min.insync.replicas value that the controller used for the change, or 0 if it is unknown. The
	// metadata contains the change and this value from MetadataOffset on.
	MinISR         int
	MetadataOffset image.MetadataOffset
	Now            time.Time
}

// Step returns the state after an event, and the effects that the caller must carry out.
func (s State) Step(f Facts, e Event) (State, Effects) { return e.step(&f, s) }
