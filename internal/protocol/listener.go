package protocol

import (
	"io"
	"net"
	"slices"
)

// Only returns a listener for a server that uses the protocols p and also. If the first bytes of a connection belong to
// another recognized protocol, the connection is closed and the server's Read returns io.EOF. Before the connection is closed,
// refused is called with the address and the protocol of the peer, on the goroutine that reads from the connection.
func Only(p Protocol, l net.Listener, refused func(peer net.Addr, speaks Protocol), also ...Protocol) net.Listener {
	return &listener{Listener: l, only: append(also, p), refused: refused}
}

type listener struct {
	net.Listener
	only    []Protocol
	refused func(net.Addr, Protocol)
}

func (l *listener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &conn{Conn: c, l: l}, nil
}

// conn checks the first bytes that the server reads from a connection.
type conn struct {
	net.Conn
	l     *listener
	first [4]byte
	seen  int // how many of first have been read; one goroutine reads at a time
}

func (c *conn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.seen == len(c.first) {
		return n, err
	}
	c.seen += copy(c.first[c.seen:], p[:n])
	if c.seen < len(c.first) {
		return n, err
	}
	if speaks := Recognize(c.first); speaks != "" && !slices.Contains(c.l.only, speaks) {
		c.l.refused(c.RemoteAddr(), speaks)
		c.Close()
		return 0, io.EOF
	}
	return n, err
}
