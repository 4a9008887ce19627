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
	// ordinaryBytes is enough for most handshakes and for most logins. They are read without a delay.
	ordinaryBytes = 4 << 10
	// excessBytesPerSecond limits all further bytes, for all clients of a store together.
	excessBytesPerSecond = 512 << 10
)

var errTooLarge = fmt.Errorf("the client has sent more than %d bytes in the TLS handshake: use fewer or smaller certificates", handshakeBytesMax)

// incomingConn is an accepted connection. It limits the work that a client can cause before it is authenticated.
type incomingConn struct {
	net.Conn
	first     []byte           // bytes that were already read; Read returns them again
	handshake *handshakeLimits // nil except during a TLS handshake
	login     *meter           // nil except between BeginLogin and EndLogin
}

// BeginLogin limits the rate at which a connection of [Store.Accept] is read, until [EndLogin] is called. It is for
// clients that authenticate after the handshake. ctx ends the delays. Only the goroutine that reads c may call these
// two functions. They do nothing for a connection without TLS.
func BeginLogin(ctx context.Context, c net.Conn) {
	if c, ok := c.(*conn); ok {
		c.NetConn().(*incomingConn).login = c.store.newMeter(ctx, c)
	}
}

// EndLogin removes the limit of [BeginLogin].
func EndLogin(c net.Conn) {
	if c, ok := c.(*conn); ok {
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
		c.handshake.endTurn()
	}
	return c.Conn.Write(p)
}

// meter counts the bytes of one handshake or login, and delays those beyond ordinaryBytes.
type meter struct {
	ctx      context.Context
	store    *Store
	host     netip.Prefix
	received int
}

func (s *Store) newMeter(ctx context.Context, c net.Conn) *meter {
	return &meter{ctx: ctx, store: s, host: security.HostRange(security.AddressOf(c.RemoteAddr()))}
}

func (m *meter) read(c net.Conn, p []byte) (int, error) {
	n, err := c.Read(p)
	m.received += n
	if excess := min(n, m.received-ordinaryBytes); excess > 0 && m.store.excess.acquire(m.ctx, m.host) {
		env.Sleep(m.ctx, time.Duration(excess)*time.Second/excessBytesPerSecond)
		m.store.excess.release()
	}
	if m.ctx.Err() != nil {
		return 0, net.ErrClosed
	}
	return n, err
}

// handshakeLimits is the state of the limits of one handshake. After the client's first message, a handshake computes
// only while it has one of the store's turns. It has no turn while it waits for the client.
type handshakeLimits struct {
	*meter
	hasHello bool // the client's first message is complete
	hasTurn  bool
}

func (l *handshakeLimits) read(c net.Conn, p []byte) (int, error) {
	if l.received == handshakeBytesMax {
		return 0, errTooLarge
	}
	l.endTurn()
	n, err := l.meter.read(c, p[:min(len(p), handshakeBytesMax-l.received)])
	if err == nil && l.hasHello {
		err = l.takeTurn()
	}
	if err != nil {
		return 0, err
	}
	return n, nil
}

// takeTurn waits until the handshake has a turn. It returns an error if the handshake has ended.
func (l *handshakeLimits) takeTurn() error {
	l.hasTurn = l.hasTurn || l.store.turns.acquire(l.ctx, l.host)
	return context.Cause(l.ctx)
}

// endTurn lets the next handshake compute.
func (l *handshakeLimits) endTurn() {
	if l.hasTurn {
		l.store.turns.release()
		l.hasTurn = false
	}
}
