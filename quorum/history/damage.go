package history

import (
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// damageEvent returns the event of a record that changes the known damage of a replica.
func damageEvent(r *metadatapb.ReplicaDamage) *controllerpb.PartitionEvent {
	event := &controllerpb.PartitionEvent{Kind: controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_DAMAGE, Changes: brokerOf(r.GetBrokerId())}
	d, _ := image.DamageFrom(r) // the record was applied, so it is valid
	for _, f := range []struct {
		name    string
		offsets image.OffsetRanges
	}{{"damagedOffsets", d.Damaged}, {"lostOffsets", d.Lost}, {"skippedOffsets", d.Skipped}} {
		if len(f.offsets) > 0 {
			event.Changes = append(event.Changes, &controllerpb.FieldChange{Field: f.name, New: text(f.offsets.String())})
		}
	}
	return event
}

// damage explains an event of [damageEvent].
func (s sentence) damage() string {
	switch {
	case s.e.GetCause().GetName() == "SkipLostOffsets":
		return s.operator() + " gave up the lost offsets"
	case s.new("damagedOffsets") == nil:
		return s.about(" has no damage any more")
	case s.new("lostOffsets") != nil:
		return s.about(" found no good copy of damaged offsets on any replica")
	}
	return s.about(" cannot read a part of its log")
}
