package faultenv

import (
	"io"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
)

// link is one simulated connection with two ends. Each direction has a stream.
type link struct {
	network          *Network
	dialer, listener string // host names
	streams          [2]*stream
}

// conn is one end of a link. Its errors are like those of package net, because clients decide by them whether to repeat a
// request.
type conn struct {
	link          *link
	in, out       *stream
	local, remote addr
	closed        atomic.Bool
}

// connect returns the ends of a new connection between two hosts.
func (n *Network) connect(from, to, address string) (dialed, accepted *conn) {
	l := &link{network: n, dialer: from, listener: to}
	there, back := newStream(l, direction{from, to}), newStream(l, direction{to, from})
	l.streams = [2]*stream{there, back}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.links[l] = struct{}{}
	n.nextPort++
	local := addr(from + ":" + strconv.Itoa(n.nextPort))
	dialed = &conn{link: l, in: back, out: there, local: local, remote: addr(address)}
	accepted = &conn{link: l, in: there, out: back, local: addr(address), remote: local}
	return dialed, accepted
}

// kill closes the connection at once, in both directions. Data in flight is lost.
func (l *link) kill() {
	for _, s := range l.streams {
		s.update(func() { s.written = true; s.stopReading() })
	}
	l.forget()
}

// forget removes the link from the network.
func (l *link) forget() {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	delete(l.network.links, l)
}

func (c *conn) LocalAddr() net.Addr  { return c.local }
func (c *conn) RemoteAddr() net.Addr { return c.remote }

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.in.read(p)
	return n, c.opError("read", err)
}

func (c *conn) Write(p []byte) (int, error) {
	n, err := c.out.write(p)
	return n, c.opError("write", err)
}

func (c *conn) opError(op string, err error) error {
	if err != io.ErrClosedPipe {
		return err
	}
	if err = os.NewSyscallError(op, syscall.ECONNRESET); c.closed.Load() {
		err = net.ErrClosed
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.local, Addr: c.remote, Err: err}
}

// Close closes this end. The other end can still read the data in flight.
func (c *conn) Close() error {
	c.closed.Store(true)
	c.in.update(c.in.stopReading)
	c.out.update(func() { c.out.written = true })
	if c.out.isUnread() {
		c.link.forget()
	}
	return nil
}

func (c *conn) SetDeadline(t time.Time) error {
	_ = c.SetReadDeadline(t)
	return c.SetWriteDeadline(t)
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	c.in.readDeadline = realTime(t)
	c.in.readable.ring()
	return nil
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	c.out.mu.Lock()
	defer c.out.mu.Unlock()
	c.out.writeDeadline = realTime(t)
	c.out.writable.ring()
	return nil
}
