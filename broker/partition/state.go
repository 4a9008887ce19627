package partition

import (
	"slices"
	"time"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Role is the role of the local replica.
type Role uint8

// The roles of a replica. If the partition has no leader, all its replicas are followers.
const (
	// RoleNone is the role before the first metadata was applied, and after the replica was deleted.
	RoleNone Role = iota
	RoleFollower
	RoleLeader
)

// Values for unknown epochs and offsets.
const (
	// NoLeaderEpoch means that no leader epoch is known, or that a request contains none.
	NoLeaderEpoch image.LeaderEpoch = -1
	// UnknownOffset means that no offset is known.
	UnknownOffset int64 = -1
)

// State is the state of one replica of a partition. [State.Step] returns a new State and never changes the old one, not
// even the content of its slices. Offsets are offsets in the partition's log.
type State struct {
	Role Role
	// Leader is [image.NoBroker] if the partition has no leader.
	Leader         image.BrokerID
	LeaderEpoch    image.LeaderEpoch
	PartitionEpoch image.PartitionEpoch
	// Replicas, AddingReplicas and RemovingReplicas are the partition's assignment in the metadata.
	Replicas, AddingReplicas, RemovingReplicas []image.BrokerID
	// MinISR is the topic's min.insync.replicas in the broker's metadata. MetadataOffset is the offset of this
	// metadata. Both fields are set only on the leader.
	MinISR         int
	MetadataOffset image.MetadataOffset
	// Answered is set if the controller has already used a higher min.insync.replicas value than MinISR. The value
	// comes from a response to an AlterPartition request. See [State.EffectiveMinISR].
	Answered AnsweredMinISR
	// EpochStartOffset is the log end offset at the time when this replica became the leader in LeaderEpoch. On a
	// follower it is [UnknownOffset].
	EpochStartOffset int64
	// LogEndOffset and HighWatermark are set only on the leader. On a follower, only the log contains them.
	LogEndOffset, HighWatermark int64
	// Unsynced is the number of offsets before LogEndOffset that wait for a sync on the leader (flush.messages). The high
	// watermark does not advance into them.
	Unsynced int64
	ISR      ISR
	// Followers are the other replicas in the order of Replicas. The list is empty if this replica is a follower.
	Followers []Follower
	// Proposals is the number of AlterPartition requests that this replica has created. The last request has this value
	// in the field Proposal.Number.
	Proposals uint64
}

// AnsweredMinISR is the min.insync.replicas value that the controller used for an ISR change, with the metadata offset
// of the change. When the broker's metadata has reached this offset, State.Answered is reset to the zero value.
type AnsweredMinISR struct {
	MinISR         int
	MetadataOffset image.MetadataOffset
}

// New returns the state of a replica before the first metadata was applied. Every partition record is newer than this
// state.
func New() State {
	return State{Leader: image.NoBroker, LeaderEpoch: NoLeaderEpoch, EpochStartOffset: UnknownOffset}
}

// ISR is the committed ISR and at most one pending change (Kafka: PartitionState).
type ISR struct {
	// Committed is the ISR in the newest partition record that this replica knows. It is empty on a follower.
	Committed []image.BrokerID
	// Maximal contains all replicas that may be in the controller's ISR. It is Committed and the replica that a pending
	// AlterPartition request adds. A replica that a pending request removes stays in Maximal, because it can be elected
	// until the controller has committed the change.
	Maximal []image.BrokerID
	// Pending is the AlterPartition request whose result is not known yet, or nil.
	Pending *Proposal
}

// committed returns an ISR without a pending change.
func committed(isr []image.BrokerID) ISR { return ISR{Committed: isr, Maximal: isr} }

// Kind is the kind of an ISR change: a replica joins the ISR, or replicas leave it.
type Kind uint8

// The kinds of ISR changes.
const (
	Expand Kind = iota + 1
	Shrink
)

// Reason returns the reason that the controller writes to the metadata log for this kind of ISR change.
func (k Kind) Reason() metadatapb.ChangeReason {
	if k == Expand {
		return metadatapb.ChangeReason_CHANGE_REASON_CAUGHT_UP
	}
	return metadatapb.ChangeReason_CHANGE_REASON_LAG
}

// Member is a broker in a proposed ISR.
type Member struct {
	ID image.BrokerID
	// Epoch is the broker epoch of the member's last fetch (KIP-903), or [image.NoBrokerEpoch] for a committed member
	// that has not fetched in this leader epoch.
	Epoch image.BrokerEpoch
}

// Proposal is the part of an AlterPartition request for one partition: the ISR change that the leader proposes to the
// controller. For a leader that was elected uncleanly, the proposal also reports that the leader has recovered. A
// Proposal is never changed after its creation.
type Proposal struct {
	// Number distinguishes AlterPartition requests of one replica that are otherwise equal.
	Number         uint64
	Kind           Kind
	LeaderEpoch    image.LeaderEpoch
	PartitionEpoch image.PartitionEpoch
	ISR            []Member
	// Changed contains the replicas that the proposal adds to the ISR or removes from it.
	Changed []image.BrokerID
}

// Equal reports whether p and q are the same proposal, with the same number and the same epochs.
func (p *Proposal) Equal(q *Proposal) bool {
	return p.Number == q.Number && p.Kind == q.Kind && p.LeaderEpoch == q.LeaderEpoch &&
		p.PartitionEpoch == q.PartitionEpoch && slices.Equal(p.ISR, q.ISR) && slices.Equal(p.Changed, q.Changed)
}

// Follower is what the leader knows about another replica.
type Follower struct {
	ID image.BrokerID
	// LogEndOffset is the offset of the follower's last fetch, and LogStartOffset is the start of its log. Both are
	// [UnknownOffset] until the follower has fetched in this leader epoch.
	LogEndOffset, LogStartOffset int64
	// CompactedOffset is the progress of compaction in the follower's last fetch, or 0. See [Removal].
	CompactedOffset int64
	// LastCaughtUp is the last time at which the follower had all records of the leader. It is zero if there was none.
	LastCaughtUp time.Time
	// LastFetch describes the last fetch. It is always replaced as a whole, so that offset and broker epoch always
	// belong to the same fetch.
	LastFetch LastFetch
	// refused is the broker registration of this follower at the time when the controller refused to add it to the ISR,
	// or nil. See [Follower.canJoin].
	refused *registration
}

// LastFetch describes the last fetch of a follower.
type LastFetch struct {
	// At is the time of the request. It is zero if the follower has not fetched in this leader epoch.
	At time.Time
	// LeaderLogEndOffset is the highest log end offset that the leader had at any fetch of the follower.
	LeaderLogEndOffset int64
	// BrokerEpoch is the broker epoch in the request, or [image.NoBrokerEpoch].
	BrokerEpoch image.BrokerEpoch
}

func newFollower(id image.BrokerID) Follower {
	return Follower{
		ID: id, LogEndOffset: UnknownOffset, LogStartOffset: UnknownOffset,
		LastFetch: LastFetch{BrokerEpoch: image.NoBrokerEpoch},
	}
}

// registration contains the fields of a broker's registration that decide whether the broker may join an ISR.
type registration struct {
	epoch                        image.BrokerEpoch
	fenced, inControlledShutdown bool
	sinceMs                      int64
}

func registrationOf(b image.Broker) registration {
	return registration{b.Epoch, b.Fenced, b.InControlledShutdown, b.StateSinceMs}
}

// Brokers provides the registrations of brokers. [image.Image] implements it. The registrations must not change during
// a call of [State.Step].
type Brokers interface {
	Broker(image.BrokerID) (image.Broker, bool)
}

// Facts are the inputs of [State.Step] that do not belong to the replica's state or the event.
type Facts struct {
	// Self is the id of this broker, and SelfEpoch is its current broker epoch.
	Self      image.BrokerID
	SelfEpoch image.BrokerEpoch
	// LagTimeMax is replica.lag.time.max.ms.
	LagTimeMax time.Duration
	// Brokers contains the broker registrations in the newest metadata.
	Brokers Brokers
}

// follower returns the index of a broker in s.Followers, or -1.
func (s *State) follower(id image.BrokerID) int {
	return slices.IndexFunc(s.Followers, func(f Follower) bool { return f.ID == id })
}

// EffectiveMinISR returns the topic's min.insync.replicas, but at most the number of replicas.
//
// If the value was raised, the controller's response to an AlterPartition request can arrive before the metadata with
// the new value. The controller has already used the new value to decide which replicas can be elected. So the leader
// uses it as soon as it has received the response.
func (s *State) EffectiveMinISR() int { return min(max(s.MinISR, s.Answered.MinISR), len(s.Replicas)) }

// learnMinISR applies min.insync.replicas from the metadata image with the given offset.
func (s *State) learnMinISR(minISR int, offset image.MetadataOffset) {
	s.MinISR, s.MetadataOffset = minISR, offset
	if offset >= s.Answered.MetadataOffset {
		s.Answered = AnsweredMinISR{}
	}
}

// applyAnswered applies min.insync.replicas from the controller's response to an AlterPartition request, if the
// response is newer than the broker's metadata and the value is higher.
func (s *State) applyAnswered(minISR int, offset image.MetadataOffset) {
	if offset > s.MetadataOffset && minISR > s.MinISR {
		s.Answered = AnsweredMinISR{minISR, offset}
	}
}

// IsUnderMinISR reports whether this replica is the leader and the committed ISR is smaller than the effective min ISR.
func (s *State) IsUnderMinISR() bool {
	return s.Role == RoleLeader && len(s.ISR.Committed) < s.EffectiveMinISR()
}

// IsAtMinISR reports whether this replica is the leader and the committed ISR is exactly as large as the effective min
// ISR.
func (s *State) IsAtMinISR() bool {
	return s.Role == RoleLeader && len(s.ISR.Committed) == s.EffectiveMinISR()
}

// IsUnderReplicated reports whether this replica is the leader and a replica is missing in the committed ISR. Replicas
// that are still being added to the assignment do not count.
func (s *State) IsUnderReplicated() bool {
	return s.Role == RoleLeader && !image.ContainsAll(s.ISR.Committed, image.Without(s.Replicas, s.AddingReplicas...))
}
