package group

import (
	"fmt"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/fsm/image"
)

// State contains the groups and committed offsets of one partition of __consumer_offsets. It implements
// [machine.Machine].
type State struct {
	config *Config
	// metadata is the newest metadata image, or nil before the first one.
	metadata    *image.Image
	leaderEpoch image.LeaderEpoch
	// bytesMax is the largest size of a record, or 0 if there is no limit.
	bytesMax int

	// groups contains the groups that have members, records or offsets.
	groups *machine.Tree[group]
	// members contains the members of the classic groups, by group and member id.
	members *machine.Tree[*member]
	// reserved contains the member ids that classic groups have given to clients, by group and id.
	reserved *machine.Tree[*reservedID]
	// offsets contains the committed offsets by group, topic and partition.
	offsets *machine.Tree[*offset]
	// pending contains the offsets of open transactions, by group, topic, partition and producer. pendingByProducer
	// contains the same offsets, ordered by producer first.
	pending, pendingByProducer *machine.Tree[*pendingOffset]

	consumerTrees

	cleanup cleanup
	// unknownTypes contains the record types that Replay has skipped, in order.
	unknownTypes []int16
}

var _ machine.Machine[*State] = (*State)(nil)

// group is a group of any kind. Its committed offsets are in State.offsets.
type group interface {
	fmt.Stringer
	machine.Item
	groupID() string
	// listing returns what ListGroups reports about the group.
	listing(s *State) listing
	// size returns the number of members.
	size() int
	// isStored reports whether the log has records of the group itself, apart from its offsets.
	isStored() bool
	// tombstones returns the records that delete the group, apart from its offsets.
	tombstones(s *State) []machine.Record
	// checkCommit returns the error for a commit of offsets, or nil.
	checkCommit(s *State, c *commit) *kerr.Error
	// subscription returns the topics that the members may consume.
	subscription(s *State) subscription
	// retainedSince returns the time from which an offset is kept for the retention time. It returns false if offsets of
	// the group do not expire in its state.
	retainedSince(o *offset) (ms int64, ok bool)
}

// subscription contains topics, or all topics if the real ones are not known.
type subscription struct {
	topics map[string]bool
	all    bool
}

func (s subscription) has(topic string) bool { return s.all || s.topics[topic] }

// listing is what ListGroups reports about a group.
type listing struct{ protocolType, state, groupType string }

// offsetKey identifies the committed offset of a group for a partition.
type offsetKey struct {
	group, topic string
	partition    int32
}

// offset is a committed offset.
type offset struct {
	offsetKey
	leaderEpoch int32
	offset      int64
	metadata    string
	// committedMs is the time of the commit. expiresMs is the time at which the offset expires, or -1 if that depends on
	// the retention time.
	committedMs, expiresMs int64
	// topicID is zero if it was not known when the offset was committed.
	topicID image.TopicID
	// recordOffset is the position of the record in the log.
	recordOffset int64
}

// pendingOffset is an offset that was committed in a transaction that is still open.
type pendingOffset struct {
	*offset
	producerID int64
}

// New returns the state of a partition without records.
func New(c Config) *State {
	return &State{
		config:        c.withDefaults(),
		consumerTrees: newConsumerTrees(),
		groups:        machine.NewTree(func(a, b group) bool { return a.groupID() < b.groupID() }),
		members: machine.NewTree(func(a, b *member) bool {
			return a.group < b.group || a.group == b.group && a.id < b.id
		}),
		reserved: machine.NewTree(func(a, b *reservedID) bool {
			return a.group < b.group || a.group == b.group && a.id < b.id
		}),
		offsets: machine.NewTree(func(a, b *offset) bool { return a.compare(&b.offsetKey) < 0 }),
		pending: machine.NewTree(func(a, b *pendingOffset) bool {
			c := a.compare(&b.offsetKey)
			return c < 0 || c == 0 && a.producerID < b.producerID
		}),
		pendingByProducer: machine.NewTree(func(a, b *pendingOffset) bool {
			return a.producerID < b.producerID || a.producerID == b.producerID && a.compare(&b.offsetKey) < 0
		}),
	}
}

// Fork implements [machine.Machine].
func (s *State) Fork() *State {
	f := *s
	f.groups, f.members, f.reserved = s.groups.Clone(), s.members.Clone(), s.reserved.Clone()
	f.offsets, f.pending, f.pendingByProducer = s.offsets.Clone(), s.pending.Clone(), s.pendingByProducer.Clone()
	f.consumerTrees = s.consumerTrees.fork()
	f.unknownTypes = slices.Clip(s.unknownTypes)
	return &f
}

func (k *offsetKey) compare(o *offsetKey) int {
	if c := strings.Compare(k.group, o.group); c != 0 {
		return c
	}
	if c := strings.Compare(k.topic, o.topic); c != 0 {
		return c
	}
	return int(k.partition) - int(o.partition)
}

// groupKey is used to find a group by its id.
type groupKey struct {
	group
	id string
}

func (k groupKey) groupID() string { return k.id }

// find returns a group, or nil.
func (s *State) find(id string) group {
	g, _ := s.groups.Get(groupKey{id: id})
	return g
}

// from returns the items of a tree, starting with the first one that is not less than pivot, as long as while returns
// true.
func from[T machine.Item](t *machine.Tree[T], pivot T, while func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		t.AscendGreaterOrEqual(pivot, func(v T) bool { return while(v) && yield(v) })
	}
}

// offsetsOf returns the committed offsets of a group.
func (s *State) offsetsOf(group string) iter.Seq[*offset] {
	first := &offset{offsetKey: offsetKey{group: group, partition: math.MinInt32}}
	return from(s.offsets, first, func(o *offset) bool { return o.group == group })
}

// pendingOf returns the offsets of a group that were committed in open transactions.
func (s *State) pendingOf(group string) iter.Seq[*pendingOffset] {
	first := &pendingOffset{&offset{offsetKey: offsetKey{group: group, partition: math.MinInt32}}, math.MinInt64}
	return from(s.pending, first, func(o *pendingOffset) bool { return o.group == group })
}

// keysOf returns the partitions for which a group has committed offsets, including those of open transactions.
func (s *State) keysOf(group string) iter.Seq[offsetKey] {
	return func(yield func(offsetKey) bool) {
		for o := range s.offsetsOf(group) {
			if !yield(o.offsetKey) {
				return
			}
		}
		var last *pendingOffset
		for p := range s.pendingOf(group) {
			if (last == nil || last.offsetKey != p.offsetKey) && !s.offsets.Has(p.offset) && !yield(p.offsetKey) {
				return
			}
			last = p
		}
	}
}

// pendingFor returns the offsets for one partition that were committed in open transactions.
func (s *State) pendingFor(k offsetKey) iter.Seq[*pendingOffset] {
	first := &pendingOffset{&offset{offsetKey: k}, math.MinInt64}
	return from(s.pending, first, func(o *pendingOffset) bool { return o.offsetKey == k })
}

// isPending reports whether an open transaction contains an offset for a partition.
func (s *State) isPending(k offsetKey) bool { return !isEmpty(s.pendingFor(k)) }

// hasOffsets reports whether a group has committed offsets, including those of open transactions.
func (s *State) hasOffsets(group string) bool {
	return !isEmpty(s.offsetsOf(group)) || !isEmpty(s.pendingOf(group))
}

func isEmpty[T any](seq iter.Seq[T]) bool {
	for range seq {
		return false
	}
	return true
}
