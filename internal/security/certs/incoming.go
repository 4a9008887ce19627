package certs

import (
	"context"
	"fmt"
	"net"
)

// handshakeBytesMax limits what a client may send in a handshake. Package tls accepts 256 KiB of certificates, which can
// take 20 MiB and 100 ms to parse. A chain of four certificates with 4096-bit RSA keys has about 6 KiB.
const handshakeBytesMax = 16 << 10

// smallHelloBytes is the size up to which the first message of a client is parsed without a turn.
const smallHelloBytes = 4 << 10

var errTooLarge = fmt.Errorf("the client has sent more than %d bytes in the TLS handshake: use fewer or smaller certificates", handshakeBytesMax)

// incomingConn is an accepted connection. It limits the work that a client can cause before it is authenticated.
type incomingConn struct {
	net.Conn
	first  []byte           // bytes that were already read; Read returns them again
	limits *handshakeLimits // nil except during a TLS handshake
}

// handshakeLimits is the state of the limits of one handshake. After the client's first message, a handshake computes
// only while it has one of the store's turns. It has no turn while it waits for the client.
type handshakeLimits struct {
	ctx      context.Context // ends with the handshake
	turns    chan struct{}   // Store.turns
	hasTurn  bool
	hasHello bool // the client's first message is complete
	received int  // bytes
}

// takeTurn waits until the handshake has a turn. It returns an error if the handshake has ended.
func (l *handshakeLimits) takeTurn() error {
	if !l.hasTurn {
		select {
		case l.turns <- struct{}{}:
			l.hasTurn = true
		case <-l.ctx.Done():
		}
	}
	return context.Cause(l.ctx)
}

// endTurn lets the next handshake compute.
func (l *handshakeLimits) endTurn() {
	if l.hasTurn {
		<-l.turns
		l.hasTurn = false
	}
}

func (c *incomingConn) Write(p []byte) (int, error) {
	if c.limits != nil {
		c.limits.endTurn()
	}
	return c.Conn.Write(p)
}

func (c *incomingConn) Read(p []byte) (int, error) {
	l := c.limits
	switch {
	case len(c.first) > 0:
		n := copy(p, c.first)
		c.first = c.first[n:]
		return n, nil
	case l == nil:
		return c.Conn.Read(p)
	case l.received == handshakeBytesMax:
		return 0, errTooLarge
	}
	l.endTurn()
	n, err := c.Conn.Read(p[:min(len(p), handshakeBytesMax-l.received)])
	if l.received += n; err == nil && (l.hasHello || l.received > smallHelloBytes) {
		err = l.takeTurn()
	}
	if err != nil {
		return 0, err
	}
	return n, nil
}
