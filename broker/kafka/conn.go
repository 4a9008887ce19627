package kafka

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/security"
)

// Sizes of the buffers of one connection.
const (
	readBufferBytes = 16 << 10
	// flushBytes limits how many bytes of responses are collected before they are written.
	flushBytes = 64 << 10
	// writeStepBytes is how much the peer must accept within one StallMax.
	writeStepBytes = 256 << 10
	// keptWriteBuffer is the largest write buffer that a connection keeps between answers.
	keptWriteBuffer = 64 << 10
)

// conn is one client connection. One goroutine reads requests in order and starts them, and another one writes the
// responses in the same order.
type conn struct {
	s *Server
	// nc is the accepted connection. stream is used for reading and writing: it is nc itself, or the TLS connection
	// over nc.
	nc, stream net.Conn
	listener   Listener
	peer       string
	address    netip.Addr
	principal  string
	software   string // client library, from ApiVersions
	ctx        context.Context
	cancel     context.CancelFunc
	slots      chan *request

	// pending is the number of unanswered requests. active is the time when pending last changed, in ticks.
	pending atomic.Int64
	active  atomic.Int64

	closeOnce sync.Once
}

func newConn(ctx context.Context, s *Server, ln Listener, nc net.Conn) *conn {
	c := &conn{s: s, nc: nc, stream: nc, listener: ln, peer: nc.RemoteAddr().String(), principal: "ANONYMOUS", slots: make(chan *request, s.cfg.PendingMax-1)}
	c.address = security.AddressOf(nc.RemoteAddr())
	c.ctx, c.cancel = context.WithCancel(ctx)
	c.active.Store(s.ticks.now())
	return c
}

// run serves the connection until it is closed.
func (c *conn) run() {
	defer c.cancel()
	var writers sync.WaitGroup
	reason := c.handshake()
	if reason == "" {
		writers.Go((&writer{c: c}).run)
		reason = c.read()
	}
	if reason != "" {
		c.close(reason)
	}
	close(c.slots)
	writers.Wait() // if the reason is empty, pending requests are answered before the connection is closed
	c.close(reasonDone)
}

// handshake does the TLS handshake. It returns the reason for closing the connection, or "" after success.
func (c *conn) handshake() string {
	if c.listener.TLS == nil {
		return ""
	}
	tc := tls.Server(c.nc, c.listener.TLS)
	ctx, cancel := context.WithTimeout(c.ctx, c.s.cfg.StallMax)
	defer cancel()
	if err := tc.HandshakeContext(ctx); err != nil {
		c.warn(reasonHandshake, "error", err)
		return reasonHandshake
	}
	if certs := tc.ConnectionState().PeerCertificates; len(certs) > 0 {
		c.principal = "User:" + certs[0].Subject.String()
	}
	c.stream = tc
	return ""
}

// close closes the connection at once. Only the first call has an effect, and its reason is counted in the metrics.
func (c *conn) close(reason string) {
	c.closeOnce.Do(func() {
		c.s.metrics.closed(reason)
		c.cancel()
		c.nc.Close()
	})
}

// stopReading makes the reader stop before the next request. It is called when the server shuts down.
func (c *conn) stopReading() { c.nc.SetReadDeadline(c.s.clock.Now().Add(-time.Second)) }

// warn logs why the connection is closed. It logs each reason at most once per warnInterval for each client address.
func (c *conn) warn(reason string, args ...any) {
	c.s.warnings.Warn(reason+addressOf(c.nc), "kafka connection closed",
		append([]any{"peer", c.peer, "client", c.software, "reason", reason}, args...)...)
}
