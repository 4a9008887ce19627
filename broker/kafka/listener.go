package kafka

import (
	"context"
	"errors"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

// Listener is an open listener for clients.
type Listener struct {
	net.Listener
	// Name is the name of the listener in the brokers' registrations. Clients of this listener receive the addresses
	// that the brokers advertise under this name.
	Name string
	// TLS is used for every connection if it is set. Nil means plain TCP.
	TLS *certs.Store
	// SASL authenticates every connection if it is set. The server calls its Run method.
	SASL *sasl.Authenticator
}

// hasLogin reports whether connections begin with a TLS handshake or a SASL login.
func (l Listener) hasLogin() bool { return l.TLS != nil || l.SASL != nil }

// warnInterval is the minimum time between two log lines with the same warning about the same client.
const warnInterval = 10 * time.Minute

// acceptPause is the pause after a failed accept, for example if the process has no free file descriptors.
const acceptPause = 50 * time.Millisecond

// accept accepts connections until the listener is closed.
func (s *Server) accept(ctx context.Context, ln Listener) error {
	for {
		nc, err := ln.Accept()
		if err != nil {
			select {
			case <-s.draining:
				return nil
			default:
			}
			if errors.Is(err, net.ErrClosed) {
				return err
			}
			s.warnings.Warn("accept", "kafka accept failed", "error", err)
			select {
			case <-time.After(acceptPause):
			case <-s.draining:
				return nil
			}
			continue
		}
		s.admit(ctx, ln, nc)
	}
}

// admit serves an accepted connection on a new goroutine. It closes the connection if there are too many.
func (s *Server) admit(ctx context.Context, ln Listener, nc net.Conn) {
	c := newConn(ctx, s, ln, nc)
	c.rejectAfter = s.quotas.Connect(s.backend.Metadata.Image(), c.caller.Address)
	if reason := s.add(c); reason != "" {
		s.warnings.Warn(reason+c.source.network.String(), "kafka connection refused", "peer", c.peer, "reason", reason,
			"connectionsMax", s.cfg.ConnectionsMax, "connectionsPerAddressMax", s.cfg.ConnectionsPerAddressMax)
		c.close(reason)
		return
	}
	go func() {
		defer s.wg.Done()
		c.run()
		s.mu.Lock()
		defer s.mu.Unlock()
		s.forgetLocked(c)
	}()
}

// add counts a connection as open, or returns the reason for refusing it. At a limit, the connection replaces one that
// has not logged in (see [pendingLogins]).
func (s *Server) add(c *conn) (reason string) {
	host, isPending := addressOf(c.nc), c.listener.hasLogin() || c.rejectAfter > 0
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.perIP[host] >= s.cfg.ConnectionsPerAddressMax {
		s.evictLocked(s.pending.bySource[c.source])
	}
	if len(s.conns) >= s.cfg.ConnectionsMax || isPending && s.pending.count >= s.cfg.LoginsMax {
		s.evictLocked(s.pending.largest())
	}
	switch {
	case s.isDraining():
		return reasonShutdown
	case len(s.conns) >= s.cfg.ConnectionsMax:
		return reasonTooMany
	case s.perIP[host] >= s.cfg.ConnectionsPerAddressMax:
		return reasonTooManyOfAddress
	case isPending:
		s.pending.add(c)
	}
	s.conns[c] = struct{}{}
	s.perIP[host]++
	s.metrics.connections.Set(float64(len(s.conns)))
	s.wg.Add(1)
	return ""
}

// addUser counts a connection that has logged in, and reports whether it may stay open. The last tenth of ConnectionsMax is
// reserved for users that have less than half of ConnectionsMax. So one user cannot lock out all others.
func (s *Server) addUser(c *conn, principal string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pending.remove(c)
	if _, open := s.conns[c]; !open || c.user != "" || principal == security.Anonymous {
		return true
	}
	limit := s.cfg.ConnectionsMax
	if len(s.conns)-s.pending.count > limit-limit/10 && s.perUser[principal] >= limit/2 {
		return false
	}
	c.user = principal
	s.perUser[principal]++
	return true
}

// evictLocked closes the first of the connections, if there is one.
func (s *Server) evictLocked(conns []*conn) {
	if len(conns) == 0 {
		return
	}
	c := conns[0]
	s.warnings.Warn(reasonEvicted, "kafka connection closed", "peer", c.peer, "reason", reasonEvicted, "pendingLogins", s.pending.count)
	c.close(reasonEvicted)
	s.forgetLocked(c)
}

// forgetLocked stops counting a closed connection. Only the first call has an effect.
func (s *Server) forgetLocked(c *conn) {
	if _, ok := s.conns[c]; !ok {
		return
	}
	delete(s.conns, c)
	s.pending.remove(c)
	if s.perUser[c.user]--; s.perUser[c.user] <= 0 {
		delete(s.perUser, c.user)
	}
	host := addressOf(c.nc)
	if s.perIP[host]--; s.perIP[host] <= 0 {
		delete(s.perIP, host)
	}
	s.metrics.connections.Set(float64(len(s.conns)))
}

// connections returns the open connections.
func (s *Server) connections() []*conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}

func (s *Server) isDraining() bool {
	select {
	case <-s.draining:
		return true
	default:
		return false
	}
}

// addressOf returns the address of the peer without the port.
func addressOf(nc net.Conn) string {
	addr := nc.RemoteAddr().String()
	if host, _, err := net.SplitHostPort(addr); err == nil {
		return host
	}
	return addr
}
