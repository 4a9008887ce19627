package coordinator

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

const (
	// queueMax limits the requests of a partition that wait for its goroutine.
	queueMax = 10_000
	// The pause after a failed load doubles from reloadPauseMin to reloadPauseMax.
	reloadPauseMin, reloadPauseMax = 100 * time.Millisecond, 5 * time.Second
)

// partition is a led partition of the internal topic.
type partition[M machine.Machine[M]] struct {
	c      *Coordinator[M]
	id     image.PartitionID
	epoch  image.LeaderEpoch
	cancel context.CancelFunc // ends run
	logger *slog.Logger
	wake   chan struct{}
	// view is the state with all replicated records, and without others. It is nil until the records from previous
	// leader epochs are replicated, because the previous leader may have already returned a newer state.
	view atomic.Pointer[M]

	mu    sync.Mutex
	queue []event
	// refusal is the error for new calls, or nil if the partition is active.
	refusal error
	image   *image.Image // the newest metadata image
	// problems contains the reasons why requests are refused. Only the goroutine of run changes it.
	problems map[cause]problem
	// loadBegan is the time since which view is nil.
	loadBegan time.Time

	// The other fields belong to the goroutine of run.

	journal Log
	high    int64 // the last known high watermark
	end     int64 // the end of the log, after all appends
	newest  M     // the state with all records of the log
	seen    *image.Image
	timers  timers
	// calls contains the calls that the machine has not answered yet.
	calls map[machine.CallID]func(any, error)
	// waiting contains what must happen when the appended batches are replicated.
	waiting waitingList[M]
	// counted is the size of the state that is included in the used [Memory].
	counted int64
	// broken is set if the state does not match the log. It must then be loaded again.
	broken bool
	// refusedAtLimit is the value of max.message.bytes when records were last too large.
	refusedAtLimit int
}

// event is something that changes the state of a partition: a call, a marker, or a task whose time has come.
type event struct {
	call   machine.Call
	reply  func(any, error) // nil for a task
	marker *log.Marker
	task   task
}

// run loads the state and serves requests until ctx ends.
func (p *partition[M]) run(ctx context.Context) {
	defer p.cancel()
	for ctx.Err() == nil {
		if p.loadCompletely(ctx) {
			p.refuse(nil)
			p.serve(ctx)
		}
		p.unload(ctx.Err() != nil)
	}
}

// loadCompletely repeats the load until it succeeds, because another replica can repair a damaged log. It returns false
// if ctx has ended.
func (p *partition[M]) loadCompletely(ctx context.Context) bool {
	for pause := reloadPauseMin; ; pause = min(2*pause, reloadPauseMax) {
		err := p.load(ctx)
		if ctx.Err() != nil {
			return false
		}
		if err == nil {
			p.solved(loadFailed)
			return true
		}
		p.newest = p.c.empty // a partial state is never used
		p.refuse(kerr.NotCoordinator)
		switch changed := p.report(cause{kind: loadFailed}, "the state cannot be loaded: %v", err); {
		case !changed:
		case errors.Is(err, kerr.NotLeaderForPartition):
			p.logger.Info("another broker became the leader before the coordinator's state was loaded")
		default:
			p.logger.Error("the coordinator's state cannot be loaded; the partition is not served until a retry succeeds", "error", err)
		}
		env.Sleep(ctx, pause)
		if ctx.Err() != nil {
			return false
		}
	}
}

