package member

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/logend"
	"github.com/quorate/quorate/quorum/client"
)

// The tests with controllers are in test/outside/members.

func TestInvalidConfigNamesEachField(t *testing.T) {
	_, err := New(Config{ID: -1, HeartbeatInterval: time.Hour, LagTimeMax: -1, ShutdownWaitMax: -1}, nil)
	for _, field := range []string{"Client", "ID", "Dir", "Pool", "Listeners", "HeartbeatInterval", "LagTimeMax", "ShutdownWaitMax", "the Store"} {
		if err == nil || !strings.Contains(err.Error(), "member: "+field) {
			t.Errorf("%s is not in the error: %v", field, err)
		}
	}
	_, err = New(Config{Pool: "a b", Listeners: []image.Listener{{Name: "A"}, {Name: "A"}}}, nil)
	for _, want := range []string{`Pool is "a b"`, "it needs a name, a host and a port", "A twice"} {
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s is not in the error: %v", want, err)
		}
	}
}

// The Store has no methods, so a call would panic.
func TestMemberWaitsForAController(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		network := faultenv.NewNetwork()
		defer network.Close()
		c, err := client.New(client.Config{Network: network.Host("member"), Controllers: []string{"controller:1"}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		m, err := New(Config{Client: c, Dir: dir, Pool: "kv", Listeners: []image.Listener{{Name: "HTTP", Host: "member", Port: 1}}}, struct{ Store }{})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- m.Run(ctx) }()
		limited, stop := context.WithTimeout(ctx, time.Minute)
		defer stop()
		if err := m.WaitReady(limited); !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "controller:1") {
			t.Errorf("WaitReady: %v", err)
		}
		if _, err := m.Leader(image.PartitionID{}); !errors.Is(err, ErrNotLeader) || m.Image().Offset() != image.NoOffset {
			t.Errorf("Leader: %v; offset %d", err, m.Image().Offset())
		}
		cancel()
		if err := <-ended; err != nil || !errors.Is(m.Ready(), ErrStopped) {
			t.Errorf("Run: %v; Ready: %v", err, m.Ready())
		}
	})
}

// epochLog contains the leader epoch of each record.
type epochLog []image.LeaderEpoch

func (l epochLog) Offsets() (high, end int64)             { return 0, int64(len(l)) }
func (l epochLog) EpochAt(offset int64) image.LeaderEpoch { return l[offset] }
func (l epochLog) Truncate(int64) error                   { return errors.ErrUnsupported }
func (l epochLog) epochs() epochs                         { return epochs{l, int64(len(l))} }

// Two logs have a common prefix. After it, each has records of its own epochs.
func TestFollowerKeepsExactlyTheCommonPrefix(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 5000 {
		var prefix epochLog
		shared := image.LeaderEpoch(r.IntN(50))
		for epoch := range shared {
			prefix = append(prefix, slices.Repeat(epochLog{epoch}, r.IntN(3))...)
		}
		logs := [2]epochLog{slices.Clone(prefix), slices.Clone(prefix)}
		for epoch := max(0, shared-1); epoch < shared+6; epoch++ {
			i := r.IntN(2)
			logs[i] = append(logs[i], slices.Repeat(epochLog{epoch}, r.IntN(3))...)
		}
		leader, follower := logs[0].epochs(), logs[1].epochs()
		for {
			agreement, end := partition.JudgePosition(leader, follower.before(follower.end), follower.end, 0)
			if agreement == partition.Agreed {
				break
			}
			to := partition.TruncationOffset(follower, end, follower.end, follower.end)
			if to >= follower.end {
				t.Fatalf("%v: no progress at %d", logs, to)
			}
			follower.end = to
		}
		if follower.end != int64(len(prefix)) {
			t.Fatalf("%v: the follower keeps %d records, want %d", logs, follower.end, len(prefix))
		}
		end := leader.describe(0)
		if err := logend.Check(end); err != nil || len(end.Epochs) != min(logend.EpochsMax, len(slices.Compact(slices.Clone(logs[0])))) {
			t.Fatalf("%v is described as %v: %v", logs[0], end, err)
		}
		for i, start := range end.EpochStartOffsets {
			if first := slices.Index(logs[0], image.LeaderEpoch(end.Epochs[i])); int64(first) != start {
				t.Fatalf("%v is described as %v", logs[0], end)
			}
		}
	}
}

// The leader has replaced four records by a snapshot, and knows only the epoch of the last one.
func TestFollowerBeforeASnapshotNeverSkipsIt(t *testing.T) {
	leader := epochLog{-1, -1, -1, 4, 4, 6}.epochs()
	for _, c := range []struct {
		follower epochLog
		want     int64
	}{
		{epochLog{1, 2}, 2}, {epochLog{1, 2, 2, 2, 2}, 3}, {epochLog{1, 2, 4, 4}, 4}, {epochLog{1, 2, 4, 4, 4, 4}, 5},
	} {
		f := c.follower.epochs()
		if agreement, end := partition.JudgePosition(leader, f.before(f.end), f.end, 0); agreement != partition.Agreed {
			f.end = partition.TruncationOffset(f, end, f.end, f.end)
		}
		if f.end != c.want {
			t.Errorf("%v fetches from %d, want %d", c.follower, f.end, c.want)
		}
	}
}

// changingLog is an epochLog that can be truncated.
type changingLog struct{ epochLog }

func (l *changingLog) Truncate(end int64) error {
	l.epochLog = l.epochLog[:end]
	return nil
}

// The leader may have committed the records that the follower has copied since the first delivery of the reply.
func TestRepeatedReplyRemovesNoRecords(t *testing.T) {
	cfg := Config{ID: 1}.withDefaults()
	s := &storage{cfg: &cfg}
	s.host = engine.NewHost(engine.HostConfig{
		ID: cfg.ID, Env: cfg.Env, Logger: cfg.Logger,
		Links: engine.Links{Received: metadata.NewCell(), Epoch: func() image.BrokerEpoch { return 1 }},
	}, hosting{s})
	log := &changingLog{epochLog{1, 2}}
	r, err := newReplica(s, image.PartitionID{}, log)
	if err == nil {
		_, err = r.p.Step(partition.BecomeFollower{Partition: image.Partition{Leader: 2, LeaderEpoch: 3}})
	}
	f := &Follower{role: role{r: r, epoch: 3}, leader: 2}
	diverging := Reply{LeaderEpoch: 3, From: 2, To: 2, Diverging: true, Epoch: 1, EpochEnd: 1}
	copyRecord := func() error { log.epochLog = append(log.epochLog, 3); return nil }
	if err := errors.Join(err, f.Append(diverging, nil), f.Append(Reply{LeaderEpoch: 3, From: 1, To: 2}, copyRecord)); err != nil {
		t.Fatal(err)
	}
	if err := f.Append(diverging, nil); !errors.Is(err, ErrStale) || !slices.Equal(log.epochLog, epochLog{1, 3}) {
		t.Errorf("after the repeated reply, the log is %v and the error is %v", log.epochLog, err)
	}
}

func TestDeletedLogIsNotRead(t *testing.T) {
	log := &changingLog{epochLog{1, 2}}
	r := &replica{log: log}
	r.end.Store(2)
	r.retire()
	log.epochLog = nil // EpochAt would panic
	if end := r.LogEnd(); end.GetEndOffset() != 0 {
		t.Errorf("a deleted log ends at %d", end.GetEndOffset())
	}
}
