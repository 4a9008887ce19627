package kafka_test

import (
	"bytes"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/kafka"
)

// Consumers that do not read their responses need little memory, and another consumer gets all records.
func TestStalledConsumers(t *testing.T) {
	const partitions, stalled, budget = 200, 20, 16 << 20
	for _, size := range []int{10_000, 60_000} {
		inBubble(t, func(t *testing.T, r *rig) {
			r.b.CreateTopic("t", partitions, 1)
			w, fetch := r.dial(), fetchFrom(12, "t", 0, 0, 0)
			fetch.MaxBytes = 50 << 20
			first := fetch.Topics[0].Partitions[0]
			fetch.Topics[0].Partitions = nil
			for first.Partition = 0; first.Partition < partitions; first.Partition++ {
				do[*kmsg.ProduceResponse](w, produceTo(9, 1, "t", first.Partition, batch(-1, -1, -1, strings.Repeat(string('a'+first.Partition%26), size))))
				fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, first)
			}
			heap := func() int64 {
				var m runtime.MemStats
				runtime.GC()
				runtime.ReadMemStats(&m)
				return int64(m.HeapAlloc)
			}
			before := heap()
			for range stalled {
				r.dial().send(fetch)
			}
			synctest.Wait()
			if grown := heap() - before; grown > budget+stalled*networkBytes {
				t.Errorf("%d stalled consumers use %d bytes, the budget is %d", stalled, grown, budget)
			}
			for i, p := range do[*kmsg.FetchResponse](w, fetch).Topics[0].Partitions {
				if n := bytes.Count(p.RecordBatches, []byte{byte('a' + i%26)}); n < size {
					t.Fatalf("partition %d has %d of %d bytes", i, n, size)
				}
			}
		}, func(c *kafka.Config) { c.FetchBytesMax, c.FetchingBytesMax = budget, budget })
	}
}

// networkBytes is how much the network of the test keeps for a peer that does not read.
const networkBytes = 1 << 20