// serve handles events until ctx ends or the state is broken.
func (p *partition[M]) serve(ctx context.Context) {
	p.broken = false
	events := []event{{task: task{kind: start}}, {task: task{kind: metadataChanged}}}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil && !p.broken {
		p.release(ctx)
		now := p.c.cfg.Now()
		events = p.take(events, now)
		if len(events) > 0 {
			p.process(ctx, events, now)
			clear(events)
			events = events[:0]
			continue
		}
		if next := earliest(p.timers.next(), p.waiting.deadline()); next.IsZero() {
			timer.Stop()
		} else {
			timer.Reset(next.Sub(now))
		}
		select {
		case <-p.wake:
		case <-timer.C:
		case <-ctx.Done():
		}
	}
}

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// take appends the queued events to events, and then the tasks that are due. So a heartbeat that was received in time
// is handled before the session timer of its member.
func (p *partition[M]) take(events []event, now time.Time) []event {
	p.mu.Lock()
	if p.seen != nil && p.image != p.seen {
		events = append(events, event{task: task{kind: metadataChanged}})
	}
	events = append(events, p.queue...)
	clear(p.queue)
	p.queue = p.queue[:0]
	p.mu.Unlock()
	for _, t := range p.timers.due(now) {
		events = append(events, event{task: t})
	}
	return events
}

// release sends the responses whose records are replicated, and those that have waited too long.
func (p *partition[M]) release(ctx context.Context) {
	if high, err := p.journal.HighWatermark(); err == nil && ctx.Err() == nil {
		if high > p.high || high >= p.end {
			p.solved(notReplicated)
		}
		p.high = high
		answers, outcomes := p.waiting.replicated(high)
		if n := len(outcomes); n > 0 {
			view := outcomes[n-1].state
			p.view.Store(&view)
		}
		for _, a := range answers {
			a.reply(a.response, nil)
		}
		for _, o := range outcomes {
			for _, effect := range o.effects {
				p.c.cfg.Effect(p.id.Partition, effect)
			}
		}
	}
	late := p.waiting.late(p.c.cfg.Now())
	if len(late) > 0 {
		p.report(cause{kind: notReplicated}, "records were not replicated within %v (offsets.commit.timeout.ms)", p.c.cfg.ReplicationMax)
	}
	for _, a := range late {
		a.reply(nil, kerr.CoordinatorNotAvailable)
	}
}

// enqueue adds an event to the queue, or answers it with an error.
func (p *partition[M]) enqueue(e event) {
	p.mu.Lock()
	err := p.refusal
	if err == nil && len(p.queue) >= queueMax {
		err = kerr.CoordinatorNotAvailable
	}
	if err == nil {
		p.queue = append(p.queue, e)
	}
	p.mu.Unlock()
	if err != nil {
		e.reply(nil, err)
		return
	}
	p.signal()
}

// unreadable returns the error for a read while view is nil.
func (p *partition[M]) unreadable() error {
	if err := p.refused(); err != nil {
		return err
	}
	return kerr.CoordinatorLoadInProgress
}

// refused returns the error for new calls, or nil if the partition accepts them.
func (p *partition[M]) refused() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.refusal
}

// refuse sets the error for new calls, or nil to accept calls.
func (p *partition[M]) refuse(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refusal = err
}

func (p *partition[M]) metadataChanged(im *image.Image) {
	p.mu.Lock()
	p.image = im
	p.mu.Unlock()
	p.signal()
}

func (p *partition[M]) signal() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// unload answers all calls with NOT_COORDINATOR. Clients repeat them, possibly at another broker. If the partition is
// not led any more, new calls get the same error, otherwise COORDINATOR_LOAD_IN_PROGRESS.
func (p *partition[M]) unload(ended bool) {
	p.mu.Lock()
	p.refusal, p.loadBegan = kerr.CoordinatorLoadInProgress, p.c.cfg.Now()
	if ended {
		p.refusal = kerr.NotCoordinator
	}
	queue := p.queue
	p.queue = nil
	p.mu.Unlock()
	p.view.Store(nil)
	for _, e := range queue {
		e.reply(nil, kerr.NotCoordinator)
	}
	for _, reply := range p.calls {
		reply(nil, kerr.NotCoordinator)
	}
	for _, a := range p.waiting.answers {
		a.reply(nil, kerr.NotCoordinator)
	}
	p.calls, p.waiting, p.timers, p.seen = nil, waitingList[M]{}, timers{}, nil
	p.newest = p.c.empty
	p.countMemory(0, false)
}
