package quoratetest

import (
	"context"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/security/certs"
)

// clientsHost is the name of the host in the simulated network from which all clients connect.
const clientsHost = chaos.Clients

// Cluster is a running cluster.
type Cluster struct {
	t       testing.TB
	options options
	plan    cluster.Plan // the nodes at the first start
	network *faultenv.Network
	nodes   []*member
	sockets map[int]*socket // by the id of the broker
	access  chaos.Access
	client  *client.Client
	users   map[string]User
	logs    *logs

	producerOnce sync.Once
	producer     *kgo.Client // the client of Produce, or nil
	producerErr  error
	lost, torn   atomic.Int64 // see LostWrites

	latencies []faultenv.LinkRule // the delays of Latency

	faultsMu sync.Mutex
	faults   cluster.Faults
}

// New starts a cluster and waits until it serves clients. The cluster stops at the end of the test.
func New(t testing.TB, list ...Option) *Cluster {
	t.Helper()
	c := &Cluster{t: t, network: faultenv.NewNetwork(), sockets: map[int]*socket{}, users: map[string]User{}, logs: new(logs)}
	for _, option := range list {
		option(&c.options)
	}
	if s := c.options.shape(); min(s.Controllers, s.Combined, s.Brokers) < 0 || s.Controllers+s.Combined == 0 {
		t.Fatalf("quoratetest: a cluster of %d controllers, %d brokers and %d nodes with both roles is not possible", s.Controllers, s.Brokers, s.Combined)
	}
	if c.options.secure { // before the cleanup of the cluster is registered, so that the files outlast the nodes
		c.options.tls = certs.Directory(t.TempDir())
	}
	t.Cleanup(c.close)
	if err := c.start(); err != nil {
		t.Fatalf("quoratetest: start the cluster: %v", err)
	}
	return c
}

func (c *Cluster) start() (err error) {
	if err := c.planNodes(); err != nil {
		return err
	}
	if c.options.latency > 0 {
		c.addLatency(c.options.latency)
	}
	c.access = chaos.Access{ClusterID: c.plan.ClusterID, Kafka: c.plan.Brokers(), Controllers: c.plan.Controllers(), Network: c.network.Host(clientsHost)}
	if c.options.secure {
		if err := c.certify(); err != nil {
			return err
		}
	}
	a := c.access
	if c.client, err = client.New(client.Config{Network: a.Network, Controllers: a.Controllers, ClusterID: a.ClusterID, TLS: a.TLS}); err != nil {
		return err
	}
	for _, m := range c.nodes {
		if err := m.format(); err != nil {
			return fmt.Errorf("%s: %w", m.Name(), err)
		}
		if err := m.start(); err != nil {
			return fmt.Errorf("%s: %w", m.Name(), err)
		}
	}
	if err := c.awaitBrokers(); err != nil || !c.options.secure {
		return err
	}
	return c.createUser(c.users[Admin])
}

// hasVirtualTime reports whether the caller runs in a bubble of testing/synctest. There, the time starts in the year
// 2000.
func hasVirtualTime() bool { return time.Now().Year() < 2020 }

// close ends all nodes and waits for them. If the test has failed, it writes the nodes' logs to the output of the test.
func (c *Cluster) close() {
	if c.producer != nil {
		c.producer.Close()
	}
	var ending sync.WaitGroup
	for _, m := range c.nodes {
		ending.Go(m.kill)
	}
	ending.Wait()
	for _, s := range c.sockets {
		s.close()
	}
	if c.client != nil {
		_ = c.client.Close()
	}
	c.network.Close()
	if c.t.Failed() {
		c.logs.writeTo(c.t.Output())
	}
}

// Bootstrap returns the addresses of all brokers for Kafka clients, in the form host:port.
func (c *Cluster) Bootstrap() []string { return c.plan.Brokers() }

// Dialer returns a function that connects to the cluster without sockets. Clients in a test with testing/synctest must
// use it:
//
//	kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...), kgo.Dialer(c.Dialer()))
func (c *Cluster) Dialer() func(ctx context.Context, network, address string) (net.Conn, error) {
	clients := c.network.Host(clientsHost)
	return func(ctx context.Context, _, address string) (net.Conn, error) { return clients.Dial(ctx, address) }
}

// Log returns the lines that a node has logged since its first start. Old lines are missing if all nodes together have
// logged more than 8 MiB.
func (c *Cluster) Log(id int) string {
	c.t.Helper()
	return c.logs.of(c.member(id))
}
