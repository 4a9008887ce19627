package raftnode

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

func TestClusterElectsCommitsAndFailsOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.start()
		first := c.leader()
		c.commit(first, "one")
		c.allHave("one", c.members...)
		for _, m := range c.members {
			id, address, ok := m.node.Leader()
			if !ok || id != first.id || address != first.address() {
				t.Errorf("%v knows leader %v at %q, %v; want %v at %q", m.id, id, address, ok, first.id, first.address())
			}
			if _, ok := m.node.LastContact(); !ok {
				t.Errorf("%v has no connection to the leader", m.id)
			}
		}

		took := first.node.Leadership().Takeover
		c.network.Isolate(first.host)
		second := c.leader(c.others(first)...)
		c.commit(second, "two")
		until(t, time.Second, "the old leader is notified", func() bool { return !first.node.Leadership().Leader })
		c.network.HealAll()
		c.allHave("two", c.members...)
		if now := first.node.Leadership().Takeover; now != took {
			t.Errorf("the number of leaderships of the old leader went from %d to %d", took, now)
		}
	})
}

func TestRestartKeepsTermVoteAndLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 3)
		defer c.close()
		c.start()
		leader := c.leader()
		for i := range 20 {
			c.commit(leader, fmt.Sprint("entry ", i))
		}
		term := leader.node.CurrentTerm()
		c.stop(c.members...)
		for _, m := range c.members {
			m.fsm.entries = nil
		}
		c.start()
		next := c.leader()
		c.allHave("entry 19", c.members...)
		if got := next.node.CurrentTerm(); got <= term {
			t.Errorf("term after the restart is %d, was %d", got, term)
		}
	})
}

func TestBootstrapRefusesWhatItShould(t *testing.T) {
	dir := t.TempDir()
	one := Server{ID: ServerID{1, directoryID("1")}, Address: "n1:1", Voter: true}
	twice := Server{ID: ServerID{1, directoryID("2")}, Address: "n2:1", Voter: true}
	if err := Bootstrap(env.OS(""), dir, nil); err == nil {
		t.Error("an empty list of servers was accepted")
	}
	if err := Bootstrap(env.OS(""), dir, []Server{one, twice}); err == nil || !strings.Contains(err.Error(), "node 1 twice") {
		t.Errorf("a node twice: %v", err)
	}
	if err := Bootstrap(env.OS(""), dir, []Server{one}); err != nil {
		t.Fatal(err)
	}
	if err := Bootstrap(env.OS(""), dir, []Server{one}); !errors.Is(err, raft.ErrCantBootstrap) {
		t.Errorf("a second time: %v", err)
	}
}

// A shutdown with a full queue leaves no waiting goroutine, because each proposal gets a result. The main loop is
// blocked in a write until the shutdown has started, so it ends with unprocessed proposals (hashicorp/raft GH-498). The
// synctest bubble and goleak detect remaining goroutines.
func TestShutdownWithAFullQueueEndsAllWaits(t *testing.T) {
	for round := range 5 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t, 3)
				defer c.close()
				c.tweak = func(cfg *Config) { cfg.StoreTimeout = time.Hour }
				c.start()
				leader := c.leader()
				hang := make(chan struct{})
				leader.faults.Add(faultenv.Rule{Kind: string(CallStoreLogs), Hang: hang})
				const submitters, each = 8, 60
				outcomes := make(chan Outcome, submitters*each)
				var made atomic.Int64
				var waiting sync.WaitGroup
				waiter := leader.node.StartWaiter(submitters * each)
				for s := range submitters {
					waiting.Go(func() {
						for i := range each {
							p := leader.node.Apply(fmt.Appendf(nil, "%d %d", s, i))
							made.Add(1)
							if s%2 == 0 {
								waiter.Add(p)
								continue
							}
							waiting.Go(func() { outcomes <- p.Wait() })
						}
					})
				}
				waiting.Go(func() {
					for {
						select {
						case <-waiter.Outcomes():
						case <-leader.node.Stopped():
							return
						}
					}
				})
				synctest.Wait()
				if n := made.Load(); n == submitters*each || n < DefaultMaxAppendEntries {
					t.Fatalf("%d of %d proposals were accepted: the queue is not full", n, submitters*each)
				}
				time.AfterFunc(10*time.Millisecond, func() { close(hang) })
				c.stop(leader)
				waiting.Wait()
				close(outcomes)
				count := 0
				for out := range outcomes {
					count++
					if out.Fate == FateNotInLog && out.Index != 0 || out.Fate != FateNotInLog && out.Index == 0 {
						t.Errorf("outcome %v at index %d: %v", out.Fate, out.Index, out.Err)
					}
				}
				if count != submitters/2*each {
					t.Errorf("got %d outcomes, want %d", count, submitters/2*each)
				}
			})
		})
	}
}

