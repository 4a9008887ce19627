package raftnode

import (
	"net"
	"sync/atomic"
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

// connSet contains connections in the order in which they were added. The owner's lock protects it.
type connSet struct{ conns []*trackedConn }

// add adds a connection. If there are more than max, it removes and returns the oldest one.
func (s *connSet) add(c *trackedConn, max int) (oldest *trackedConn) {
	if len(s.conns) >= max {
		oldest = s.conns[0]
		s.remove(oldest)
	}
	s.conns = append(s.conns, c)
	return oldest
}

func (s *connSet) remove(c *trackedConn) {
	for i, other := range s.conns {
		if other == c {
			s.conns = append(s.conns[:i], s.conns[i+1:]...)
			return
		}
	}
}

func (s *connSet) all() []*trackedConn { return append([]*trackedConn(nil), s.conns...) }
