package cluster_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/quorate/quorate/cmd/quorate/console"
	"github.com/quorate/quorate/cmd/quorate/dev"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/test/cluster"
)

// secureDev is a cluster of quorate dev --secure. Its clients use the standard library for TLS, as other programs do.
type secureDev struct {
	*cluster.Cluster
	admin, alice identity
	// seen collects the output of all commands and all HTTP responses.
	seen strings.Builder
}

// identity contains the credentials of a client. Each can be empty.
type identity struct {
	user, password string
	keystore       []byte
	faultToken     string
}

// The steps share one cluster. The last ones check the output and the files of all steps.
func TestDevSecure(t *testing.T) {
	t.Parallel()
	c := &secureDev{Cluster: cluster.Start(t, cluster.Options{Controllers: 1, Brokers: 1, Secure: true, Faults: true, Set: []string{
		"http.pprof.enable=true", "audit.allowed=true", "offsets.topic.num.partitions=1", "metadata.log.snapshot.entries=10",
	}})}
	c.admin = identity{user: dev.Admin, password: strings.TrimSpace(textOf(t, c.Dir, "password"))}
	c.alice = identity{user: dev.Alice, password: strings.TrimSpace(textOf(t, c.Dir, "alice", "password"))}
	c.shell(t, "quorate topic create orders && quorate group reset-offsets billing --topic orders --to-earliest", "orders")
	t.Run("client files", c.testClientFiles)
	t.Run("kcat", c.testKcat)
	t.Run("every listener", c.testEveryListener)
	t.Run("HTTP rights", c.testHTTPRights)
	c.Stop(t)
	t.Run("private files", c.testPrivateFiles)
	t.Run("planted secrets", c.testPlantedSecrets)
}

func textOf(t *testing.T, path ...string) string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(path...))
	noError(t, err)
	return string(data)
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shell runs a script in the cluster's directory, with the variables of admin. It must succeed and print want.
func (c *secureDev) shell(t *testing.T, script, want string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "sh", "-ec", `PATH="$PWD/bin:$PATH"; . ./client.env; `+script)
	cmd.Dir = c.Dir
	out, err := cmd.CombinedOutput()
	c.seen.Write(out)
	if err != nil || !strings.Contains(string(out), want) {
		t.Fatalf("%s: %v, want %q in:\n%s", script, err, want, out)
	}
}

func (c *secureDev) tls(t *testing.T, who identity) *tls.Config {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	config.RootCAs.AppendCertsFromPEM([]byte(textOf(t, dev.Authority(c.Dir).Trust())))
	if who.keystore != nil {
		pair, err := tls.X509KeyPair(who.keystore, who.keystore)
		noError(t, err)
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return config
}

func (c *secureDev) kafka(t *testing.T, who identity) *kgo.Client {
	options := []kgo.Opt{kgo.SeedBrokers(c.Kafka...), kgo.DialTLSConfig(c.tls(t, who))}
	if who.user != "" {
		options = append(options, kgo.SASL(scram.Auth{User: who.user, Pass: who.password}.AsSha512Mechanism()))
	}
	client, err := kgo.NewClient(options...)
	noError(t, err)
	t.Cleanup(client.Close)
	return client
}

// get returns the status and the body of a response, or the error, as text.
func (c *secureDev) get(t *testing.T, n cluster.Node, who identity, path string) string {
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "https://"+n.Addresses["http"]+path, nil)
	noError(t, err)
	if r.Header.Set(console.TokenHeader, who.faultToken); who.user != "" {
		r.SetBasicAuth(who.user, who.password)
	}
	response, err := (&http.Transport{TLSClientConfig: c.tls(t, who), DisableKeepAlives: true}).RoundTrip(r)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	c.seen.Write(body)
	return response.Status + "\n" + string(body)
}

// await waits until a page contains want, and returns the page. The console keeps its pages for a second.
func (c *secureDev) await(t *testing.T, n cluster.Node, who identity, path, want string) (page string) {
	t.Helper()
	cluster.Eventually(t, time.Minute, fmt.Sprintf("%s of node %d shows %q to %q", path, n.ID, want, who.user), func() error {
		if page = c.get(t, n, who, path); !strings.Contains(page, want) {
			return errors.New(page)
		}
		return nil
	})
	return page
}

