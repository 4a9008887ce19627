package bench

import (
	"context"
	"crypto/rand"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/test/cluster"
)

const (
	flushPartitions = 12
	flushProducers  = 16
	// flushWindow is the number of records that each producer sends at once in the figure "batched".
	flushWindow = 240
	// flushWarmUpRounds is the number of rounds before the first measured one. A JVM needs them to compile its code.
	flushWarmUpRounds = 5
	// kafkaVariable is the environment variable with the addresses of a Kafka cluster with three brokers, separated by
	// commas.
	kafkaVariable = "QUORATE_BENCH_KAFKA"
)

// BenchmarkFlushedProduce measures acknowledged records of 1 KiB per second with acks=all, three replicas and
// flush.messages=1. Sixteen producers write to 12 partitions. The reference is a topic without flush.messages.
func BenchmarkFlushedProduce(b *testing.B) {
	brokers := startBrokers(b)
	compareFleets(b, newFleet(b, brokers, "1"), newFleet(b, brokers, "9223372036854775807"))
}

// BenchmarkFlushedProduceBesideKafka is like BenchmarkFlushedProduce, but the reference is Apache Kafka with
// flush.messages=1. It creates and deletes one topic there.
func BenchmarkFlushedProduceBesideKafka(b *testing.B) {
	kafka := os.Getenv(kafkaVariable)
	if kafka == "" {
		b.Skipf("set %s to the addresses of a Kafka cluster with three brokers on this machine", kafkaVariable)
	}
	compareFleets(b, newFleet(b, startBrokers(b), "1"), newFleet(b, strings.Split(kafka, ","), "1"))
}

// startBrokers starts a cluster and returns the addresses for Kafka clients.
func startBrokers(b *testing.B) []string { return cluster.Start(b, cluster.Options{}).Access().Kafka }

// compareFleets reports two figures: each producer waits for one record at a time, or for flushWindow records.
func compareFleets(b *testing.B, measured, reference fleet) {
	for range flushWarmUpRounds {
		for _, f := range []fleet{measured, reference} {
			f.rate(b, 1)
			f.rate(b, flushWindow)
		}
	}
	var single, batched Rounds
	for b.Loop() {
		single.Add(measured.rate(b, 1), reference.rate(b, 1))
		batched.Add(measured.rate(b, flushWindow), reference.rate(b, flushWindow))
	}
	single.Report(b)
	batched.ReportAs(b, "batched-")
}

// fleet contains the idempotent producers of one topic.
type fleet []*kgo.Client

// newFleet creates a topic with a value of flush.messages, and its producers.
func newFleet(b *testing.B, brokers []string, flushMessages string) fleet {
	b.Helper()
	topic := "bench-flush-" + rand.Text()
	f := make(fleet, flushProducers)
	for i := range f {
		client, err := kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.DefaultProduceTopic(topic), kgo.RequiredAcks(kgo.AllISRAcks()),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0), kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.MetadataMinAge(100*time.Millisecond), kgo.DisableClientMetrics())
		if err != nil {
			b.Fatal(err)
		}
		b.Cleanup(client.Close)
		f[i] = client
	}
	admin := kadm.NewClient(f[0])
	configs := map[string]*string{"flush.messages": &flushMessages, "min.insync.replicas": new("2")}
	if _, err := admin.CreateTopic(b.Context(), flushPartitions, 3, configs, topic); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
		defer cancel()
		if _, err := admin.DeleteTopic(ctx, topic); err != nil {
			b.Error(err)
		}
	})
	return f
}

// rate lets each producer send window records at a time, to the partitions in turn. It returns the number of
// acknowledged records per second.
func (f fleet) rate(b *testing.B, window int) float64 {
	b.Helper()
	ctx, cancel := context.WithTimeout(b.Context(), time.Minute)
	defer cancel()
	value := make([]byte, recordBytes)
	_, _ = rand.Read(value)
	var acknowledged atomic.Int64
	var producers errgroup.Group
	began := time.Now()
	for next, client := range f {
		producers.Go(func() error {
			records := make([]*kgo.Record, window)
			for time.Since(began) < produceRound {
				for i := range records {
					records[i] = &kgo.Record{Value: value, Partition: int32(next % flushPartitions)}
					next++
				}
				if err := client.ProduceSync(ctx, records...).FirstErr(); err != nil {
					return err
				}
				acknowledged.Add(int64(window))
			}
			return nil
		})
	}
	if err := producers.Wait(); err != nil {
		b.Fatal(err)
	}
	return float64(acknowledged.Load()) / time.Since(began).Seconds()
}
