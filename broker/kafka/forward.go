package kafka

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"
)

// forwarder runs requests that wait for the active controller. Each of them has its own goroutine, and their number is
// limited. When the limit is reached, the connection reads no further requests.
type forwarder struct {
	slots *semaphore.Weighted
	wg    sync.WaitGroup
}

func newForwarder(limit int) *forwarder {
	return &forwarder{slots: semaphore.NewWeighted(int64(limit))}
}

// forward runs work on its own goroutine. The context of work has the client's timeout, at most ForwardMax. work must
// answer the request.
//
// If the connection is closed, work continues, because a requested change must not be interrupted. But from then on,
// DecodedBytesMax does not limit the memory of the request. ForwardedMax limits this memory instead: a large request
// counts as several requests.
func (s *Server) forward(r *request, timeoutMillis int32, work func(ctx context.Context)) {
	slots := int64(1)
	if r.memory != nil {
		slots = max(slots, r.memory.size*int64(s.cfg.ForwardedMax)/s.cfg.DecodedBytesMax)
	}
	if s.forwards.slots.Acquire(r.ctx, slots) != nil {
		return // the connection has ended
	}
	timeout := min(time.Duration(timeoutMillis)*time.Millisecond, s.cfg.ForwardMax)
	ctx, cancel := context.WithTimeout(s.base, max(timeout, 0))
	s.forwards.wg.Go(func() {
		defer s.forwards.slots.Release(slots)
		defer cancel()
		defer s.cfg.Panics.Recover(r.entry.name, func() { r.conn.close(reasonPanic) })
		work(ctx)
	})
}

func (f *forwarder) wait() { f.wg.Wait() }
