package cluster

import (
	"cmp"
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
)

// verifyWait limits the time to read and check the records of a topic.
const verifyWait = 2 * time.Minute

// WriterOptions are the options for the producers that StartWriters starts.
type WriterOptions = chaos.ProducerOptions

// Ack is one acknowledged record.
type Ack = chaos.Ack

// Writers are producers that write unique values to a topic until Stop is called.
type Writers struct {
	*chaos.Producers
	topic string
}

// Access returns how clients connect to the cluster.
func (c *Cluster) Access() chaos.Access {
	if c.memory != nil {
		return c.memory.Access()
	}
	return chaos.Access{ClusterID: c.ClusterID, Kafka: c.Kafka, Controllers: c.Controllers, Network: env.OS("").Network}
}

// Client returns a franz-go client for the cluster. It is closed when the test ends.
func (c *Cluster) Client(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := c.Access().Client(opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

// StartWriters starts producers that write to a topic. They also stop when the test ends.
func (c *Cluster) StartWriters(t testing.TB, topic string, o WriterOptions) *Writers {
	t.Helper()
	if c.memory != nil {
		o.Pause = cmp.Or(o.Pause, virtualPause)
	}
	p, err := chaos.StartProducers(c.Access(), topic, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Stop)
	return &Writers{p, topic}
}

// Stop stops the producers and waits until each pending record is acknowledged or has failed.
func (w *Writers) Stop(t testing.TB) {
	t.Helper()
	w.Producers.Stop()
	failed, err := w.Failed()
	t.Logf("%s: %d records acknowledged, %d failed: %v", w.topic, len(w.Acks()), failed, err)
}

// AwaitAcks waits until at least n records were acknowledged.
func (w *Writers) AwaitAcks(t testing.TB, n int) {
	t.Helper()
	Eventually(t, 60*time.Second, "acknowledgements", func() error {
		if got := len(w.Acks()); got < n {
			failed, err := w.Failed()
			return fmt.Errorf("%d of %d, %d failed: %w", got, n, failed, err)
		}
		return nil
	})
}

// VerifyAcknowledged checks that each acknowledged record of the writers is at its offset on each in-sync replica, and
// that no record of an idempotent producer occurs twice.
func (c *Cluster) VerifyAcknowledged(t testing.TB, w *Writers) {
	t.Helper()
	c.VerifyReplicas(t, w.topic, w.Acks(), nil)
}

// VerifyReplicas does the same as VerifyAcknowledged for a part of a topic. from contains the first offset to read in
// each partition. brokers selects the replicas to read instead of the ISR.
func (c *Cluster) VerifyReplicas(t testing.TB, topic string, acks []Ack, from map[int32]int64, brokers ...int32) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), verifyWait)
	defer cancel()
	if err := c.Access().CheckReplicas(ctx, topic, acks, from, brokers...); err != nil {
		t.Error(err)
	}
}

// EndOffsets returns the high watermark of each partition of a topic.
func (c *Cluster) EndOffsets(t testing.TB, topic string) map[int32]int64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	ends, err := c.Access().EndOffsets(ctx, topic)
	if err != nil {
		t.Fatal(err)
	}
	return ends
}

// ReadAll reads a topic from its start to its current high watermarks.
func (c *Cluster) ReadAll(t testing.TB, topic string, opts ...kgo.Opt) []*kgo.Record {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), verifyWait)
	defer cancel()
	records, err := c.Access().ReadAll(ctx, topic, opts...)
	if err != nil {
		t.Fatal(err)
	}
	return records
}
