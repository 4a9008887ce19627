package history

import (
	"bytes"
	"slices"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Tracker reads the entries of the log in order and derives the history of one partition from them.
type Tracker struct {
	topic     image.TopicID
	partition int32
	now       fields
	existence existence
	// changes and elections count the changes of the partition and of its leader since the last gap. touched contains
	// the fields that were set since then.
	changes, elections int64
	touched            [fieldCount]bool
	created            bool
	// cluster contains the states of brokers and replicas. It is nil if they are unknown, because entries are missing.
	cluster *clusterState
}

// existence is whether the partition exists at the current position. It may be unknown.
type existence int

const (
	existenceUnknown existence = iota
	existenceYes
	existenceNo
)

// NewTracker returns a Tracker that must receive all entries from the beginning of the log.
func NewTracker(topic image.TopicID, partition int32) *Tracker {
	return &Tracker{topic: topic, partition: partition, existence: existenceNo, cluster: &clusterState{topic: topic, im: image.Empty()}}
}

// NewTrackerBehind returns a Tracker that must receive all entries after a gap in the log. It may be used only if the
// partition was created after this gap.
func NewTrackerBehind(topic image.TopicID, partition int32) *Tracker {
	return &Tracker{topic: topic, partition: partition, existence: existenceNo}
}

// Gap must be called when entries are missing. It forgets everything that these entries may have changed.
func (t *Tracker) Gap() {
	*t = Tracker{topic: t.topic, partition: t.partition}
}

// Created reports whether the partition was created after the last gap.
func (t *Tracker) Created() bool { return t.created }

// Seed returns a new Tracker that starts after the last gap, which is a range of missing log entries. The new Tracker
// needs the state of the partition at this point, but the missing entries may have changed it. Seed therefore
// calculates this state backwards from end, the state after the last entry.
//
// The caller reads the entries after the gap twice. It first passes them all to t, then calls Seed, and then passes
// them all to the new Tracker. The partition must have existed before these entries.
//
// If none of the entries has set a field, the field had the same value at the gap as in end. Otherwise its value at the
// gap is unknown. The epochs are always known: each change increases an epoch by one, and t has counted the changes.
func (t *Tracker) Seed(end image.Partition) *Tracker {
	seeded := &Tracker{topic: t.topic, partition: t.partition, existence: existenceYes, now: fieldsOf(end)}
	for i := range seeded.now {
		if t.touched[i] {
			seeded.now[i] = nil
		}
	}
	seeded.now[fieldLeaderEpoch] = number(int64(end.LeaderEpoch) - t.elections)
	seeded.now[fieldPartitionEpoch] = number(int64(end.PartitionEpoch) - t.changes)
	return seeded
}

// Entry calls take with an event for each record of the entry that concerns the partition or its replicas.
func (t *Tracker) Entry(e *fsm.Entry, take func(*controllerpb.PartitionEvent) error) error {
	if !bytes.Contains(e.Bytes, t.topic[:]) && (t.cluster == nil || !namesBroker(e)) {
		return nil
	}
	entry, err := record.DecodeEntry(e.Bytes)
	if err != nil {
		return err
	}
	offset := e.BaseOffset
	for _, d := range entry.GetDecisions() {
		for _, r := range d.GetRecords() {
			event := t.record(r)
			event = t.addStates(offset, r, event)
			if event != nil {
				event.MetadataOffset, event.TimeMs, event.ControllerEpoch = int64(offset), e.TimeMs, e.Term
				event.Cause = d.GetCause()
				event.Text = CauseText(event, fencedBy(d), t.now[fieldRemovingReplicas].GetIds().GetIds())
				if err := take(event); err != nil {
					return err
				}
			}
			offset++
		}
	}
	return nil
}

// fencedBy returns the brokers that a decision fences.
func fencedBy(d *metadatapb.Decision) (ids []int32) {
	for _, r := range d.GetRecords() {
		if c := r.GetBrokerRegistrationChange(); c.GetFenced() {
			ids = append(ids, c.GetBrokerId())
		}
	}
	return ids
}

// record applies a record and returns its event. It returns nil if the record does not concern the partition.
func (t *Tracker) record(r *metadatapb.Record) *controllerpb.PartitionEvent {
	switch k := r.GetKind().(type) {
	case *metadatapb.Record_Partition:
		if t.is(k.Partition.GetTopicId(), k.Partition.GetPartition()) {
			return t.create(k.Partition)
		}
	case *metadatapb.Record_PartitionChange:
		if t.is(k.PartitionChange.GetTopicId(), k.PartitionChange.GetPartition()) {
			return t.change(k.PartitionChange)
		}
	case *metadatapb.Record_ReplicaDamage:
		if t.is(k.ReplicaDamage.GetTopicId(), k.ReplicaDamage.GetPartition()) {
			return damageEvent(k.ReplicaDamage)
		}
	case *metadatapb.Record_Loss:
		if t.is(k.Loss.GetTopicId(), k.Loss.GetPartition()) {
			return lossEvent(k.Loss)
		}
	case *metadatapb.Record_LossesConfirmed:
		if t.is(k.LossesConfirmed.GetTopicId(), k.LossesConfirmed.GetPartition()) {
			return lossEvent(nil)
		}
	case *metadatapb.Record_RemoveTopic:
		if t.existence != existenceNo && bytes.Equal(k.RemoveTopic.GetTopicId(), t.topic[:]) {
			return t.remove()
		}
	case *metadatapb.Record_ReplicasDeleted:
		if t.holds(k.ReplicasDeleted.GetBrokerId()) && slices.ContainsFunc(k.ReplicasDeleted.GetTopicIds(), func(id []byte) bool { return bytes.Equal(id, t.topic[:]) }) {
			return &controllerpb.PartitionEvent{Kind: controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_DELETED, Changes: brokerOf(k.ReplicasDeleted.GetBrokerId())}
		}
	case *metadatapb.Record_ReplicaDeletionFailed:
		f := k.ReplicaDeletionFailed
		if t.holds(f.GetBrokerId()) && bytes.Equal(f.GetTopicId(), t.topic[:]) {
			return &controllerpb.PartitionEvent{
				Kind:    controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_DELETION_FAILED,
				Changes: append(brokerOf(f.GetBrokerId()), &controllerpb.FieldChange{Field: "failure", New: text(f.GetFailure())}),
			}
		}
	}
	return nil
}

func brokerOf(id int32) []*controllerpb.FieldChange {
	return []*controllerpb.FieldChange{{Field: "broker", New: number(int64(id))}}
}

func (t *Tracker) is(topic []byte, partition int32) bool {
	return partition == t.partition && bytes.Equal(topic, t.topic[:])
}

// holds reports whether the broker is a replica of the partition. It also returns true if the replicas are unknown.
func (t *Tracker) holds(broker int32) bool {
	v := t.now[fieldReplicas]
	return v == nil && t.existence != existenceNo || slices.Contains(v.GetIds().GetIds(), broker)
}

func (t *Tracker) create(r *metadatapb.Partition) *controllerpb.PartitionEvent {
	event := &controllerpb.PartitionEvent{
		Kind: controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_CREATED, Reason: metadatapb.ChangeReason_CHANGE_REASON_CREATED,
		States: []string{image.PartitionNonExistent.String(), image.PartitionNew.String()},
	}
	t.now, t.existence, t.created = fieldsOfRecord(r), existenceYes, true
	t.changes, t.elections, t.touched = 0, 0, [fieldCount]bool{}
	for i, v := range t.now {
		if ids, isList := v.GetKind().(*controllerpb.HistoryValue_Ids); isList && len(ids.Ids.GetIds()) == 0 {
			continue
		}
		if field(i) == fieldRecovery && v.GetText() == recovered {
			continue // every new partition has these values
		}
		event.Changes = append(event.Changes, &controllerpb.FieldChange{Field: fieldNames[i], New: v})
	}
	event.States = append(event.States, t.state())
	return event
}

func (t *Tracker) change(r *metadatapb.PartitionChange) *controllerpb.PartitionEvent {
	event := &controllerpb.PartitionEvent{Kind: controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_CHANGED, Reason: r.GetReason()}
	before := t.state()
	next := t.now
	next.merge(r)
	t.changes++
	if r.GetLeader() != nil {
		t.elections++
	}
	for i := range next {
		set := setBy(r, field(i))
		t.touched[i] = t.touched[i] || set
		if set && !equalValue(t.now[i], next[i]) && (next[i] != nil || t.now[i] != nil) {
			event.Changes = append(event.Changes, &controllerpb.FieldChange{Field: fieldNames[i], Old: t.now[i], New: next[i]})
		}
	}
	t.now, t.existence = next, existenceYes
	if after := t.state(); after != before {
		event.States = knownStates(before, after)
	}
	return event
}

func (t *Tracker) remove() *controllerpb.PartitionEvent {
	event := &controllerpb.PartitionEvent{Kind: controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REMOVED}
	event.States = knownStates(t.state(), image.PartitionOffline.String()) // it becomes NonExistent when its data is removed
	t.existence = existenceNo
	return event
}

// state returns the state of the partition, or "" if it is unknown.
func (t *Tracker) state() string {
	leader := t.now[fieldLeader]
	switch {
	case t.existence == existenceNo:
		return image.PartitionNonExistent.String()
	case leader == nil:
		return ""
	case leader.GetNumber() < 0:
		return image.PartitionOffline.String()
	}
	return image.PartitionOnline.String()
}

// knownStates removes unknown and repeated states.
func knownStates(states ...string) []string {
	return slices.Compact(slices.DeleteFunc(states, func(s string) bool { return s == "" }))
}
