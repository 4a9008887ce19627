// Package members_test runs members with a store in memory and an embedded controller, in virtual time.
package members_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/member"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/quorum/env"
	"github.com/quorate/quorate/quorum/env/envtest"
)

const (
	controllerAddress = "controller:1"
	session           = 2 * time.Second
)

// cluster has one controller and the members 1, 2 and 3.
type cluster struct {
	t          *testing.T
	network    *envtest.Network
	controller *quorum.Node
	admin      *client.Client
	nodes      map[image.BrokerID]*node

	mu sync.Mutex
	// acknowledged contains the committed values of each partition. Every new leader must have them.
	acknowledged map[image.PartitionID][]string
}

// node is a machine that runs one member at a time.
type node struct {
	c       *cluster
	id      image.BrokerID
	dir     string
	disk    *disk
	boots   int
	cut     atomic.Bool
	process atomic.Pointer[process]
	calls   callCounter
}

// process is one run of a member.
type process struct {
	*member.Member
	store  *store
	faults *envtest.Faults
	cancel context.CancelFunc
	ended  chan error
}

func run(t *testing.T, test func(*testing.T, *cluster)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{t: t, network: envtest.NewNetwork(), nodes: map[image.BrokerID]*node{}, acknowledged: map[image.PartitionID][]string{}}
		defer c.network.Close()
		data := filepath.Join(dir, "controller")
		c.check(quorum.Format(data, quorum.Identity{ClusterID: "kEvmTNkLQ0uWqJ3bE5p2xA", NodeID: 100}, []quorum.Voter{{NodeID: 100, RaftAddress: "controller:2"}}))
		e := env.OS("")
		e.Network = c.network.Host("controller")
		var err error
		c.controller, err = quorum.New(quorum.Config{
			DataDir: data, GRPCAddress: controllerAddress, RaftAddress: "controller:2", Bootstrap: []string{controllerAddress}, Env: e,
			SessionTimeout: session, HeartbeatInterval: session / 4, Logger: slog.New(slog.DiscardHandler),
		})
		c.check(err)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- c.controller.Run(ctx) }()
		defer func() { cancel(); <-ended }()
		c.admin, err = client.New(client.Config{Network: c.network.Host("admin"), Controllers: []string{controllerAddress}})
		c.check(err)
		defer c.admin.Close()
		for id := image.BrokerID(1); id <= 3; id++ {
			c.nodes[id] = &node{c: c, id: id, dir: filepath.Join(dir, id.String()), disk: &disk{logs: map[image.PartitionID]*log{}}}
			defer c.nodes[id].kill()
		}
		c.start(1, 2, 3)
		test(t, c)
	})
}

func (c *cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

// await waits up to a virtual minute.
func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("timeout: %s", what)
		}
	}
}

func (c *cluster) start(ids ...image.BrokerID) {
	c.t.Helper()
	for _, id := range ids {
		c.nodes[id].launch(nil)
	}
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	for _, id := range ids {
		c.check(c.nodes[id].process.Load().WaitReady(ctx))
	}
}

// create creates a topic with three replicas, of which two must be in sync.
func (c *cluster) create(name string, partitions int32) (ids []image.PartitionID) {
	c.t.Helper()
	topic, err := c.admin.CreateTopic(c.t.Context(), client.Topic{
		Name: name, Partitions: partitions, ReplicationFactor: 3, Pool: "kv", Configs: map[string]string{"min.insync.replicas": "2"},
	})
	c.check(err)
	for i := range partitions {
		ids = append(ids, image.PartitionID{Topic: topic.ID, Partition: i})
	}
	return ids
}

func (c *cluster) state(id image.PartitionID) image.Partition {
	p, _ := c.controller.Metadata().Partition(id)
	return p
}

// leader waits until the member that the controller has elected leads a partition.
func (c *cluster) leader(id image.PartitionID) (n *node, l *member.Leader) {
	c.t.Helper()
	c.await(fmt.Sprint("a leader of ", id), func() bool {
		p := c.state(id)
		if n = c.nodes[p.Leader]; n == nil || n.process.Load() == nil {
			return false
		}
		l, _ = n.process.Load().Leader(id)
		return l != nil && l.Epoch() == p.LeaderEpoch
	})
	return n, l
}

