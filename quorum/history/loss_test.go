package history

import (
	"testing"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func TestLossesAreInTheHistory(t *testing.T) {
	topic := image.UUID{7}
	for want, r := range map[string]*metadatapb.Record{
		"the acknowledged records at offsets 751 to 777 are lost: the elected log does not have them": {
			Kind: &metadatapb.Record_Loss{Loss: &metadatapb.Loss{TopicId: topic[:], FirstOffset: 751, EndOffset: 778}},
		},
		"operator User:ann confirmed the loss of records": {
			Kind: &metadatapb.Record_LossesConfirmed{LossesConfirmed: &metadatapb.LossesConfirmed{TopicId: topic[:]}},
		},
	} {
		event := NewTracker(topic, 0).record(r)
		event.Cause = &metadatapb.Cause{Principal: "User:ann"}
		if got := CauseText(event, nil, nil); got != want {
			t.Errorf("%q, want %q", got, want)
		}
		if event := NewTracker(topic, 1).record(r); event != nil {
			t.Errorf("another partition has the event %v", event)
		}
	}
}
