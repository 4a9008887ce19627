package certs

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"time"

	"github.com/quorate/quorate/internal/security"
)

// Peer is the verified identity of the other end of a connection.
type Peer struct {
	// TLS is false for a connection in plain text.
	TLS bool
	// Principal is the principal of the peer's certificate, or [security.Anonymous] if it has sent none.
	Principal string
	// Node is zero unless the certificate names a node of the cluster.
	Node security.Node
}

// PeerOf returns the peer of a connection of a [Store]. A connection that wraps such a connection must return it from a
// method NetConn. The peer of any other connection is anonymous.
func PeerOf(c net.Conn) Peer {
	if c := unwrap(c); c != nil {
		return c.peer
	}
	return Peer{Principal: security.Anonymous}
}

// HasChosenProtocol reports whether the client of a connection has chosen one of [Config].Protocols in its handshake.
func HasChosenProtocol(c net.Conn) bool {
	secured := unwrap(c)
	return secured != nil && secured.ConnectionState().NegotiatedProtocol != ""
}

// unwrap returns the TLS connection of a store that c is or wraps, or nil.
func unwrap(c net.Conn) *conn {
	switch c := c.(type) {
	case *conn:
		return c
	case interface{ NetConn() net.Conn }:
		return unwrap(c.NetConn())
	}
	return nil
}

// conn is a TLS connection of a store.
type conn struct {
	*tls.Conn
	store  *Store
	opened time.Time
	own    *identity // sent to the peer
	peer   Peer
	chain  []*x509.Certificate // sent by the peer
	usage  x509.ExtKeyUsage    // the usage that chain must permit
	first  []byte              // bytes that were already read; Read returns them again

	// verifiedBy and validUntil describe the last verification. After the handshake, Store.reloading protects them.
	verifiedBy *trust
	validUntil time.Time
}

func (c *conn) Read(p []byte) (int, error) {
	if len(c.first) == 0 {
		return c.Conn.Read(p)
	}
	n := copy(p, c.first)
	c.first = c.first[n:]
	return n, nil
}

func (c *conn) verify(t *trust, now time.Time) (err error) {
	c.verifiedBy = t
	c.validUntil, err = t.verify(c.chain, c.usage, now)
	return err
}

// Close closes the connection at once. It sends no TLS alert, because a peer that does not read would block that write.
// All protocols of a node detect truncated messages themselves.
func (c *conn) Close() error {
	c.store.mu.Lock()
	delete(c.store.conns, c)
	c.store.mu.Unlock()
	return c.NetConn().Close()
}
