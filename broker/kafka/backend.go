package kafka

import (
	"context"
	"net"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Backend contains the parts of the broker that the Kafka listener uses. All their methods may be called from any
// goroutine.
type Backend struct {
	Metadata Metadata
	// Settings returns the values of the node's configuration file. It may be nil.
	Settings    settings.Lookup
	Partitions  Partitions
	LogDir      LogDir
	Admin       Admin
	ProducerIDs ProducerIDs
	// Groups coordinates consumer groups.
	Groups Groups
	// Transactions may be nil. Then transactional producers are refused.
	Transactions Transactions
	// Controller is nil on a broker.
	Controller *Controller
}

// Coordinator passes requests to the coordinators on this broker. Each partition of an internal topic has one.
type Coordinator interface {
	// Call passes a request to the coordinator of a partition. It calls reply once, with a [kmsg.Response] for a
	// [kmsg.Request], or with a [kerr.Error]. This may take minutes. The request must not be changed any more.
	Call(partition int32, c machine.Call, reply func(response any, err error))
	// Led returns the partitions whose coordinators are on this broker.
	Led() []int32
}

// Groups passes requests to the group coordinators on this broker.
type Groups interface {
	Coordinator
	// WriteMarker ends a producer's transaction in a partition of __consumer_offsets. It calls reply once, with nil when
	// the marker is replicated.
	WriteMarker(partition int32, m log.Marker, reply func(error))
}

// Metadata provides the cluster metadata that this broker has applied.
type Metadata interface {
	// Image returns the newest image that this broker has applied. It does not block.
	Image() *image.Image
	BrokerID() image.BrokerID
	// ClusterID is never empty, because a null cluster id crashes a client.
	ClusterID() string
}

// Partitions finds the replicas that this broker hosts.
type Partitions interface {
	// Lookup returns the hosted replica. Its error is or wraps a [kerr.Error]: NOT_LEADER_OR_FOLLOWER if the partition
	// exists and is not hosted here, KAFKA_STORAGE_ERROR if its log is offline.
	Lookup(id image.PartitionID) (Partition, error)
	// SaveLogStarts writes the log start offsets of all logs to the disk. It must be called after DeleteRecords, before
	// the client gets its answer.
	SaveLogStarts() error
}

// Partition is a replica that this broker hosts. Every error of its methods is or wraps a [kerr.Error], whose code is
// sent to the client.
//
// The implementation must call [Server.Notify] after each change that may complete a waiting request: a change of the
// high watermark, the low watermark, the last stable offset, the leader epoch or the role, a truncation of the log, a
// failure of its directory, or the removal of the replica.
type Partition interface {
	// CanAppend does the checks that do not need the records, before they are decompressed. Errors:
	// NOT_LEADER_OR_FOLLOWER, and with requiredAcks -1 also NOT_ENOUGH_REPLICAS if the committed ISR is smaller than
	// min.insync.replicas.
	CanAppend(requiredAcks int16) error
	// AppendAsLeader appends a client's records, which must be exactly one batch. It checks the batch and the
	// producer's epoch and sequence, and repeats the checks of CanAppend. It writes the offset and the leader epoch
	// into records, and does not keep the slice. For a batch that the producer has already sent, it returns the offsets
	// of the first append.
	AppendAsLeader(records []byte, requiredAcks int16) (AppendResult, error)
	// VerifyTransaction must be called before the transaction coordinator is asked whether a producer's transaction
	// includes this partition. needed is false if the coordinator does not have to be asked, because the producer has an
	// open transaction in this partition.
	VerifyTransaction(producerID int64, epoch int16) (v Verification, needed bool)
	// AppendTransactional is like AppendAsLeader for a transactional batch. v is the result of VerifyTransaction, and the
	// coordinator has confirmed the transaction if this was needed. If the transaction has ended since then, the error is
	// NOT_ENOUGH_REPLICAS, after which clients repeat the request.
	AppendTransactional(records []byte, requiredAcks int16, v Verification) (AppendResult, error)
	// AppendMarker appends the end of a transaction, under the rules for acks=-1. epoch is the expected leader epoch, or
	// partition.NoLeaderEpoch.
	AppendMarker(m log.Marker, epoch image.LeaderEpoch) (AppendResult, error)
	// IsReplicated reports whether an append with acks=-1 is complete, which means that the high watermark has reached
	// offset. The offset is the last appended one + 1, and epoch is the leader epoch of the append. An error means that
	// the append has failed:
	//   - NOT_LEADER_OR_FOLLOWER: this replica has not been the leader without interruption since that epoch.
	//   - NOT_ENOUGH_REPLICAS_AFTER_APPEND: the high watermark has reached the offset, but the ISR, including members
	//     that are being added, is smaller than min.insync.replicas.
	IsReplicated(offset int64, epoch image.LeaderEpoch) (bool, error)

	// Read checks the leader epoch and the leadership, and returns whole batches. The first batch is the one that
	// contains r.Offset.
	Read(r ReadRequest) (ReadResult, error)
	// Readable returns how many bytes Read would return, at most r.BytesMax, without reading them. It does the same
	// checks as Read. The result may be an estimate. It is 0 only if Read would return neither records nor a
	// divergence. If further records cannot make the result of Read larger, it is r.BytesMax, and at least 1.
	Readable(r ReadRequest) (int, error)
	// ListOffset returns the offset for a timestamp in milliseconds, or for one of the special timestamps.
	ListOffset(r ListOffsetRequest) (TimestampedOffset, error)
	// EpochEnd returns the largest leader epoch in the log that is not above epoch, and the end offset of that epoch.
	// Both are -1 if there is none. current is the leader epoch that the client knows.
	EpochEnd(current, epoch image.LeaderEpoch) (partition.EpochEnd, error)
	// DeleteRecords deletes the records below offset on the leader. The offset -1 means the high watermark. It returns
	// the offset that the low watermark reaches when all in-sync replicas have deleted the records. Errors:
	// NOT_LEADER_OR_FOLLOWER, and OFFSET_OUT_OF_RANGE for an offset above the high watermark.
	DeleteRecords(offset int64) (int64, error)
	// LowWatermark returns the smallest log start offset of the in-sync replicas. On a replica that is not the leader,
	// the error is NOT_LEADER_OR_FOLLOWER.
	LowWatermark() (int64, error)
	// Producers returns the producers whose state is in the log of the leader. It returns NOT_LEADER_OR_FOLLOWER on other replicas.
	Producers() ([]ActiveProducer, error)
	// Size returns the size of the log in bytes. lag is the number of offsets by which the log ends below its high
	// watermark, or 0.
	Size() (bytes, lag int64)
}

// Verification identifies one verification of a producer's transaction in a partition.
type Verification struct {
	Number uint64
	// NewEpoch is set if each transaction of the producer has a new epoch (KIP-890).
	NewEpoch bool
}

// AppendResult is the result of appending one batch.
type AppendResult struct {
	// FirstOffset and LastOffset are the offsets of the batch's records.
	FirstOffset, LastOffset int64
	LogStartOffset          int64
	// LogAppendTimeMs is the timestamp that the broker set, or -1 if the topic does not use LogAppendTime.
	LogAppendTimeMs int64
	// LeaderEpoch is the leader epoch that was written into the batch.
	LeaderEpoch image.LeaderEpoch
}

// Isolation selects the upper bound of a read, as a consumer's isolation.level does.
type Isolation int8

// ReadUncommitted reads up to the high watermark, and ReadCommitted up to the last stable offset.
const (
	ReadUncommitted Isolation = 0
	ReadCommitted   Isolation = 1
)

// ReadRequest specifies which records of a partition to read.
type ReadRequest struct {
	Offset int64
	// CurrentLeaderEpoch is the leader epoch that the client knows, or partition.NoLeaderEpoch. If it is older than the
	// partition's leader epoch, the error is FENCED_LEADER_EPOCH. If it is newer, the error is UNKNOWN_LEADER_EPOCH
	// (KIP-320).
	CurrentLeaderEpoch image.LeaderEpoch
	// LastFetchedEpoch is the leader epoch of the last record before Offset that the client has, or
	// partition.NoLeaderEpoch. The leader compares it with its own log to detect a divergence.
	LastFetchedEpoch image.LeaderEpoch
	Isolation        Isolation
	// LeaderOnly makes the read fail on a replica that is not the leader.
	LeaderOnly bool
	BytesMax   int
	// OneBatch requests at least one batch, even if the batch is larger than BytesMax.
	OneBatch bool
}

// ReadResult is the result of a read. It contains no records if the requested offset is between the upper bound of the
// read (see Isolation) and the end of the log. An offset outside the log causes the error OFFSET_OUT_OF_RANGE.
type ReadResult struct {
	// Records are whole batches below the upper bound of the read, or nil. The caller must release them.
	Records          Records
	HighWatermark    int64
	LastStableOffset int64
	LogStartOffset   int64
	// Aborted contains the aborted transactions that overlap Records, for a read with ReadCommitted. The consumer ignores
	// the records of each of these producers from the first offset up to the abort marker.
	Aborted []AbortedTransaction
	// Diverging is not nil if the client's log has diverged from this replica's log. It contains the epoch and end
	// offset that the client needs to truncate its log (KIP-595). Records is nil then.
	Diverging *partition.EpochEnd
}

// AbortedTransaction is an aborted transaction of a producer in one partition.
type AbortedTransaction struct {
	ProducerID  int64
	FirstOffset int64
}

// Records are record batches that are still in the file of a log. Only one goroutine may use them.
type Records interface {
	// Len returns the number of bytes, which is not 0.
	Len() int
	// ReadAt fills p with the bytes that start at off.
	ReadAt(p []byte, off int64) (int, error)
	// SendTo writes between 1 and max bytes, starting at off, to a connection. It returns the number of written bytes.
	SendTo(c net.Conn, off, max int) (int, error)
	// Err returns the reason why the records can no longer be read, for example a truncation of the log. It returns nil
	// while they can be read.
	Err() error
	// Release must be called once, when the records are no longer used.
	Release()
}

// Special timestamps of ListOffset. They have the same numbers as in the Kafka protocol.
const (
	LatestTimestamp   int64 = -1
	EarliestTimestamp int64 = -2
	MaxTimestamp      int64 = -3
)

// ListOffsetRequest requests the offset for a timestamp from the leader of a partition.
//
// After an election, the high watermark may still be below the first offset of the new leader epoch. Until it has
// reached this offset, LatestTimestamp causes the error OFFSET_NOT_AVAILABLE. The same applies to a search by timestamp
// that finds no record below the high watermark (KIP-207).
type ListOffsetRequest struct {
	Timestamp          int64
	CurrentLeaderEpoch image.LeaderEpoch
	Isolation          Isolation
}

// TimestampedOffset is the first offset whose timestamp is at least the requested one. All fields are -1 if there is no
// such offset. For LatestTimestamp and EarliestTimestamp, TimestampMs is -1.
type TimestampedOffset struct {
	Offset      int64
	TimestampMs int64
	LeaderEpoch image.LeaderEpoch
}

// Admin forwards changes to the active controller. The context has the client's deadline.
//
// A [controllerpb.RefusedError] or a [kerr.Error] means that nothing was changed, unless its code is NOT_CONTROLLER or
// it wraps [client.ErrOutcomeUnknown]. In these two cases, and after any other error, it is unknown whether the change
// was made. A request may be repeated only with the same request id.
type Admin interface {
	CreateTopics(ctx context.Context, c security.Caller, req *controllerpb.CreateTopicsRequest) (*controllerpb.CreateTopicsResponse, error)
	DeleteTopics(ctx context.Context, c security.Caller, req *controllerpb.DeleteTopicsRequest) (*controllerpb.DeleteTopicsResponse, error)
	CreatePartitions(ctx context.Context, c security.Caller, req *controllerpb.CreatePartitionsRequest) (*controllerpb.CreatePartitionsResponse, error)
	AlterConfigs(ctx context.Context, c security.Caller, req *controllerpb.AlterConfigsRequest) (*controllerpb.AlterConfigsResponse, error)
	ElectLeaders(ctx context.Context, c security.Caller, req *controllerpb.ElectLeadersRequest) (*controllerpb.ElectLeadersResponse, error)
	AlterPartitionReassignments(ctx context.Context, c security.Caller, req *controllerpb.AlterPartitionReassignmentsRequest) (*controllerpb.AlterPartitionReassignmentsResponse, error)
	UnregisterBroker(ctx context.Context, c security.Caller, req *controllerpb.UnregisterBrokerRequest) (*controllerpb.UnregisterBrokerResponse, error)
	UpdateFeatures(ctx context.Context, c security.Caller, req *controllerpb.UpdateFeaturesRequest) (*controllerpb.UpdateFeaturesResponse, error)
	CreateAcls(ctx context.Context, c security.Caller, req *controllerpb.CreateAclsRequest) (*controllerpb.CreateAclsResponse, error)
	DeleteAcls(ctx context.Context, c security.Caller, req *controllerpb.DeleteAclsRequest) (*controllerpb.DeleteAclsResponse, error)
	AlterUserScramCredentials(ctx context.Context, c security.Caller, req *controllerpb.AlterUserScramCredentialsRequest) (*controllerpb.AlterUserScramCredentialsResponse, error)
	AlterClientQuotas(ctx context.Context, c security.Caller, req *controllerpb.AlterClientQuotasRequest) (*controllerpb.AlterClientQuotasResponse, error)
	// DescribeQuorum requests the quorum from the active controller, and the state of each other controller from that
	// controller.
	DescribeQuorum(ctx context.Context) (Quorum, error)
	// WaitApplied waits until this broker has applied the metadata up to an offset.
	WaitApplied(ctx context.Context, offset image.MetadataOffset) error
	// WaitEveryBroker waits until all given brokers have applied the metadata up to an offset, or until the context
	// ends.
	WaitEveryBroker(ctx context.Context, offset image.MetadataOffset, brokers []image.BrokerID) error
}

// Quorum is the state of the controllers.
type Quorum struct {
	// Leader is the active controller, and ControllerEpoch is its Raft term.
	Leader          image.BrokerID
	ControllerEpoch image.ControllerEpoch
	// MetadataOffset is the offset of the last committed record, or -1.
	MetadataOffset image.MetadataOffset
	Voters         []QuorumReplica
	// Observers are the nodes without a vote that follow the metadata log: brokers, and controllers that are not
	// voters.
	Observers []QuorumReplica
}

// QuorumReplica is a node that follows the metadata log.
type QuorumReplica struct {
	ID          image.BrokerID
	DirectoryID image.UUID
	// MetadataOffset is the last metadata offset that the node has reported as applied, or NoOffset if the node does
	// not answer.
	MetadataOffset image.MetadataOffset
	// LastAnswerMs is the time of the node's last answer, in milliseconds since 1970, or -1 if the node does not
	// answer.
	LastAnswerMs int64
}

// ProducerIDs returns producer ids that are unique in the cluster. If it fails, the client receives
// COORDINATOR_LOAD_IN_PROGRESS and repeats its request.
type ProducerIDs interface {
	Next(ctx context.Context) (int64, error)
}
