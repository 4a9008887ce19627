package quorum_test

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/raftnode"
)

// embedded formats a directory for the only voter of a quorum, with a network in memory.
func embedded(t *testing.T) quorum.Config {
	network := faultenv.NewNetwork()
	t.Cleanup(func() { network.Close() })
	cfg := quorum.Config{
		DataDir: filepath.Join(t.TempDir(), "data"), GRPCAddress: "c1:9192", RaftAddress: "c1:9292", Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
		Env: &env.Env{Network: network.Host("c1"), FS: env.OS("").FS, Clock: faultenv.NewClock()},
	}
	if err := quorum.Format(cfg.DataDir, quorum.Identity{ClusterID: quorum.NewClusterID(), NodeID: 1}, []quorum.Voter{{NodeID: 1, RaftAddress: cfg.RaftAddress}}); err != nil {
		t.Fatal(err)
	}
	return cfg
}

// runEmbedded runs a node until it is ready, calls meanwhile, and stops the node.
func runEmbedded(t *testing.T, cfg quorum.Config, meanwhile func(*quorum.Node)) {
	t.Helper()
	n := must(quorum.New(cfg))
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- n.Run(ctx) }()
	if err := n.WaitReady(ctx); err != nil {
		t.Error(err)
	}
	meanwhile(n)
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

// In the cases "term" and "committed entry", the raft library alone would panic.
func TestFatalFaultEndsOnlyTheNode(t *testing.T) {
	for name, c := range map[string]struct {
		call   raftnode.StoreCall
		caller string
		want   error
	}{
		"entry":             {raftnode.CallStoreLogs, "", raftnode.ErrStoreFailed},
		"term":              {raftnode.CallStableSet, "(*Raft).run", raftnode.ErrStoreFailed},
		"term at the start": {raftnode.CallStableSet, "raft.NewRaft", raftnode.ErrStoreFailed},
		"vote":              {raftnode.CallStableVote, "", raftnode.ErrStoreFailed},
		"committed entry":   {raftnode.CallGetLog, "processLogs", faultenv.ErrFault},
		"hang":              {raftnode.CallStoreLogs, "", raftnode.ErrStoreHangs},
		"hang at the start": {raftnode.CallStableSet, "raft.NewRaft", raftnode.ErrStoreHangs},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				cfg := embedded(t)
				runEmbedded(t, cfg, func(*quorum.Node) {})
				faulty, hang := cfg, make(chan struct{})
				faulty.StoreTimeout = time.Second
				faulty.StoreFault = func(call raftnode.StoreCall) error {
					if call != c.call || !strings.Contains(string(debug.Stack()), c.caller) {
						return nil
					}
					if c.want == raftnode.ErrStoreHangs {
						<-hang
					}
					return faultenv.ErrFault
				}
				n := must(quorum.New(faulty))
				err := n.Run(t.Context())
				if !errors.Is(err, c.want) || n.WaitReady(t.Context()) != err {
					t.Errorf("Run: %v; WaitReady: %v; want %v", err, n.WaitReady(t.Context()), c.want)
				}
				for _, address := range []string{cfg.GRPCAddress, cfg.RaftAddress} {
					if conn, err := cfg.Env.Network.Dial(t.Context(), address); err == nil {
						t.Errorf("%s is still open", address)
						conn.Close()
					}
				}
				if locked := must(datadir.RunningPid(cfg.Env.FS, cfg.DataDir)) != 0; locked != (c.want == raftnode.ErrStoreHangs) {
					t.Errorf("the directory is locked: %v", locked)
				}
				close(hang)
				datadir.Await(err)
				runEmbedded(t, cfg, func(*quorum.Node) {})
			})
		})
	}
}

func TestMisuseOfAnEmbeddedController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		want := func(err error, text string) {
			t.Helper()
			if err == nil || !strings.Contains(err.Error(), text) {
				t.Errorf("got %v, want %q", err, text)
			}
		}
		cfg, id, dir := embedded(t), quorum.Identity{ClusterID: quorum.NewClusterID()}, filepath.Join(t.TempDir(), "new")
		want(quorum.Format("", id, nil), "is empty")
		want(quorum.Format(dir, quorum.Identity{}, nil), "NewClusterID")
		want(quorum.Format(dir, id, []quorum.Voter{{NodeID: 1, RaftAddress: "a:1"}}), "node 0 is not among the voters")
		want(quorum.Format(dir, id, []quorum.Voter{{RaftAddress: ":1"}}), "cannot connect")
		want(quorum.Format(dir, id, []quorum.Voter{{RaftAddress: "a:1"}, {NodeID: 1, RaftAddress: "a:1"}}), "list each voter once")
		if err := quorum.Format(cfg.DataDir, id, nil); !errors.Is(err, quorum.ErrFormatted) {
			t.Errorf("second format: %v", err)
		}
		for text, change := range map[string]func(*quorum.Config){
			"DataDir is empty":        func(c *quorum.Config) { *c = quorum.Config{} },
			"call quorum.Format once": func(c *quorum.Config) { c.DataDir = dir },
			"but NodeID is 2":         func(c *quorum.Config) { c.NodeID = 2 },
			"but ClusterID is other":  func(c *quorum.Config) { c.ClusterID = "other" },
		} {
			bad := cfg
			change(&bad)
			_, err := quorum.New(bad)
			want(err, text)
		}
		want(new(quorum.Node).Run(t.Context()), "use the result of New")
		runEmbedded(t, cfg, func(n *quorum.Node) {
			want(n.Run(t.Context()), "already called")
			want(must(quorum.New(cfg)).Run(t.Context()), "is in use by process")
			if got := n.Metadata().Feature(image.FeatureGroupVersion); got != image.GroupVersion {
				t.Errorf("group.version is %d without Defaults, want %d", got, image.GroupVersion)
			}
		})
	})
}
