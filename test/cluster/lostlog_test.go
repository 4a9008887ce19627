package cluster_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// The disk of the last leader loses acknowledged records while every broker is down, and this broker returns first. It
// does not become leader. Another member of the ELR does, and the damaged replica fetches the lost records from it.
func TestDamagedLeaderDoesNotLead(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Set: []string{"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500"}})
	c.Must(t, "topic", "create", "orders", "--partitions", "1", "--replication-factor", "3", "--config", "min.insync.replicas=2")
	w := c.StartWriters(t, "orders", cluster.WriterOptions{Idempotent: 1, Plain: 1})
	w.AwaitAcks(t, 300)
	w.Stop(t)
	leader := c.Leader(t, "orders", 0)
	awaitHighWatermark(t, c, leader, "orders 0 "+fmt.Sprint(c.EndOffsets(t, "orders")[0]))

	// Stop the followers first, so that the leader is the last member of the ISR and then of the ELR.
	followers := slices.DeleteFunc(c.IDs("broker"), func(id int) bool { return id == leader })
	for _, id := range followers {
		c.Kill(t, id)
	}
	for _, id := range followers {
		c.AwaitBroker(t, id, "FENCED")
	}
	c.Kill(t, leader)
	c.AwaitBroker(t, leader, "FENCED")
	before, err := c.PartitionOf(t, "orders", 0)
	if err != nil || before.Leader >= 0 || !slices.Contains(before.ELR, leader) || len(before.ELR) < 2 {
		t.Fatalf("all brokers are down: %+v %v, want no leader, and broker %d and another one in the ELR", before, err, leader)
	}
	damage(t, c, leader, 2000)

	c.Restart(t, leader)
	c.AwaitBroker(t, leader, "UNFENCED")
	if log := c.LogOf(t, leader); !strings.Contains(log, "lostBelowHighWatermark") || strings.Contains(log, "lostBelowHighWatermark=0") {
		t.Fatal("the broker lost no records below its high watermark, so the test proves nothing")
	}
	damaged, err := c.PartitionOf(t, "orders", 0)
	if err != nil || damaged.Leader >= 0 || slices.Contains(slices.Concat(damaged.ISR, damaged.ELR), leader) || !slices.Contains(damaged.LastKnownELR, leader) {
		t.Errorf("broker %d lost records: %+v %v, want no leader, and the broker only in the last known ELR, as a candidate of a recovery", leader, damaged, err)
	}
	for _, id := range followers {
		c.Restart(t, id)
	}
	c.WholeISRs(t, 90*time.Second, "orders")
	c.VerifyAcknowledged(t, w)
}

// awaitHighWatermark waits until the high watermark checkpoint of a broker contains a line.
func awaitHighWatermark(t *testing.T, c *cluster.Cluster, broker int, line string) {
	t.Helper()
	path := filepath.Join(filepath.Dir(logDir(t, c, broker)), "replication-offset-checkpoint")
	cluster.Eventually(t, 30*time.Second, "the high watermark is on disk", func() error {
		data, err := os.ReadFile(path)
		if err == nil && !slices.Contains(strings.Split(string(data), "\n"), line) {
			err = fmt.Errorf("%q has no line %q", data, line)
		}
		return err
	})
}

// damage truncates the newest segment of orders-0 by a number of bytes.
func damage(t *testing.T, c *cluster.Cluster, broker int, bytes int64) {
	t.Helper()
	segments, err := filepath.Glob(filepath.Join(logDir(t, c, broker), "*.log"))
	if err != nil || len(segments) == 0 {
		t.Fatalf("segments: %v %v", segments, err)
	}
	newest := slices.Max(segments)
	info, err := os.Stat(newest)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(newest, info.Size()-bytes); err != nil {
		t.Fatal(err)
	}
}

// logDir returns the directory in which a broker stores orders-0.
func logDir(t *testing.T, c *cluster.Cluster, broker int) string {
	t.Helper()
	data := c.Node(t, broker).DataDir
	var found []string
	for _, pattern := range []string{"orders-0", "*/orders-0"} {
		dirs, err := filepath.Glob(filepath.Join(data, pattern))
		if err != nil {
			t.Fatal(err)
		}
		found = append(found, dirs...)
	}
	if len(found) != 1 {
		t.Fatalf("broker %d has orders-0 in %v, want one directory", broker, found)
	}
	return found[0]
}
