//go:build release

package compat

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/test/cluster"
)

const (
	input, copies = "input", "copies"
	// pauseTime is longer than the election timeout and the session timeout of the test.
	pauseTime = 5 * time.Second
)

// mixed is a cluster whose nodes run different programs, and its clients.
type mixed struct {
	*cluster.Cluster
	t       *testing.T
	writers *cluster.Writers
	steps   int
}

// TestRollingUpgrade upgrades a cluster of the previous release, rolls it back, upgrades it again and finalizes the new
// level. Producers, a consumer group and a transactional pipeline run all the time.
func TestRollingUpgrade(t *testing.T) {
	previous, current := releaseBinary(t), cluster.Build(t)
	c := &mixed{t: t, Cluster: cluster.Start(t, cluster.Options{Binary: previous, Set: []string{
		"broker.session.timeout.ms=4000", "broker.heartbeat.interval.ms=500", "replica.lag.time.max.ms=4000",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3",
		// Each release reads the other's snapshots and segments.
		"metadata.log.snapshot.entries=32", "metadata.log.trailing.entries=32", "segment.ms=10000",
	}})}
	for _, topic := range []string{input, copies} {
		c.Must(t, "topic", "create", topic, "--partitions", "3")
	}
	c.writers = c.StartWriters(t, input, cluster.WriterOptions{Idempotent: 2, Plain: 1, Pause: 50 * time.Millisecond})
	consumers := chaos.StartConsumers(c.Access(), input, "readers", 2)
	t.Cleanup(consumers.Stop)
	pipeline := chaos.StartPipeline(c.Access(), input, copies, 2)
	t.Cleanup(pipeline.Stop)
	admins, err := chaos.StartAdmins(c.Access(), 1, 1)
	must(t, err)
	t.Cleanup(admins.Stop)
	c.settle()

	finalize := []string{"feature", "upgrade", fmt.Sprint("metadata.version=", image.MetadataVersion)}
	flush := []string{"config", "set", "--topic", input, "flush.messages=1"}
	admin := kadm.NewClient(c.Client(t))
	level := metadataVersion(t.Context(), t, admin)
	controllers, brokers := c.IDs("controller"), c.IDs("broker")

	c.Binary = current // the new commands also run against old nodes
	c.roll(current, controllers)
	c.refuses(finalize, "run releases that support it")
	c.roll(current, brokers)
	c.refuses(flush, "metadata.version")

	c.Binary = previous
	c.roll(previous, brokers)
	c.roll(previous, controllers)
	c.verify()

	c.Binary = current
	for _, id := range slices.Concat(brokers, controllers) { // the other order, without further faults
		c.refuses(finalize, "run releases that support it")
		c.replace(id, current, syscall.SIGTERM)
	}
	if got := metadataVersion(t.Context(), t, admin); got != level {
		t.Errorf("metadata.version is %d without a command, want %d", got, level)
	}
	cluster.Eventually(t, waitMax, "the new level is finalized", func() error { return c.run(finalize...) })
	c.Must(t, flush...)
	c.replace(c.Leader(t, input, 0), current, syscall.SIGKILL)

	// The previous release cannot join any more, and does not harm the directory when it tries.
	c.stop(brokers[0], syscall.SIGTERM)
	c.start(brokers[0], previous)
	cluster.Eventually(t, waitMax, "the previous release names the reason", func() error {
		if !strings.Contains(c.LogOf(t, brokers[0]), "run a release that supports it") {
			return errors.New("not in its log")
		}
		return nil
	})
	c.replace(brokers[0], current, syscall.SIGTERM)

	c.writers.Stop(t)
	admins.Stop()
	c.verify()
	ctx, cancel := context.WithTimeout(t.Context(), waitMax)
	defer cancel()
	must(t, errors.Join(consumers.Finish(ctx, c.writers.Acks()), pipeline.Finish(ctx), admins.Err()))
}

// roll gives the nodes another program, one at a time. Every second node is killed instead of stopped. After the first
// node, while both programs run, the active controller is killed and a node of each program is paused.
func (c *mixed) roll(binary string, ids []int) {
	for i, id := range ids {
		c.steps++
		c.replace(id, binary, []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL}[c.steps%2])
		if i > 0 {
			continue
		}
		active := c.Active(c.t)
		c.replace(active, c.Node(c.t, active).Argv[0], syscall.SIGKILL)
		for _, paused := range ids[:2] {
			c.t.Logf("pause node %d", paused)
			c.Pause(c.t, paused)
			<-time.After(pauseTime) // the length of the fault
			c.Resume(c.t, paused)
			c.settle()
		}
	}
}

func (c *mixed) replace(id int, binary string, signal syscall.Signal) {
	c.t.Logf("node %d: %v, then %s", id, signal, binary)
	c.stop(id, signal)
	c.start(id, binary)
	c.settle()
}

func (c *mixed) stop(id int, signal syscall.Signal) {
	c.Signal(c.t, id, signal)
	c.AwaitGone(c.t, id)
}

func (c *mixed) start(id int, binary string) {
	c.Node(c.t, id).Argv[0] = binary
	c.Restart(c.t, id)
}

// settle waits as an operator does between two nodes, and until further records were acknowledged.
func (c *mixed) settle() {
	c.writers.AwaitAcks(c.t, len(c.writers.Acks())+30)
	for _, n := range c.Nodes {
		cluster.Eventually(c.t, waitMax, fmt.Sprintf("node %d is ready", n.ID), func() error { return ready(n) })
	}
	cluster.Eventually(c.t, waitMax, "the cluster is healthy", func() error { return c.run("status") })
}

func (c *mixed) verify() {
	c.VerifyAcknowledged(c.t, c.writers)
	c.SameChains(c.t)
	c.SameDumps(c.t)
}

func (c *mixed) run(args ...string) error {
	if out, errs, code := c.CLI(c.t, args...); code != 0 {
		return fmt.Errorf("exit %d: %s%s", code, out, errs)
	}
	return nil
}

// refuses checks that a command is refused with a message that contains reason.
func (c *mixed) refuses(args []string, reason string) {
	c.t.Helper()
	if err := c.run(args...); err == nil || !strings.HasPrefix(err.Error(), "exit 1") || !strings.Contains(err.Error(), reason) {
		c.t.Fatalf("quorate %s: %v, want a refusal with %q", strings.Join(args, " "), err, reason)
	}
}

func ready(n cluster.Node) error {
	response, err := (&http.Client{Timeout: waitMax}).Get("http://" + n.Addresses["http"] + "/readyz")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}
