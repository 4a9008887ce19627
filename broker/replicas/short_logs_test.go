package replicas

import (
	"testing"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Each process gets only what the one before has written to the directory.
func TestDoubtsSurviveRestarts(t *testing.T) {
	id, dir := image.PartitionID{Topic: image.UUID{9}}, t.TempDir()
	start := func(foreign bool, found log.Recovered) (*hosting, *image.Image, bool) {
		d := image.Empty().Fork()
		for i, r := range []*metadatapb.Record{
			{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: image.FeatureMetadataVersion, Level: 3}}},
			{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: image.FeatureEligibleLeaderReplicas, Level: 1}}},
			{Kind: &metadatapb.Record_RegisterBroker{RegisterBroker: &metadatapb.RegisterBroker{
				BrokerId: 1, IncarnationId: id.Topic[:], DirectoryId: id.Topic[:], Fenced: true, ForeignLogs: foreign,
				Features: []*metadatapb.FeatureRange{{Name: image.ReportsLogEnds, Max: 1}},
			}}},
			{Kind: &metadatapb.Record_Topic{Topic: &metadatapb.Topic{Name: "t", TopicId: id.Topic[:]}}},
			{Kind: &metadatapb.Record_Partition{Partition: &metadatapb.Partition{TopicId: id.Topic[:], Replicas: []int32{1}, Elr: []int32{1}}}},
		} {
			if err := d.Replay(image.MetadataOffset(i), r); err != nil {
				t.Fatal(err)
			}
		}
		h, im := newHosting(t, dir), d.Seal(4, 0)
		dropped, err := h.noteDoubts(im, []log.LoadReport{{Replica: log.Replica{Name: log.Name{Topic: "t"}, TopicID: id.Topic}, Recovered: found}})
		if err != nil {
			t.Fatal(err)
		}
		return h, im, dropped
	}
	if _, _, dropped := start(false, log.Recovered{LogEndOffset: 5}); dropped {
		t.Error("a whole log counts as short")
	}
	start(false, log.Recovered{LogEndOffset: 5, Lost: 3, Unsynced: true})
	start(true, log.Recovered{LogEndOffset: 5, Clean: true})
	h, im, dropped := start(false, log.Recovered{LogEndOffset: 5, Clean: true})
	if !dropped || !IsTrusted(im, 1) {
		t.Errorf("the short log would stay in the ELR: dropped %v", dropped)
	}
	if _, _, err := h.host(im, id); err != nil {
		t.Fatal(err)
	}
	if end := h.logEnd(id, image.Partition{}); !end.Unusable || end.HighWatermark != 8 {
		t.Errorf("reported %v, want an unusable log with high watermark 8", end)
	}
	if h.logEnd(id, image.Partition{LastKnownELR: []image.BrokerID{1}}).Unusable {
		t.Error("the log of a former member is unusable")
	}
	h.Close()
}
