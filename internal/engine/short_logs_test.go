package engine

import (
	"log/slog"
	"testing"

	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Each process gets only what the one before has written to the directory.
func TestDoubtsSurviveRestarts(t *testing.T) {
	id, dir := image.PartitionID{Topic: image.UUID{9}}, t.TempDir()
	start := func(foreign bool, found Loaded) (*Host, *image.Image, bool) {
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
		h, im := NewHost(HostConfig{ID: 1, Dir: dir, Env: env.OS(""), Logger: slog.New(slog.DiscardHandler)}, nil), d.Seal(4, 0)
		found.ID = id
		dropped, err := h.noteDoubts(im, []Loaded{found})
		if err != nil {
			t.Fatal(err)
		}
		return h, im, dropped
	}
	if _, _, dropped := start(false, Loaded{End: 5}); dropped {
		t.Error("a whole log counts as short")
	}
	start(false, Loaded{End: 5, Lost: 3, Unsynced: true})
	start(true, Loaded{End: 5})
	h, im, dropped := start(false, Loaded{End: 5})
	if !dropped || !IsTrusted(im, 1) {
		t.Errorf("the short log would stay in the ELR: dropped %v", dropped)
	}
	h.hosted[id] = new(Partition)
	h.hosted[id].Init(h, id, emptyLog{})
	if end := h.logEnd(id, image.Partition{}); !end.Unusable || end.HighWatermark != 8 {
		t.Errorf("reported %v, want an unusable log with high watermark 8", end)
	}
	if h.logEnd(id, image.Partition{LastKnownELR: []image.BrokerID{1}}).Unusable {
		t.Error("the log of a former member is unusable")
	}
}

// emptyLog can only be described.
type emptyLog struct{ Replica }

func (emptyLog) Failure() error               { return nil }
func (emptyLog) LogEnd() *controllerpb.LogEnd { return &controllerpb.LogEnd{} }

func TestOnlyAwaitedBrokersReportDeletions(t *testing.T) {
	w := metadatatest.NewWorld(t)
	w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1))
	im := w.Put(metadatatest.RemoveTopicRecord(1))
	for broker, want := range map[image.BrokerID]int{1: 1, 2: 0} {
		if deleted, failed := deletionReport(im, broker, func(image.TopicID) holding { return holding{} }); len(deleted) != want || failed != nil {
			t.Errorf("broker %v reports %d deleted topics and the failures %v, want %d and none", broker, len(deleted), failed, want)
		}
	}
}