func (c *secureDev) testClientFiles(t *testing.T) {
	c.Must(t, "transaction", "list") // --cluster needs no further flag
	c.shell(t, "quorate group list", "billing")
	c.shell(t, "! quorate group list --kafka-user admin --kafka-password-file alice/password", "SASL_AUTHENTICATION_FAILED")
	c.shell(t, `! quorate group list --kafka-user admin --kafka-password-file "$KAFKA_SASL_PASSWORD"`, "cannot read the password file")
	c.shell(t, "unset QUORATE_KAFKA_USER QUORATE_KAFKA_PASSWORD_FILE; ! quorate group list", "use --kafka-user")
	c.shell(t, "unset QUORATE_TLS_CA QUORATE_TLS_CERT; ! quorate status", "--tls-ca")
	c.shell(t, "unset QUORATE_TLS_CERT; ! quorate status", "add --tls-cert")
	c.shell(t, ". alice/client.env; ! quorate status", "CLUSTER_AUTHORIZATION_FAILED")
}

func (c *secureDev) testKcat(t *testing.T) {
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("kcat is not installed")
	}
	c.shell(t, "kcat -L -m 60 -t orders", "with 1 partitions")
	c.shell(t, "kcat -F alice/librdkafka.properties -L -m 60 -t orders", "Topic authorization failed")
}

// Each listener in the configuration of a node needs a function in accepts.
func (c *secureDev) testEveryListener(t *testing.T) {
	accepts := map[string]func(cluster.Node, identity) bool{
		"KAFKA": func(_ cluster.Node, who identity) bool { return c.kafka(t, who).Ping(t.Context()) == nil },
		"HTTP": func(n cluster.Node, who identity) bool {
			byPassword := strings.HasPrefix(c.get(t, n, identity{user: who.user, password: who.password}, "/metrics"), "200")
			if strings.HasPrefix(c.get(t, n, identity{keystore: who.keystore}, "/metrics"), "200") != byPassword {
				t.Errorf("HTTP of node %d treats a password and a certificate differently", n.ID)
			}
			return byPassword
		},
		"GRPC": func(n cluster.Node, who identity) bool {
			conn, err := grpc.NewClient(n.Addresses["grpc"], grpc.WithTransportCredentials(credentials.NewTLS(c.tls(t, who))))
			noError(t, err)
			defer conn.Close()
			_, err = controllerpb.NewReaderApiClient(conn).NodeStatus(t.Context(), &controllerpb.NodeStatusRequest{})
			return err == nil
		},
		"RAFT": func(n cluster.Node, who identity) bool {
			config := c.tls(t, who)
			config.MaxVersion = tls.VersionTLS12 // its handshake ends only after the server has checked the certificate
			conn, err := tls.Dial("tcp", n.Addresses["raft"], config)
			if err == nil {
				conn.Close()
			}
			return err == nil
		},
	}
	ca, err := dev.Authority(c.Dir).Authority(env.OS("").FS)
	noError(t, err)
	own, foreign := &certstest.CA{Authority: ca, ClusterID: c.ClusterID}, certstest.New(t, c.ClusterID)
	c.shell(t, "quorate acl add --principal User:gone --operation describe --on-cluster; echo withdrawn | quorate user create gone --password-stdin; quorate user delete gone", "gone")
	for _, n := range c.Nodes {
		_, listeners, _ := strings.Cut(textOf(t, n.Config), "\nlisteners=")
		for listener := range strings.SplitSeq(strings.Fields(listeners)[0], ",") {
			name, _, _ := strings.Cut(listener, ":")
			request := certs.Request{Name: dev.Admin}
			if name == "RAFT" {
				request = certs.Request{Node: security.Node{ID: 1002, Controller: true}}
			}
			expired := request
			expired.Now, expired.Lifetime = time.Now().Add(-time.Minute), time.Second
			for kind, who := range map[string]identity{
				"no":      {},
				"wrong":   {user: dev.Admin, password: c.alice.password, keystore: foreign.NewPair(t, request).KeystorePEM()},
				"expired": {user: "gone", password: "withdrawn", keystore: own.NewPair(t, expired).KeystorePEM()},
				"right":   {user: dev.Admin, password: c.admin.password, keystore: own.NewPair(t, request).KeystorePEM()},
			} {
				if accepts[name] == nil || accepts[name](n, who) != (kind == "right") {
					t.Errorf("%s of node %d: no check, or the wrong result with %s credentials", name, n.ID, kind)
				}
			}
		}
	}
}

