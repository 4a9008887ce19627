package members_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate/broker/member"
	"github.com/quorate/quorate/fsm/image"
)

// A paused process receives nothing and keeps its old state, like one that is cut off.
func TestReplacedLeaderCommitsAndReadsNothing(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		id := c.create("t", 1)[0]
		c.write("first", id)
		old, l := c.leader(id)
		if high, err := l.WaitReadable(t.Context()); high != 1 || err != nil {
			t.Fatalf("a read has the high watermark %d, %v; want 1", high, err)
		}
		fenced := old.process.Load().store.fenced.Load()
		heal := old.isolate()
		c.await("another leader", func() bool { return c.state(id).Leader != old.id })
		c.write("second", id)

		end, err := put(l, "late")
		if err != nil || l.Context().Err() != nil {
			t.Fatalf("the old leader already knows that it was replaced: %v", err)
		}
		results := make(chan error, 2)
		go func() { results <- l.WaitCommitted(t.Context(), end) }()
		go func() { _, err := l.WaitReadable(t.Context()); results <- err }()
		time.Sleep(5 * session)
		if err := old.process.Load().Ready(); len(results) > 0 || err == nil {
			t.Fatalf("while it is cut off: %d results, ready: %v", len(results), err)
		}
		heal()
		for _, err := range []error{<-results, <-results, context.Cause(l.Context())} {
			if !errors.Is(err, member.ErrNotLeader) {
				t.Errorf("got %v, want ErrNotLeader", err)
			}
		}
		if _, err := put(l, "later"); !errors.Is(err, member.ErrNotLeader) {
			t.Errorf("append: %v", err)
		}
		c.awaitEqual(id)
		if old.process.Load().store.fenced.Load() == fenced {
			t.Error("the store was not notified of the fencing")
		}
	})
}

// The member is fenced and unfenced while the store is busy, so no applied image shows a fenced broker.
func TestFencingBetweenTwoImagesIsReported(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		n, busy := c.nodes[1], new(atomic.Bool)
		free, release := context.WithCancel(t.Context())
		defer release()
		n.stop()
		p := n.launch(func(_ *member.Config, s *store) {
			s.hook = func(method string) error {
				if method == "Apply" && busy.Load() {
					<-free.Done()
				}
				return nil
			}
		})
		c.check(p.WaitReady(t.Context()))
		busy.Store(true)
		c.create("t", 1)
		time.Sleep(3 * session)
		isFenced := func() bool { b, _ := c.controller.Metadata().Broker(n.id); return b.Fenced }
		before := p.store.fenced.Load()
		if isFenced() {
			t.Error("the heartbeats stopped during Apply")
		}
		heal := n.isolate()
		c.await("fenced", isFenced)
		heal()
		c.await("unfenced", func() bool { return !isFenced() })
		time.Sleep(session)
		release()
		c.await("the store is notified", func() bool { return p.store.fenced.Load() == before+1 })
	})
}

func TestReturningFollowerJoinsInBatches(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		ids, n := c.create("t", 1000), c.nodes[3]
		id := ids[slices.IndexFunc(ids, func(id image.PartitionID) bool { return c.state(id).Leader != n.id })]
		c.write("first", id)
		f, _ := n.process.Load().store.following.Load(id)
		previous, err := f.(*member.Follower).Position()
		c.check(err)
		n.stop()
		c.awaitISR(2, ids...)
		for _, leader := range c.nodes {
			leader.calls.alterPartition.Store(0)
		}
		c.start(n.id)
		c.awaitISR(3, ids...)
		for _, leader := range []*node{c.nodes[1], c.nodes[2]} {
			if calls := leader.calls.alterPartition.Load(); calls < 1 || calls > 20 {
				t.Errorf("member %v has sent %d AlterPartition requests, want 1 to 20", leader.id, calls)
			}
		}
		_, l := c.leader(id)
		if previous.LeaderEpoch != l.Epoch() {
			t.Fatal("the leader epoch has changed, so the test proves nothing")
		}
		if _, err := l.Fetch(previous, nil); !errors.Is(err, member.ErrStale) {
			t.Errorf("a position of the previous process: %v, want ErrStale", err)
		}
	})
}

// The follower still sends heartbeats and has all records, so only the waiting read can show that it is gone.
func TestReadsContinueWithoutAnUnreachableFollower(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		id := c.create("t", 1)[0]
		c.write("first", id)
		n, l := c.leader(id)
		others := image.Without(c.state(id).Replicas, n.id)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		c.nodes[others[0]].cut.Store(true)
		if high, err := l.WaitReadable(ctx); high != 1 || err != nil || len(c.state(id).ISR) != 2 {
			t.Errorf("high watermark %d, %v, ISR %v", high, err, c.state(id).ISR)
		}
		c.nodes[others[1]].cut.Store(true)
		_, read := l.WaitReadable(ctx)
		if _, write := put(l, "alone"); !errors.Is(read, member.ErrNotEnoughReplicas) || !errors.Is(write, member.ErrNotEnoughReplicas) {
			t.Errorf("without followers: read %v, write %v", read, write)
		}
	})
}

func TestInvalidPositionsAndRepliesChangeNothing(t *testing.T) {
	run(t, func(t *testing.T, c *cluster) {
		id := c.create("t", 1)[0]
		c.write("first", id)
		n, l := c.leader(id)
		follower := c.nodes[image.Without(c.state(id).Replicas, n.id)[0]]
		stored, _ := follower.process.Load().store.following.Load(id)
		f := stored.(*member.Follower)
		valid, err := f.Position()
		c.check(err)
		for name, change := range map[string]func(*member.Position){
			"zero":            func(p *member.Position) { *p = member.Position{} },
			"partition":       func(p *member.Position) { p.Partition.Partition++ },
			"leader epoch":    func(p *member.Position) { p.LeaderEpoch = -1 },
			"no replica":      func(p *member.Position) { p.Broker = 9 },
			"no broker epoch": func(p *member.Position) { p.BrokerEpoch = -1 },
			"negative end":    func(p *member.Position) { p.End = -1 },
			"no last epoch":   func(p *member.Position) { p.End, p.LastEpoch = 7, -1 },
		} {
			p := valid
			change(&p)
			if _, err := l.Fetch(p, nil); err == nil {
				t.Errorf("position with %s is accepted", name)
			}
		}
		for _, reply := range []member.Reply{
			{}, {Partition: id, To: 1}, {Partition: id, LeaderEpoch: 1, From: 1, To: 2}, {Partition: id, From: 1, Diverging: true, EpochEnd: -2},
		} {
			if err := f.Append(reply, nil); !errors.Is(err, member.ErrStale) {
				t.Errorf("reply %+v: %v, want ErrStale", reply, err)
			}
		}
		if err := l.WaitCommitted(t.Context(), 2); err == nil {
			t.Error("an offset after the log end is committed")
		}
		c.awaitEqual(id)
	})
}
