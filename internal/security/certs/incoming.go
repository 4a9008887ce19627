package certs

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
)

// Limits for clients that are not authenticated yet. Package tls accepts messages of 256 KiB, also after the handshake,
// and parsing one can take 20 MiB and 100 ms.
const (
	// handshakeBytesMax limits a handshake. A chain of four certificates with 4096-bit RSA keys has about 6 KiB.
	handshakeBytesMax = 16 << 10
	// undelayedBytes is the number of bytes of a handshake or login that are read without a delay. Most need fewer.
	undelayedBytes = 4 << 10
	// excessBytesPerSecond limits all further bytes, for all clients of a store together.
	excessBytesPerSecond = 512 << 10
	// readBytesMax limits one read, and so the time for which one host delays the others.
	readBytesMax = 2 << 10
)

var errTooLarge = fmt.Errorf("the client has sent more than %d bytes in the TLS handshake: use fewer or smaller certificates", handshakeBytesMax)

// incomingConn is an accepted connection. It limits the work that a client can cause before it is authenticated.
type incomingConn struct {
	net.Conn
	first     []byte           // bytes that were already read; Read returns them again
	handshake *handshakeLimits // nil except during a TLS handshake
	login     *readThrottle    // nil except between BeginLogin and EndLogin
}

// BeginLogin limits the rate at which a connection of [Store.Accept] is read, until [EndLogin] is called. It is for
// clients that authenticate after the handshake. ctx ends the delays. Neither function may be called during a read
// of c. They do nothing for a connection without TLS.
func BeginLogin(ctx context.Context, c net.Conn) {
	if c := unwrap(c); c != nil {
		c.NetConn().(*incomingConn).login = c.store.newReadThrottle(ctx, c)
	}
}

// EndLogin removes the limit of [BeginLogin].
func EndLogin(c net.Conn) {
	if c := unwrap(c); c != nil {
		c.NetConn().(*incomingConn).login = nil
	}
}

func (c *incomingConn) Read(p []byte) (int, error) {
	switch {
	case len(c.first) > 0:
		n := copy(p, c.first)
		c.first = c.first[n:]
		return n, nil
	case c.handshake != nil:
		return c.handshake.read(c.Conn, p)
	case c.login != nil:
		return c.login.read(c.Conn, p)
	}
	return c.Conn.Read(p)
}

func (c *incomingConn) Write(p []byte) (int, error) {
	if c.handshake != nil {
		c.handshake.releasePermit()
	}
	return c.Conn.Write(p)
}

// readThrottle counts the bytes of one handshake or login, and delays those beyond undelayedBytes.
type readThrottle struct {
	ctx      context.Context
	store    *Store
	host     netip.Prefix
	received int
}

func (s *Store) newReadThrottle(ctx context.Context, c net.Conn) *readThrottle {
	return &readThrottle{ctx: ctx, store: s, host: security.HostRange(security.AddressOf(c.RemoteAddr()))}
}

func (t *readThrottle) read(c net.Conn, p []byte) (int, error) {
	n, err := c.Read(p[:min(len(p), readBytesMax)])
	t.received += n
	if excess := min(n, t.received-undelayedBytes); excess > 0 && t.store.excess.acquire(t.ctx, t.host) {
		env.Sleep(t.ctx, time.Duration(excess)*time.Second/excessBytesPerSecond)
		t.store.excess.release()
	}
	if t.ctx.Err() != nil {
		return 0, net.ErrClosed
	}
	return n, err
}

// handshakeLimits is the state of the limits of one handshake. After the client's first message, a handshake computes
// only while it has a permit of Store.cores. It has no permit while it waits for the client.
type handshakeLimits struct {
	*readThrottle
	hasHello  bool // the client's first message is complete
	hasPermit bool
}

func (l *handshakeLimits) read(c net.Conn, p []byte) (int, error) {
	if l.received == handshakeBytesMax {
		return 0, errTooLarge
	}
	l.releasePermit()
	n, err := l.readThrottle.read(c, p[:min(len(p), handshakeBytesMax-l.received)])
	if err == nil && l.hasHello {
		err = l.acquirePermit()
	}
	if err != nil {
		return 0, err
	}
	return n, nil
}

// acquirePermit waits until the handshake has a permit. It returns an error if the handshake timed out or was canceled.
func (l *handshakeLimits) acquirePermit() error {
	l.hasPermit = l.hasPermit || l.store.cores.acquire(l.ctx, l.host)
	return context.Cause(l.ctx)
}

// releasePermit lets the next handshake compute.
func (l *handshakeLimits) releasePermit() {
	if l.hasPermit {
		l.store.cores.release()
		l.hasPermit = false
	}
}
