package certs

import (
	"context"
	"hash/maphash"
	"net/netip"
)

// queues is the number of queues of a fairSemaphore. Two hosts share a queue with the probability 1/queues.
const queues = 128

// fairSemaphore is a semaphore that serves hosts round-robin, however many callers wait for each host (stochastic fairness
// queueing, McKenney 1990). Only the first caller of each queue waits for a permit.
type fairSemaphore struct {
	permits chan struct{}
	seed    maphash.Seed
	queues  [queues]chan struct{}
}

func newFairSemaphore(permits int) *fairSemaphore {
	s := &fairSemaphore{permits: make(chan struct{}, permits), seed: maphash.MakeSeed()}
	for i := range s.queues {
		s.queues[i] = make(chan struct{}, 1)
	}
	return s
}

func (s *fairSemaphore) queueOf(host netip.Prefix) chan struct{} {
	return s.queues[maphash.Comparable(s.seed, host)%queues]
}

// acquire waits for a permit. It returns false if ctx ends first.
func (s *fairSemaphore) acquire(ctx context.Context, host netip.Prefix) bool {
	enter := func(c chan struct{}) bool {
		select {
		case c <- struct{}{}:
			return true
		case <-ctx.Done():
			return false
		}
	}
	queue := s.queueOf(host)
	if !enter(queue) {
		return false
	}
	defer func() { <-queue }()
	return enter(s.permits)
}

func (s *fairSemaphore) release() { <-s.permits }
