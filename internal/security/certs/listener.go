package certs

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"

	"github.com/quorate/quorate/internal/connlimit"
)

// Listen returns a listener whose Accept method returns the connections of l that have completed their handshake. So
// peers without a valid certificate never count towards the limits of the server.
//
// At most handshakesMax handshakes are in progress. A further connection ends a handshake of the host that has the most.
// refused is called for each failed handshake, from several goroutines.
func (s *Store) Listen(l net.Listener, handshakesMax int, refused func(peer net.Addr, err error)) net.Listener {
	if s == nil {
		return l
	}
	secured := &listener{
		Listener: l, store: s, refused: refused, ready: make(chan accepted), slots: make(chan struct{}, max(handshakesMax, 1)),
		tooMany: fmt.Errorf("more than %d TLS handshakes are in progress", handshakesMax),
	}
	secured.ctx, secured.cancel = context.WithCancel(context.Background())
	secured.wg.Go(secured.acceptLoop)
	return secured
}

type listener struct {
	net.Listener
	store   *Store
	refused func(net.Addr, error)
	tooMany error
	ready   chan accepted
	// slots has one element for each connection that is in its handshake or waits for Accept.
	slots chan struct{}

	ctx    context.Context // ends when Close is called
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex
	pending connlimit.Set[*handshake]
}

// accepted is the result of one call of Accept.
type accepted struct {
	conn net.Conn
	err  error
}

// handshake is a handshake in progress.
type handshake struct {
	hasHello atomic.Bool // the client's first message is complete
	cancel   context.CancelCauseFunc
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case a := <-l.ready:
		return a.conn, a.err
	case <-l.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.cancel()
	err := l.Listener.Close()
	l.wg.Wait()
	return err
}

func (l *listener) acceptLoop() {
	for l.ctx.Err() == nil {
		raw, err := l.Listener.Accept()
		if err != nil {
			l.deliver(accepted{err: err}) // the server decides whether and when to try again
			continue
		}
		l.makeRoom()
		l.slots <- struct{}{} // after Close, all slots are released
		ctx, cancel := context.WithCancelCause(l.ctx)
		h := &handshake{cancel: cancel}
		l.mu.Lock()
		l.pending.Add(h, raw.RemoteAddr())
		l.mu.Unlock()
		l.wg.Go(func() { l.serve(ctx, raw, h) })
	}
}

// makeRoom ends one handshake if the limit is reached. Among those of the host with the most handshakes, it selects the
// oldest one without a first message, or else the oldest one. So a flood from one host does not affect other hosts.
func (l *listener) makeRoom() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.pending.Len() < cap(l.slots) {
		return
	}
	l.pending.Evictee(func(h *handshake) connlimit.Use {
		if h.hasHello.Load() {
			return connlimit.Normal
		}
		return connlimit.Silent
	}).cancel(l.tooMany)
}

func (l *listener) serve(ctx context.Context, raw net.Conn, h *handshake) {
	defer func() { <-l.slots }()
	defer h.cancel(nil)
	c, err := l.store.accept(ctx, raw, func() { h.hasHello.Store(true) })
	l.mu.Lock()
	l.pending.Remove(h)
	l.mu.Unlock()
	switch {
	case err == nil:
		l.deliver(accepted{conn: c})
	case !errors.Is(err, io.EOF) && l.ctx.Err() == nil:
		l.refused(raw.RemoteAddr(), err)
	}
}

// deliver waits until Accept has taken a result or the listener is closed.
func (l *listener) deliver(a accepted) {
	select {
	case l.ready <- a:
	case <-l.ctx.Done():
		if a.conn != nil {
			a.conn.Close()
		}
	}
}
