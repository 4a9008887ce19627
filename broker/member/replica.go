package member

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// replica is one Log with its roles. It implements [engine.Replica].
//
// Locks are taken in this order: p.Changing, reading, mu, p.Mu.
type replica struct {
	p   engine.Partition
	s   *storage
	log Log
	// end is the end of the log after the last complete change. high is the high watermark.
	end, high atomic.Int64
	// reading is held by a leader while it reads the log, and exclusively by a follower while it changes the log. So a
	// former leader never sends records that it has copied from its successor.
	reading sync.RWMutex

	mu       sync.Mutex    // protects the following fields, and those of the roles
	wake     chan struct{} // closed at the next change; nil if no goroutine waits
	leader   *Leader
	follower *Follower
}

func newReplica(s *storage, id image.PartitionID, log Log) (*replica, error) {
	high, end := log.Offsets()
	if high < 0 || end < 0 {
		return nil, fmt.Errorf("member: Log.Offsets has returned %d and %d, but offsets must not be negative", high, end)
	}
	r := &replica{s: s, log: log}
	r.p.Init(s.host, id, r)
	r.high.Store(high)
	r.end.Store(end)
	return r, nil
}

func (r *replica) AwaitingSync() (end, unsynced int64)        { return r.end.Load(), 0 }
func (r *replica) HighWatermark() int64                       { return r.high.Load() }
func (r *replica) AssignEpoch(image.LeaderEpoch, int64) error { return nil } // the records contain their epochs
func (r *replica) Failure() error                             { return nil }

func (r *replica) RaiseHighWatermark(to int64) {
	for old := r.high.Load(); old < to && !r.high.CompareAndSwap(old, to); {
		old = r.high.Load()
	}
}

func (r *replica) LogEnd() *controllerpb.LogEnd {
	r.reading.RLock()
	defer r.reading.RUnlock()
	return r.epochs().describe(r.high.Load())
}

func (r *replica) epochs() epochs { return epochs{r.log, r.end.Load()} }

// Changed ends a leadership that the state no longer contains, and wakes the waiting goroutines.
func (r *replica) Changed() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if l := r.leader; l != nil && !r.p.Is(partition.RoleLeader, l.epoch) {
		l.finish(ErrNotLeader)
		r.leader = nil
	}
	if f := r.follower; f != nil && !r.p.Is(partition.RoleFollower, f.epoch) {
		f.finish(ErrNotFollower)
		r.follower = nil
	}
	r.wakeLocked()
}

func (r *replica) wakeLocked() {
	if r.wake != nil {
		close(r.wake)
		r.wake = nil
	}
}

// await calls done after each change of the replica, until it returns true or ctx ends.
func (r *replica) await(ctx context.Context, done func() bool) error {
	for !done() {
		r.mu.Lock()
		if r.wake == nil {
			r.wake = make(chan struct{})
		}
		wake := r.wake
		r.mu.Unlock()
		if done() { // the change may have come before the channel
			break
		}
		select {
		case <-wake:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

// lead returns a new Leader, or nil if the replica already has one.
func (r *replica) lead(epoch image.LeaderEpoch) *Leader {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leader != nil {
		return nil
	}
	r.leader = &Leader{role: role{r: r, epoch: epoch}}
	return r.leader
}

// setFollower ends the current Follower and replaces it by f, which may be nil.
func (r *replica) setFollower(f *Follower) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.follower != nil {
		r.follower.finish(ErrNotFollower)
	}
	r.follower = f
}

// awaitIdle waits until no function of the program uses the log. The roles must have ended. r may be nil.
func (r *replica) awaitIdle() {
	if r == nil {
		return
	}
	r.p.Changing.Lock()
	defer r.p.Changing.Unlock()
	r.reading.Lock()
	defer r.reading.Unlock()
}

// retire is like awaitIdle, before the log is deleted. A report of log ends that is in progress then sees an empty log, and
// does not use the deleted one.
func (r *replica) retire() {
	if r == nil {
		return
	}
	r.awaitIdle()
	r.reading.Lock()
	defer r.reading.Unlock()
	r.end.Store(0)
}

// write calls a function of the program that appends records, and checks the result. The new records must have leader
// epochs from least to most. The caller must hold p.Changing.
func (r *replica) write(write func() error, least, most image.LeaderEpoch) error {
	if err := r.s.failed(); err != nil {
		return err
	}
	before := r.end.Load()
	err := write()
	if err == nil {
		var end int64
		if _, end = r.log.Offsets(); end < before {
			err = fmt.Errorf("member: an append has moved the log end back from %d to %d", before, end)
		} else if end > before {
			if last := r.log.EpochAt(end - 1); last < least || last > most {
				err = fmt.Errorf("member: the record at offset %d has leader epoch %d, but must have %d to %d: a leader stores Leader.Epoch with each record, and a follower the epoch that it receives",
					end-1, last, least, most)
			}
		}
		if err == nil {
			r.end.Store(end)
			return nil
		}
	}
	return r.s.check(fmt.Sprintf("append to %v", r.p.ID), err)
}

// truncate removes the records from an offset on. No other goroutine may use the log.
func (r *replica) truncate(to int64) error {
	if err := r.s.failed(); err != nil {
		return err
	}
	r.end.Store(to) // also after an error, the removed records must not be read
	r.high.Store(min(r.high.Load(), to))
	err := r.log.Truncate(to)
	if _, end := r.log.Offsets(); err == nil && end != to {
		err = fmt.Errorf("member: the log ends at %d after Log.Truncate(%d)", end, to)
	}
	return r.s.check(fmt.Sprintf("truncate %v", r.p.ID), err)
}

// role contains what Leader and Follower have in common. r.mu protects ctx, cancel and ended.
type role struct {
	r     *replica
	epoch image.LeaderEpoch
	// ctx is created on first use, because most roles never need it.
	ctx    context.Context
	cancel context.CancelCauseFunc
	ended  error
}

// Partition returns the id of the partition.
func (o *role) Partition() image.PartitionID { return o.r.p.ID }

// Epoch returns the leader epoch. It is larger than that of every earlier leader of the partition.
func (o *role) Epoch() image.LeaderEpoch { return o.epoch }

// Log returns the result of [Store.Open] for the partition.
func (o *role) Log() Log { return o.r.log }

// HighWatermark returns an offset below which all records of the log are committed. Other replicas may know a higher one.
func (o *role) HighWatermark() int64 { return o.r.high.Load() }

// Context returns a context that ends when the member learns that the role has ended, or when it stops.
func (o *role) Context() context.Context {
	o.r.mu.Lock()
	defer o.r.mu.Unlock()
	if o.ctx == nil {
		o.ctx, o.cancel = context.WithCancelCause(context.Background())
		if o.ended != nil {
			o.cancel(o.ended)
		}
	}
	return o.ctx
}

func (o *role) finish(cause error) {
	if o.ended = cause; o.cancel != nil {
		o.cancel(cause)
	}
}
