package kafka_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	franzsasl "github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/quorate/quorate/broker/sasl/sasltest"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
)

// franz-go logs in over TLS with every mechanism, and re-authenticates before its sessions end.
func TestFranzLogsIn(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		for _, m := range []franzsasl.Mechanism{
			scram.Auth{User: "eve", Pass: "eve's password"}.AsSha512Mechanism(),
			scram.Auth{User: "bob", Pass: "bob's password"}.AsSha256Mechanism(),
			plain.Auth{User: "eve", Pass: "eve's password"}.AsMechanism(),
			oauth.Auth{Token: r.provider.Token(t, sasltest.Claims("carol", time.Hour))}.AsMechanism(),
		} {
			cl := franz(t, r.rig, kgo.SASL(m), kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return r.network.Dial(ctx, address) }))
			for range 10 {
				if err := cl.ProduceSync(within(t), &kgo.Record{Topic: "t"}).FirstErr(); err != nil {
					t.Fatalf("%s: %v", m.Name(), err)
				}
				time.Sleep(700 * time.Millisecond)
			}
		}
		if closed := r.closes("session expired") + r.closes("login failed"); closed > 0 || r.endOffset() != 40 {
			t.Errorf("%v connections were closed, %d of 40 records were written", closed, r.endOffset())
		}
	}, shortSessions, func(s *loginSetup) { s.tls = certs.AuthNone })
}

func TestReadsAreDelayedOnlyBeforeTheLogin(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		cl := franz(t, r.rig, kgo.SASL(plain.Auth{User: "eve", Pass: "eve's password"}.AsMechanism()),
			kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return r.network.Dial(ctx, address) }),
			kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
		var took time.Duration
		for range 2 { // the first record waits for the login
			began := time.Now()
			if err := cl.ProduceSync(within(t), &kgo.Record{Topic: "t", Value: make([]byte, 64<<10)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			took = time.Since(began)
		}
		if took != 0 {
			t.Errorf("a record after the login took %v", took)
		}
		w, began := r.dial(), time.Now()
		if w.write(make([]byte, 16<<10)); !w.isClosed() || time.Since(began) == 0 {
			t.Error("16 KiB before the login were not delayed")
		}
	}, func(s *loginSetup) { s.tls = certs.AuthNone })
}

func onlyTLS(auth certs.ClientAuth) func(*loginSetup) {
	return func(s *loginSetup) { s.sasl, s.tls = nil, auth }
}

func TestPlainTextOnTLSListener(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		for _, first := range [][]byte{frame(allTopics(), 1), []byte("GET / HTTP/1.1\r\n\r\n"), nil} {
			w := r.dialFrom("10.0.0.2")
			if w.write(first); !w.isClosed() || !r.dial().isServed() {
				t.Errorf("%q: want a closed connection, while a client with TLS is served", first)
			}
		}
		if r.stop(); strings.Count(r.log.String(), "security.protocol") != 1 {
			t.Errorf("want one line with the key to set:\n%s", &r.log)
		}
	}, onlyTLS(certs.AuthNone))
}

func TestTLSOnPlainListener(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		err := tls.Client(r.dial().nc, &tls.Config{ServerName: "broker"}).Handshake()
		if r.stop(); err == nil || strings.Count(r.log.String(), "ssl.keystore.location") != 1 {
			t.Errorf("handshake: %v; want an error, and one line with the key to set:\n%s", err, &r.log)
		}
	})
}

func TestTLSVersions(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		roots := x509.NewCertPool()
		roots.AddCert(r.ca.Certificate)
		for version := uint16(tls.VersionTLS10); version <= tls.VersionTLS13; version++ {
			w := r.dialFrom("10.0.0.2")
			w.nc = tls.Client(w.nc, &tls.Config{RootCAs: roots, ServerName: "10.0.0.1", MinVersion: version, MaxVersion: version})
			if served := w.isServed(); served != (version >= tls.VersionTLS12) {
				t.Errorf("%s: served is %t", tls.VersionName(version), served)
			}
		}
	}, onlyTLS(certs.AuthNone))
}

// dialAs connects with a client certificate.
func (r *loginRig) dialAs(pair certs.Pair) *wire {
	return r.dialWith(r.ca.Client(r.t, pair).Network(r.hosts.Host("10.0.0.2"), certs.AnyHost))
}

func TestClientCertificates(t *testing.T) {
	for _, auth := range []certs.ClientAuth{certs.AuthRequested, certs.AuthRequired} {
		withLogins(t, func(t *testing.T, r *loginRig) {
			pair := r.ca.NewPair(t, certs.Request{Name: "eve"})
			revoked, alice := r.dialAs(pair), r.dialAs(r.ca.NewPair(t, certs.Request{Name: "alice"}))
			if !revoked.isServed() {
				t.Fatal("a valid certificate was refused")
			}
			r.ca.SetRevoked(t, pair.Certificate)
			r.store.Reload()
			for name, w := range map[string]*wire{
				"valid": alice, "none": r.dial(), "revoked while connected": revoked, "revoked": r.dialAs(pair),
				"node":     r.dialAs(r.ca.NewPair(t, certstest.Broker(1))),
				"other CA": r.dialAs(certstest.New(t, "cluster").NewPair(t, certs.Request{Name: "eve"})),
			} {
				if served := w.isServed(); served != (name == "valid" || name == "none" && auth == certs.AuthRequested) {
					t.Errorf("ssl.client.auth=%s, certificate %s: served is %t", auth, name, served)
				}
			}
		}, onlyTLS(auth))
	}
}

// On a listener with SASL, a certificate does not replace the login (KIP-684).
func TestCertificateAndSASL(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		pair := r.ca.NewPair(t, certs.Request{Name: "alice"})
		if r.dialAs(pair).isServed() || !r.dialAs(pair).logIn(scramEve).isServed() {
			t.Error("the client must be served only after its login")
		}
	}, func(s *loginSetup) { s.tls = certs.AuthRequired })
}

// The rights of a connection belong to the user of its login, or without SASL to the subject of its certificate. Only
// the logins of super users are in the audit log.
func TestPrincipalOfAConnection(t *testing.T) {
	superUsers := func(s *loginSetup) {
		s.tls = certs.AuthRequired
		s.kafka.Authorizer = security.NewAuthorizer(acl.Policy{SuperUsers: []string{"User:alice", "User:CN=root"}}, s.kafka.Audit)
	}
	check := func(r *loginRig, super, other *wire) {
		if len(do[*kmsg.MetadataResponse](super, allTopics()).Topics) != 1 || len(do[*kmsg.MetadataResponse](other, allTopics()).Topics) != 0 {
			r.t.Error("only the super user must see the topic")
		}
		if text := r.audit.String(); strings.Count(text, "super user") != 1 {
			r.t.Errorf("want one login in the audit log:\n%s", text)
		}
	}
	withLogins(t, func(t *testing.T, r *loginRig) {
		root := r.ca.NewPair(t, certs.Request{Name: "root"})
		check(r, r.dialAs(root).logIn(scramAlice), r.dialAs(root).logIn(scramEve))
	}, superUsers)
	withLogins(t, func(t *testing.T, r *loginRig) {
		check(r, r.dialAs(r.ca.NewPair(t, certs.Request{Name: "root"})), r.dialAs(r.ca.NewPair(t, certs.Request{Name: "alice"})))
	}, superUsers, onlyTLS(certs.AuthRequired))
}
