package client

import (
	"net"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

// ConnectionsMax is the default limit of open connections to a gRPC listener. Each node of a cluster needs only a few.
const ConnectionsMax = 4096

// preface contains the first bytes of every HTTP/2 connection (RFC 9113, 3.4).
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

// Connections counts and limits the connections to gRPC listeners. The zero value is ready to use. Any goroutine may
// read the numbers.
type Connections struct {
	// open is the number of open connections. users counts those with the certificate of a user.
	open, users atomic.Int64
	// refused is the number of connections that were closed at once because too many were open. foreign is the number
	// of connections that did not use HTTP/2.
	refused, foreign atomic.Int64
}

// Open returns the number of open connections.
func (c *Connections) Open() float64 { return float64(c.open.Load()) }

// Refused returns the number of connections that were closed at once because too many were open.
func (c *Connections) Refused() float64 { return float64(c.refused.Load()) }
func (c *Connections) Foreign() float64 { return float64(c.foreign.Load()) }

// Collectors returns the counters for Prometheus.
func (c *Connections) Collectors() []prometheus.Collector {
	closed := func(reason string, read func() float64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "quorate_grpc_connections_closed_total", Help: "Connections closed by the listener, by reason.",
			ConstLabels: prometheus.Labels{"reason": reason},
		}, read)
	}
	return []prometheus.Collector{
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: "quorate_grpc_connections", Help: "Open connections of the GRPC listener."}, c.Open),
		closed("too many connections", c.Refused), closed("another protocol", c.Foreign),
	}
}

// Count returns a listener that counts the connections of l, and keeps at most max of them open. Users with a certificate
// get at most half of them, so that nodes can always connect. With TLS, l must do the handshakes.
func (c *Connections) Count(l net.Listener, max int) net.Listener {
	return &countedListener{Listener: l, counts: c, max: int64(max)}
}

// CountEncrypted is like Count, for a server that does the TLS handshake itself. The listener cannot see the protocol of
// such connections, so none of them counts as foreign.
func (c *Connections) CountEncrypted(l net.Listener, max int) net.Listener {
	return &countedListener{Listener: l, counts: c, max: int64(max), encrypted: true}
}

type countedListener struct {
	net.Listener
	counts    *Connections
	max       int64
	encrypted bool
}

// Accept returns the next connection. It closes connections above the limit at once, so that their clients can try
// another node.
func (l *countedListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		peer := certs.PeerOf(conn)
		c := &countedConn{Conn: conn, counts: l.counts}
		if l.encrypted {
			c.seen.Store(int32(len(preface)))
		}
		if peer.TLS && peer.Node == (security.Node{}) {
			c.users = 1
		}
		if open, users := l.counts.open.Add(1), l.counts.users.Add(c.users); open <= l.max && users <= l.max/2 {
			return c, nil
		}
		c.release()
		l.counts.refused.Add(1)
		conn.Close()
	}
}

// countedConn is an accepted connection. Its Close method updates the number of open connections. Close also counts the
// connection as foreign if its first bytes were not the HTTP/2 preface.
type countedConn struct {
	net.Conn
	counts *Connections
	users  int64 // 1 for a user with a certificate, otherwise 0
	// seen is the number of received bytes that were compared with the HTTP/2 preface. wrong is set if they differ from
	// the preface.
	seen   atomic.Int32
	wrong  atomic.Bool
	closed sync.Once
}

// Read must be called by one goroutine at a time.
func (c *countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if at := int(c.seen.Load()); at < len(preface) && !c.wrong.Load() {
		part := p[:min(n, len(preface)-at)]
		if string(part) != preface[at:at+len(part)] {
			c.wrong.Store(true)
		}
		c.seen.Add(int32(len(part)))
	}
	return n, err
}

// NetConn returns the wrapped connection, for [certs.PeerOf].
func (c *countedConn) NetConn() net.Conn { return c.Conn }

// Uncount removes a connection from the counts and limits of [Connections], because another server takes it over. It
// returns the connection that this server must use.
func Uncount(conn net.Conn) net.Conn {
	c, ok := conn.(*countedConn)
	if !ok {
		return conn
	}
	c.closed.Do(c.release)
	return c.Conn
}

func (c *countedConn) release() {
	c.counts.open.Add(-1)
	c.counts.users.Add(-c.users)
}

func (c *countedConn) Close() error {
	c.closed.Do(func() {
		c.release()
		if c.wrong.Load() || int(c.seen.Load()) < len(preface) {
			c.counts.foreign.Add(1)
		}
	})
	return c.Conn.Close()
}
