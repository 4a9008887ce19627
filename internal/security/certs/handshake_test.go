package certs_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"io"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
)

const (
	cluster = "q1Sh-9_ISia_zwGINzRvyQ"
	address = "server:1"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// wantError checks that err contains a text, or is nil if the text is empty.
func wantError(t *testing.T, what string, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || err != nil && !strings.Contains(err.Error(), text) {
		t.Errorf("%s: got %v, want %q", what, err, text)
	}
}

// rig is a CA and a network in memory with one plain listener.
type rig struct {
	*certstest.CA
	t        *testing.T
	network  *faultenv.Network
	listener net.Listener
}

func inBubble(t *testing.T, f func(*testing.T, *rig)) {
	synctest.Test(t, func(t *testing.T) {
		network := faultenv.NewNetwork()
		defer network.Close()
		f(t, &rig{certstest.New(t, cluster), t, network, must(network.Host("server").Listen(t.Context(), address))})
	})
}

// end is the result of a handshake at one end.
type end struct {
	conn net.Conn
	err  error
}

// accept calls dial while the server accepts one connection.
func (r *rig) accept(server *certs.Store, dial func()) (accepted end) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		accepted.conn, accepted.err = server.Accept(r.t.Context(), must(r.listener.Accept()))
	}()
	dial()
	<-done
	return accepted
}

// connect opens a connection and sends the byte P.
func (r *rig) connect(client, server *certs.Store, to certs.Target) (dialed, accepted end) {
	accepted = r.accept(server, func() {
		if dialed.conn, dialed.err = client.Network(r.network.Host("client"), to).Dial(r.t.Context(), address); dialed.err == nil {
			dialed.conn.Write([]byte("P"))
		}
	})
	return dialed, accepted
}

func (r *rig) dialPlain() net.Conn {
	return must(r.network.Host("client").Dial(r.t.Context(), address))
}

// named returns a certificate with any URIs as its names.
func (r *rig) named(uris ...string) certs.Pair {
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "x"}, NotAfter: time.Now().Add(time.Hour)}
	for _, u := range uris {
		template.URIs = append(template.URIs, must(url.Parse(u)))
	}
	return must(r.Sign(template))
}

func TestBothEndsCheckTheCertificate(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		const prefix = "quorate://" + cluster
		revoked := r.NewPair(t, certstest.Broker(1))
		r.SetRevoked(t, revoked.Certificate)
		node := r.Store(t, certstest.Controller(1001))
		for _, c := range []struct {
			name               string
			pair               certs.Pair
			asClient, asServer string // the error of the node, which expects broker 1 as a server
		}{
			{"broker 1", r.NewPair(t, certstest.Broker(1)), "", ""},
			{"both roles", r.named(prefix+"/broker/1", prefix+"/controller/1"), "", ""},
			{"another id", r.NewPair(t, certstest.Broker(2)), "", "names broker 2, not broker 1"},
			{"another role", r.NewPair(t, certstest.Controller(1)), "", "names controller 1, not broker 1"},
			{"user", r.NewPair(t, certs.Request{Name: "eve"}), "", "key usage"},
			{"server of the dialed host", r.NewPair(t, certs.Request{Hosts: []string{"server"}}), "key usage", "names no node"},
			{"two brokers", r.named(prefix+"/broker/1", prefix+"/broker/2"), "must name one node", "must name one node"},
			{"another cluster", r.named("quorate://other/broker/1"), "nodes of this cluster", "nodes of this cluster"},
			{"another CA", certstest.New(t, cluster).NewPair(t, certstest.Broker(1)), "unknown authority", "unknown authority"},
			{"many names", r.named(slices.Repeat([]string{"a:b"}, 33)...), "has 33 URIs", "has 33 URIs"},
			{"large", r.named(prefix+"/broker/1", "a:"+strings.Repeat("b", 12<<10)), "", ""},
			{"too large", r.named(prefix+"/broker/1", "a:"+strings.Repeat("b", 16<<10)), "more than 16384 bytes", ""},
			{"revoked", revoked, "is revoked", "is revoked"},
		} {
			other := r.Client(t, c.pair)
			_, accepted := r.connect(other, node, certs.AnyController)
			wantError(t, c.name+" as client", accepted.err, c.asClient)
			dialed, _ := r.connect(node, other, certs.Broker(1))
			wantError(t, c.name+" as server", dialed.err, c.asServer)
		}
	})
}