func (c *cluster) awaitISR(size int, ids ...image.PartitionID) {
	c.t.Helper()
	c.await(fmt.Sprintf("%d replicas are in sync", size), func() bool {
		return !slices.ContainsFunc(ids, func(id image.PartitionID) bool { return len(c.state(id).ISR) != size })
	})
}

// write commits a value in each partition.
func (c *cluster) write(value string, ids ...image.PartitionID) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	for _, id := range ids {
		_, l := c.leader(id)
		end, err := put(l, value)
		c.check(err)
		c.check(l.WaitCommitted(ctx, end))
		c.mu.Lock()
		c.acknowledged[id] = append(c.acknowledged[id], value)
		c.mu.Unlock()
	}
}

// awaitEqual waits until all replicas have exactly the acknowledged values.
func (c *cluster) awaitEqual(ids ...image.PartitionID) {
	c.t.Helper()
	c.awaitISR(3, ids...)
	for _, n := range c.nodes {
		for _, id := range ids {
			c.await(fmt.Sprintf("member %v has %q in %v", n.id, c.acknowledged[id], id), func() bool {
				return slices.Equal(n.disk.get(id).values(), c.acknowledged[id])
			})
		}
	}
}

func (n *node) host() string { return "member" + n.id.String() }

// launch starts a process. change may be nil.
func (n *node) launch(change func(*member.Config, *store)) *process {
	c := n.c
	c.t.Helper()
	c.network.Up(n.host())
	controllers, err := client.New(client.Config{Network: n.calls.wrap(c.network.Host(n.host())), Controllers: []string{controllerAddress}})
	c.check(err)
	boot := n.dir + "-boot"
	c.check(os.WriteFile(boot, fmt.Append(nil, "boot ", n.boots), 0o600))
	p := &process{store: &store{n: n, disk: n.disk}, faults: envtest.NewFaults(), ended: make(chan error, 1)}
	cfg := member.Config{
		Client: controllers, ID: n.id, Dir: n.dir, Pool: "kv", Listeners: []image.Listener{{Name: "HTTP", Host: n.host(), Port: 80}},
		SessionTimeout: session, LagTimeMax: 2 * session, ShutdownWaitMax: session,
		Env: &env.Env{FS: envtest.NewFS(bootFS{env.OS("").FS, boot}, p.faults)},
	}
	if change != nil {
		change(&cfg, p.store)
	}
	p.Member, err = member.New(cfg, p.store)
	c.check(err)
	var ctx context.Context
	ctx, p.cancel = context.WithCancel(c.t.Context())
	n.process.Store(p)
	go func() { p.ended <- errors.Join(p.Run(ctx), controllers.Close()) }()
	return p
}

// wait returns the result of Run.
func (n *node) wait() error {
	p := n.process.Load()
	defer n.process.Store(nil)
	defer p.cancel()
	return <-p.ended
}

func (n *node) stop() {
	n.c.t.Helper()
	n.process.Load().cancel()
	n.c.check(n.wait())
}

// kill ends the process, which can no longer use its files or the network.
func (n *node) kill() {
	p := n.process.Load()
	if p == nil {
		return
	}
	n.cut.Store(true)
	defer n.cut.Store(false)
	p.store.killed.Store(true)
	for _, kind := range []string{"open", "write", "rename", "remove"} {
		p.faults.Add(envtest.Rule{Kind: kind})
	}
	n.c.network.Down(n.host())
	p.cancel()
	_ = n.wait()
}

// isolate cuts the member off from all other nodes, until the result is called.
func (n *node) isolate() (heal func()) {
	n.cut.Store(true)
	n.c.network.Isolate(n.host())
	return func() {
		n.cut.Store(false)
		n.c.network.HealAll()
	}
}

// bootFS reads the id of the boot from another file.
type bootFS struct {
	env.FS
	boot string
}

func (b bootFS) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	if name == "/proc/sys/kernel/random/boot_id" {
		name = b.boot
	}
	return b.FS.OpenFile(name, flag, perm)
}
