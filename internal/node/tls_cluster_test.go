package node_test

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/quorumtest"
	"github.com/quorate/quorate/quorum/raftnode/simstorage"
)

// The ports of each node of a tlsCluster.
const kafkaPort, sslPort, grpcPort, raftPort, httpPort = ":1", ":2", ":3", ":4", ":5"

var tlsControllers = []string{"n1" + grpcPort, "n2" + grpcPort, "n3" + grpcPort}

// tlsCluster runs whole nodes in virtual time. Nodes 1 to 3 have both roles, and node 4 is a broker.
type tlsCluster struct {
	t       *testing.T
	ca      *certstest.CA
	network *faultenv.Network
	nodes   []*tlsNode

	mu  sync.Mutex
	log strings.Builder
}

type tlsNode struct {
	host     string
	request  certs.Request
	keystore string
	env      *env.Env
	reload   chan struct{}
	stop     func()
}

// realPEM is a disk in memory that reads PEM files from the operating system.
type realPEM struct{ env.FS }

func (f realPEM) of(name string) env.FS {
	if strings.HasSuffix(name, ".pem") {
		return env.OS("").FS
	}
	return f.FS
}

func (f realPEM) Stat(name string) (fs.FileInfo, error) { return f.of(name).Stat(name) }

func (f realPEM) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	return f.of(name).OpenFile(name, flag, perm)
}

func orPanic[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// startTLSCluster starts a cluster with a value of node.security.protocol. The empty value means no TLS settings at all.
func startTLSCluster(t *testing.T, protocol string) *tlsCluster {
	id := node.RandomUUID()
	c := &tlsCluster{t: t, ca: certstest.New(t, id.String()), network: faultenv.NewNetwork()}
	var voters []node.InitialController
	for i := int32(1); i <= 4; i++ {
		n := &tlsNode{host: fmt.Sprint("n", i), reload: make(chan struct{}), stop: func() {}}
		n.request = certs.Request{Node: security.Node{ID: i, Controller: i < 4, Broker: true}, Hosts: []string{n.host}}
		n.keystore = c.ca.Files(t, n.request).Key
		n.env = &env.Env{Network: c.network.Host(n.host), FS: realPEM{faultenv.NewDisk()}, Clock: faultenv.NewClock(), RaftStorage: simstorage.Storage{}}
		c.nodes = append(c.nodes, n)
		voters = append(voters, node.InitialController{NodeID: image.BrokerID(i), RaftAddress: n.host + raftPort, DirectoryID: node.RandomUUID()})
	}
	t.Cleanup(func() {
		var stopping sync.WaitGroup
		for _, n := range c.nodes {
			stopping.Go(n.stop)
		}
		stopping.Wait()
		c.network.Close()
		if t.Failed() {
			t.Log(c.logged())
		}
	})
	for _, n := range c.nodes {
		o := node.FormatOptions{Config: c.config(n, protocol), ClusterID: id}
		if n.request.Node.Controller {
			o.InitialControllers = voters[:3]
		}
		orPanic(node.Format(n.env, o))
		c.start(n, protocol)
	}
	for _, n := range c.nodes {
		c.awaitReady(n)
	}
	return c
}

func (c *tlsCluster) config(n *tlsNode, protocol string) *node.Config {
	roles, listeners := "broker", "KAFKA://@"+kafkaPort+",GRPC://@"+grpcPort+",HTTP://@"+httpPort
	insecure := "KAFKA,HTTP"
	if protocol != "SSL" {
		insecure += ",GRPC,RAFT"
	}
	if n.request.Node.Controller {
		roles, listeners = "controller,broker", listeners+",RAFT://@"+raftPort
	}
	set := []string{"process.roles=" + roles, "node.id=" + n.host[1:], "log.dirs=/data", "insecure.listeners=" + insecure,
		"controller.quorum.bootstrap.servers=" + strings.Join(tlsControllers, ","), "controlled.shutdown.max.wait.ms=5000",
		"num.partitions=4", "default.replication.factor=3", "transaction.state.log.num.partitions=1", "auto.create.topics.enable=true"}
	if protocol != "" {
		listeners += ",SSL://@" + sslPort
		set = append(set, "node.security.protocol="+protocol, "ssl.keystore.location="+n.keystore, "ssl.truststore.location="+c.ca.Trust,
			"ssl.crl.location="+c.ca.Revoked, "listener.name.ssl.ssl.client.auth=required", "super.users=User:CN=admin;User:ANONYMOUS")
	}
	cfg, _, err := node.Load(n.env.FS, node.Sources{Set: append(set, "listeners="+strings.ReplaceAll(listeners, "@", n.host))})
	return orPanic(cfg, err)
}

func (c *tlsCluster) start(n *tlsNode, protocol string) {
	ctx, cancel := context.WithCancel(context.Background())
	o := node.RunOptions{Config: c.config(n, protocol), Env: n.env, Logger: slog.New(slog.NewTextHandler(c, nil)).With("host", n.host),
		Reload: n.reload, Fatal: func(error) { c.t.Errorf("%s exits", n.host) }}
	var running sync.WaitGroup
	running.Go(func() {
		if err := node.Run(ctx, o); ctx.Err() == nil {
			c.t.Errorf("%s has ended: %v", n.host, err)
		}
	})
	n.stop = func() { cancel(); running.Wait() }
}

func (c *tlsCluster) Write(line []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.Write(line)
}

func (c *tlsCluster) logged() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.log.String()
}

