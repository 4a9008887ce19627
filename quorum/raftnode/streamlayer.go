package raftnode

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/loglimit"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

const (
	// handshakesOpenMax limits the number of connections that are in their handshake. If there are more, the oldest one
	// is closed, so that slow peers cannot block a member.
	handshakesOpenMax = 32
	// acceptedMax limits the number of incoming connections after their handshake. A member has only a few. If there
	// are more, the oldest one of the host with the most is closed, because after a network failure old connections may be dead without a
	// notification.
	acceptedMax = 64
	// ConnectionsMax limits the open connections of the RAFT listener.
	ConnectionsMax = handshakesOpenMax + acceptedMax
	listenerName   = "RAFT"
	// acceptRetry is the pause after a failed accept.
	acceptRetry = 50 * time.Millisecond
)

// streamLayer implements raft.StreamLayer. Each of its connections starts with a handshake (handshake.go).
type streamLayer struct {
	clusterID        string
	self             peerAddress
	network          env.Network
	tls              *certs.Store
	audit            *security.Audit
	handshakeTimeout time.Duration
	judge            func(h hello, clusterID string, own ServerID) verdict
	// isRemoved reports whether a sender was removed from the quorum. Nil means that none was.
	isRemoved func(ServerID) bool
	refusals  *loglimit.Logger
	metrics   *Metrics

	redialer env.Redialer
	listener net.Listener
	// closeListener closes the listener once.
	closeListener func() error
	ready         chan net.Conn
	closed        chan struct{}
	stop          context.CancelFunc
	ctx           context.Context
	wg            sync.WaitGroup

	mu       sync.Mutex
	isClosed bool
	pending  connSet // in handshake
	accepted connSet
	dialed   connSet

	// loaded is closed when the newest snapshot was loaded. The listener answers handshakes only then, because it needs
	// the metadata to check the sender. Nil means that it does not wait.
	loaded chan struct{}
	// mayJoin is closed when this server may take part in Raft. Before that, the raft library gets no connection. Nil
	// means that the server may take part at once.
	mayJoin chan struct{}
	// lineage returns the lineage of this server's log: its history since an offline recovery. It returns [NoLineage]
	// if the log is empty. Nil means that the log is empty.
	lineage func() int32
	// superseded returns why this server has left the quorum, or nil if it has not. onSuperseded is called when a
	// peer's answer in a handshake shows that this server must leave the quorum.
	superseded   func() *Superseded
	onSuperseded func(Superseded)
	// incarnation identifies this start of the server.
	incarnation Incarnation
	// has reports whether this server's directory contains an incarnation. Nil means that the directory is not checked.
	has func(Incarnation) bool
	// registered returns the incarnation in a server's newest registration in the metadata log. Nil means that no
	// server is registered.
	registered func(ServerID) Incarnation
	// isMember reports whether a sender is a member of the quorum. It may ask other controllers. Nil means that every
	// sender is a member.
	isMember func(ServerID) bool
}

// listen opens the listener and starts to accept connections.
func (l *streamLayer) listen(ctx context.Context, address string) error {
	listener, err := l.network.Listen(ctx, address)
	if err != nil {
		return err
	}
	l.listener = l.tls.Listen(listener, handshakesOpenMax, func(peer net.Addr, err error) {
		l.metrics.Handshakes[wrongCertificate].Add(1)
		l.audit.Refused(security.Caller{Principal: security.Anonymous, Address: security.AddressOf(peer), Listener: listenerName}, "TLS handshake", err.Error())
	})
	l.closeListener = sync.OnceValue(l.listener.Close)
	l.ready = make(chan net.Conn)
	l.closed = make(chan struct{})
	l.ctx, l.stop = context.WithCancel(context.Background())
	l.wg.Go(l.acceptLoop)
	return nil
}

// Addr returns this server's advertised address with its server id. The raft library uses it in message headers and in
// vote records.
func (l *streamLayer) Addr() net.Addr { return l.self }

