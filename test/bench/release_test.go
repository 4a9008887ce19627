package bench

import (
	"os"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/test/cluster"
)

// BenchmarkBesideRelease produces records of 1 KiB with acks=all, consumes them, and measures records per second. The
// scrubber reads all the time, at its default rate. The reference is the program in QUORATE_RELEASE_BIN. Only one cluster
// runs at a time, so the scrubber does not slow down the reference.
func BenchmarkBesideRelease(b *testing.B) {
	release := os.Getenv("QUORATE_RELEASE_BIN")
	if release == "" {
		b.Skip("QUORATE_RELEASE_BIN is not set; `make bench` builds the previous release")
	}
	var produced, consumed Rounds
	sides := [2]cluster.Options{{Set: []string{"log.scrub.interval.ms=1000"}}, {Binary: release}}
	for round := 0; b.Loop(); round++ {
		var in, out [2]float64
		for _, side := range []int{round % 2, 1 - round%2} { // the disk may still be busy with the previous cluster
			in[side], out[side] = produceAndConsume(b, sides[side])
		}
		produced.Add(in[0], in[1])
		consumed.Add(out[0], out[1])
	}
	produced.Report(b)
	consumed.ReportAs(b, "consume-")
}

func produceAndConsume(b *testing.B, o cluster.Options) (produced, consumed float64) {
	b.Helper()
	c := cluster.Start(b, o)
	defer os.RemoveAll(c.Dir)
	defer c.Stop(b)
	fillConsumed(b, c)
	var rates []float64
	for range 5 {
		rates = append(rates, consumeAll(b, c))
	}
	c.Must(b, "topic", "create", "produced", "--partitions", "12", "--replication-factor", "3")
	c.WholeISRs(b, time.Minute)
	client := c.Client(b, kgo.DefaultProduceTopic("produced"), kgo.MaxBufferedRecords(recordsBuffered), kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	p := &producers{value: make([]byte, recordBytes)}
	return Median([]float64{p.flood(b, client), p.flood(b, client), p.flood(b, client)}), Median(rates)
}
