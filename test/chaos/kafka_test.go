package chaos_test

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/test/cluster"
	"github.com/quorate/quorate/test/kafka"
)

// kafkaProfile is like profile, for Kafka's brokers.
var kafkaProfile = []string{
	"broker.session.timeout.ms=6000", "broker.heartbeat.interval.ms=500", "replica.lag.time.max.ms=4000", "log.segment.bytes=1048576", "log.roll.ms=20000",
	"offsets.topic.num.partitions=5", "transaction.state.log.num.partitions=5", "log.segment.delete.delay.ms=1000",
	"metadata.log.max.record.bytes.between.snapshots=20000", "initial.broker.registration.timeout.ms=180000",
}

// kafkaFault matches the lines in which a broker reports that it could not use what a controller has sent.
var kafkaFault = regexp.MustCompile(`.*(Encountered (fatal|metadata \w+) fault|Unexpected error \w+ in FETCH).*`)

// TestChaosWithKafka is like TestChaos, for brokers of Apache Kafka on Quorate's controllers. `make chaos BROKERS=kafka` runs
// it. A wiped controller is replaced, and the first one before the first round.
func TestChaosWithKafka(t *testing.T) {
	if os.Getenv("BROKERS") != "kafka" {
		t.Skip("needs Apache Kafka: run make chaos BROKERS=kafka")
	}
	rounds, seed := setting(t, "ROUNDS", 1), setting(t, "SEED", fixedSeed)
	supported := []chaos.Kind{chaos.Kill, chaos.Restart, chaos.Pause, chaos.Wipe}
	var kinds []chaos.Kind
	for _, kind := range strings.Fields(os.Getenv("FAULTS")) {
		if kinds = append(kinds, chaos.Kind(kind)); !slices.Contains(supported, chaos.Kind(kind)) {
			t.Fatalf("FAULTS has %s, but Kafka's brokers support only %v", kind, supported)
		}
	}
	if len(kinds) == 0 {
		kinds = supported
	}
	if rounds == 0 || setting(t, "SECURE", 0) != 0 {
		t.Fatal("BROKERS=kafka needs at least one round, and does not support SECURE")
	}
	t.Logf("run this schedule again: make chaos BROKERS=kafka ROUNDS=%d SEED=%d FAULTS='%s'", rounds, seed, os.Getenv("FAULTS"))
	c := startWithKafka(t)
	if err := c.Inject(t.Context(), chaos.Fault{Kind: chaos.Wipe, Node: fmt.Sprint(c.quorum.Active(t))}); err != nil {
		t.Fatalf("replace the active controller: %v", err)
	}
	nodes, err := c.Nodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	report, err := chaos.Test{
		Cluster: c, Usage: c.Usage, Rounds: int(rounds),
		Schedule: chaos.Schedule{Seed: seed, Nodes: nodes, Kinds: kinds, Roles: chaos.LoadRoles, ReplacesControllers: true},
		Load:     true, RecoveryMax: 2 * recoveryMax, Progress: func(r chaos.RoundReport) { _, _ = r.WriteTo(t.Output()) },
	}.Run(t.Context())
	noPanics(t, c.quorum)
	t.Logf("\n%v", report)
	for _, b := range c.brokers {
		for _, line := range kafkaFault.FindAllString(b.Output(t), -1) {
			if !strings.Contains(line, "DUPLICATE_BROKER_REGISTRATION") { // the previous process still had a session
				t.Fatalf("broker %d: %.1000s", b.ID, line)
			}
		}
	}
	if err != nil {
		t.Fatalf("after %d rounds: %v", len(report.Rounds), err)
	}
	c.quorum.SameDumps(t)
}

// withKafka implements [chaos.Cluster]. The supervisor of the controllers handles their faults.
type withKafka struct {
	t           *testing.T
	quorum      *cluster.Cluster
	controllers *dev.Faults

	mu      sync.Mutex
	brokers []*kafka.Server
	paused  map[int]bool
}

func startWithKafka(t *testing.T) *withKafka {
	k := kafka.Get(t, kafka.Newest)
	set := append(slices.Clone(profile), kafkaProfile[0])
	c := &withKafka{t: t, quorum: cluster.Start(t, cluster.Options{Set: set, Faults: true, ReleaseVersion: kafka.Newest}), paused: map[int]bool{}}
	var err error
	if c.controllers, err = dev.Connect(env.OS(""), c.quorum.Controllers); err != nil {
		t.Fatal(err)
	}
	for id := 1; id <= 3; id++ {
		c.brokers = append(c.brokers, k.Broker(t, kafka.Quorum{ClusterID: c.quorum.ClusterID, Controllers: c.quorum.Controllers}, id, kafkaProfile...))
	}
	for _, b := range c.brokers {
		b.AwaitReady(t)
	}
	return c
}

func (c *withKafka) Access() chaos.Access {
	a := c.controllers.Access()
	a.Kafka = nil
	for _, b := range c.brokers {
		a.Kafka = append(a.Kafka, b.Address)
	}
	return a
}

func (c *withKafka) Nodes(ctx context.Context) (nodes []chaos.Node, err error) {
	c.mu.Lock()
	for _, b := range c.brokers {
		n := chaos.Node{ID: b.ID, Broker: true, State: chaos.Running}
		if !b.IsRunning() {
			n.State = chaos.Ended
		} else if c.paused[b.ID] {
			n.State = chaos.Paused
		}
		nodes = append(nodes, n)
	}
	c.mu.Unlock()
	controllers, err := c.controllers.Nodes(ctx)
	return append(nodes, controllers...), err
}

// Usage returns the resources of a controller. Those of Kafka's brokers are not checked.
func (c *withKafka) Usage(ctx context.Context, id int) (chaos.Usage, error) {
	if id <= len(c.brokers) {
		return chaos.Usage{}, nil
	}
	return c.controllers.Usage(ctx, id)
}

func (c *withKafka) Inject(ctx context.Context, f chaos.Fault) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.brokers {
		if f.Affects(b.ID) {
			return c.inject(b, f.Kind)
		}
		if f.Kind == chaos.Heal && f.Node == "" {
			if err := c.inject(b, chaos.Heal); err != nil {
				return err
			}
		}
	}
	return c.controllers.Inject(ctx, f)
}

func (c *withKafka) inject(b *kafka.Server, kind chaos.Kind) error {
	c.paused[b.ID] = kind == chaos.Pause
	switch kind {
	case chaos.Pause:
		b.Signal(syscall.SIGSTOP)
	case chaos.Resume, chaos.Heal:
		b.Signal(syscall.SIGCONT)
	default:
		b.Kill(c.t)
	}
	if kind == chaos.Wipe {
		if err := os.RemoveAll(b.DataDir); err != nil {
			return err
		}
		b.Format(c.t, c.quorum.ClusterID)
	}
	if (kind == chaos.Restart || kind == chaos.Wipe || kind == chaos.Heal) && !b.IsRunning() {
		b.Start(c.t)
	}
	return nil
}
