package quorum_test

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/quorumtest"
	"github.com/quorate/quorate/quorum/raftnode"
)

func standbysOf(c *quorumtest.Cluster, active *quorumtest.Member) []*quorumtest.Member {
	return slices.DeleteFunc(slices.Clone(c.Members), func(m *quorumtest.Member) bool { return m == active })
}

func awaitAllReady(t *testing.T, c *quorumtest.Cluster) {
	t.Helper()
	for _, m := range c.Members {
		quorumtest.Eventually(t, fmt.Sprint(m.ID, " is ready"), func() error {
			if ok, why := m.Node.Ready(); !ok {
				return fmt.Errorf("%s", why)
			}
			return nil
		})
	}
}

// The raft library's pause after 21 s of failures is 10 s. A controller that returns must not wait for its end.
func TestReturningControllerGetsEntriesAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{})
		c.RegisterBroker(t, 1)
		standbys := standbysOf(c, c.Active(t))
		_ = standbys[0].Stop()
		<-time.After(21 * time.Second)
		c.Run(t, standbys[0])
		<-time.After(200 * time.Millisecond)
		_ = standbys[1].Stop()
		begun := time.Now()
		c.CreateTopic(t, "after", 1, 1)
		if took := time.Since(begun); took > 500*time.Millisecond {
			t.Errorf("a change took %v of virtual time", took)
		}
	})
}

// slowNetwork needs a constant time for each connection attempt, as with a silent name server.
type slowNetwork struct {
	env.Network
	delay time.Duration
}

func (n slowNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	if !env.Sleep(ctx, n.delay) {
		return nil, ctx.Err()
	}
	return n.Network.Dial(ctx, address)
}

func TestQuorumWorksWithSlowConnections(t *testing.T) {
	for _, delay := range []time.Duration{600 * time.Millisecond, 1200 * time.Millisecond, 5 * time.Second} {
		t.Run(delay.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := quorumtest.Start(t, quorumtest.Options{Configure: func(cfg *quorum.Config) { cfg.Env.Network = slowNetwork{cfg.Env.Network, delay} }})
				c.RegisterBroker(t, 1)
				c.CreateTopic(t, "slow", 1, 1)
				c.SameImages(t)
				if delay < 2*time.Second { // a registration needs two new connections within its time limit
					awaitAllReady(t, c)
				}
			})
		})
	}
}

// freezer blocks the stores of one controller.
type freezer struct {
	node   atomic.Int32
	thawed chan struct{}
}

func startFreezable(t *testing.T, controllers int) (*quorumtest.Cluster, *freezer) {
	f := &freezer{thawed: make(chan struct{})}
	c := quorumtest.Start(t, quorumtest.Options{Controllers: controllers, Configure: func(cfg *quorum.Config) {
		cfg.StoreFault = func(call raftnode.StoreCall) error {
			if call == raftnode.CallStoreLogs && f.node.Load() == int32(cfg.NodeID) {
				<-f.thawed
			}
			return nil
		}
	}})
	c.RegisterBroker(t, 1)
	return c, f
}

func TestFrozenFileSystemEndsNoProcess(t *testing.T) {
	for controllers, want := range map[int]time.Duration{1: 9 * time.Second, 3: 5 * time.Second} {
		t.Run(fmt.Sprint(controllers), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, f := startFreezable(t, controllers)
				frozen, begun := c.Active(t), time.Now()
				f.node.Store(int32(frozen.ID))
				time.AfterFunc(8*time.Second, func() {
					if ready, _ := frozen.Node.Ready(); ready || len(frozen.Node.Status().GetStorageProblems()) != 1 || frozen.IsActive() != (controllers == 1) {
						t.Errorf("during the freeze: ready %v, status %v", ready, frozen.Node.Status())
					}
					close(f.thawed)
				})
				c.CreateTopic(t, "during", 1, 1)
				if took := time.Since(begun); took > want {
					t.Errorf("a change took %v of virtual time", took)
				}
				<-time.After(15 * time.Second)
				c.CreateTopic(t, "after", 1, 1)
				c.SameImages(t)
				awaitAllReady(t, c)
				if err := frozen.Fatal(); err != nil || fenced(t, c, 1) {
					t.Errorf("the process has ended (%v), or the broker is fenced", err)
				}
			})
		})
	}
}

