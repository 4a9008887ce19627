package node

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/internal/connlimit"
	"github.com/quorate/quorate/internal/security/certs"
)

// httpConns holds the connections of the HTTP listener. At httpConnectionsMax, a new connection replaces an old one. If
// it waited instead, any peer could make the liveness probe fail with a few idle connections.
type httpConns struct {
	// unserved counts the connections that ended before the server could read a request.
	unserved atomic.Int64

	mu   sync.Mutex
	open connlimit.Set[*httpConn]
}

// httpConn is one connection of the HTTP listener.
type httpConn struct {
	conn   net.Conn
	cancel context.CancelFunc // ends the context of its requests
	served atomic.Bool        // the server has read a request
	busy   atomic.Bool        // an authorized request is in progress
}

func (c *httpConn) use() connlimit.Use {
	if c.busy.Load() {
		return connlimit.Busy
	}
	return connlimit.Normal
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
	c := &httpConn{conn: conn}
	ctx, c.cancel = context.WithCancel(context.WithValue(ctx, connKey{}, c))
	certs.BeginLogin(ctx, conn) // never ended, because each request has its own login
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.open.Add(c, conn.RemoteAddr()); cs.open.Len() > httpConnectionsMax {
		replaced := cs.open.Evictee((*httpConn).use).conn // the newest is not busy
		cs.remove(replaced)
		replaced.Close()
	}
	return ctx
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
	for _, c := range cs.open.All() {
		if c.conn != conn {
			continue
		}
		if !c.served.Load() {
			cs.unserved.Add(1)
		}
		c.cancel()
		cs.open.Remove(c)
	}
}

// markServed returns a handler that records that the connection has had a request, and then calls h.
func markServed(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		connOf(r).served.Store(true)
		h.ServeHTTP(w, r)
	})
}
