package raftnode

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/security/certs"
)

// errNotOpenYet is returned by Dial while this server still asks the other voters whether it may take part in Raft.
var errNotOpenYet = errors.New("raftnode: this controller does not take part in Raft yet: it first requests the lineage of the other voters")

// Dial implements raft.StreamLayer. The address must contain a server id. Dial returns the connection only if the
// server with this id listens there and accepts the handshake.
func (l *streamLayer) Dial(address raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	to, err := parsePeerAddress(string(address))
	if err != nil {
		return nil, err
	}
	if s := l.isSuperseded(); s != nil { // the connection would be refused
		return nil, fmt.Errorf("%w, according to %s", ErrSuperseded, s.By)
	}
	if l.mayJoin != nil {
		select {
		case <-l.mayJoin:
		default:
			return nil, errNotOpenYet
		}
	}
	conn, err := l.redialer.Dial(l.ctx, to.hostPort, timeout, func(ctx context.Context) (net.Conn, error) {
		conn, said, err := l.connect(ctx, to, speakRaft)
		if err == nil && said.verdict != accepted {
			conn.Close()
			err = l.refused(said, to)
			l.checkVerdict(said, to.id)
		}
		return conn, err
	})
	if err != nil {
		return nil, err
	}
	tracked := &trackedConn{Conn: conn}
	if !l.register(&l.dialed, tracked) {
		return nil, net.ErrClosed
	}
	return tracked, nil
}

// connect opens a connection, sends the hello and reads the answer. The caller must close the connection.
func (l *streamLayer) connect(ctx context.Context, to peerAddress, what purpose) (conn net.Conn, said answer, err error) {
	dialed, err := l.tls.Network(l.network, certs.Controller(to.id.NodeID)).Dial(ctx, to.hostPort)
	if errors.Is(err, certs.ErrHandshake) && ctx.Err() == nil {
		l.metrics.DialsFailed.Add(1)
		l.refusals.Warn("out TLS"+to.String(), "cannot open a raft connection", "to", to.id.String(), "address", to.hostPort, "error", err)
	}
	if err != nil {
		return nil, said, err
	}
	// Closing the connection ends the handshake when the context ends. SetDeadline would need the current time.
	stop := context.AfterFunc(ctx, func() { dialed.Close() })
	said, err = l.greetServer(dialed, to, what)
	if !stop() && ctx.Err() != nil {
		err = context.Cause(ctx) // the connection was closed because the context ended, so return the context's error
	}
	if err != nil {
		dialed.Close()
		l.metrics.DialsFailed.Add(1)
		return nil, said, fmt.Errorf("raftnode: handshake with %s: %w", to, err)
	}
	return dialed, said, nil
}

func (l *streamLayer) greetServer(conn net.Conn, to peerAddress, what purpose) (answer, error) {
	say, err := hello{
		purpose: what, lineage: l.ownLineage(), known: l.knownAs(to.id), clusterID: l.clusterID, from: l.self.id.String(), to: to.id.String(),
	}.encode()
	if err != nil {
		return answer{}, err
	}
	if _, err := conn.Write(say); err != nil {
		return answer{}, err
	}
	said, err := readAnswer(conn)
	if said.verdict == accepted && l.lacks(said.known) {
		said.verdict = staleSender
	}
	return said, err
}

// checkVerdict checks whether the answer to a handshake shows that this server must leave the quorum. If so, it makes
// the server leave and returns true. Answers from another cluster have no effect.
func (l *streamLayer) checkVerdict(said answer, to ServerID) bool {
	switch own := l.ownLineage(); {
	case own != NoLineage && said.lineage > own:
		l.onSuperseded(Superseded{Lineage: said.lineage, Own: own, By: "controller " + said.listener, Keep: true})
	case said.verdict == removedSender && said.listener == to.String():
		l.onSuperseded(Superseded{Lineage: own, Own: own, Removed: true, By: "controller " + said.listener, Keep: true})
	case said.verdict == staleSender && !l.isRegistered():
		l.onSuperseded(Superseded{Lineage: own, Own: own, Stale: true, By: "controller " + said.listener})
	default:
		return false
	}
	return true
}

// isRegistered reports whether this server has registered since its start, according to its own metadata log. If it
// has, checkVerdict ignores the verdict staleSender. The reason for this verdict may then be a stale directory of the
// peer, not of this server.
func (l *streamLayer) isRegistered() bool {
	return l.knownAs(l.self.id) == l.incarnation && l.incarnation != Incarnation{}
}

// refused logs that a listener refused a handshake, and returns the error.
func (l *streamLayer) refused(said answer, to peerAddress) *HandshakeRefusedError {
	l.metrics.DialsRefused.Add(1)
	listener := "a listener without a valid server id"
	if id, err := ParseServerID(said.listener); err == nil {
		listener = id.String()
	}
	e := &HandshakeRefusedError{Reason: said.verdict.String(), To: to.id.String(), Listener: listener, Address: to.hostPort, Action: action(said.verdict, to.id.String(), listener)}
	switch said.verdict {
	case removedSender:
		e.Action = removedAction(l.self.id.String())
	case olderSender:
		e.Action = supersededAction(l.self.id.String())
	case staleSender:
		e.Action = staleAction(l.self.id.String())
	case staleListener:
		e.Action = staleAction(listener)
	case superseded:
		e.Action = removedAction(listener)
		if said.lineage > l.ownLineage() || said.lineage == NoLineage {
			e.Action = supersededAction(listener)
		}
	}
	l.refusals.Warn("out "+said.verdict.String()+e.To+e.Listener, "raft connection was refused", "reason", e.Reason, "to", e.To,
		"listener", e.Listener, "address", e.Address, "action", e.Action)
	return e
}