// The futures that the library returns from Apply must have the channel that bindFuture sets. Otherwise callers could
// wait forever.
func TestFutureWaitsCanBeLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.start()
		m := c.leader()
		stopped := make(chan struct{})
		r := m.node.running()
		for name, f := range map[string]raft.Future{
			"Apply": r.Apply([]byte("x"), 0), "AddNonvoter": r.AddNonvoter("9", "n9:1", 0, 0), "Snapshot": r.Snapshot(),
			"LeadershipTransfer": r.LeadershipTransfer(),
		} {
			if !bindFuture(f, stopped) {
				t.Errorf("%s: %T has no ShutdownCh", name, f)
			}
			f.Error()
		}
	})
}

func TestFateOf(t *testing.T) {
	raw := errors.New("disk")
	for _, at := range []struct {
		err   error
		index uint64
		want  Fate
	}{
		{nil, 7, FateApplied},
		{raft.ErrNotLeader, 0, FateNotInLog},
		{raft.ErrLeadershipTransferInProgress, 0, FateNotInLog},
		{raft.ErrEnqueueTimeout, 0, FateNotInLog},
		{raft.ErrRaftShutdown, 0, FateNotInLog},
		{raft.ErrRaftShutdown, 7, FateUnknown},
		{raft.ErrLeadershipLost, 7, FateUnknown},
		{raft.ErrAbortedByRestore, 7, FateSuperseded},
		{raw, 7, FateUnknown},
	} {
		if got := fateOf(at.err, at.index); got != at.want {
			t.Errorf("%v at index %d: %v, want %v", at.err, at.index, got, at.want)
		}
	}
}

func TestOpenRefusesAUsedDirectoryAndATakenPort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.start()
		other := c.newMember(2, "other")
		other.dir = c.members[0].dir
		if err := New(c.config(other)).Open(t.Context()); err == nil || !strings.Contains(err.Error(), "another process") {
			t.Errorf("a directory in use: %v", err)
		}
		other.dir = t.TempDir()
		other.host = c.members[0].host
		if err := New(c.config(other)).Open(t.Context()); err == nil || !strings.Contains(err.Error(), "RAFT listener") {
			t.Errorf("a taken port: %v", err)
		}
	})
}

// If the main loop hangs, Close returns an error after a limited time, and no caller waits for a proposal.
func TestCloseIsLimitedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.tweak = func(cfg *Config) { cfg.StoreTimeout, cfg.ShutdownTimeout = time.Hour, 3*time.Second }
		c.start()
		m := c.leader()
		hang := make(chan struct{})
		m.faults.Add(faultenv.Rule{Kind: string(CallStoreLogs), Hang: hang})
		p := m.node.Apply([]byte("hangs"))
		outcome := make(chan Outcome, 1)
		go func() { outcome <- p.Wait() }()
		synctest.Wait()
		start := time.Now()
		err := m.node.Close()
		if !errors.Is(err, ErrShutdownLate) || time.Since(start) != 3*time.Second {
			t.Errorf("close: %v after %v", err, time.Since(start))
		}
		if out := <-outcome; out.Fate != FateUnknown {
			t.Errorf("outcome: %v", out.Fate)
		}
		m.opened = false
		close(hang)
		datadir.Await(err) // the node now closes its stores, and no goroutine remains
	})
}

