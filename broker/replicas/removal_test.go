package replicas

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// A follower that reports no progress, such as one of release 0.2.0, keeps tombstones in the log. The operator sees it if
// the follower is outside the ISR. The wait ends when the replica is removed.
func TestWaitingRemovalIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHangingDisk(t)
		var logged bytes.Buffer
		h.deps.slog = slog.New(slog.NewTextHandler(&logged, nil))
		level := &metadatapb.Record{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: image.FeatureGroupVersion, Level: 1}}}
		h.start(t, h.w.Put(level, metadatatest.BrokerRecord(1, 0), metadatatest.BrokerRecord(2, 1), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1, 2),
			topicSetting("a", "cleanup.policy", "compact"), topicSetting("a", "max.compaction.lag.ms", "1"), topicSetting("a", "delete.retention.ms", "1")))
		r := h.partition(t, 1, 0)
		tombstone, err := recordbatch.Build(recordbatch.Header{ProducerID: recordbatch.NoProducerID}, []recordbatch.Record{{Timestamp: time.Now().UnixMilli(), Key: []byte("k")}})
		if err == nil {
			_, err = r.AppendBatch(tombstone, 0)
		}
		if err != nil {
			t.Fatal(err)
		}
		want := func(compacts bool, waiting, warnings int) {
			t.Helper()
			time.Sleep(time.Minute)
			if got := h.logManager.CompactDirtiest(t.Context()); got != compacts {
				t.Errorf("compacted: %v", got)
			}
			r.warnAboutRemovals()
			if n := h.count().removalsWaiting; n != waiting || strings.Count(logged.String(), "partition=a-0 brokers=[2]") != warnings {
				t.Errorf("%d partitions wait, want %d with %d warnings: %s", n, waiting, warnings, &logged)
			}
		}
		h.follow(t, r, 1)
		want(true, 0, 0)
		h.follow(t, r, 1)
		want(false, 0, 0)
		h.apply(h.w.Put(metadatatest.ISRRecord(1, 0, 1)))
		want(false, 1, 1)
		want(false, 1, 1)
		moved := metadatatest.ISRRecord(1, 0, 1)
		moved.GetPartitionChange().Replicas = &metadatapb.BrokerIds{Ids: []int32{1}}
		h.apply(h.w.Put(moved))
		want(true, 0, 1)
	})
}