func metricOf(t *testing.T, m *quorumtest.Member, name string) float64 {
	t.Helper()
	r := prometheus.NewRegistry()
	if err := m.Node.Register(r); err != nil {
		t.Fatal(err)
	}
	families, _ := r.Gather()
	for _, f := range families {
		if f.GetName() == name {
			return f.GetMetric()[0].GetCounter().GetValue() + f.GetMetric()[0].GetGauge().GetValue()
		}
	}
	t.Fatalf("no metric %s", name)
	return 0
}

// damageText changes each occurrence of a text in the files that match a pattern.
func damageText(t *testing.T, m *quorumtest.Member, pattern, text string) {
	t.Helper()
	paths, _ := filepath.Glob(filepath.Join(m.Config.DataDir, pattern))
	for _, path := range paths {
		data, _ := os.ReadFile(path)
		file, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			t.Fatal(err)
		}
		_, err = file.Write(bytes.ReplaceAll(data, []byte(text), []byte(strings.ToUpper(text))))
		if file.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestControllerRepairsItsFilesWithinOnePeriod(t *testing.T) {
	const period = 20 * time.Second
	for _, topic := range []string{"middle", "newest"} {
		t.Run(topic, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := quorumtest.Start(t, quorumtest.Options{Configure: func(cfg *quorum.Config) { cfg.ScrubInterval = period }})
				c.RegisterBroker(t, 1)
				awaitAllReady(t, c)
				for _, name := range []string{"oldest", "middle", "newest"} {
					c.CreateTopic(t, name, 1, 1)
				}
				<-time.After(time.Second)
				m := c.Active(t)
				damageText(t, m, "raft/log.bolt", topic)
				damageText(t, m, "history/*.history", topic)
				<-time.After(2 * period)
				s := m.Node.Status()
				if len(s.GetStorageProblems()) != 0 || len(s.GetStorageRepairs()) != 2 || metricOf(t, m, "quorate_controller_damage_found_total") != 2 {
					t.Errorf("problems %q, repairs %q", s.GetStorageProblems(), s.GetStorageRepairs())
				}
				c.CreateTopic(t, "later", 1, 1)
				_ = m.Stop()
				c.Run(t, m)
				awaitAllReady(t, c)
				c.SameImages(t)
				if gaps := m.Node.History().Gaps(); len(gaps) > 0 || m.Node.History().Metrics().EntriesFilled.Load() > 0 {
					t.Errorf("the history was not whole after the repair: %v", gaps)
				}
			})
		})
	}
}

func TestDamageThatCannotBeRepairedIsReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var full atomic.Bool
		c := quorumtest.Start(t, quorumtest.Options{Controllers: 1, Configure: func(cfg *quorum.Config) {
			cfg.ScrubInterval, cfg.HistoryRetentionBytes = time.Minute, -1
			cfg.StoreFault = func(call raftnode.StoreCall) error {
				if call == raftnode.CallSnapshotCreate && full.Load() {
					return os.ErrPermission
				}
				return nil
			}
		}})
		c.RegisterBroker(t, 1)
		c.CreateTopic(t, "orders", 1, 1)
		m := c.Members[0]
		full.Store(true)
		damageText(t, m, "raft/log.bolt", "orders")
		for _, want := range []int{1, 0} {
			<-time.After([]time.Duration{11 * time.Second, 75 * time.Second}[want])
			if p := m.Node.Status().GetStorageProblems(); len(p) != want || metricOf(t, m, "quorate_controller_damage_unrepaired") != float64(want) ||
				metricOf(t, m, "quorate_controller_damage_found_total") != 1 {
				t.Errorf("problems %q, want %d", p, want)
			}
			full.Store(false)
		}
	})
}
