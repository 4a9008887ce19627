package bench

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// BenchmarkRepair removes one segment of a stopped broker, and measures how many MiB the broker copies to repair it. The
// reference is the size of the segment.
func BenchmarkRepair(b *testing.B) {
	c := cluster.Start(b, cluster.Options{Set: []string{"log.segment.bytes=8388608"}})
	fillConsumed(b, c)
	broker := c.Node(b, c.IDs("broker")[0])
	var rounds Rounds
	for round := 0; b.Loop(); round++ {
		c.Signal(b, broker.ID, syscall.SIGTERM)
		c.AwaitGone(b, broker.ID)
		segments, err := filepath.Glob(filepath.Join(broker.DataDir, fmt.Sprintf("consumed-%d", round%consumedPartitions), "*.log"))
		if err != nil || len(segments) < 3 {
			b.Fatalf("%d segments, %v", len(segments), err)
		}
		info, err := os.Stat(segments[1])
		if err == nil {
			err = os.Remove(segments[1])
		}
		if err != nil {
			b.Fatal(err)
		}
		c.Restart(b, broker.ID)
		c.AwaitReady(b, broker.ID, time.Minute)
		cluster.Eventually(b, time.Minute, "the segment is repaired", func() error {
			if n := metricOf(b, broker, "quorate_broker_partitions_damaged"); n > 0 {
				return fmt.Errorf("%v partitions are damaged", n)
			}
			return nil
		})
		c.Must(b, "topic", "verify", "consumed")
		rounds.Add(metricOf(b, broker, "quorate_broker_repaired_bytes_total")/(1<<20), float64(info.Size())/(1<<20))
	}
	rounds.Report(b)
}

// metricOf returns the value of a node's metric without labels.
func metricOf(b *testing.B, n cluster.Node, name string) (value float64) {
	b.Helper()
	response, err := http.Get("http://" + n.Addresses["http"] + "/metrics")
	if err != nil {
		b.Fatal(err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if err == nil {
		_, rest, _ := strings.Cut(string(text), "\n"+name+" ")
		_, err = fmt.Sscan(rest, &value)
	}
	if err != nil {
		b.Fatalf("metric %s: %v", name, err)
	}
	return value
}
