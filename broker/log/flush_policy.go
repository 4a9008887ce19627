package log

import (
	"sync"
	"time"
)

// syncsMax is how many logs are synced at the same time. A file system commits concurrent syncs together.
const syncsMax = 64

// flushPolicy is the state with which a log follows FlushMessages and FlushInterval of its configuration.
type flushPolicy struct {
	mu sync.Mutex
	// wanted is the offset up to which the log must be synced, whatever FlushMessages is.
	wanted int64
	// timer is set while unsynced records wait for the end of FlushInterval. It was started with the value interval.
	timer    *time.Timer
	interval time.Duration
	onSynced func()
}

// OnSynced sets the function that is called after each sync that FlushMessages, FlushInterval or [Log.FlushSoon] has
// caused. The function runs on a background goroutine that holds no lock.
func (l *Log) OnSynced(f func()) {
	l.policy.mu.Lock()
	l.policy.onSynced = f
	l.policy.mu.Unlock()
	l.scheduleFlush() // a killed process may have left unsynced records
}

// AwaitingSync returns the log end, and how many offsets before it must not be acknowledged yet. These are all unsynced
// offsets if there are at least FlushMessages of them, otherwise none. If offsets wait, the function of
// [Log.OnSynced] is called after their sync.
func (l *Log) AwaitingSync() (end, waiting int64) {
	synced, end := l.syncedAndEnd()
	if !l.config.Load().syncIsDue(end - synced) {
		return end, 0
	}
	l.host.syncSoon(l)
	return end, end - synced
}

// FlushSoon starts a sync of the whole log in the background. It reports whether there are unsynced records. If so,
// the function of [Log.OnSynced] is called after their sync.
func (l *Log) FlushSoon() bool {
	synced, end := l.syncedAndEnd()
	if synced >= end {
		return false
	}
	l.policy.mu.Lock()
	l.policy.wanted = max(l.policy.wanted, end)
	l.policy.mu.Unlock()
	l.host.syncSoon(l)
	return true
}

func (l *Log) syncedAndEnd() (synced, end int64) {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	return l.offsets.recovery, l.offsets.end
}

// syncIsDue reports whether this number of unsynced offsets has reached FlushMessages.
func (c *LogConfig) syncIsDue(unsynced int64) bool {
	return c.FlushMessages > 0 && unsynced >= c.FlushMessages
}

// scheduleFlush requests a sync if one is due, and starts or stops the timer of FlushInterval. It must be called when
// the log end or the configuration has changed. It never waits for the disk.
func (l *Log) scheduleFlush() {
	p := &l.policy
	p.mu.Lock()
	defer p.mu.Unlock()
	config := l.config.Load()
	synced, end := l.syncedAndEnd()
	idle := synced >= end || l.usable() != nil
	if p.timer != nil && (idle || p.interval != config.FlushInterval) {
		p.timer.Stop()
		p.timer = nil
	}
	p.wanted = min(p.wanted, end) // the log may have been truncated
	switch {
	case idle:
	case p.wanted > synced || config.syncIsDue(end-synced):
		l.host.syncSoon(l)
	case p.timer == nil && config.FlushInterval > 0:
		p.timer, p.interval = time.AfterFunc(config.FlushInterval, l.intervalEnded), config.FlushInterval
	}
}

func (l *Log) intervalEnded() {
	l.policy.mu.Lock()
	l.policy.timer = nil
	l.policy.mu.Unlock()
	l.FlushSoon()
}

// syncQueue contains the logs whose sync is due. Each log is in it at most once, so the appends that arrive during one
// sync share the next one. Goroutines exist only while there is work.
type syncQueue struct {
	mu      sync.Mutex
	waiting []*Log
	// pending contains the logs that wait or are being synced.
	pending map[*Log]bool
	running int
	stopped bool
	workers sync.WaitGroup
}

// syncSoon syncs the whole log in the background. It implements the interface host.
func (m *Manager) syncSoon(l *Log) {
	q := &m.syncs
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.stopped || q.pending[l] {
		return
	}
	if q.pending == nil {
		q.pending = make(map[*Log]bool)
	}
	q.pending[l], q.waiting = true, append(q.waiting, l)
	if q.running < syncsMax {
		q.running++
		q.workers.Go(q.work)
	}
}

// work syncs logs until none is waiting.
func (q *syncQueue) work() {
	for l := q.next(); l != nil; l = q.next() {
		err := l.Flush()
		q.mu.Lock()
		delete(q.pending, l)
		q.mu.Unlock()
		if err != nil {
			continue // the log is closed, or has gone offline and called OnFailure
		}
		l.scheduleFlush()
		l.policy.mu.Lock()
		notify := l.policy.onSynced
		l.policy.mu.Unlock()
		if notify != nil {
			notify()
		}
	}
}

// next removes and returns the first waiting log. If it returns nil, the calling goroutine must end.
func (q *syncQueue) next() *Log {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 || q.stopped {
		q.running--
		return nil
	}
	l := q.waiting[0]
	q.waiting[0], q.waiting = nil, q.waiting[1:]
	return l
}

// notify calls a function in the background, unless the queue is stopped.
func (q *syncQueue) notify(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.stopped {
		q.workers.Go(f)
	}
}

// stop waits for the syncs in progress. No other sync starts afterwards.
func (q *syncQueue) stop() {
	q.mu.Lock()
	q.stopped = true
	q.mu.Unlock()
	q.workers.Wait()
}
