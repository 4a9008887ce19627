package cluster_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/test/cluster"
)

// trigger is what makes a node reach a kill point.
type trigger int

const (
	// byStart: every start of the node reaches the point.
	byStart trigger = iota
	// byTornTail: a start reaches the point if the newest segments end with an incomplete batch.
	byTornTail
	// byTraffic: writes, and the creation and deletion of topics, reach the point.
	byTraffic
	// byStop: a controlled shutdown reaches the point.
	byStop
	// byElection: an election after the active controller was killed reaches the point.
	byElection
	// byServing: the active controller reaches the point when it handles requests.
	byServing
)

type killPoint struct {
	name string
	by   trigger
}

// brokerLanes contains the kill points of brokers, one list for each broker. After a kill at a byTraffic point, the
// test waits until the broker is in sync. So byStart and byTraffic points alternate.
var brokerLanes = [][]killPoint{
	{
		{"start.locked", byStart},
		{"log.append.before-write", byTraffic},
		{"log.start.life-written", byStart},
		{"log.append.written", byTraffic},
		{"log.recovery.begin", byStart},
		{"log.roll.begin", byTraffic},
		{"log.recovery.before-cut", byTornTail},
		{"log.roll.indexes-written", byTraffic},
		{"log.epoch.before-store", byTraffic},
		{"log.create.begin", byTraffic},
		{"log.create.directory-made", byTraffic},
		{"log.delete.before-rename", byTraffic},
		{"log.delete.renamed", byTraffic},
		{"log.shutdown.flushed", byStop},
		{"log.checkpoint.before-write", byTraffic},
		{"broker.kept-offset.before-write", byTraffic},
		{"broker.used-logs.before-write", byTraffic},
		{"broker.stop.before-logs-closed", byStop},
		{"log.retention.begin", byTraffic},
		{"log.compaction.written", byTraffic},
		{"log.compaction.old-renamed", byTraffic},
	},
	{
		{"start.pid-written", byStart},
		{"log.roll.snapshot-taken", byTraffic},
		{"log.start.marker-removed", byStart},
		{"log.roll.segment-created", byTraffic},
		{"broker.registered.before-stop-reported", byStart},
		{"log.flush.synced", byTraffic},
		{"log.recovery.cut", byTornTail},
		{"log.epoch.stored", byTraffic},
		{"log.append.identified", byTraffic},
		{"log.create.identified", byTraffic},
		{"log.delete.synced", byTraffic},
		{"log.delete.files-removed", byTraffic},
		{"log.delete.removed", byTraffic},
		{"log.shutdown.checkpoints-written", byStop},
		{"log.checkpoint.written", byTraffic},
		{"log.shutdown.marked", byStop},
		{"broker.kept-offset.after-write", byTraffic},
		{"broker.used-logs.after-write", byTraffic},
		{"log.retention.renamed", byTraffic},
		{"log.compaction.committed", byTraffic},
		{"log.compaction.renamed", byTraffic},
	},
}

// snapshotPoints contains one point for each of the three controllers, which wait for their snapshots at the same time.
var snapshotPoints = []killPoint{
	{"raftnode/snapshot begins", byTraffic},
	{"raftnode/snapshot close begins", byTraffic},
	{"raftnode/snapshot close ended", byTraffic},
}

// controllerPoints are tested one after the other, while another controller waits to be killed when it truncates its log.
var controllerPoints = []killPoint{
	{"start.locked", byStart},
	{"raftnode/log write begins", byTraffic},
	{"start.pid-written", byStart},
	{"raftnode/log write ended", byTraffic},
	{"raftnode/stable write begins", byElection},
	{"raftnode/vote write begins", byElection},
	{"raftnode/vote write ended", byElection},
	{"controller.claim.before-propose", byElection},
	{"controller.claim.applied", byElection},
	{"controller.propose", byServing},
	{"controller.decided.CreateTopics", byServing},
	{"controller.decided.DeleteTopics", byServing},
}

