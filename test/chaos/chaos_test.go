package chaos_test

import (
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/test/cluster"
)

// profile makes many events frequent: short sessions, small segments and a snapshot after 200 entries. Internal topics
// have few partitions, because the observer checks all partitions after each record.
var profile = []string{
	"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500", "replica.lag.time.max.ms=2000",
	"controller.quorum.election.timeout.ms=300", "segment.bytes=1048576", "segment.ms=20000",
	"offsets.topic.num.partitions=5", "transaction.state.log.num.partitions=5",
	"metadata.log.snapshot.entries=200", "metadata.log.trailing.entries=100",
}

const (
	// recoveryMax limits the time to recover from faults.
	recoveryMax = 120 * time.Second
	topic       = "chaos"
	// fixedSeed is the seed of `make test`. `make chaos` draws one.
	fixedSeed = 2
)

func setting(t *testing.T, name string, otherwise uint64) uint64 {
	t.Helper()
	text := os.Getenv(name)
	if text == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("%s=%s is not a number", name, text)
	}
	return n
}

// TestChaos injects rounds of random faults while clients check the guarantees of the cluster. ROUNDS= sets the number of
// rounds, and FAULTS= the kinds of faults. With SECURE=1, the cluster uses TLS and SCRAM, and its CA is replaced meanwhile.
// With an even seed, all topics have flush.messages=1, and any set of nodes loses power.
func TestChaos(t *testing.T) {
	rounds := setting(t, "ROUNDS", 1)
	if rounds == 0 {
		t.Skip("ROUNDS=0 disables this test")
	}
	seed := setting(t, "SEED", fixedSeed)
	var kinds []chaos.Kind
	for _, kind := range strings.Fields(os.Getenv("FAULTS")) {
		kinds = append(kinds, chaos.Kind(kind))
	}
	if len(kinds) == 0 {
		kinds = chaos.ProcessKinds
	}
	secure := setting(t, "SECURE", 0)
	t.Logf("run this schedule again: make chaos ROUNDS=%d KILLS=0 SEED=%d SECURE=%d FAULTS='%s'", rounds, seed, secure, os.Getenv("FAULTS"))
	set, synced := profile, seed%2 == 0
	if synced {
		set = slices.Concat(set, []string{"flush.messages=1"})
	}
	c := cluster.Start(t, cluster.Options{Set: set, Faults: true, Secure: secure != 0})
	faults, err := dev.Connect(env.OS(""), c.Controllers)
	if err != nil {
		t.Fatal(err)
	}
	nodes, err := faults.Nodes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	stopRotation := func() {}
	if secure != 0 {
		stopRotation = rotateCAs(t, c)
	}
	report, err := chaos.Test{
		Cluster: faults, Usage: faults.Usage, Rounds: int(rounds),
		Schedule: chaos.Schedule{Seed: seed, Nodes: nodes, Kinds: kinds, Roles: chaos.LoadRoles, ReplacesControllers: true, Synced: synced},
		Load:     true, RecoveryMax: recoveryMax, Progress: func(r chaos.RoundReport) { _, _ = r.WriteTo(t.Output()) },
	}.Run(t.Context())
	stopRotation()
	noPanics(t, c)
	t.Logf("\n%v", report)
	for _, r := range report.Rounds {
		// Only `make chaos` sets ROUNDS. `make test` must pass on a busy machine, so it checks no times.
		if pause := max(r.GroupPause, r.PipelinePause); pause > chaos.GroupPauseMax && os.Getenv("ROUNDS") != "" {
			t.Errorf("round %d: a group committed nothing for %v after the last fault; the limit is %v", r.Round, pause, chaos.GroupPauseMax)
		}
	}
	if err != nil {
		t.Fatalf("after %d rounds: %v", len(report.Rounds), err)
	}
	c.SameChains(t)
	c.SameDumps(t)
	taken, damaged := c.Metric(t, "quorate_raft_snapshots_taken"), c.Metric(t, "quorate_raft_snapshots_damaged")
	t.Logf("%v snapshots since the controllers' last starts", taken)
	onPurpose := slices.ContainsFunc(report.Rounds, func(r chaos.RoundReport) bool {
		return len(r.Faults) > 0 && (r.Faults[0].Fault.Files == "state.bin" || r.Faults[0].Fault.Files == "*.json")
	})
	if rounds >= 5 && taken == 0 || damaged != 0 && !onPurpose {
		t.Errorf("%v snapshots were taken and %v are damaged", taken, damaged)
	}
}

// noPanics fails the test if a node has logged a panic. A node continues after a panic in a request.
func noPanics(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for _, n := range c.Nodes {
		if _, text, found := strings.Cut(c.LogOf(t, n.ID), "panic: "); found {
			t.Errorf("node %d: panic: %.2000s", n.ID, text)
		}
	}
}
