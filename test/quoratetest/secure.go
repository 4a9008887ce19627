package quoratetest

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io/fs"
	"net"
	"os"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/cluster/runner"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/secret"
)

// Admin is the name of the super user of a [Secure] cluster.
const Admin = cluster.Admin

// User contains the credentials of a user of a [Secure] cluster. The principal in ACLs is "User:" and the name.
type User struct {
	// Name and Password are for Kafka clients, with SASL_SSL and SCRAM-SHA-512.
	Name, Password string
	// CA is the path of a PEM file with the certificate that all clients must trust.
	CA string
	// Keystore is the path of a PEM file with the user's certificate and key, for the GRPC listeners.
	Keystore string
}

// User returns the credentials of a user of a [Secure] cluster. It creates the user at the first call, and waits until
// all reachable nodes accept them. Only [Admin] has rights from the start, and can grant them with ACLs.
func (c *Cluster) User(name string) User {
	c.t.Helper()
	if c.plan.TLS == "" {
		c.t.Fatalf("quoratetest: user %s needs a cluster with the option Secure", name)
	}
	if _, ok := c.users[name]; !ok {
		_, err := c.plan.TLS.Issue(realFiles, certs.Request{Name: name, Now: time.Now()})
		if err == nil {
			err = c.createUser(c.newUser(name))
		}
		if err != nil {
			c.t.Fatalf("quoratetest: create user %s: %v", name, err)
		}
	}
	return c.users[name]
}

// ClientOptions returns the options with which a franz-go client connects to the cluster, also with testing/synctest. In
// a [Secure] cluster, the client logs in as this [Cluster.User]. Other clusters ignore the name.
func (c *Cluster) ClientOptions(user string) []kgo.Opt {
	c.t.Helper()
	return c.clientOptions(user, c.Dialer())
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

func (c *Cluster) clientOptions(user string, dial dialFunc) []kgo.Opt {
	c.t.Helper()
	if c.plan.TLS == "" {
		return []kgo.Opt{kgo.SeedBrokers(c.Bootstrap()...), kgo.Dialer(dial)}
	}
	u := c.User(user)
	roots := x509.NewCertPool()
	if pem, err := os.ReadFile(u.CA); err != nil || !roots.AppendCertsFromPEM(pem) {
		c.t.Fatalf("quoratetest: read the CA in %s: %v", u.CA, err)
	}
	secured := func(ctx context.Context, network, address string) (net.Conn, error) {
		raw, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		host, _, _ := net.SplitHostPort(address)
		conn := tls.Client(raw, &tls.Config{RootCAs: roots, ServerName: host})
		ctx, cancel := context.WithTimeout(ctx, certs.HandshakeTimeout)
		defer cancel()
		if err := conn.HandshakeContext(ctx); err != nil {
			raw.Close()
			return nil, err
		}
		return conn, nil
	}
	return []kgo.Opt{kgo.SeedBrokers(c.Bootstrap()...), kgo.Dialer(secured), kgo.SASL(scram.Auth{User: u.Name, Pass: u.Password}.AsSha512Mechanism())}
}

// certify creates the certificates of a secure cluster, and adds the credentials of [Admin] to c.access.
func (c *Cluster) certify() (err error) {
	hosts := []string{"localhost", "127.0.0.1"}
	for _, n := range c.plan.Nodes {
		hosts = append(hosts, n.Name())
	}
	// The certificates are older than the test, so that they stay valid if a fault sets a clock back.
	ca := certs.AuthorityRequest{Name: "quoratetest", Now: time.Now().Add(-24 * time.Hour)}
	if err := runner.Certify(realFiles, c.plan, ca, hosts, certs.Request{Name: Admin}, runner.Observer); err != nil {
		return err
	}
	admin := c.newUser(Admin)
	c.access.SASL = scram.Auth{User: admin.Name, Pass: admin.Password}.AsSha512Mechanism()
	open := func(keystore string) (*certs.Store, error) {
		return certs.Open(certs.Config{Files: certs.Files{Trust: admin.CA, Chain: keystore, Key: keystore}})
	}
	if c.access.TLS, err = open(admin.Keystore); err == nil {
		c.access.ObserverTLS, err = open(c.plan.TLS.Keystore(runner.Observer))
	}
	return err
}

func (c *Cluster) newUser(name string) User {
	c.users[name] = User{Name: name, Password: rand.Text(), CA: c.plan.TLS.Trust(), Keystore: c.plan.TLS.Keystore(certs.Request{Name: name})}
	return c.users[name]
}

func (c *Cluster) createUser(u User) error {
	return await(func(ctx context.Context) error {
		var reachable []cluster.Node
		for _, n := range c.plan.Nodes {
			if c.isReachable(n.ID) {
				reachable = append(reachable, n)
			}
		}
		return runner.CreateUsers(ctx, c.client, map[string]secret.Secret{u.Name: secret.New([]byte(u.Password))}, reachable)
	})
}

var realFiles = env.OS("").FS

// withPEM is the disk of a node. It reads PEM files from the operating system, where no fault affects them.
type withPEM struct{ *faultenv.FS }

func (f withPEM) of(name string) env.FS {
	if strings.HasSuffix(name, ".pem") {
		return realFiles
	}
	return f.FS
}

// Stat implements env.FS.
func (f withPEM) Stat(name string) (fs.FileInfo, error) { return f.of(name).Stat(name) }

// OpenFile implements env.FS.
func (f withPEM) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	return f.of(name).OpenFile(name, flag, perm)
}
