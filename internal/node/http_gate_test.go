package node

import (
	"context"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/secret"
)

// Without http.authentication, the ACLs of the anonymous user apply. test/cluster checks passwords and certificates.
func TestHTTPRightsOfTheAnonymousUser(t *testing.T) {
	mux := httpHandler(func() (string, string) { return "waits for 10.0.0.1", "" }, prometheus.NewRegistry(), true)
	mux.HandleFunc("GET /without-row", func(http.ResponseWriter, *http.Request) {})
	for _, c := range []struct {
		superUser, path string
		code            int
		body            string
	}{
		{"User:admin", "/livez", 200, "ok"},
		{"User:admin", "/readyz", 503, "not ready"},
		{"User:admin", "/metrics", 403, "DESCRIBE"},
		{"User:admin", "/livez/../metrics", 403, "DESCRIBE"},
		{"User:admin", "/debug/pprof/cmdline", 403, "ALTER"},
		{security.Anonymous, "/readyz", 503, "10.0.0.1"},
		{security.Anonymous, "/metrics", 200, ""},
		{security.Anonymous, "/debug/pprof/cmdline", 200, ""},
		{security.Anonymous, "/without-row", 403, ""},
	} {
		gate := &httpGate{mux: mux, image: func() *image.Image { return nil }, authorizer: security.NewAuthorizer(acl.Policy{SuperUsers: []string{c.superUser}}, nil)}
		w := httptest.NewRecorder()
		gate.ServeHTTP(w, httptest.NewRequestWithContext(new(httpConns).add(t.Context(), &connFrom{}), http.MethodGet, c.path, nil))
		if w.Code != c.code || !strings.Contains(w.Body.String(), c.body) {
			t.Errorf("%+v: %d %q", c, w.Code, w.Body)
		}
		if c.superUser != security.Anonymous && w.Header().Get("Connection") != "close" {
			t.Errorf("%+v: the connection of a peer without rights stays open", c)
		}
	}
}

// connFrom is a connection from the address 10.0.0.host.
type connFrom struct {
	net.Conn
	host   byte
	closed bool
}

func (c *connFrom) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IP{10, 0, 0, c.host}} }
func (c *connFrom) Close() error         { c.closed = true; return nil }

func TestHTTPFloodReplacesOnlyItsOwnIdleConnections(t *testing.T) {
	var conns httpConns
	probe, busy, idle := &connFrom{host: 1}, &connFrom{host: 2}, &connFrom{host: 2}
	conns.add(t.Context(), probe)
	conns.add(t.Context(), busy).Value(connKey{}).(*httpConn).busy.Store(true)
	request := conns.add(t.Context(), idle)
	for range 10 * httpConnectionsMax {
		conns.add(t.Context(), &connFrom{host: 2})
	}
	if probe.closed || busy.closed || !idle.closed || request.Err() != context.Canceled || conns.open.Len() != httpConnectionsMax {
		t.Errorf("closed: probe %v, busy %v, idle %v (%v); %d are open", probe.closed, busy.closed, idle.closed, request.Err(), conns.open.Len())
	}
}

func TestHalfClosedConnectionDoesNotShortenAFailedLogin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		g, began := &httpGate{passwords: sasl.NewPasswords(env.OS("").Clock)}, time.Now()
		ok := g.logIn(ctx, image.Empty(), "eve", secret.Secret{}, &Viewer{})
		if took := time.Since(began); ok || took != httpFailureDelay {
			t.Errorf("got %v after %v, want false after %v", ok, took, httpFailureDelay)
		}
	})
}
