package bench

import (
	"context"
	"crypto/rand"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/test/cluster"
)

const (
	// produceRound is the time for which each side of a round produces.
	produceRound = 2 * time.Second
	// recordBytes is the size of a record's value.
	recordBytes = 1024
	// recordsBuffered is the maximum number of records that the client buffers.
	recordsBuffered = 4096
)

// producers are two equal clients: one with acks=all and three replicas, and one with acks=1 and one replica.
type producers struct {
	all, one *kgo.Client
	value    []byte
}

func startProducers(b *testing.B, o cluster.Options) *producers {
	b.Helper()
	c := cluster.Start(b, o)
	c.Must(b, "topic", "create", "all", "--partitions", "6", "--replication-factor", "3")
	c.Must(b, "topic", "create", "one", "--partitions", "6", "--replication-factor", "1")
	c.WholeISRs(b, time.Minute)
	p := &producers{value: make([]byte, recordBytes)}
	_, _ = rand.Read(p.value)
	options := []kgo.Opt{
		kgo.DisableIdempotentWrite(), kgo.MaxBufferedRecords(recordsBuffered), kgo.ProducerBatchCompression(kgo.NoCompression()),
	}
	if o.Secure {
		options = append(options, asAdmin(b, c)...)
	}
	p.all = c.Client(b, append(options, kgo.DefaultProduceTopic("all"), kgo.RequiredAcks(kgo.AllISRAcks()))...)
	p.one = c.Client(b, append(options, kgo.DefaultProduceTopic("one"), kgo.RequiredAcks(kgo.LeaderAck()))...)
	return p
}

// BenchmarkProduceMany measures acknowledged records of 1 KiB per second with acks=all and three replicas. The
// reference uses acks=1 and one replica.
func BenchmarkProduceMany(b *testing.B) {
	p := startProducers(b, cluster.Options{})
	p.flood(b, p.all)
	p.flood(b, p.one)
	var rounds Rounds
	for b.Loop() {
		rounds.Add(p.flood(b, p.all), p.flood(b, p.one))
	}
	rounds.Report(b)
}

// flood produces as fast as the client accepts records, and returns the number of acknowledged records per second.
func (p *producers) flood(b *testing.B, client *kgo.Client) float64 {
	b.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var acknowledged, failed atomic.Int64
	began := time.Now()
	for time.Since(began) < produceRound {
		client.Produce(ctx, &kgo.Record{Value: p.value}, func(_ *kgo.Record, err error) {
			if err != nil {
				failed.Add(1)
				return
			}
			acknowledged.Add(1)
		})
	}
	if err := client.Flush(ctx); err != nil || failed.Load() > 0 {
		b.Fatalf("%d records failed, flush: %v", failed.Load(), err)
	}
	return float64(acknowledged.Load()) / time.Since(began).Seconds()
}

// BenchmarkProduceOne measures the median time to produce a single record of 1 KiB, in milliseconds, with acks=all and
// three replicas. The reference uses acks=1 and one replica.
func BenchmarkProduceOne(b *testing.B) {
	p := startProducers(b, cluster.Options{})
	p.singly(b, p.all)
	p.singly(b, p.one)
	var rounds Rounds
	for b.Loop() {
		rounds.Add(p.singly(b, p.all), p.singly(b, p.one))
	}
	rounds.Report(b)
}

// singly produces each record after the previous one was acknowledged, and returns the median time in milliseconds.
func (p *producers) singly(b *testing.B, client *kgo.Client) float64 {
	b.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	var took []float64
	for began := time.Now(); time.Since(began) < produceRound; {
		sent := time.Now()
		if err := client.ProduceSync(ctx, &kgo.Record{Value: p.value}).FirstErr(); err != nil {
			b.Fatal(err)
		}
		took = append(took, milliseconds(time.Since(sent)))
	}
	return Median(took)
}
