package node

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

// httpConns holds the connections of the HTTP listener. At httpConnectionsMax, a new connection replaces an old one. If
// it waited instead, any peer could make the liveness probe fail with a few idle connections.
type httpConns struct {
	// unserved counts the connections that ended before the server could read a request.
	unserved atomic.Int64

	mu   sync.Mutex
	open []*httpConn // oldest first
}

// httpConn is one connection of the HTTP listener.
type httpConn struct {
	conn   net.Conn
	host   netip.Prefix
	cancel context.CancelFunc // ends the context of its requests
	served atomic.Bool        // the server has read a request
	busy   atomic.Bool        // an authorized request is in progress
}

type connKey struct{}

// connOf returns the connection of a request.
func connOf(r *http.Request) *httpConn { return r.Context().Value(connKey{}).(*httpConn) }

func (cs *httpConns) collector() prometheus.Collector {
	return prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "quorate_http_connections_unserved_total", Help: "Connections of the HTTP listener that ended without a readable request.",
	}, func() float64 { return float64(cs.unserved.Load()) })
}

// add is the ConnContext function of the HTTP server.
func (cs *httpConns) add(ctx context.Context, conn net.Conn) context.Context {
	c := &httpConn{conn: conn, host: security.HostRange(security.AddressOf(conn.RemoteAddr()))}
	ctx, c.cancel = context.WithCancel(context.WithValue(ctx, connKey{}, c))
	certs.BeginLogin(ctx, conn) // never ended, because each request has its own login
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.open = append(cs.open, c); len(cs.open) > httpConnectionsMax {
		replaced := cs.leastUseful().conn
		cs.remove(replaced)
		replaced.Close()
	}
	return ctx
}

// leastUseful returns the oldest connection that is not busy, of the host that has the most connections.
func (cs *httpConns) leastUseful() *httpConn {
	byHost := map[netip.Prefix]int{}
	for _, c := range cs.open {
		byHost[c.host]++
	}
	idle := slices.DeleteFunc(slices.Clone(cs.open), func(c *httpConn) bool { return c.busy.Load() }) // the newest is not busy
	return slices.MaxFunc(idle, func(a, b *httpConn) int { return byHost[a.host] - byHost[b.host] })
}

// state is the ConnState function of the HTTP server.
func (cs *httpConns) state(conn net.Conn, s http.ConnState) {
	if s == http.StateClosed || s == http.StateHijacked {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cs.remove(conn)
	}
}

// remove ends the requests of a connection, if it is still open. The caller must hold mu.
func (cs *httpConns) remove(conn net.Conn) {
	i := slices.IndexFunc(cs.open, func(c *httpConn) bool { return c.conn == conn })
	if i < 0 {
		return
	}
	if !cs.open[i].served.Load() {
		cs.unserved.Add(1)
	}
	cs.open[i].cancel()
	cs.open = slices.Delete(cs.open, i, i+1)
}

// markServed returns a handler that records that the connection has had a request, and then calls h.
func markServed(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		connOf(r).served.Store(true)
		h.ServeHTTP(w, r)
	})
}