// compactionPoint is reached only after a snapshot.
const compactionPoint = "raftnode/log delete begins"

// formatPoints contains the points at which quorate format is killed. The first ones are inside the first writes of
// Raft.
var formatPoints = []string{
	"format.begin", "format.temporary-directory", "raftnode/log write begins", "raftnode/log write ended", "raftnode/stable write begins",
	"format.raft-bootstrapped", "format.identity-written", "format.filled", "format.renamed", "format.done",
}

// devPoints contains the points at which the supervisor is killed before it has started a node. It prepares all nodes at
// the same time, so each point must be reachable after a kill at the earlier ones. The program is copied at each start.
var devPoints = []string{
	"dev.cluster-file", "dev.node-file", "format.temporary-directory", "format.filled", "format.renamed", "dev.binary-copied",
}

// killProfile contains settings with which segments, snapshots and deletions are frequent.
var killProfile = []string{
	"broker.session.timeout.ms=2000", "broker.heartbeat.interval.ms=500", "replica.lag.time.max.ms=2000", "segment.bytes=65536",
	"metadata.log.snapshot.entries=20", "metadata.log.trailing.entries=10",
	"log.retention.check.interval.ms=500", "file.delete.delay.ms=100", "replica.high.watermark.checkpoint.interval.ms=500",
	"log.cleaner.backoff.ms=500",
}

const (
	// hitWait limits the wait for a kill at a point, and recoverWait the wait for the recovery, on a busy machine.
	hitWait     = 60 * time.Second
	recoverWait = 120 * time.Second
)

// A process that is killed at any of the points can be started again with the same arguments, and no acknowledged
// record is lost.
func TestKillAtEveryPoint(t *testing.T) {
	dir, err := os.MkdirTemp("", "quorate-points")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("data and logs are kept in %s", dir)
		} else {
			os.RemoveAll(dir)
		}
	})
	for _, point := range devPoints {
		killDev(t, dir, point)
	}
	c := cluster.Start(t, cluster.Options{Dir: dir, Set: killProfile})
	observer := cluster.Observe(t, c)
	c.Must(t, "topic", "create", killTopic, "--partitions", "3", "--replication-factor", "3")
	c.Must(t, "topic", "create", agingTopic, "--partitions", "1", "--replication-factor", "3", "--config", "retention.ms=1000")
	c.Must(t, "topic", "create", compactedTopic, "--partitions", "1", "--replication-factor", "3", "--config", "cleanup.policy=compact")
	w := c.StartWriters(t, killTopic, cluster.WriterOptions{Idempotent: 2, Plain: 1, Pause: 20 * time.Millisecond, Pad: 1500, BatchBytesMax: 16 << 10})
	stop := churn(t, c)
	// No t.Parallel: it limits the number of tests at a time to the number of processors.
	var lanes sync.WaitGroup
	for i, points := range brokerLanes {
		lane := &brokerLane{c: c, w: w, id: c.IDs("broker")[i]}
		lanes.Go(func() {
			t.Run(fmt.Sprintf("broker-%d", lane.id), func(sub *testing.T) { lane.run(outliving{sub, t}, points) })
		})
	}
	lanes.Go(func() { t.Run("controllers", func(sub *testing.T) { runControllers(outliving{sub, t}, c) }) })
	lanes.Wait()
	if t.Failed() {
		return
	}
	stop()
	c.WholeISRs(t, recoverWait)
	w.Stop(t)
	c.VerifyReplicas(t, killTopic, w.Acks(), nil)
	c.VerifyAcknowledged(t, w)
	c.SameDumps(t)
	c.SameChains(t)
	observer.Check(t)
	t.Logf("observed %s", observer)
}

// outliving is a subtest whose processes and hook files remain until its parent ends.
type outliving struct {
	*testing.T
	owner *testing.T
}

func (o outliving) Cleanup(f func()) { o.owner.Cleanup(f) }
func (o outliving) TempDir() string  { return o.owner.TempDir() }

