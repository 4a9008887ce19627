//go:build simulation

package simulation

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// restMax is the longest pause of a client between two steps.
	restMax = 6 * time.Second
	// burstMax is the longest time for which clients work without pauses before a fault. A transaction needs about as long.
	burstMax = 120 * time.Millisecond
	// burstGap is the shortest time between two bursts.
	burstGap = 700 * time.Millisecond
)

// pace decides when the clients work. Requests to a healthy cluster cost processor time and find little. So the clients
// mostly rest, but all of them have requests in flight when a fault begins.
type pace struct {
	mu    sync.Mutex
	until time.Time     // end of the time without pauses
	wake  chan struct{} // closed and replaced when such a time begins
}

func newPace() *pace { return &pace{wake: make(chan struct{})} }

// wait blocks until a client may take its next step.
func (p *pace) wait(ctx context.Context) {
	p.mu.Lock()
	until, wake := p.until, p.wake
	p.mu.Unlock()
	if time.Now().Before(until) {
		return
	}
	select {
	case <-wake:
	case <-time.After(rand.N(restMax)):
	case <-ctx.Done():
	}
}

// hurry lets the clients work without pauses for the time d.
func (p *pace) hurry(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.wake)
	p.until, p.wake = time.Now().Add(d), make(chan struct{})
}

// burst starts all clients, and returns at a random point of their work.
func (p *pace) burst() {
	p.mu.Lock()
	recent := time.Since(p.until) < burstGap
	p.mu.Unlock()
	if !recent {
		d := rand.N(burstMax)
		p.hurry(d)
		<-time.After(d)
	}
}
