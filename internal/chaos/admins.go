package chaos

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/env"
)

const (
	// adminPause is the pause between two requests of one worker.
	adminPause = 50 * time.Millisecond
	// adminWait limits one request.
	adminWait = 5 * time.Second
	// requestsPerTopic is the number of requests for one topic name. The following requests use another name, so that
	// the histories stay short.
	requestsPerTopic = 40
	// topicsKept is the number of names after which an old topic is deleted.
	topicsKept = 3
)

// Admins create, configure, move and delete topics. They check that these operations are linearizable: each one takes
// effect at one time between its request and its response.
type Admins struct {
	access Access
	cancel context.CancelFunc
	done   sync.WaitGroup
	count  atomic.Int64 // requests
	clock  atomic.Int64 // orders requests and responses

	mu        sync.Mutex
	histories map[string]history
	broken    violations
}

// StartAdmins starts workers that send requests continuously.
func StartAdmins(a Access, workers int, seed uint64) (*Admins, error) {
	ctx, cancel := context.WithCancel(context.Background())
	m := &Admins{access: a, cancel: cancel, histories: map[string]history{}}
	for i := range workers {
		c, err := a.controllers()
		if err != nil {
			m.Stop()
			return nil, err
		}
		m.done.Go(func() {
			defer c.Close()
			draw := rand.New(rand.NewPCG(seed, uint64(i)))
			for env.Sleep(ctx, adminPause) && a.pace(ctx) {
				m.work(ctx, admin{c}, draw)
			}
		})
	}
	return m, nil
}

// Stop stops the workers.
func (m *Admins) Stop() {
	m.cancel()
	m.done.Wait()
}

// Requests returns the number of requests that were sent.
func (m *Admins) Requests() int { return int(m.count.Load()) }

// Err returns an error if the operations on a topic were not linearizable. It must be called after Stop.
func (m *Admins) Err() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	for name, h := range m.histories {
		if !h.linearizable() {
			m.broken.add("%s:\n%s", name, h)
		}
	}
	clear(m.histories)
	return m.broken.err("topics have operations that are not linearizable")
}

// work sends one request.
func (m *Admins) work(ctx context.Context, a admin, draw *rand.Rand) {
	n := m.count.Add(1)
	number := int(n / requestsPerTopic)
	name := churnTopic(number)
	if n%requestsPerTopic == 0 && number >= topicsKept {
		m.record(ctx, churnTopic(number-topicsKept), operation{kind: deleteTopic}, a.do)
	}
	switch draw.IntN(10) {
	case 0:
		a.move(ctx, name, draw)
	case 1:
		a.elect(ctx)
	case 2, 3:
		m.record(ctx, name, operation{kind: deleteTopic}, a.do)
	case 4, 5:
		m.record(ctx, name, operation{kind: setConfig, value: time.Hour.Milliseconds() + n}, a.do)
	case 6, 7:
		m.record(ctx, name, operation{kind: readTopic}, a.do)
	default:
		m.record(ctx, name, operation{kind: createTopic}, a.do)
	}
}

func churnTopic(number int) string { return fmt.Sprintf("churn-%d", number) }

// record executes an operation and adds it to the history of the topic.
func (m *Admins) record(ctx context.Context, topic string, o operation, do func(ctx context.Context, topic string, o operation) outcome) {
	ctx, cancel := context.WithTimeout(ctx, adminWait)
	defer cancel()
	begun := m.clock.Add(1)
	result := do(ctx, topic, o)
	ended := m.clock.Add(1)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.histories[topic] = m.histories[topic].with(o, result, begun, ended)
}