const (
	killTopic      = "kept"
	agingTopic     = "aging"
	compactedTopic = "compacted"
)

// killDev runs quorate dev until it is killed at a point. The next run in the same directory continues.
func killDev(t *testing.T, dir, point string) {
	t.Helper()
	h := cluster.NewHook(t, point)
	h.Arm(t)
	args := []string{"dev", "--dir", dir, "--port-base", "0"}
	for _, s := range killProfile {
		args = append(args, "--set", s)
	}
	out := runToDeath(t, h, args...)
	if h.Hit(t) == 0 {
		t.Fatalf("dev did not reach %s:\n%s", point, out)
	}
}

// A format that is killed at any point leaves a directory that is either formatted or can be formatted. The next format
// removes all temporary files.
func TestKillFormatAtEveryPoint(t *testing.T) {
	t.Parallel()
	for _, point := range formatPoints {
		t.Run(strings.ReplaceAll(point, "/", " "), func(t *testing.T) {
			s := cluster.NewSolo(t)
			h := cluster.NewHook(t, point)
			h.Arm(t)
			runToDeath(t, h, s.Format()...)
			if h.Hit(t) == 0 {
				t.Fatalf("format did not reach %s", point)
			}
			_, errs, code := cluster.Run(t, s.Format()...)
			if again := point == "format.renamed" || point == "format.done"; again != (code == 1 && strings.Contains(errs, "already formatted")) || !again && code != 0 {
				t.Fatalf("second format: exit %d: %s", code, errs)
			}
			left, err := filepath.Glob(s.DataDir + ".*")
			if err != nil || len(left) > 0 {
				t.Errorf("files beside the data directory: %v %v", left, err)
			}
			s.Serves(t)
		})
	}
}

// runToDeath runs a command that is expected to be killed at the hook, and returns its output.
func runToDeath(t *testing.T, h *cluster.Hook, args ...string) string {
	t.Helper()
	binary := cluster.Build(t) // not within the time limit
	ctx, cancel := context.WithTimeout(context.Background(), hitWait)
	defer cancel()
	cmd := exec.CommandContext(ctx, binary, args...)
	cmd.Env = append(os.Environ(), h.Env())
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	if !errors.As(err, &exit) || exit.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
		t.Fatalf("quorate %s was not killed at %s: %v\n%s", strings.Join(args, " "), h.Point, err, out)
	}
	return string(out)
}

// churn creates topics, writes to them and deletes them, and writes to a topic whose segments are soon deleted. When an
// operation fails because nodes are down, it continues with a new topic.
func churn(t *testing.T, c *cluster.Cluster) (stop func()) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	client := c.Client(t, kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()), kgo.ProducerBatchMaxBytes(32<<10),
		kgo.MaxProduceRequestsInflightPerBroker(1), kgo.RecordDeliveryTimeout(2*time.Second), kgo.UnknownTopicRetries(20), kgo.RetryTimeout(2*time.Second))
	admin := kadm.NewClient(client)
	admin.SetTimeoutMillis(2000)
	var rounds, done atomic.Int64
	var running sync.WaitGroup
	for range 3 { // so that work continues while one change waits for a crashed broker that is not fenced yet
		running.Go(func() {
			for ctx.Err() == nil {
				if churnOnce(ctx, client, admin, fmt.Sprintf("churn-%d", rounds.Add(1))) == nil {
					done.Add(1)
				}
			}
		})
	}
	stop = sync.OnceFunc(func() {
		cancel()
		running.Wait()
		t.Logf("churn: %d of %d topics were created and deleted without an error", done.Load(), rounds.Load())
	})
	t.Cleanup(stop)
	return stop
}

