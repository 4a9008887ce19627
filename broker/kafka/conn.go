package kafka

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/broker/quota"
	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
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

// mechanismTLS is the mechanism in the audit log for a TLS handshake.
const mechanismTLS = "SSL"

// conn is one client connection. One goroutine reads requests in order and starts them, and another one writes the
// responses in the same order.
type conn struct {
	s *Server
	// nc is the accepted connection. stream is used for reading and writing: it is nc itself, or the TLS connection
	// over nc.
	nc, stream net.Conn
	listener   Listener
	peer       string
	source     source
	software   string // client library, from ApiVersions
	ctx        context.Context
	cancel     context.CancelFunc
	slots      chan *request

	// caller is the identity of the client, without a client id. Only the reading goroutine uses caller and login.
	caller security.Caller
	login  login
	// user is the key under which Server.perUser counts the connection, or "". Server.mu protects it.
	user string
	// loginTimer closes the connection after LoginMax. It is nil on a listener without TLS and SASL.
	loginTimer *time.Timer
	// session is the result of the last SASL login, or nil.
	session atomic.Pointer[sasl.Session]

	// quotas are the quotas of the last request. Only the reading goroutine uses the field.
	quotas *quota.Client
	// throttledUntil is the time in ticks before which the next request is not read, or 0.
	throttledUntil atomic.Int64
	// rejectAfter is set if the connection exceeds the quota of its address. It is closed after this time (KIP-612).
	rejectAfter time.Duration

	// pending is the number of unanswered requests. active is the time when pending last changed, in ticks.
	pending atomic.Int64
	active  atomic.Int64

	closeOnce sync.Once
}

func newConn(ctx context.Context, s *Server, ln Listener, nc net.Conn) *conn {
	c := &conn{s: s, nc: nc, stream: nc, listener: ln, peer: nc.RemoteAddr().String(), slots: make(chan *request, s.cfg.PendingMax-1)}
	c.caller = security.Caller{Principal: security.Anonymous, Address: security.AddressOf(nc.RemoteAddr()), Listener: ln.Name}
	c.source = source{ln.Name, security.HostRange(c.caller.Address)}
	if ln.SASL == nil {
		c.login.state = loggedIn
	}
	c.ctx, c.cancel = context.WithCancel(ctx)
	c.active.Store(s.ticks.now())
	return c
}

// run serves the connection until it is closed.
func (c *conn) run() {
	defer c.cancel()
	if c.rejectAfter > 0 {
		c.warn(reasonRate, "action", "reuse connections, or raise connection_creation_rate")
		env.Sleep(c.ctx, c.rejectAfter)
		c.close(reasonRate)
		return
	}
	if c.listener.hasLogin() {
		c.loginTimer = time.AfterFunc(c.s.cfg.LoginMax, func() { c.close(reasonLoginTime) })
		defer c.loginTimer.Stop()
	}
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
	if c.stream != c.nc {
		c.stream.Close() // removes the connection from the store of certificates
	}
}

// handshake does the TLS handshake. It returns the reason for closing the connection, or "" after success.
func (c *conn) handshake() string {
	if c.listener.TLS == nil {
		return ""
	}
	stream, err := c.nc, error(nil)
	if c.s.backend.Controller == nil {
		stream, err = c.listener.TLS.Accept(c.ctx, c.nc)
	}
	if errors.Is(err, io.EOF) {
		return reasonPeerClosed
	}
	if err != nil {
		return c.refuseHandshake(err.Error())
	}
	c.stream = stream
	if c.listener.SASL != nil {
		certs.BeginLogin(c.ctx, stream)
		return "" // the principal comes from SASL, also if the client has a certificate (KIP-684)
	}
	peer := certs.PeerOf(stream)
	if peer.Node != (security.Node{}) && !c.s.cfg.Authorizer.IsSuperUser(peer.Principal) {
		c.caller.Principal = peer.Principal
		return c.refuseHandshake("the certificate belongs to a node: use a user's certificate, or add its principal to super.users")
	}
	c.completeLogin(peer.Principal, mechanismTLS)
	return ""
}

func (c *conn) refuseHandshake(why string) (reason string) {
	c.warn(reasonHandshake, "error", why)
	c.login.mechanism = mechanismTLS
	c.auditFailure(&sasl.Failure{Reason: why})
	return reasonHandshake
}

// completeLogin sets the principal of the connection, and lifts the limits of connections that have not logged in. It
// closes the connection if the user has too many.
func (c *conn) completeLogin(principal, mechanism string) {
	c.caller.Principal, c.login = principal, login{state: loggedIn, mechanism: mechanism}
	c.loginTimer.Stop()
	certs.EndLogin(c.stream)
	if !c.s.addUser(c, principal) {
		c.warn(reasonTooManyOfUser, "principal", principal, "connectionsMax", c.s.cfg.ConnectionsMax, "action", "reuse connections, or raise max.connections")
		c.close(reasonTooManyOfUser)
		return
	}
	c.s.metrics.logins.WithLabelValues(c.listener.Name, resultAccepted).Inc()
	if c.s.cfg.Authorizer.IsSuperUser(principal) {
		c.s.cfg.Audit.Login(c.caller, mechanism)
	}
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

// warn logs why the connection is closed. It logs each reason at most once per warnInterval for each IPv4 address or IPv6 prefix.
func (c *conn) warn(reason string, args ...any) {
	c.s.warnings.Warn(reason+c.source.network.String(), "kafka connection closed",
		append([]any{"peer", c.peer, "client", c.software, "reason", reason}, args...)...)
}
