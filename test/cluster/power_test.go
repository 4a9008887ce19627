package cluster_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/quorate/quorate/test/cluster"
)

// powerRecords is the number of records that a job writes before a power cut.
const powerRecords = 200

// powerProfile makes checkpoints frequent, so that a log without flush.messages ends below its checkpoint after a power cut.
var powerProfile = []string{
	"offsets.topic.num.partitions=1", "replica.high.watermark.checkpoint.interval.ms=100",
	"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500",
}

// powerClusters are the clusters that must survive a power cut.
var powerClusters = map[string]cluster.Options{
	"three brokers": {Set: powerProfile},
	"one node":      {Set: powerProfile, Combined: true},
}

// kcat writes with acks=all and a group commits. All nodes lose power and start again.
func TestPowerCutOfAllNodes(t *testing.T) {
	t.Parallel()
	for name, o := range powerClusters {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o.Faults = true
			c := cluster.Start(t, o)
			runThroughPowerCuts(t, c, func() {
				c.Must(t, "fault", "power-off")
				c.Must(t, "fault", "heal")
			})
		})
	}
}

// runThroughPowerCuts runs a job twice, and calls cut after each. With flush.messages=1 nothing acknowledged may be missing.
// The control without it must lose records, which shows that cut discards unsynced data. No command helps the recovery.
func runThroughPowerCuts(t *testing.T, c *cluster.Cluster, cut func()) {
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("kcat is not installed; the Debian package kcat has it")
	}
	c.Must(t, "config", "set", "--broker-defaults", "internal.topics.flush.messages=1")
	c.Must(t, "topic", "create", "synced", "--partitions", "1", "--config", "flush.messages=1")
	written := runJob(t, c, "synced")
	cut()
	read, committed := afterPowerCut(t, c, "synced")
	if read != written || committed != powerRecords {
		t.Errorf("with flush.messages=1: %d of %d records and the committed offset %d are left", strings.Count(read, "\n"), powerRecords, committed)
	}
	if out, _, code := c.CLI(t, "status"); code != 0 {
		t.Errorf("nothing was lost, but the status is:\n%s", out)
	}

	c.Must(t, "config", "unset", "--broker-defaults", "internal.topics.flush.messages")
	c.Must(t, "topic", "create", "control", "--partitions", "1")
	written = runJob(t, c, "control")
	cut()
	read, committed = afterPowerCut(t, c, "control")
	if read == written || !strings.HasPrefix(written, read) || committed == powerRecords {
		t.Errorf("the control must lose its last records and its commit, but has the committed offset %d and:\n%s", committed, read)
	}
	if out, _, _ := c.CLI(t, "status"); !strings.Contains(out, "control-0") {
		t.Errorf("the status does not name the partition that has lost records:\n%s", out)
	}
	kcat(t, "-b", c.Kafka[0], "-P", "-t", "control", "-X", "acks=all", "-l", linesFile(t, "after the cut\n"))
}

func linesFile(t *testing.T, lines string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "lines")
	if err := os.WriteFile(name, []byte(lines), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// runJob writes records to a topic with kcat, and reads them in a group with the name of the topic. It returns the records
// when the group has committed all of them, and a broker has the high watermark in its checkpoint.
func runJob(t *testing.T, c *cluster.Cluster, topic string) string {
	t.Helper()
	var lines strings.Builder
	for n := range powerRecords {
		fmt.Fprintf(&lines, "%s record %d\n", topic, n)
	}
	kcat(t, "-b", c.Kafka[0], "-P", "-t", topic, "-X", "acks=all", "-X", "enable.idempotence=true", "-X", "batch.num.messages=10", "-l", linesFile(t, lines.String()))
	read := kcat(t, "-b", c.Kafka[0], "-X", "auto.offset.reset=earliest", "-q", "-c", fmt.Sprint(powerRecords), "-G", topic, topic)
	if committed := committedOffset(t, c, topic); string(read) != lines.String() || committed != powerRecords {
		t.Fatalf("before the cut, the group has committed offset %d and read:\n%s", committed, read)
	}
	c.WholeISRs(t, time.Minute)
	leader := c.Node(t, c.Leader(t, topic, 0))
	cluster.Eventually(t, time.Minute, "the checkpoint", func() error {
		found, _ := filepath.Glob(filepath.Join(leader.DataDir, "replication-offset-checkpoint"))
		for _, name := range found {
			if data, _ := os.ReadFile(name); strings.Contains(string(data), fmt.Sprintf("%s 0 %d\n", topic, powerRecords)) {
				return nil
			}
		}
		return fmt.Errorf("%v lack the high watermark", found)
	})
	return lines.String()
}

// afterPowerCut waits until everything leads again. It returns the records of a topic and the offset of its group.
func afterPowerCut(t *testing.T, c *cluster.Cluster, topic string) (records string, committed int64) {
	t.Helper()
	committed = committedOffset(t, c, topic) // first, because the old metadata also shows leaders and complete ISRs
	c.EndOffsets(t, topic)
	for _, id := range c.IDs("broker") {
		cluster.Eventually(t, time.Minute, "the broker is ready", c.Node(t, id).Ready)
	}
	c.WholeISRs(t, time.Minute)
	return string(kcat(t, "-b", strings.Join(c.Kafka, ","), "-C", "-t", topic, "-e", "-q", "-o", "beginning", "-X", "check.crcs=true")), committed
}

// committedOffset returns the offset that the group with the name of a topic has committed for it, or -1.
func committedOffset(t *testing.T, c *cluster.Cluster, topic string) int64 {
	t.Helper()
	admin, at := kadm.NewClient(c.Client(t)), int64(-1)
	cluster.Eventually(t, time.Minute, "an answer of the coordinator", func() error {
		offsets, err := admin.FetchOffsets(t.Context(), topic)
		if o, ok := offsets.Lookup(topic, 0); ok {
			at, err = o.At, o.Err
		}
		return err
	})
	return at
}

// A changed bit is found by `topic verify` and repaired from another replica.
func TestCorruptCommand(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Controllers: 1, Faults: true})
	c.Must(t, "topic", "create", "orders", "--partitions", "1")
	w := c.StartWriters(t, "orders", cluster.WriterOptions{Idempotent: 1})
	w.AwaitAcks(t, 20)
	w.Stop(t)
	if _, errs, code := c.CLI(t, "fault", "corrupt", "1", "orders-0", "--offset", "1000000"); code != 1 || !strings.Contains(errs, "no record of orders-0 at offset 1000000") {
		t.Errorf("an offset after the end: exit %d, %s", code, errs)
	}
	c.Must(t, "fault", "corrupt", "leader:orders-0", "orders-0", "--dry-run")
	c.Must(t, "topic", "verify", "orders")
	if out := c.Must(t, "fault", "corrupt", "leader:orders-0", "orders-0", "--offset", "7"); !strings.Contains(out, "orders-0/00000000000000000000.log") {
		t.Errorf("the command does not name the file: %s", out)
	}
	if out, errs, code := c.CLI(t, "topic", "verify", "orders"); code != 1 {
		t.Errorf("topic verify: exit %d\n%s%s", code, out, errs)
	}
	cluster.Eventually(t, time.Minute, "the repair", func() error {
		if out, _, code := c.CLI(t, "status"); code != 0 {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	c.VerifyAcknowledged(t, w)
}
