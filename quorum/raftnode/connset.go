package raftnode

import (
	"net"
	"sync/atomic"

	"github.com/quorate/quorate/internal/connlimit"
)

// trackedConn is a connection that removes itself from its [connSet] when it is closed.
type trackedConn struct {
	net.Conn
	from      string // server id in the peer's hello; empty for a connection that this node opened
	onClose   func()
	closing   atomic.Bool
	pushedOut atomic.Bool
}

// Close implements net.Conn.
func (c *trackedConn) Close() error {
	if c.closing.CompareAndSwap(false, true) && c.onClose != nil {
		c.onClose()
	}
	return c.Conn.Close()
}

// connSet contains connections. The owner's lock protects it.
type connSet struct{ connlimit.Set[*trackedConn] }

// add adds a connection. If there are more than max, it removes and returns the oldest one of the host with the most.
func (s *connSet) add(c *trackedConn, max int) (oldest *trackedConn) {
	if s.Len() >= max {
		oldest = s.Evictee(nil)
		s.Remove(oldest)
	}
	s.Add(c, c.RemoteAddr())
	return oldest
}
