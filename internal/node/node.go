package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// readyInterval is the time between two checks of Node.Ready.
const readyInterval = 5 * time.Millisecond

// ErrStopped is returned by Node.Ready for a node that has stopped without a fault.
var ErrStopped = errors.New("the node has stopped")

// Node is a node that was started. Any goroutine may call its methods.
type Node struct {
	cancel context.CancelCauseFunc
	// services and registry are set before the first listener opens.
	services []service
	registry *prometheus.Registry

	stopping chan struct{} // closed when the roles begin to stop
	done     chan struct{} // closed by finish
	once     sync.Once
	err      error // set when done is closed
}

type adjustKey struct{}

// Adjust returns a context with which Start and Run pass their options to change first. In this way the binary and the
// tests add what the public API does not offer: the console, faults, and the end of the process.
func Adjust(ctx context.Context, change func(*RunOptions)) context.Context {
	return context.WithValue(ctx, adjustKey{}, change)
}

// Start starts a node, which runs until ctx ends, Close is called, or it fails. Start returns when the node has locked
// its directory and opened its listeners. After an error nothing runs.
func Start(ctx context.Context, o RunOptions) (*Node, error) {
	if ctx.Err() != nil {
		return nil, fmt.Errorf("the node was not started, because its context has ended: %w", ctx.Err())
	}
	n, listening := launch(ctx, o)
	select {
	case <-listening:
		return n, nil
	case <-n.done:
		return nil, cmp.Or(n.Wait(), ctx.Err())
	}
}

// Run runs a node until ctx ends or the node fails.
func Run(ctx context.Context, o RunOptions) error {
	n, _ := launch(ctx, o)
	return n.Wait()
}

// launch runs a node on a new goroutine. listening is closed when all listeners are open.
func launch(ctx context.Context, o RunOptions) (n *Node, listening <-chan struct{}) {
	if change, ok := ctx.Value(adjustKey{}).(func(*RunOptions)); ok {
		change(&o)
	}
	n = &Node{stopping: make(chan struct{}), done: make(chan struct{})}
	ctx, n.cancel = context.WithCancelCause(ctx)
	e := *cmp.Or(o.Env, env.OS(o.Config.LocalAddress))
	network := &openings{Network: e.Network, missing: o.Config.listenAddresses(), all: make(chan struct{})}
	e.Network = network
	o.Env, o.Logger, o.node = &e, cmp.Or(o.Logger, slog.Default()), n
	go func() { n.finish(o.run(ctx)) }()
	return n, network.all
}

// finish sets the result of the node. Only the first call has an effect.
func (n *Node) finish(err error) {
	n.once.Do(func() {
		n.cancel(nil)
		n.err = err
		close(n.done)
	})
}

// Wait waits until the node has stopped, and returns its fault, or nil.
func (n *Node) Wait() error {
	<-n.done
	return n.err
}

// Close stops the node and returns the result of Wait.
func (n *Node) Close() error {
	n.cancel(errors.New("the program has closed the node"))
	return n.Wait()
}

// Ready waits until every role serves requests. If ctx ends first, the error contains the reason.
func (n *Node) Ready(ctx context.Context) error {
	ticker := time.NewTicker(readyInterval)
	defer ticker.Stop()
	for {
		why := "it is stopping"
		select {
		case <-n.stopping:
		default:
			if why, _ = readiness(n.services)(); why == "" {
				return nil
			}
		}
		select {
		case <-n.done:
			return cmp.Or(n.err, ErrStopped)
		case <-ctx.Done():
			return fmt.Errorf("the node is not ready: %s: %w", why, ctx.Err())
		case <-ticker.C:
		}
	}
}

// Metadata returns the node's current image.
func (n *Node) Metadata() *image.Image { return n.services[0].Metadata() }

// Metrics returns the metrics that /metrics serves.
func (n *Node) Metrics() prometheus.Gatherer { return n.registry }

// listenAddresses returns the addresses of the listeners that the roles of the node open.
func (c *Config) listenAddresses() (addresses []string) {
	for _, l := range c.Listeners {
		if l.Name == RaftListener && !c.Has(Controller) || image.IsClientListener(l.Name) && !c.Has(Broker) {
			continue
		}
		addresses = append(addresses, Address(l))
	}
	return addresses
}

// openings is a network that closes the channel all when a listener was opened on each address of missing.
type openings struct {
	env.Network
	all chan struct{}

	mu      sync.Mutex
	missing []string
}

// Listen implements [env.Network].
func (o *openings) Listen(ctx context.Context, address string) (net.Listener, error) {
	l, err := o.Network.Listen(ctx, address)
	o.mu.Lock()
	defer o.mu.Unlock()
	if i := slices.Index(o.missing, address); err == nil && i >= 0 {
		if o.missing = slices.Delete(o.missing, i, i+1); len(o.missing) == 0 {
			close(o.all)
		}
	}
	return l, err
}