func TestMandatorySettings(t *testing.T) {
	cfg := Config{ID: one, Env: env.OS(""), Logger: slog.New(slog.DiscardHandler)}.withDefaults()
	rc := cfg.raftConfig(nil)
	if rc.RestoreCommittedLogs || rc.PreVoteDisabled || rc.ShutdownOnRemove || !rc.BatchApplyCh || !rc.NoLegacyTelemetry {
		t.Errorf("a switch is wrong: %+v", rc)
	}
	if rc.HeartbeatTimeout != 300*time.Millisecond || rc.ElectionTimeout != rc.HeartbeatTimeout || rc.LeaderLeaseTimeout != rc.HeartbeatTimeout-1 {
		t.Errorf("times: %v %v %v", rc.HeartbeatTimeout, rc.ElectionTimeout, rc.LeaderLeaseTimeout)
	}
	if rc.CommitTimeout != DefaultCommitTimeout || rc.MaxAppendEntries != 128 || rc.SnapshotThreshold != 8192 || rc.TrailingLogs != 20000 {
		t.Errorf("numbers: %+v", rc)
	}
	if err := raft.ValidateConfig(rc); err != nil {
		t.Error(err)
	}
	tc := networkTransportConfig(nil, nil, cfg.RPCTimeout, nil)
	if tc.MaxRPCsInFlight != 1 || tc.MaxPool != 3 || tc.Timeout != 2*time.Second {
		t.Errorf("transport: %+v", tc)
	}
}

func TestValidateNamesTheField(t *testing.T) {
	good := Config{
		Env: env.OS(""), Logger: slog.New(slog.DiscardHandler), FSM: &listFSM{}, Fatal: func(error) {},
		ClusterID: testCluster, ID: one, Dir: "d", ListenAddress: ":9292",
	}
	if err := good.Validate(); err != nil {
		t.Fatal(err)
	}
	for field, spoil := range map[string]func(*Config){
		"Env": func(c *Config) { c.Env = nil }, "Logger": func(c *Config) { c.Logger = nil }, "FSM": func(c *Config) { c.FSM = nil },
		"Fatal": func(c *Config) { c.Fatal = nil }, "ClusterID": func(c *Config) { c.ClusterID = "" }, "Dir": func(c *Config) { c.Dir = "" },
		"ID": func(c *Config) { c.ID.DirectoryID = "short" }, "ListenAddress": func(c *Config) { c.ListenAddress = "x" },
		"AdvertisedAddress": func(c *Config) { c.AdvertisedAddress = "x" }, "ElectionTimeout": func(c *Config) { c.ElectionTimeout = 1 },
		"CommitTimeout": func(c *Config) { c.CommitTimeout = 1 }, "RPCTimeout": func(c *Config) { c.RPCTimeout = -1 },
		"SnapshotInterval": func(c *Config) { c.SnapshotInterval = 1 }, "StoreTimeout": func(c *Config) { c.StoreTimeout = 1 },
		"ShutdownTimeout": func(c *Config) { c.ShutdownTimeout = -1 }, "MaxAppendEntries": func(c *Config) { c.MaxAppendEntries = 1025 },
		"CacheEntries": func(c *Config) { c.CacheEntries = -1 }, "CacheBytes": func(c *Config) { c.CacheBytes = -1 },
	} {
		c := good
		spoil(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), "raftnode: "+field) {
			t.Errorf("%s: %v", field, err)
		}
		if err := New(c).Open(t.Context()); err == nil {
			t.Errorf("%s: opened", field)
		}
	}
}

func TestLibraryLinesGoToSlog(t *testing.T) {
	var log logBuffer
	l := newHCLog(slog.New(slog.NewTextHandler(&log, nil)), env.OS("").Clock).With("with", 1).Named("part")
	l.Debug("hidden")
	l.Warn("shown", "servers", hclog.Fmt("%+v", []int{1, 2}))
	l.Error("bad")
	l.StandardLogger(nil).Print("printed")
	for _, want := range []string{`level=WARN msg=shown library=raft.part with=1 servers="[1 2]"`, "level=ERROR msg=bad", "msg=printed"} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("no %q in\n%s", want, log.String())
		}
	}
	if strings.Contains(log.String(), "hidden") || l.IsDebug() || !l.IsInfo() || l.GetLevel() != hclog.Info {
		t.Error("levels")
	}
}