func (c *secureDev) testHTTPRights(t *testing.T) {
	_, token, _ := strings.Cut(c.Output(), "#token=")
	admin, alice, broker := c.admin, c.alice, c.Node(t, 1)
	admin.faultToken, alice.faultToken = strings.Fields(token)[0], strings.Fields(token)[0]
	expect := func(who identity, status string, paths ...string) {
		t.Helper()
		for _, n := range c.Nodes {
			for _, path := range paths {
				if got := c.get(t, n, who, path); !strings.HasPrefix(got, status) {
					t.Errorf("%s of node %d for %q: want %s, got %.200s", path, n.ID, who.user, status, got)
				}
			}
		}
	}
	closed := []string{"/", "/topics/orders/0", "/timeline", "/groups/billing", "/inject", "/faults", "/metrics", "/debug/pprof/cmdline"}
	expect(identity{}, "200", "/livez", "/readyz")
	expect(identity{faultToken: admin.faultToken}, "401", closed...)
	expect(identity{keystore: []byte(textOf(t, c.Dir, "tls", "node-1.pem"))}, "401", closed...)
	expect(alice, "403", closed...)
	expect(c.admin, "401", "/faults") // without the token
	for _, n := range c.Nodes {
		for _, path := range closed {
			c.await(t, n, admin, path, "200 OK\n")
		}
	}

	grant := func(b *kadm.ACLBuilder, operation kadm.ACLOperation) {
		_, err := kadm.NewClient(c.kafka(t, admin)).CreateACLs(t.Context(), b.Allow("User:alice").Operations(operation).ResourcePatternType(kadm.ACLPatternLiteral))
		noError(t, err)
	}
	// hides requests the page as admin first, so alice would also get the text from a shared cache.
	hides := func(path, text, status string) {
		t.Helper()
		c.await(t, broker, admin, path, text)
		if page := c.await(t, broker, alice, path, status); strings.Contains(page, text) {
			t.Errorf("%s shows %s to alice", path, text)
		}
	}
	grant(kadm.NewACLs().Clusters(), kadm.OpDescribe)
	hides("/metrics", `group="billing"`, "200 OK\n")
	expect(alice, "403", "/")
	grant(kadm.NewACLs().Clusters(), kadm.OpDescribeConfigs)
	expect(alice, "403", "/faults", "/debug/pprof/cmdline")
	hides("/groups", "billing", "200 OK\n")
	hides("/groups/billing", "orders-0", "404 Not Found\n")
	grant(kadm.NewACLs().Groups("billing"), kadm.OpDescribe)
	hides("/groups/billing", "orders-0", "200 OK\n")
	grant(kadm.NewACLs().Topics("orders"), kadm.OpDescribe)
	c.await(t, c.Node(t, 1001), alice, "/groups/billing", "orders-0")
	c.await(t, broker, alice, "/metrics", `group="billing"`)
}

func (c *secureDev) testPrivateFiles(t *testing.T) {
	snapshots := 0
	noError(t, filepath.Walk(c.Dir, func(path string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode()&0o077 != 0 {
			t.Errorf("%s has the mode %v", path, info.Mode())
		}
		snapshots += strings.Count(path, "state.bin")
		return err
	}))
	if snapshots == 0 {
		t.Error("there is no snapshot, so the files of the Raft library were not checked")
	}
}
