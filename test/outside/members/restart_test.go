package members_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/broker/member"
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Member 3 stops last and returns first. With complete data it leads all partitions.
func TestMemberLeadsNothingThatItMayHaveLost(t *testing.T) {
	type past struct {
		dir  string
		disk *disk
	}
	for name, test := range map[string]struct {
		change func(n *node, old past, first image.PartitionID) error
		leads  []bool
	}{
		"unchanged": {func(*node, past, image.PartitionID) error { return nil }, []bool{true, true}},
		"empty directory": {func(n *node, _ past, _ image.PartitionID) error {
			clear(n.disk.logs)
			return os.RemoveAll(n.dir)
		}, []bool{false, false}},
		"old copy": {func(n *node, old past, _ image.PartitionID) error {
			n.dir, n.disk = old.dir, old.disk
			return nil
		}, []bool{false, false}},
		"only the data of the store": {func(n *node, _ past, _ image.PartitionID) error { return os.RemoveAll(n.dir) }, []bool{false, false}},
		"without one replica": {func(n *node, _ past, first image.PartitionID) error {
			delete(n.disk.logs, first)
			return nil
		}, []bool{false, true}},
		"a log below its saved high watermark": {func(n *node, _ past, first image.PartitionID) error {
			l := n.disk.logs[first]
			l.records, l.high = l.records[:1], 2
			return nil
		}, []bool{false, true}},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, c *cluster) {
				ids, n := c.create("t", 2), c.nodes[3]
				c.write("first", ids...)
				n.stop()
				old := past{n.dir + "-copy", n.disk.clone()}
				c.check(os.CopyFS(old.dir, os.DirFS(n.dir)))
				c.start(3)
				c.awaitISR(3, ids...)
				c.write("second", ids...)
				for id := range image.BrokerID(3) {
					c.nodes[id+1].stop()
				}
				c.check(test.change(n, old, ids[0]))
				c.start(3)
				time.Sleep(3 * session)
				for i, id := range ids {
					if _, err := n.process.Load().Leader(id); (err == nil) != test.leads[i] {
						t.Errorf("partition %d: %v, want leader: %v; state %+v", i, err, test.leads[i], c.state(id))
					}
				}
				c.start(1, 2)
				c.awaitEqual(ids...)
				c.write("third", ids...)
			})
		})
	}
}

// Each partition keeps its last record on another member.
func TestLongestLogLeadsAfterAPowerLoss(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		ids := c.create("t", 3)
		c.write("first", ids...)
		c.write("second", ids...)
		c.network.Isolate("controller")
		for _, n := range c.nodes {
			n.cut.Store(true)
		}
		for _, n := range c.nodes {
			n.kill()
			n.boots++
			for i, id := range ids {
				if i+1 != int(n.id) {
					c.check(n.disk.logs[id].Truncate(1))
				}
			}
		}
		c.network.HealAll()
		c.start(1, 2, 3)
		c.awaitEqual(ids...)
	})
}

func TestRegistrationNamesTheKindOfStop(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		n := c.nodes[1]
		for _, step := range []struct {
			end  func()
			want metadatapb.StopKind
		}{
			{n.stop, metadatapb.StopKind_STOP_KIND_CLEAN},
			{n.kill, metadatapb.StopKind_STOP_KIND_PROCESS_CRASH},
			{func() { n.kill(); n.boots++ }, metadatapb.StopKind_STOP_KIND_MACHINE_CRASH},
			{func() { n.stop(); n.boots++ }, metadatapb.StopKind_STOP_KIND_CLEAN},
		} {
			step.end()
			c.start(n.id)
			if b, _ := c.controller.Metadata().Broker(n.id); b.StopKind != step.want {
				t.Errorf("got %v, want %v", b.StopKind, step.want)
			}
		}
	})
}

