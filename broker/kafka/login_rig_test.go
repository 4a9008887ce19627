package kafka_test

import (
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/broker/sasl/sasltest"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// The users of a loginRig.
var (
	scramEve   = sasltest.NewUser("eve", image.ScramSHA512, "eve's password")
	scramAlice = sasltest.NewUser("alice", image.ScramSHA512, "alice's password")
	scramBob   = sasltest.NewUser("bob", image.ScramSHA256, "bob's password")
)

// loginRig is a server with logins and the topic t, on a network in memory.
type loginRig struct {
	*rig
	hosts    *faultenv.Network
	provider *sasltest.Provider
	ca       *certstest.CA
	store    *certs.Store
	audit    loginLog
}

// loginSetup configures a loginRig. By default, the listener has all SASL mechanisms and no TLS.
type loginSetup struct {
	kafka kafka.Config
	sasl  *sasl.Config
	tls   certs.ClientAuth
}

type loginLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *loginLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *loginLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// withLogins runs a test in virtual time.
func withLogins(t *testing.T, test func(t *testing.T, r *loginRig), change ...func(*loginSetup)) {
	synctest.Test(t, func(t *testing.T) {
		r := &loginRig{hosts: faultenv.NewNetwork(), provider: sasltest.NewProvider(t)}
		setup := loginSetup{kafka: kafka.DefaultConfig(), sasl: new(sasl.DefaultConfig(sasl.ScramSHA512, sasl.ScramSHA256, sasl.Plain, sasl.OAuthBearer))}
		setup.sasl.Tokens = r.provider.Config()
		setup.kafka.Audit = security.NewAudit(slog.New(slog.NewTextHandler(&r.audit, nil)), time.Now, false)
		for _, f := range change {
			f(&setup)
		}
		ln := listen(t, r.hosts.Host("broker"), "10.0.0.1:9092")
		if setup.sasl != nil {
			var err error
			if ln.SASL, err = sasl.Open(t.Context(), *setup.sasl, env.OS(""), slog.New(slog.DiscardHandler)); err != nil {
				t.Fatal(err)
			}
		}
		clients := r.hosts.Host("10.0.0.2")
		if setup.tls != "" {
			r.ca = certstest.New(t, "cluster")
			r.store = r.ca.Store(t, certs.Request{Name: "server", Hosts: []string{"10.0.0.1"}}, func(c *certs.Config) { c.Listener, c.ClientAuth = "KAFKA", setup.tls })
			ln.TLS, clients = r.store, r.ca.Store(t, certs.Request{}).Network(clients, certs.AnyHost)
		}
		r.rig = startOn(t, clients, []kafka.Listener{ln}, func(c *kafka.Config) { *c = setup.kafka })
		r.b.Replay(&metadatapb.Record{Kind: &metadatapb.Record_ClusterSecret{ClusterSecret: &metadatapb.ClusterSecret{Secret: []byte("secret")}}},
			scramEve.Record(), scramAlice.Record(), scramBob.Record())
		r.b.CreateTopic("t", 1, 1)
		test(t, r)
	})
}

// dialFrom connects from an IP address, without TLS.
func (r *loginRig) dialFrom(address string) *wire { return r.dialWith(r.hosts.Host(address)) }

func (r *loginRig) dialWith(network env.Network) *wire {
	return (&rig{t: r.t, network: network}).dialTo(r.addr)
}

func handshakeFor(mechanism string) *kmsg.SASLHandshakeRequest {
	return &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism}
}

func authenticateWith(message string) *kmsg.SASLAuthenticateRequest {
	return &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(message)}
}

// begin does a handshake that must succeed.
func (w *wire) begin(mechanism string) *wire {
	w.t.Helper()
	if code := do[*kmsg.SASLHandshakeResponse](w, handshakeFor(mechanism)).ErrorCode; code != 0 {
		w.t.Fatalf("handshake for %s: code %d", mechanism, code)
	}
	return w
}

// accepts sends a SASL message that must cause no error.
func (w *wire) accepts(message string) *kmsg.SASLAuthenticateResponse {
	w.t.Helper()
	resp := do[*kmsg.SASLAuthenticateResponse](w, authenticateWith(message))
	if resp.ErrorCode != 0 {
		w.t.Fatalf("%q: code %d", message, resp.ErrorCode)
	}
	return resp
}

// rejects sends a SASL message that must end the login. Every failure has the same response and the same delay.
func (w *wire) rejects(message string) {
	w.t.Helper()
	began := time.Now()
	resp := do[*kmsg.SASLAuthenticateResponse](w, authenticateWith(message))
	if resp.ErrorCode != kerr.SaslAuthenticationFailed.Code || *resp.ErrorMessage != "Authentication failed" || len(resp.SASLAuthBytes) > 0 ||
		!w.isClosed() || time.Since(began) != 100*time.Millisecond {
		w.t.Errorf("%q: %+v after %v; want the common failure and a closed connection after 100ms", message, resp, time.Since(began))
	}
}

// prove does a SCRAM login up to its final message, which it returns.
func (w *wire) prove(u sasltest.User, first string, change ...func(string) string) string {
	w.t.Helper()
	return u.Final(first, string(w.begin(u.Mechanism.String()).accepts(first).SASLAuthBytes), change...)
}

func (w *wire) logIn(u sasltest.User) *wire {
	w.t.Helper()
	w.accepts(w.prove(u, u.First()))
	return w
}

// isServed sends a request that needs a login, and reports whether it was answered.
func (w *wire) isServed() bool {
	w.nc.SetWriteDeadline(time.Time{})
	w.nc.Write(frame(allTopics(), 0))
	_, _, err := w.receive()
	return err == nil
}

// endOffset returns the end of the topic t.
func (r *loginRig) endOffset() int64 {
	return do[*kmsg.ListOffsetsResponse](r.dial().logIn(scramAlice), at(listOffsets(-1, "t"), 5)).Topics[0].Partitions[0].Offset
}
