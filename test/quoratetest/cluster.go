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
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/node"
)

const (
	firstController = 1001
	firstBroker     = 1
	// clientsHost is the name of the host in the simulated network from which all clients connect.
	clientsHost = "clients"
)

// Cluster is a running cluster.
type Cluster struct {
	t       testing.TB
	id      string
	network *faultenv.Network
	nodes   []*member
	client  *client.Client
	logs    *logs

	producerOnce sync.Once
	producer     *kgo.Client // the client of Produce, or nil
	producerErr  error
	// losesData is set if a killed node loses data that is not synced.
	losesData  bool
	lost, torn atomic.Int64 // see LostWrites

	latencies []faultenv.LinkRule // the delays of Latency

	faultsMu sync.Mutex
	faults   []chaos.Fault // the current faults of connections, disks and paused nodes
}

// New starts a cluster and waits until it serves clients. The cluster stops at the end of the test.
func New(t testing.TB, list ...Option) *Cluster {
	t.Helper()
	o := options{controllers: 1, brokers: 3}
	for _, option := range list {
		option(&o)
	}
	if o.controllers < 1 || o.brokers < 0 {
		t.Fatalf("quoratetest: a cluster of %d controllers and %d brokers is not possible", o.controllers, o.brokers)
	}
	c := &Cluster{t: t, id: node.RandomUUID().String(), network: faultenv.NewNetwork(), logs: new(logs), losesData: o.losesData}
	t.Cleanup(c.close)
	if err := c.start(o); err != nil {
		t.Fatalf("quoratetest: start the cluster: %v", err)
	}
	return c
}

func (c *Cluster) start(o options) error {
	if err := c.plan(o); err != nil {
		return err
	}
	if o.latency > 0 {
		c.addLatency(o.latency)
	}
	var err error
	if c.client, err = client.New(client.Config{Network: c.network.Host(clientsHost), Controllers: c.controllers(), ClusterID: c.id}); err != nil {
		return err
	}
	for _, m := range c.nodes {
		if err := c.format(m, false); err != nil {
			return fmt.Errorf("%s: %w", m.host, err)
		}
		if err := m.start(); err != nil {
			return fmt.Errorf("%s: %w", m.host, err)
		}
	}
	return c.awaitBrokers()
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
		ending.Go(func() {
			m.kill()
			if m.socket != nil {
				m.socket.close()
			}
		})
	}
	ending.Wait()
	if c.client != nil {
		_ = c.client.Close()
	}
	c.network.Close()
	if c.t.Failed() {
		c.logs.writeTo(c.t.Output())
	}
}

// Bootstrap returns the addresses of all brokers for Kafka clients, in the form host:port.
func (c *Cluster) Bootstrap() []string {
	var addresses []string
	for _, m := range c.nodes {
		if m.kafka != "" {
			addresses = append(addresses, m.kafka)
		}
	}
	return addresses
}

// Dialer returns a function that connects to the cluster without sockets. Clients in a test with testing/synctest must
// use it:
//
//	kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...), kgo.Dialer(c.Dialer()))
func (c *Cluster) Dialer() func(ctx context.Context, network, address string) (net.Conn, error) {
	clients := c.network.Host(clientsHost)
	return func(ctx context.Context, _, address string) (net.Conn, error) { return clients.Dial(ctx, address) }
}

// controllers returns the GRPC addresses of the controllers.
func (c *Cluster) controllers() []string {
	var addresses []string
	for _, m := range c.nodes {
		if m.role == node.Controller {
			addresses = append(addresses, m.grpc)
		}
	}
	return addresses
}
