package replicas

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env/faultenv"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func topicSetting(topic, key, value string) *metadatapb.Record {
	return &metadatapb.Record{Kind: &metadatapb.Record_Config{Config: &metadatapb.Config{
		ResourceType: metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, ResourceName: topic, Key: key, Value: &value,
	}}}
}

// Followers copy records and markers while the leader syncs them. Nothing is acknowledged before the sync has ended.
func TestHighWatermarkWaitsForTheSyncOfTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newHangingDisk(t)
		h.start(t, h.w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.BrokerRecord(2, 1), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1, 2)))
		r := h.partition(t, 1, 0)
		want := func(high int64, complete bool) {
			t.Helper()
			synctest.Wait()
			end := r.partitionLog.LogEndOffset()
			got := h.follow(t, r, end)
			replicated, _ := r.IsReplicated(end, 0)
			if synced, _ := r.IsSynced(end, 0); got != high || replicated != complete || synced != complete {
				t.Fatalf("high watermark %d, want %d; acks=all is complete: %v, acks=1: %v", got, high, replicated, synced)
			}
		}
		hang := make(chan struct{})
		h.faults.Add(faultenv.Rule{Kind: "sync", Name: "*.log", Times: 1, Hang: hang})
		appendOne(t, r, acksAll)
		want(1, true)
		h.apply(h.w.Put(topicSetting("a", "flush.messages", "1"), topicSetting("a", "segment.ms", "9223372036854775807")))
		appendOne(t, r, acksAll)
		want(1, false)
		close(hang)
		want(2, true)

		hang = make(chan struct{})
		h.faults.Add(faultenv.Rule{Kind: "sync", Name: "*.log", Times: 1, Hang: hang})
		if _, err := r.AppendMarker(log.Marker{ProducerID: 7, Commit: true}, 0); err != nil {
			t.Fatal(err)
		}
		want(2, false)
		h.apply(h.w.Put(topicSetting("a", "flush.messages", "100")))
		want(3, true)
		close(hang)
		synctest.Wait()
		if err := h.logManager.Shutdown(5); err != nil {
			t.Fatal(err)
		}
	})
}

func TestFlushSettings(t *testing.T) {
	for _, c := range []struct {
		topic, key, value string
		messages          int64
		interval          time.Duration
	}{
		{"a", "flush.messages", "1", 1, 0},
		{"a", "flush.messages", "9223372036854775807", 0, 0},
		{"a", "flush.ms", "0", 0, time.Nanosecond},
		{"a", "flush.ms", "20", 0, 20 * time.Millisecond},
		{"a", "internal.topics.flush.messages", "1", 0, 0},
		{image.ConsumerOffsetsTopic, "internal.topics.flush.messages", "1", 1, 0},
		{image.TransactionStateTopic, "internal.topics.flush.messages", "1", 1, 0},
		{image.TransactionStateTopic, "flush.messages", "1", 1, 0},
	} {
		file := func(name string) (string, bool) { return c.value, name == c.key }
		got, err := logConfig(image.Empty(), c.topic, log.DefaultLogConfig(), file)
		if err != nil || got.FlushMessages != c.messages || got.FlushInterval != c.interval {
			t.Errorf("%+v: %d messages, %v, %v", c, got.FlushMessages, got.FlushInterval, err)
		}
	}
}