func churnOnce(ctx context.Context, client *kgo.Client, admin *kadm.Client, topic string) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	_, created := admin.CreateTopic(ctx, 3, 3, nil, topic)
	fill := strings.Repeat("x", 24<<10)
	wrote := client.ProduceSync(ctx,
		&kgo.Record{Topic: topic, Key: []byte("a"), Value: []byte(topic)}, &kgo.Record{Topic: topic, Key: []byte("b"), Value: []byte(topic)},
		&kgo.Record{Topic: topic, Key: []byte("c"), Value: []byte(topic)},
		&kgo.Record{Topic: agingTopic, Value: []byte(fill)}, &kgo.Record{Topic: agingTopic, Value: []byte(fill)},
		&kgo.Record{Topic: compactedTopic, Key: []byte("a"), Value: []byte(fill)}).FirstErr()
	_, deleted := admin.DeleteTopic(ctx, topic)
	pause := time.NewTimer(300 * time.Millisecond) // leave processor time to the nodes
	defer pause.Stop()
	select {
	case <-pause.C:
	case <-ctx.Done():
	}
	return errors.Join(created, wrote, deleted)
}

// brokerLane kills one broker at several points, one after the other.
type brokerLane struct {
	c  *cluster.Cluster
	w  *cluster.Writers
	id int
}

func (l *brokerLane) run(t outliving, points []killPoint) {
	l.c.Kill(t, l.id)
	for _, p := range points {
		began := time.Now()
		l.killAt(t, p)
		t.Logf("broker %d was killed at %s after %v", l.id, p.name, time.Since(began).Round(time.Millisecond))
	}
	l.c.Restart(t, l.id)
	l.check(t)
}

// killAt starts the stopped broker and waits until it is killed at the point. At points that are not reached by a
// start, it first checks that the broker has all acknowledged records.
func (l *brokerLane) killAt(t outliving, p killPoint) {
	t.Helper()
	h := cluster.NewHook(t, p.name)
	switch p.by {
	case byTornTail:
		tearTails(t, l.c.Node(t, l.id).DataDir)
		h.Arm(t)
		l.c.Restart(t, l.id, h.Env())
	case byStart:
		h.Arm(t)
		l.c.Restart(t, l.id, h.Env())
	default:
		l.c.Restart(t, l.id, h.Env())
		l.check(t)
		h.Arm(t)
		if p.by == byStop {
			l.c.Signal(t, l.id, syscall.SIGTERM)
		}
	}
	h.AwaitKill(t, hitWait)
}

// check waits until the broker is in sync, and checks that it has all records that were acknowledged.
func (l *brokerLane) check(t outliving) {
	t.Helper()
	l.c.AwaitInSync(t, l.id, recoverWait, killTopic, agingTopic)
	l.c.VerifyReplicas(t, killTopic, l.w.Acks(), nil, int32(l.id))
}

// tearTails appends 100 bytes of an incomplete batch to the newest segment of every partition, as a crash during a
// write can do.
func tearTails(t testing.TB, dataDir string) {
	t.Helper()
	torn := 0
	for _, name := range activeSegments(t, dataDir) {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if len(data) < 100 {
			continue
		}
		f, err := os.OpenFile(name, os.O_APPEND|os.O_WRONLY, 0)
		if err == nil {
			_, err = f.Write(data[len(data)-100:])
			err = errors.Join(err, f.Close())
		}
		if err != nil {
			t.Fatal(err)
		}
		torn++
	}
	if torn == 0 {
		t.Fatalf("no segment in %s", dataDir)
	}
}

// activeSegments returns the newest segment of every partition in a broker's data directory.
func activeSegments(t testing.TB, dataDir string) []string {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(dataDir, "*", "*.log")) // sorted: the last one in a directory is the newest
	if err != nil {
		t.Fatal(err)
	}
	newest := map[string]string{}
	for _, name := range logs {
		newest[filepath.Dir(name)] = name
	}
	var out []string
	for dir, name := range newest {
		if !strings.HasSuffix(dir, "-delete") && !strings.HasSuffix(dir, "-stray") {
			out = append(out, name)
		}
	}
	return out
}
