package main_test

import (
	"fmt"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// quick contains settings with which sessions expire after 3 seconds.
var quick = []string{"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500"}

// The members of an ISR fail one after the other. The partition gets a leader again, without an operator, when the last
// of them returns, and not before.
func TestLastMemberReturns(t *testing.T) {
	scenario(t, cluster.Options{Set: append(slices.Clone(quick), "min.insync.replicas=1")}, testLastMemberReturns)
}

func testLastMemberReturns(t *testing.T, c *cluster.Cluster) {
	c.Must(t, "topic", "create", "orders", "--partitions", "1", "--replication-factor", "3")
	w := c.StartWriters(t, "orders", cluster.WriterOptions{Idempotent: 1})
	w.AwaitAcks(t, 50)
	replicas := func() cluster.Partition {
		p, err := c.PartitionOf(t, "orders", 0)
		if err != nil {
			t.Fatal(err)
		}
		return p
	}
	order := slices.Clone(replicas().Replicas)
	last := order[0]
	for _, id := range []int{order[2], order[1]} {
		c.Kill(t, id)
		awaitPartition(t, c, fmt.Sprintf("%d is out of the ISR", id), func(p cluster.Partition) bool { return !slices.Contains(p.ISR, id) && p.Leader >= 0 })
	}
	acked := len(w.Acks())
	w.AwaitAcks(t, acked+20)
	c.Kill(t, last)
	awaitPartition(t, c, "no leader", func(p cluster.Partition) bool { return p.Leader < 0 })
	epoch := replicas().LeaderEpoch
	c.Restart(t, order[1])
	c.Restart(t, order[2])
	c.AwaitBroker(t, order[1], "UNFENCED")
	c.AwaitBroker(t, order[2], "UNFENCED")
	if p := replicas(); p.Leader >= 0 {
		t.Errorf("broker %d leads, which was not the last member of the ISR: %+v", p.Leader, p)
	}
	c.Restart(t, last)
	awaitPartition(t, c, "led by the last member", func(p cluster.Partition) bool { return p.Leader == last })
	if p := replicas(); p.LeaderEpoch <= epoch {
		t.Errorf("leader epoch %d, want more than %d", p.LeaderEpoch, epoch)
	}
	c.WholeISRs(t, 60*time.Second)
	w.Stop(t)
	c.VerifyAcknowledged(t, w)
}

func awaitPartition(t *testing.T, c *cluster.Cluster, what string, ok func(cluster.Partition) bool) {
	t.Helper()
	cluster.Eventually(t, 60*time.Second, what, func() error {
		p, err := c.PartitionOf(t, "orders", 0)
		if err == nil && !ok(p) {
			err = fmt.Errorf("%+v", p)
		}
		return err
	})
}

// A broker that crashes and restarts before its session ends is a new incarnation. Its registration is refused until the
// old session has ended, and it leads nothing until then. Afterwards it has a new broker epoch, and its
// partitions have higher leader epochs.
func TestCrashAndRestartWithinTheSession(t *testing.T) {
	scenario(t, cluster.Options{Set: quick}, testCrashAndRestartWithinTheSession)
}

func testCrashAndRestartWithinTheSession(t *testing.T, c *cluster.Cluster) {
	c.Must(t, "topic", "create", "orders", "--partitions", "1", "--replication-factor", "3")
	w := c.StartWriters(t, "orders", cluster.WriterOptions{Idempotent: 1, Plain: 1})
	w.AwaitAcks(t, 50)
	before, err := c.PartitionOf(t, "orders", 0)
	if err != nil {
		t.Fatal(err)
	}
	epoch := c.BrokerEpoch(t, before.Leader)
	c.Kill(t, before.Leader)
	<-time.After(100 * time.Millisecond) // a process needs time to start, unlike a node in memory
	c.Restart(t, before.Leader)
	awaitPartition(t, c, "another leader", func(p cluster.Partition) bool { return p.Leader >= 0 && p.Leader != before.Leader })
	c.WholeISRs(t, 60*time.Second)
	after, err := c.PartitionOf(t, "orders", 0)
	if err != nil {
		t.Fatal(err)
	}
	if after.LeaderEpoch <= before.LeaderEpoch {
		t.Errorf("leader epoch %d after the crash, want more than %d", after.LeaderEpoch, before.LeaderEpoch)
	}
	if now := c.BrokerEpoch(t, before.Leader); now <= epoch {
		t.Errorf("broker epoch %d after the crash, want more than %d", now, epoch)
	}
	// The new incarnation was registered only after the end of the old session. Otherwise the registration would be the
	// cause of the change. If the new process listens before the controller checks the address, the session expires.
	history := c.Must(t, "metadata", "history", "orders-0")
	if !regexp.MustCompile(fmt.Sprintf("broker %d('s session ended| refuses connections)", before.Leader)).MatchString(history) {
		t.Errorf("the leadership did not end with the session:\n%s", history)
	}
	w.Stop(t)
	c.VerifyAcknowledged(t, w)
}

// A partition is created on a broker that has just crashed. The broker never had a log for it, so nothing is lost, and
// the broker becomes leader when it returns, without an operator.
func TestLogThatWasNeverCreated(t *testing.T) {
	scenario(t, cluster.Options{Set: []string{"broker.session.timeout.ms=5000", "broker.heartbeat.interval.ms=500"}}, testLogThatWasNeverCreated)
}

func testLogThatWasNeverCreated(t *testing.T, c *cluster.Cluster) {
	o := operator{t, c}
	epoch := c.BrokerEpoch(t, 3)
	c.Pause(t, 3) // a killed broker would be fenced at once, and get no partition
	o.does("topic create lone --replica-assignment 3 --no-wait", 0)
	c.Kill(t, 3)
	c.AwaitBroker(t, 3, "FENCED")
	if p, err := c.PartitionOf(t, "lone", 0); err != nil || p.Leader >= 0 {
		t.Fatalf("%+v %v, want no leader", p, err)
	}
	c.Restart(t, 3)
	c.AwaitBroker(t, 3, "UNFENCED")
	if now := c.BrokerEpoch(t, 3); now == epoch {
		t.Errorf("the broker still has the epoch %d", epoch)
	}
	if leader := c.Leader(t, "lone", 0); leader != 3 {
		t.Errorf("broker %d leads", leader)
	}
	w := c.StartWriters(t, "lone", cluster.WriterOptions{Idempotent: 1})
	w.AwaitAcks(t, 20)
	w.Stop(t)
	c.VerifyAcknowledged(t, w)
}
