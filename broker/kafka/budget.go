package kafka

import (
	"container/list"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/env"
)

// smallFrame is the largest size of a small request. Small and large requests have separate budgets for buffers, so
// that large requests delay only each other.
const smallFrame = 1 << 20

const (
	// lagMax is how long a request waits for buffer space before slow connections that use such space are closed. It is
	// also the time by which a peer may be late, compared with receiveRateMin.
	lagMax = time.Second
	// receiveRateMin is the minimum rate, in bytes per second, at which a peer must send the rest of a request while
	// other requests wait for buffer space.
	receiveRateMin = 1 << 20
)

// frameBudget limits the total size of the buffers for requests that are being received or processed. The first buffer
// of each connection does not count.
type frameBudget struct {
	small, large *byteBudget
}

func newFrameBudget(small, large int64, clock env.Clock) *frameBudget {
	return &frameBudget{small: newByteBudget(small, clock), large: newByteBudget(large, clock)}
}

func newByteBudget(limit int64, clock env.Clock) *byteBudget {
	return &byteBudget{limit: limit, ticks: newTicks(clock)}
}

// reserve waits until there is buffer space for a request of size bytes. closeConn must close the connection of the
// request without blocking. It is called if the peer is too slow while other requests wait for space.
func (b *frameBudget) reserve(ctx context.Context, size int, closeConn func()) (*reservation, error) {
	if size > smallFrame {
		return b.large.reserve(ctx, int64(size), closeConn)
	}
	return b.small.reserve(ctx, int64(bufferFor(size)), closeConn)
}

// byteBudget limits the total memory of requests. A request gets all its memory from the budget in one step. It never
// waits for more memory from the same budget, so the budget cannot cause a deadlock.
type byteBudget struct {
	limit int64
	ticks ticks

	mu sync.Mutex
	// used is the memory of all requests. leaving is the part of it that belongs to connections that are being closed.
	used, leaving int64
	receiving     list.List      // of *reservation: incomplete requests with space, oldest first
	waiting       []*reservation // requests that wait for space, longest wait first; at most one for each connection
	oldestNext    bool           // the longest wait is served next, not the smallest request
}

// reservation is the memory that one request has in a budget: for its buffer, or for its decoded form. It is nil for a
// request that needs no more than firstBuffer.
//
// Memory for the decoded form is reserved when the request has arrived completely. If the request still uses this
// memory after lagMax, its connection counts as too slow.
type reservation struct {
	b         *byteBudget
	size      int64
	closeConn func()
	granted   chan struct{}
	// slowAfter is the time after which the peer counts as too slow, in ticks. It moves forward with
	// each received byte.
	slowAfter atomic.Int64

	// Protected by b.mu. place is the position in b.receiving. It is nil while the request waits for memory, and after
	// the request was received completely.
	place    *list.Element
	evicted  bool
	released bool
}

// reserve waits for size bytes of memory. While it waits, it closes connections that are too slow, once every lagMax.
func (b *byteBudget) reserve(ctx context.Context, size int64, closeConn func()) (*reservation, error) {
	in := &reservation{b: b, size: size, closeConn: closeConn, granted: make(chan struct{})}
	b.mu.Lock()
	b.waiting = append(b.waiting, in)
	b.grant()
	holds := in.place != nil
	b.mu.Unlock()
	if holds {
		return in, nil
	}
	timer := time.NewTimer(lagMax)
	defer timer.Stop()
	for {
		select {
		case <-in.granted:
			return in, nil
		case <-timer.C:
			b.evict()
			timer.Reset(lagMax)
		case <-ctx.Done():
			b.mu.Lock()
			defer b.mu.Unlock()
			if in.place != nil {
				return in, nil // the space was assigned meanwhile; the reader finds the connection closed
			}
			b.waiting = slices.DeleteFunc(b.waiting, func(w *reservation) bool { return w == in })
			b.grant()
			return nil, ctx.Err()
		}
	}
}

// arrived records that the peer has sent n more bytes. It moves slowAfter forward by the time that n bytes take at
// receiveRateMin, but at most to lagMax from now.
func (in *reservation) arrived(n int) {
	if in == nil {
		return
	}
	until := in.slowAfter.Load() + int64(n)*int64(time.Second)/receiveRateMin
	in.slowAfter.Store(min(until, in.b.ticks.now()+int64(lagMax)))
}

// received records that the request has arrived completely. The request keeps its memory until release is called.
func (in *reservation) received() {
	if in == nil {
		return
	}
	in.b.mu.Lock()
	defer in.b.mu.Unlock()
	in.leave()
}

// release returns the memory to the budget. Further calls have no effect. evicted reports whether the connection was
// closed because the peer was too slow.
func (in *reservation) release() (evicted bool) {
	if in == nil {
		return false
	}
	b := in.b
	b.mu.Lock()
	defer b.mu.Unlock()
	if in.released {
		return false
	}
	in.released = true
	in.leave()
	b.used -= in.size
	if in.evicted {
		b.leaving -= in.size
	}
	b.grant()
	return in.evicted
}

func (in *reservation) leave() {
	if in.place != nil {
		in.b.receiving.Remove(in.place)
		in.place = nil
	}
}

// grant assigns free memory to waiting requests. It alternates between the smallest request and the one that has waited
// longest. So small requests do not wait behind many large ones, and no request waits forever. If there is too little
// memory for the next request, the other requests wait too.
func (b *byteBudget) grant() {
	for len(b.waiting) > 0 {
		next := 0
		for i, in := range b.waiting {
			if !b.oldestNext && in.size < b.waiting[next].size {
				next = i
			}
		}
		in := b.waiting[next]
		if b.used+in.size > b.limit {
			return
		}
		b.waiting = slices.Delete(b.waiting, next, next+1)
		b.oldestNext = !b.oldestNext
		b.used += in.size
		in.slowAfter.Store(b.ticks.now() + int64(lagMax)) // the time for the peer starts now, because it did not cause the wait
		in.place = b.receiving.PushBack(in)
		close(in.granted)
	}
}

// evict closes slow connections, oldest request first, until their memory is enough for all waiting requests. It frees
// an eighth of the budget in addition, so that later requests do not have to wait.
func (b *byteBudget) evict() {
	now := b.ticks.now()
	var out []*reservation
	b.mu.Lock()
	short := b.limit/8 - b.leaving
	for _, in := range b.waiting {
		short += in.size
	}
	for e := b.receiving.Front(); e != nil && short > 0; e = e.Next() {
		in := e.Value.(*reservation)
		if in.evicted || now < in.slowAfter.Load() {
			continue
		}
		in.evicted = true
		b.leaving += in.size
		short -= in.size
		out = append(out, in)
	}
	b.mu.Unlock()
	for _, in := range out {
		in.closeConn()
	}
}
