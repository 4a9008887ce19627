package raftnode

import (
	"errors"
	"fmt"
	"sync"
	"time"
)

// watchdogTick is the watchdog's unit of time.
const watchdogTick = 100 * time.Millisecond

var (
	// ErrStoreHangs is wrapped by the error for a read or write that did not return within Config.StoreTimeout. A write
	// may still succeed, so the node cannot continue as if it had failed.
	ErrStoreHangs = errors.New("raftnode: a write to disk hangs")
	// ErrStoreFailed is wrapped by the error for a failed write to a store.
	ErrStoreFailed = errors.New("raftnode: a write to disk failed")
)

// watchdog calls Config.Fatal when a write to a store fails, or when a read or write hangs. A leader whose disk hangs
// still sends heartbeats from other goroutines, so no other node would ever be elected (hashicorp/raft GH-503, GH-666).
//
// watchdog counts ticks instead of reading the clock. While a process is paused, its disk writes make no progress. With
// the clock, a write that was interrupted by a long pause would be mistaken for a hanging write.
type watchdog struct {
	limit int // in ticks
	fatal func(error)
	once  sync.Once

	mu     sync.Mutex
	active map[*watched]struct{}
	// onStall is called with true when a call takes more than stallTicks, and with false when no call does any more.
	onStall    func(bool)
	stallTicks int
	stalled    bool

	stop chan struct{}
	done chan struct{}
}

type watched struct {
	call  StoreCall
	ticks int
}

func newWatchdog(timeout time.Duration, fatal func(error)) *watchdog {
	return &watchdog{
		limit:  int((timeout + watchdogTick - 1) / watchdogTick),
		fatal:  fatal,
		active: make(map[*watched]struct{}),
		stop:   make(chan struct{}),
		done:   make(chan struct{}),
	}
}

// run counts ticks until [watchdog.close] is called. While the process is paused, a time.Ticker drops all ticks except
// one. So a pause of any length counts as one tick.
func (w *watchdog) run(ticks <-chan time.Time) {
	defer close(w.done)
	for {
		select {
		case <-ticks:
			w.tick()
		case <-w.stop:
			return
		}
	}
}

func (w *watchdog) start() {
	ticker := time.NewTicker(watchdogTick)
	go func() {
		defer ticker.Stop()
		w.run(ticker.C)
	}()
}

func (w *watchdog) close() {
	close(w.stop)
	<-w.done
}

func (w *watchdog) tick() {
	w.mu.Lock()
	var hung *watched
	stalled := false
	for op := range w.active {
		op.ticks++
		stalled = stalled || w.stallTicks > 0 && op.ticks > w.stallTicks
		if op.ticks > w.limit && (hung == nil || op.ticks > hung.ticks) {
			hung = op
		}
	}
	changed, onStall := stalled != w.stalled, w.onStall
	w.stalled = stalled
	w.mu.Unlock()
	if changed {
		onStall(stalled)
	}
	if hung != nil {
		w.fail(fmt.Errorf("%w: %s has not returned for %v; check the kernel's log for disk errors, replace the disk if necessary, and start the node again", ErrStoreHangs, hung.call, time.Duration(w.limit)*watchdogTick))
	}
}

// reportStalls sets the field onStall, which must not block. With a timeout of 0 it is never called.
func (w *watchdog) reportStalls(timeout time.Duration, onStall func(bool)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stallTicks, w.onStall = int((timeout+watchdogTick-1)/watchdogTick), onStall
}

// begin starts the measurement of a call, and end ends it.
func (w *watchdog) begin(call StoreCall) *watched {
	op := &watched{call: call}
	w.mu.Lock()
	w.active[op] = struct{}{}
	w.mu.Unlock()
	return op
}

func (w *watchdog) end(op *watched) {
	w.mu.Lock()
	delete(w.active, op)
	w.mu.Unlock()
}

// fail calls Config.Fatal. Later calls of fail do nothing.
func (w *watchdog) fail(err error) { w.once.Do(func() { w.fatal(err) }) }
