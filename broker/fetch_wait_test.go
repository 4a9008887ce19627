package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// A fetch waits for its minimum of bytes only if new records could make the response larger.
func TestFetchWaitsOnlyIfItCanGetMore(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		network, q, b := startCluster(t, dir)
		defer b.end(t)
		q.put(metadatatest.TopicRecord("orders", 1), &metadatapb.Record{Kind: &metadatapb.Record_Config{Config: &metadatapb.Config{
			ResourceType: metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, ResourceName: "orders", Key: "segment.bytes", Value: new("6000"),
		}}}, metadatatest.PartitionRecord(1, 0, 1, 1))
		b.awaitLeads(t, image.PartitionID{Topic: metadatatest.TopicID(1)})
		cl := newClient(t, network, kgo.ProducerBatchCompression(kgo.NoCompression()))
		defer cl.Close()
		for range 10 { // two segments
			if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, 1000)}).FirstErr(); err != nil {
				t.Error(err)
			}
		}
		for name, c := range map[string]struct {
			offset                    int64
			partitionMax, responseMax int32
			wait                      time.Duration
		}{
			"an older segment":           {0, 1 << 20, 1 << 20, 0},
			"the limit of the partition": {5, 3000, 1 << 20, 0},
			"a limit of 0":               {5, 0, 1 << 20, 0},
			"the limit of the response":  {5, 1 << 20, 3000, 0},
			"a diverged consumer":        {20, 1 << 20, 1 << 20, 0},
			"room for more":              {5, 1 << 20, 1 << 20, 2 * time.Second},
			"the end of the log":         {10, 0, 0, 2 * time.Second},
		} {
			req, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
			p.FetchOffset, p.PartitionMaxBytes, p.LastFetchedEpoch = c.offset, c.partitionMax, 0
			req.MinBytes, req.MaxBytes, req.MaxWaitMillis = 100_000, c.responseMax, 2000
			req.Topics = []kmsg.FetchRequestTopic{{Topic: "orders", TopicID: metadatatest.TopicID(1), Partitions: []kmsg.FetchRequestTopicPartition{p}}}
			began := time.Now()
			resp, err := req.RequestWith(t.Context(), cl.Broker(1))
			if took := time.Since(began); err != nil || took != c.wait || len(resp.Topics[0].Partitions[0].RecordBatches) > 0 != (c.offset < 10) {
				t.Errorf("%s: answered after %v, want %v; error %v", name, took, c.wait, err)
			}
		}
	})
}
