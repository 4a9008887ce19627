package quoratetest_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/test/quoratetest"
)

func connect(t *testing.T, options ...kgo.Opt) *kgo.Client {
	client := orPanic(kgo.NewClient(append(options, kgo.DisableClientMetrics())...))
	t.Cleanup(client.Close)
	return client
}

// A user of a secure cluster needs the right password and an ACL, also after a failover.
func TestSecureCluster(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t, quoratetest.Secure(), quoratetest.Combined(3))
		c.CreateTopic("orders", 1)
		c.Produce("orders", "first")
		write := func(options ...kgo.Opt) error {
			return connect(t, options...).ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr()
		}
		if err := write(c.ClientOptions("alice")...); !errors.Is(err, kerr.TopicAuthorizationFailed) {
			t.Errorf("without an ACL: %v", err)
		}
		wrong := kgo.SASL(scram.Auth{User: "alice", Pass: c.User(quoratetest.Admin).Password}.AsSha512Mechanism())
		if err := connect(t, append([]kgo.Opt{wrong}, c.ClientOptions("alice")...)...).Ping(t.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("with a wrong password: %v", err)
		}
		if err := connect(t, kgo.SeedBrokers(c.Bootstrap()...), kgo.Dialer(c.Dialer())).Ping(t.Context()); err == nil {
			t.Error("a client without TLS is served")
		}
		admin := kadm.NewClient(connect(t, c.ClientOptions(quoratetest.Admin)...))
		if results, err := admin.CreateACLs(t.Context(), kadm.NewACLs().Allow("User:alice").Topics("orders").ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpWrite)); err != nil || results[0].Err != nil {
			t.Fatal(results, err)
		}
		c.Kill(c.Leader("orders", 0))
		c.WaitISR()
		c.User("bob") // needs only the nodes that run
		if err := write(c.ClientOptions("alice")...); err != nil {
			t.Errorf("with an ACL: %v", err)
		}
	})
}

// The cluster's client connects to nodes with both roles before they listen. Their refusals must not fail a later request.
func TestTopicIsCreatedRightAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t, quoratetest.Combined(3))
		standby := c.Controller()%3 + 1
		c.Kill(standby)
		c.Controller()
		c.Restart(standby)
		c.CreateTopic("orders", 1)
		c.WaitISR()
	})
}

// Each node of a cluster with both roles is wiped in turn. The metadata and the records outlast this.
func TestWipeNodesWithBothRoles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t, quoratetest.Combined(3), quoratetest.Secure())
		c.CreateTopic("orders", 1)
		c.Produce("orders", "first")
		for id := 1; id <= 3; id++ {
			c.Wipe(id)
			c.Produce("orders", "next")
			if err := chaos.AwaitRecovery(t.Context(), c); err != nil {
				t.Fatal(err)
			}
		}
		c.Kill(c.Controller()) // the other two are voters
		c.CreateTopic("later", 1)
		c.WaitISR("orders")
		var values []string
		for _, r := range orPanic(c.Access().ReadAll(t.Context(), "orders")) {
			values = append(values, string(r.Value))
		}
		if want := []string{"first", "next", "next", "next"}; !slices.Equal(values, want) {
			t.Errorf("got %q, want %q", values, want)
		}
	})
}

// A client that connects through the operating system needs only the credentials of a user.
func TestSecureClusterOverSockets(t *testing.T) {
	c := quoratetest.New(t, quoratetest.Secure(), quoratetest.Combined(1))
	admin, roots := c.User(quoratetest.Admin), x509.NewCertPool()
	roots.AppendCertsFromPEM(orPanic(os.ReadFile(admin.CA)))
	client := connect(t, kgo.SeedBrokers(c.Bootstrap()...), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(scram.Auth{User: admin.Name, Pass: admin.Password}.AsSha512Mechanism()))
	if _, err := kadm.NewClient(client).CreateTopic(t.Context(), 1, 1, nil, "orders"); err != nil {
		t.Error(err)
	}
}