func TestDeletionEndsWhenTheLastMemberReturns(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		id := c.create("t", 1)[0]
		c.write("first", id)
		c.nodes[3].stop()
		_, l := c.leader(id)
		c.check(c.admin.DeleteTopic(t.Context(), "t"))
		<-l.Context().Done()
		waitsFor := func(n int) func() bool {
			return func() bool {
				p, _ := c.controller.Metadata().PendingDeletion(id.Topic)
				return len(slices.DeleteFunc(slices.Clone(p.Replicas), func(r image.PendingReplica) bool { return r.Deleted })) == n
			}
		}
		c.await("two members have reported the deletion", waitsFor(1))
		c.start(3)
		c.await("the deletion ends", waitsFor(0))
		for _, n := range c.nodes {
			if n.disk.get(id) != nil {
				t.Errorf("member %v still has the replica", n.id)
			}
		}
	})
}

// After a failure, unsynced data may be gone, so the next process does not report a clean stop.
func TestErrorOfTheStoreEndsRun(t *testing.T) {
	errStore := errors.New("the store has failed")
	for _, method := range []string{"List", "Open", "Apply", "Delete", "Close", "write"} {
		t.Run(method, func(t *testing.T) {
			run(t, func(t *testing.T, c *cluster) {
				id := c.create("t", 1)[0]
				c.write("first", id)
				n, failed := c.nodes[1], new(atomic.Bool)
				n.stop()
				p := n.launch(func(_ *member.Config, s *store) {
					s.hook = func(called string) error {
						if failed.Load() && called != "Close" {
							t.Errorf("%s is called after the failure", called)
						}
						if called != method {
							return nil
						}
						failed.Store(true)
						return errStore
					}
				})
				switch err := p.WaitReady(t.Context()); {
				case err != nil && !errors.Is(err, errStore):
					t.Errorf("WaitReady: %v", err)
				case method == "Delete":
					c.check(c.admin.DeleteTopic(t.Context(), "t"))
				case method == "Close":
					p.cancel()
				case method == "write":
					ids := c.create("u", 3)
					_, l := c.leader(ids[slices.IndexFunc(ids, func(id image.PartitionID) bool { return c.state(id).Leader == n.id })])
					if _, err := l.Append(func() error { return errStore }); !errors.Is(err, errStore) {
						t.Errorf("Append: %v", err)
					}
				}
				if err := n.wait(); !errors.Is(err, errStore) || p.store.closed.Load() != 1 || !errors.Is(p.Ready(), member.ErrStopped) {
					t.Errorf("Run has returned %v after %d calls of Close; Ready: %v", err, p.store.closed.Load(), p.Ready())
				}
				c.start(n.id)
				if b, _ := c.controller.Metadata().Broker(n.id); method != "List" && b.StopKind != metadatapb.StopKind_STOP_KIND_MACHINE_CRASH {
					t.Errorf("the next process reports %v", b.StopKind)
				}
			})
		})
	}
}

func TestMisuseIsExplained(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		expect := func(err error, want string) {
			t.Helper()
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
		n, l := c.leader(c.create("t", 1)[0])
		expect(n.process.Load().Run(t.Context()), "Run was already called")
		second := &node{c: c, id: 4, dir: n.dir, disk: &disk{}}
		second.launch(nil)
		expect(second.wait(), "is in use")

		_, err := l.Append(func() error { return l.Log().(*log).append(record{epoch: l.Epoch() + 1}) })
		expect(err, "a leader stores Leader.Epoch with each record")
		expect(n.wait(), "a leader stores Leader.Epoch with each record")

		second.launch(nil)
		expect(second.wait(), "belongs to broker "+n.id.String())
		n.launch(func(cfg *member.Config, _ *store) { cfg.Pool = "other" })
		expect(n.wait(), `of pool "kv"`)
		n.launch(func(cfg *member.Config, _ *store) { cfg.Dir += "/../controller" })
		expect(n.wait(), "belongs to a controller or a Kafka broker")
		c.check(os.WriteFile(n.dir+"/member.json", []byte("{}"), 0o600))
		n.launch(nil)
		expect(n.wait(), "member.json is damaged")
	})
}