func (c *tlsCluster) dial(store *certs.Store, address string) (net.Conn, error) {
	return store.Network(c.network.Host("client"), certs.AnyNode).Dial(c.t.Context(), address)
}

// get returns the whole response of a node's HTTP listener.
func (c *tlsCluster) get(n *tlsNode, path string) string {
	conn, err := c.dial(nil, n.host+httpPort)
	if err != nil {
		return err.Error()
	}
	defer conn.Close()
	fmt.Fprintf(conn, "GET %s HTTP/1.0\r\nHost: %s\r\n\r\n", path, n.host)
	response, _ := io.ReadAll(conn)
	return string(response)
}

func (c *tlsCluster) awaitReady(n *tlsNode) {
	quorumtest.Eventually(c.t, n.host+" is ready", func() error {
		if response := c.get(n, "/readyz"); !strings.Contains(response, "200 OK") {
			return fmt.Errorf("got %s", response)
		}
		return nil
	})
}

func (c *tlsCluster) client(store *certs.Store) *client.Client {
	cl := orPanic(client.New(client.Config{Network: c.network.Host("client"), Controllers: tlsControllers, TLS: store}))
	c.t.Cleanup(func() { cl.Close() })
	return cl
}

func (c *tlsCluster) as(r certs.Request) *client.Client { return c.client(c.ca.Store(c.t, r)) }

// broker4 returns the epoch of broker 4 and whether it is fenced.
func (c *tlsCluster) broker4(admin *client.Client) (epoch int64, fenced bool) {
	r := orPanic(controllerpb.NewReaderApiClient(admin).ListBrokers(c.t.Context(), &controllerpb.ListBrokersRequest{})).GetBrokers()[3].GetRegistration()
	return r.GetBrokerEpoch(), r.GetFenced()
}

// load commits transactions that write to all brokers, which needs every kind of connection between brokers. It continues
// until stop is called. Any error, and any transaction that takes longer than limit, fails the test.
func (c *tlsCluster) load(limit time.Duration) (stop func()) {
	producer := orPanic(kgo.NewClient(kgo.SeedBrokers("n1"+kafkaPort, "n4"+kafkaPort), kgo.TransactionalID("load"), kgo.AllowAutoTopicCreation(),
		kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MetadataMinAge(100*time.Millisecond),
		kgo.Dialer(func(_ context.Context, _, address string) (net.Conn, error) { return c.dial(nil, address) })))
	commit := func(limit time.Duration) bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), limit)
		defer cancel()
		err := producer.BeginTransaction()
		if err == nil {
			err = producer.ProduceSync(ctx, &kgo.Record{}, &kgo.Record{}, &kgo.Record{}, &kgo.Record{}).FirstErr()
		}
		if err == nil {
			err = producer.EndTransaction(ctx, kgo.TryCommit)
		}
		if err != nil {
			c.t.Errorf("transaction at %v: %v", time.Now(), err)
		}
		return err == nil
	}
	commit(time.Minute) // creates the topics
	ctx, cancel := context.WithCancel(c.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		defer producer.Close()
		for commit(limit) && env.Sleep(ctx, 500*time.Millisecond) {
		}
	})
	return func() { cancel(); running.Wait() }
}