func TestIntermediateCAs(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		below := func(parent *certs.Authority, name string) *certstest.CA {
			return &certstest.CA{Authority: &certs.Authority{Pair: must(parent.Sign(&x509.Certificate{
				Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
			}))}, Revoked: r.Revoked}
		}
		root := below(r.Authority, "root")
		issuer, namesake := below(root.Authority, "issuer"), below(root.Authority, "issuer")
		certstest.Write(t, r.Trust, append(r.CertificatePEM(), root.CertificatePEM()...))
		eve := issuer.NewPair(t, certs.Request{Name: "eve"})
		check := func(what, want string, chain ...[]byte) {
			client := r.Store(t, certs.Request{Name: "eve"}, func(c *certs.Config) {
				certstest.Write(t, c.Files.Key, append(eve.KeystorePEM(), bytes.Join(chain, nil)...))
			})
			_, accepted := r.connect(client, r.Store(t, certstest.Broker(1)), certs.AnyNode)
			wantError(t, what, accepted.err, want)
		}
		check("complete chain", "", issuer.CertificatePEM())
		check("only the first CA of a subject is tried", "unknown authority", namesake.CertificatePEM(), issuer.CertificatePEM())
		check("long chain", "outside 1 to 8", bytes.Repeat(issuer.CertificatePEM(), 8))
		namesake.SetRevoked(t, eve.Certificate)
		check("another CA has revoked the same serial number", "", issuer.CertificatePEM())
		root.SetRevoked(t, issuer.Certificate)
		check("revoked issuer", "is revoked", issuer.CertificatePEM())
	})
}

func TestClientAuth(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		eve := certs.Request{Name: "eve"}
		clients := []*certs.Store{r.Store(t, certs.Request{}), r.Store(t, eve), r.Client(t, certstest.New(t, cluster).NewPair(t, eve))}
		for auth, want := range map[certs.ClientAuth][3]string{ // without a certificate, eve, forged eve
			certs.AuthNone:      {security.Anonymous, security.Anonymous, security.Anonymous},
			certs.AuthRequested: {security.Anonymous, "User:CN=eve", "refused"},
			certs.AuthRequired:  {"refused", "User:CN=eve", "refused"},
		} {
			server := r.Store(t, certs.Request{Hosts: []string{"server"}}, func(c *certs.Config) { c.ClientAuth = auth })
			for i, client := range clients {
				got := "refused"
				if _, accepted := r.connect(client, server, certs.AnyHost); accepted.err == nil {
					got = certs.PeerOf(accepted.conn).Principal
				}
				if got != want[i] {
					t.Errorf("%s, client %d: got %s, want %s", auth, i, got, want[i])
				}
			}
		}
		for _, to := range []certs.Target{certs.AnyHost, certs.AnyController} {
			dialed, _ := r.connect(clients[1], r.Store(t, certs.Request{Hosts: []string{"other"}}), to)
			wantError(t, "another host", dialed.err, "valid for other, not server")
		}
	})
}

func TestVersionsAndSessions(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		roots := x509.NewCertPool()
		roots.AddCert(r.Certificate)
		for _, c := range []struct {
			required, offered uint16
			want              string
		}{{0, tls.VersionTLS11, "unsupported versions"}, {0, tls.VersionTLS12, ""}, {tls.VersionTLS13, tls.VersionTLS12, "unsupported versions"}, {0, tls.VersionTLS13, ""}} {
			server := r.Store(t, certs.Request{Hosts: []string{"server"}}, func(cfg *certs.Config) { cfg.ClientAuth, cfg.VersionMin = certs.AuthNone, c.required })
			sessions := tls.NewLRUClientSessionCache(1)
			client := tls.Client(r.dialPlain(), &tls.Config{RootCAs: roots, ServerName: "server", MinVersion: c.offered, MaxVersion: c.offered, ClientSessionCache: sessions})
			accepted := r.accept(server, func() { go io.Copy(io.Discard, client) })
			wantError(t, tls.VersionName(c.offered), accepted.err, c.want)
			synctest.Wait()
			if _, saved := sessions.Get("server"); saved {
				t.Errorf("%s: the client has saved a session, which could outlive its CA", tls.VersionName(c.offered))
			}
			client.NetConn().Close()
		}
	})
}