// Accept returns the next connection that has passed its handshake.
func (l *streamLayer) Accept() (net.Conn, error) {
	select {
	case c := <-l.ready:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close closes the listener and all connections, and waits for the layer's goroutines.
func (l *streamLayer) Close() error {
	l.mu.Lock()
	if l.isClosed {
		l.mu.Unlock()
		return nil
	}
	l.isClosed = true
	close(l.closed)
	l.stop()
	l.mu.Unlock()
	err := l.closeListener()
	l.sever()
	l.wg.Wait()
	return err
}

// sever closes all connections. Every call that waits for a peer's response then fails.
func (l *streamLayer) sever() {
	l.mu.Lock()
	var open []*trackedConn
	for _, set := range []*connSet{&l.pending, &l.accepted, &l.dialed} {
		open = append(open, set.All()...)
	}
	l.mu.Unlock()
	for _, c := range open {
		c.Close()
	}
}

// dropSenders closes the incoming connections of all senders for which drop returns true.
func (l *streamLayer) dropSenders(drop func(ServerID) bool) {
	l.mu.Lock()
	open := l.accepted.All()
	l.mu.Unlock()
	for _, c := range open {
		if from, err := ParseServerID(c.from); err == nil && drop(from) {
			c.Close()
		}
	}
}

func (l *streamLayer) acceptLoop() {
	for {
		raw, err := l.listener.Accept()
		if err != nil {
			select {
			case <-l.closed:
				return
			case <-time.After(acceptRetry):
			}
			if !errors.Is(err, net.ErrClosed) {
				l.refusals.Warn("accept", "cannot accept raft connections", "error", err)
			}
			continue
		}
		if !l.admit(raw) {
			return
		}
	}
}

// admit starts the handshake of an incoming connection on a new goroutine. It returns false if the layer is closed.
func (l *streamLayer) admit(raw net.Conn) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isClosed {
		raw.Close()
		return false
	}
	c := &trackedConn{Conn: raw}
	if oldest := l.pending.add(c, handshakesOpenMax); oldest != nil {
		oldest.pushedOut.Store(true)
		oldest.Close()
	}
	l.wg.Go(func() { l.greet(c) })
	return true
}

// greet handles an incoming connection. It receives the handshake and answers it. If the sender is accepted, greet
// passes the connection to Accept.
func (l *streamLayer) greet(raw *trackedConn) {
	timer := time.AfterFunc(l.handshakeTimeout, func() { raw.Close() }) // SetDeadline would need the current time
	h, v, err := l.receive(raw.Conn)
	if !timer.Stop() {
		v = tooSlow
	}
	if err != nil && raw.pushedOut.Load() {
		v = tooMany
	}
	l.mu.Lock()
	l.pending.Remove(raw)
	l.mu.Unlock()
	l.metrics.Handshakes[v].Add(1)
	if v != accepted {
		raw.Close()
		l.logRefusal(raw, h, v, err)
		return
	}
	if h.purpose == askOnly {
		raw.Close()
		return
	}
	tracked := &trackedConn{Conn: raw.Conn, from: h.from}
	if !l.register(&l.accepted, tracked) {
		return
	}
	if !l.awaitJoin() {
		tracked.Close()
		return
	}
	select {
	case l.ready <- tracked:
	case <-l.closed:
		tracked.Close()
	}
}

// receive reads the hello and sends the verdict. A peer with the wrong certificate gets no answer.
func (l *streamLayer) receive(conn net.Conn) (hello, verdict, error) {
	peer := certs.PeerOf(conn)
	if peer.TLS && !peer.Node.Controller {
		return hello{}, wrongCertificate, l.refuseCertificate(conn, "the certificate names no controller")
	}
	h, err := readHello(conn)
	if err != nil {
		return h, malformed, err
	}
	if from, err := ParseServerID(h.from); err == nil && peer.TLS && from.NodeID != peer.Node.ID {
		return h, wrongCertificate, l.refuseCertificate(conn, fmt.Sprintf("the certificate names controller %d, but the hello names controller %d", peer.Node.ID, from.NodeID))
	}
	if l.loaded != nil { // removed servers and committed state are known only after the snapshot was loaded
		select {
		case <-l.loaded:
		case <-time.After(l.handshakeTimeout): // this also ends the wait if the connection was closed by admit
			return h, malformed, net.ErrClosed
		case <-l.closed:
			return h, malformed, net.ErrClosed
		}
	}
	a := l.judgeAll(h)
	if a.verdict == malformed {
		return h, a.verdict, errMalformed
	}
	if _, err := conn.Write(a.encode()); err != nil {
		return h, malformed, err
	}
	return h, a.verdict, nil
}

// refuseCertificate writes to the audit log why the peer's certificate is refused, and returns the reason as an error.
func (l *streamLayer) refuseCertificate(conn net.Conn, reason string) error {
	peer := certs.PeerOf(conn)
	l.audit.Refused(security.Caller{Principal: peer.Principal, Node: peer.Node, Address: security.AddressOf(conn.RemoteAddr()), Listener: listenerName}, "Raft hello", reason)
	return errors.New(reason)
}

// judgeAll checks a hello and returns the answer to it. It changes no state, because any program can send a hello.
func (l *streamLayer) judgeAll(h hello) answer {
	a := answer{verdict: l.judge(h, l.clusterID, l.self.id), lineage: NoLineage, listener: l.self.id.String()}
	from, err := ParseServerID(h.from)
	if a.verdict == malformed || a.verdict == wrongCluster || err != nil {
		return a
	}
	out := l.isSuperseded()
	a.lineage, a.known = out.reportedLineage(l.ownLineage()), l.knownAs(from)
	if a.verdict == accepted {
		a.verdict = judgeLineage(h, a.lineage)
	}
	switch {
	case a.verdict != accepted:
	case l.isRemoved != nil && l.isRemoved(from):
		a.verdict = removedSender
	case out != nil && out.Stale, l.lacks(h.known):
		a.verdict = staleListener
	case out != nil:
		a.verdict = superseded
	case h.purpose == speakRaft && l.isMember != nil && !l.isMember(from):
		a.verdict = unknownSender
	}
	return a
}

// knownAs returns the incarnation (the id of one start of a server) in a server's newest registration in the metadata
// log, or zero if there is none.
func (l *streamLayer) knownAs(id ServerID) Incarnation {
	if l.registered == nil {
		return Incarnation{}
	}
	return l.registered(id)
}

// lacks reports whether an incarnation is missing in this server's directory. id is from this server's newest
// registration in a peer's log, so a missing id shows that the directory is stale.
func (l *streamLayer) lacks(id Incarnation) bool { return l.has != nil && !l.has(id) }

func (l *streamLayer) ownLineage() int32 {
	if l.lineage == nil {
		return NoLineage
	}
	return l.lineage()
}

func (l *streamLayer) isSuperseded() *Superseded {
	if l.superseded == nil {
		return nil
	}
	return l.superseded()
}

// awaitJoin waits until this server may take part in Raft. It returns false if the layer was closed before.
func (l *streamLayer) awaitJoin() bool {
	if l.mayJoin == nil {
		return true
	}
	select {
	case <-l.mayJoin:
		return true
	default:
	}
	select {
	case <-l.mayJoin:
		return true
	case <-l.closed:
		return false
	}
}

func (l *streamLayer) logRefusal(raw net.Conn, h hello, v verdict, err error) {
	if err == nil {
		l.refusals.Warn("in "+v.String()+h.from, "raft connection refused", "reason", v.String(), "from", h.from,
			"addressed", h.to, "this", l.self.id.String(), "remote", raw.RemoteAddr().String(), "action", l.actionFor(h, v))
		return
	}
	if errors.Is(err, io.EOF) && h == (hello{}) {
		return // a port check: the peer connected and sent nothing
	}
	l.refusals.Warn("in "+v.String(), "raft connection closed in its handshake", "reason", v.String(),
		"remote", raw.RemoteAddr().String(), "error", err)
}

// actionFor returns the operator's next step after this listener has refused a connection.
func (l *streamLayer) actionFor(h hello, v verdict) string {
	switch v {
	case staleListener:
		return staleAction(l.self.id.String())
	case removedSender:
		return removedAction(h.from)
	case olderSender:
		return supersededAction(h.from)
	case superseded:
		return supersededAction(l.self.id.String())
	}
	return action(v, h.to, l.self.id.String())
}

// register adds a connection to a set. The connection leaves the set when it is closed. If the layer is closed,
// register closes the connection and returns false.
func (l *streamLayer) register(set *connSet, c *trackedConn) bool {
	c.onClose = func() {
		l.mu.Lock()
		set.Remove(c)
		l.mu.Unlock()
	}
	l.mu.Lock()
	if l.isClosed {
		l.mu.Unlock()
		c.Conn.Close()
		return false
	}
	oldest := set.add(c, acceptedMax)
	l.mu.Unlock()
	if oldest != nil {
		oldest.Close()
	}
	return true
}
