package history

import (
	"fmt"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// lossEvent returns the event of a record about lost records, or about their confirmation if r is nil.
func lossEvent(r *metadatapb.Loss) *controllerpb.PartitionEvent {
	event := &controllerpb.PartitionEvent{Kind: controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_LOSS}
	if r != nil {
		event.Changes = []*controllerpb.FieldChange{
			{Field: "firstLostOffset", New: number(r.GetFirstOffset())}, {Field: "lastLostOffset", New: number(r.GetEndOffset() - 1)},
		}
	}
	return event
}

// lostRecords explains an event of [lossEvent].
func (s sentence) lostRecords() string {
	if s.new("firstLostOffset") == nil {
		return s.operator() + " confirmed the loss of records"
	}
	return fmt.Sprintf("the acknowledged records at offsets %d to %d are lost: the elected log does not have them",
		s.new("firstLostOffset").GetNumber(), s.new("lastLostOffset").GetNumber())
}