func TestPlainText(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		_, accepted := r.connect(nil, r.Store(t, certstest.Broker(1)), certs.AnyNode)
		wantError(t, "GRPC", accepted.err, "node.security.protocol")
		_, accepted = r.connect(nil, r.Store(t, certs.Request{Hosts: []string{"server"}}), certs.AnyNode)
		wantError(t, "KAFKA", accepted.err, "security.protocol to SSL")

		both := r.Store(t, certstest.Broker(1), func(c *certs.Config) { c.AcceptPlain = true })
		for _, plain := range []bool{true, false} {
			dialed, accepted := r.connect(r.Store(t, certstest.Broker(2), func(c *certs.Config) { c.DialPlain = plain }), both, certs.Broker(1))
			must(dialed.conn, dialed.err).Close()
			if got := must(io.ReadAll(must(accepted.conn, accepted.err))); string(got) != "P" || certs.PeerOf(accepted.conn).TLS == plain {
				t.Errorf("plain %v: read %q from %+v", plain, got, certs.PeerOf(accepted.conn))
			}
		}
	})
}

// hostsListener gives its first connection the address of one host, and all later connections the address of another one.
type hostsListener struct {
	net.Listener
	later bool
}

type hostConn struct {
	net.Conn
	from string
}

func (c hostConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.from))
}

func (l *hostsListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	from := map[bool]string{false: "192.0.2.1:1", true: "192.0.2.2:1"}[l.later]
	l.later = true
	return hostConn{c, from}, err
}

func TestSilentConnectionsDoNotBlockOthers(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		const flood, limit = 1000, 8
		var displaced, late atomic.Int32
		server := r.Store(t, certs.Request{Hosts: []string{"server"}}, func(c *certs.Config) { c.ClientAuth = certs.AuthNone })
		l := server.Listen(&hostsListener{Listener: r.listener}, limit, func(_ net.Addr, err error) {
			if errors.Is(err, context.DeadlineExceeded) {
				late.Add(1)
			} else {
				displaced.Add(1)
			}
		})
		defer l.Close()
		oldest := r.dialPlain()
		for range flood {
			r.dialPlain()
			synctest.Wait()
		}
		if got := displaced.Load(); got != flood+1-limit {
			t.Errorf("%d connections were closed, want %d", got, flood+1-limit)
		}
		_, err := r.Store(t, certs.Request{}).Network(r.network.Host("client"), certs.AnyHost).Dial(t.Context(), address)
		wantError(t, "a new connection of the flooding host", err, "")
		must(l.Accept())
		wantError(t, "the oldest connection, of another host", tls.Client(oldest, &tls.Config{InsecureSkipVerify: true}).Handshake(), "")
		time.Sleep(certs.HandshakeTimeout + time.Second)
		if got := late.Load(); got != limit-2 {
			t.Errorf("%d connections have timed out, want %d", got, limit-2)
		}
	})
}

func TestHandshakeTimesOutWhileItWaitsForAPermit(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		server := r.Store(t, certstest.Broker(1))
		server.TakeAllPermits()
		_, accepted := r.connect(r.Store(t, certstest.Broker(2)), server, certs.Broker(1))
		wantError(t, "the server", accepted.err, "took more than 5s")
	})
}

func TestLargeLoginsAreDelayed(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		dialed, accepted := r.connect(r.Store(t, certstest.Broker(2)), r.Store(t, certstest.Broker(1)), certs.Broker(1))
		must(io.CopyN(io.Discard, accepted.conn, 1))
		check := func(size int64, want time.Duration) {
			began := time.Now()
			go dialed.conn.Write(make([]byte, size))
			must(io.CopyN(io.Discard, accepted.conn, size))
			if got := time.Since(began).Truncate(time.Millisecond); got != want {
				t.Errorf("%d bytes took %v, want %v", size, got, want)
			}
		}
		certs.BeginLogin(t.Context(), accepted.conn)
		check(4000, 0)
		check(256<<10, 500*time.Millisecond)
		certs.EndLogin(accepted.conn)
		check(256<<10, 0)
	})
}
