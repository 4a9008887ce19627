package quoratetest

import (
	"context"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Times of the client of [Cluster.Produce]. They are shorter than the defaults, so that it finds a new leader quickly.
const (
	retryPause     = 50 * time.Millisecond
	metadataAge    = 100 * time.Millisecond
	requestTimeout = time.Second // also for connection attempts
)

// Produce writes one record for each value to a topic, and returns when a consumer can read all of them. The records
// have no key. During a failover, Produce waits until the partition has a new leader.
func (c *Cluster) Produce(topic string, values ...string) {
	c.t.Helper()
	c.producerOnce.Do(func() {
		dial := c.Dialer()
		options := c.clientOptions(Admin, func(ctx context.Context, network, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			return dial(ctx, network, address)
		})
		c.producer, c.producerErr = kgo.NewClient(append(options,
			kgo.AllowAutoTopicCreation(), kgo.DisableClientMetrics(),
			kgo.ProduceRequestTimeout(requestTimeout), kgo.RequestTimeoutOverhead(requestTimeout),
			kgo.MetadataMinAge(metadataAge), kgo.RetryBackoffFn(func(int) time.Duration { return retryPause }), kgo.RequestRetries(int(awaitMax/retryPause)),
		)...)
	})
	err := c.producerErr
	if err == nil {
		var records []*kgo.Record
		for _, v := range values {
			records = append(records, &kgo.Record{Topic: topic, Value: []byte(v)})
		}
		ctx, cancel := context.WithTimeout(context.Background(), awaitMax)
		defer cancel()
		err = c.producer.ProduceSync(ctx, records...).FirstErr()
	}
	if err != nil {
		c.t.Fatalf("quoratetest: produce to %s: %v", topic, err)
	}
}
