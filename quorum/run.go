package quorum

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/quorum/raftnode"
)

const (
	// haltWait limits how long Run waits for the goroutines of the node after a fatal fault.
	haltWait = 3 * time.Second
	// readyInterval is the time between two checks of WaitReady.
	readyInterval = 5 * time.Millisecond
)

var errNotCreated = errors.New("quorum: the node was not created; use the result of New")

// life is the state of the only run of a node.
type life struct {
	began atomic.Bool
	// fault is the first fatal fault. halted ends when the node has left the quorum because of it.
	fault    atomic.Pointer[error]
	halted   context.Context
	haltDone context.CancelFunc
	// ended is closed when Run returns result.
	ended  chan struct{}
	result error
}

func newLife() *life {
	l := &life{ended: make(chan struct{})}
	l.halted, l.haltDone = context.WithCancel(context.Background())
	return l
}

// Run opens the stores, joins the quorum, serves requests, and blocks until the context ends or the node fails. Then it
// transfers leadership and stops everything in order. A node runs once.
//
// After a fatal fault (see Config.Fatal), the node closes its listeners and connections, and Run returns the fault. If a
// call to the disk hangs, its goroutine and the lock of the directory remain until the call returns.
func (n *Node) Run(ctx context.Context) (err error) {
	switch {
	case n == nil || n.life == nil:
		return errNotCreated
	case ctx == nil:
		return errors.New("quorum: the context is nil; use context.Background()")
	case n.life.began.Swap(true):
		return errors.New("quorum: Run was already called; create another node with New")
	}
	defer func() { n.life.result = err; close(n.life.ended) }()
	var result error
	done := make(chan struct{})
	go func() { defer close(done); result = n.runLocked(ctx) }()
	select {
	case <-done:
	case <-n.life.halted.Done():
		limit := time.NewTimer(haltWait)
		defer limit.Stop()
		select {
		case <-done:
		case <-limit.C:
			return &datadir.PendingError{Err: n.fault(), Done: done}
		}
	}
	return cmp.Or(n.fault(), result) // other errors are consequences of a fault
}

// runLocked returns when the node has closed all files.
func (n *Node) runLocked(ctx context.Context) error {
	unlock, err := n.lockDirectory()
	if err != nil {
		return err
	}
	if err = n.run(ctx); errors.Is(err, raftnode.ErrShutdownLate) {
		n.halt(err, nil)
		datadir.Await(err)
	}
	return errors.Join(err, unlock())
}

// fatal stops a node that cannot continue safely. It does not block, and any goroutine may call it.
func (n *Node) fatal(err error) { n.halt(err, n.cfg.Fatal) }

// halt records the first fault, passes it to report, which may be nil, and leaves the quorum.
func (n *Node) halt(err error, report func(error)) {
	if !n.life.fault.CompareAndSwap(nil, &err) {
		return
	}
	if report != nil {
		report(err)
	}
	n.raft.Halt()
	n.life.haltDone()
}

// fault returns the first fatal fault, or nil.
func (n *Node) fault() error {
	if err := n.life.fault.Load(); err != nil {
		return *err
	}
	return nil
}

// WaitReady waits until [Node.Ready] is true. If ctx ends first, the error contains what the node waits for. If Run
// returns first, WaitReady returns its error, or [raftnode.ErrStopped].
func (n *Node) WaitReady(ctx context.Context) error {
	if n == nil || n.life == nil {
		return errNotCreated
	}
	ctx = cmp.Or(ctx, context.Background())
	ticker := time.NewTicker(readyInterval)
	defer ticker.Stop()
	for {
		ok, why := n.Ready()
		if ok {
			return nil
		}
		select {
		case <-n.life.ended:
			return cmp.Or(n.life.result, raftnode.ErrStopped)
		case <-ctx.Done():
			return fmt.Errorf("quorum: the node is not ready: %s: %w", why, ctx.Err())
		case <-ticker.C:
		}
	}
}
