package chaos

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate/internal/env"
)

// usagePause is the pause before a node is measured again, which costs it a garbage collection.
const usagePause = time.Second

// After a round, a node may use this much more than the level of its role. The clients continue meanwhile, so the numbers
// of connections and partitions vary.
const (
	goroutinesSlack = 60
	handlesSlack    = 20
	heapSlack       = 16 << 20 // bytes
)

// Usage contains the resources that the process of a node uses.
type Usage struct {
	Goroutines int `json:"goroutines"`
	// Handles is the number of open descriptors. The first one of each existing file is not counted, because brokers keep
	// the files of their growing logs open.
	Handles int `json:"handles"`
	// Heap is the number of bytes in use after a garbage collection.
	Heap uint64 `json:"heap"`
}

// String returns the usage as text, for example "80 goroutines, 21 handles, 4.2 MiB".
func (u Usage) String() string {
	return fmt.Sprintf("%d goroutines, %d handles, %.1f MiB", u.Goroutines, u.Handles, float64(u.Heap)/(1<<20))
}

// atLeast returns the higher value of each resource.
func (u Usage) atLeast(other Usage) Usage {
	return Usage{max(u.Goroutines, other.Goroutines), max(u.Handles, other.Handles), max(u.Heap, other.Heap)}
}

// Level contains the highest usage among the nodes of each role. Single nodes cannot be compared with their earlier
// usage, because faults move the work between them.
type Level struct{ Brokers, Controllers Usage }

// String returns the level as one line.
func (l Level) String() string {
	return fmt.Sprintf("brokers %v; controllers %v", l.Brokers, l.Controllers)
}

// of returns the usage for the role of a node. A node with both roles counts as a broker.
func (l *Level) of(n Node) *Usage {
	if n.Broker {
		return &l.Brokers
	}
	return &l.Controllers
}

// awaitLevel waits until no node uses much more than the level before, and returns the current level. If before is the
// zero value, it accepts any usage.
func (t Test) awaitLevel(ctx context.Context, before Level) (now Level, err error) {
	err = poll(ctx, func(ctx context.Context) error {
		now = Level{}
		for _, n := range t.Schedule.Nodes {
			u, err := t.Usage(ctx, n.ID)
			if err != nil {
				return err
			}
			was := *before.of(n)
			limit := Usage{was.Goroutines + goroutinesSlack, was.Handles + handlesSlack, was.Heap + heapSlack}
			if before != (Level{}) && limit.atLeast(u) != limit {
				env.Sleep(ctx, usagePause)
				return fmt.Errorf("node %d uses %v; the level before the faults was %v, and the limit is %v", n.ID, u, was, limit)
			}
			*now.of(n) = now.of(n).atLeast(u)
		}
		return nil
	})
	return now, err
}
