package node_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/quorum/raftnode/simstorage"
)

// killable runs whole nodes in virtual time, each with its own settings, and kills them.
type killable struct {
	tlsCluster
	id image.UUID
}

// killableNode is a node of a killable cluster. set overrides its settings.
type killableNode struct {
	tlsNode
	disk *faultenv.Disk
	set  []string
}

func newKillable(t *testing.T) *killable {
	c := &killable{tlsCluster: tlsCluster{t: t, network: faultenv.NewNetwork()}, id: node.RandomUUID()}
	t.Cleanup(func() {
		c.network.Close()
		if t.Failed() {
			t.Log(c.logged())
		}
	})
	return c
}

// add formats a node. A controller is the only voter of its quorum. The bootstrap server is the host n1.
func (c *killable) add(host string, id int, roles string, directory image.UUID, set ...string) *killableNode {
	listeners := "GRPC://@" + grpcPort + ",HTTP://@" + httpPort
	o := node.FormatOptions{ClusterID: c.id, DirectoryID: directory}
	if strings.Contains(roles, "broker") {
		listeners += ",KAFKA://@" + kafkaPort
	}
	if strings.Contains(roles, "controller") {
		listeners += ",RAFT://@" + raftPort
		o.InitialControllers = []node.InitialController{{NodeID: image.BrokerID(id), RaftAddress: host + raftPort, DirectoryID: directory}}
	}
	n := &killableNode{tlsNode: tlsNode{host: host}, disk: faultenv.NewDisk(), set: append([]string{
		"process.roles=" + roles, fmt.Sprint("node.id=", id), "log.dirs=/data", "insecure.listeners=KAFKA,GRPC,RAFT,HTTP",
		"controller.quorum.bootstrap.servers=n1" + grpcPort, "listeners=" + strings.ReplaceAll(listeners, "@", host),
	}, set...)}
	n.env = &env.Env{Network: c.network.Host(host), FS: n.disk, Clock: faultenv.NewClock(), RaftStorage: simstorage.Storage{}}
	o.Config = n.config()
	orPanic(node.Format(n.env, o))
	return n
}

func (n *killableNode) config() *node.Config {
	cfg, _, err := node.Load(n.env.FS, node.Sources{Set: n.set})
	return orPanic(cfg, err)
}

// run starts a node. Its function stop then kills it.
func (c *killable) run(n *killableNode) {
	c.network.Up(n.host)
	ctx, cancel := context.WithCancel(context.Background())
	o := node.RunOptions{Config: n.config(), Env: n.env, Logger: slog.New(slog.NewTextHandler(c, nil)).With("host", n.host)}
	var running sync.WaitGroup
	running.Go(func() { _ = node.Run(ctx, o) })
	n.stop = sync.OnceFunc(func() {
		n.disk.Freeze()
		c.network.Down(n.host)
		cancel()
		running.Wait()
		n.disk.Restart()
	})
	c.t.Cleanup(n.stop)
}

// runReady starts a node and returns the virtual time until it is ready.
func (c *killable) runReady(n *killableNode) time.Duration {
	begun := time.Now()
	c.run(n)
	for !strings.Contains(c.get(&n.tlsNode, "/readyz"), "200 OK") && time.Since(begun) < time.Minute {
		time.Sleep(20 * time.Millisecond)
	}
	return time.Since(begun)
}

func TestKilledBrokerDoesNotWaitForItsOldSession(t *testing.T) {
	for name, roles := range map[string][]string{
		"one node":    {"controller,broker"},
		"only broker": {"controller", "broker"},
		"two brokers": {"controller,broker", "broker"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newKillable(t)
				var n *killableNode
				for i, r := range roles {
					n = c.add(fmt.Sprint("n", i+1), i+1, r, node.RandomUUID(), "controlled.shutdown.enable=false")
					c.runReady(n)
				}
				for round := range 3 {
					n.stop()
					if took := c.runReady(n); took > time.Second {
						t.Errorf("round %d: ready after %v", round, took)
					}
				}
			})
		})
	}
}

// A second process has the id and the directory id of a live broker, as on a copy of its directory.
func TestCopyDoesNotDisplaceLiveBroker(t *testing.T) {
	for name, set := range map[string][]string{
		"own address":  nil,
		"same address": {"advertised.listeners=GRPC://n2" + grpcPort + ",KAFKA://n2" + kafkaPort + ",HTTP://n2" + httpPort},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, directory := newKillable(t), node.RandomUUID()
				controller, live, twin := c.add("n1", 1, "controller", node.RandomUUID()), c.add("n2", 2, "broker", directory), c.add("n3", 2, "broker", directory, set...)
				c.runReady(controller)
				c.runReady(live)
				c.run(twin)
				time.Sleep(12 * time.Second)
				controller.stop() // the next process has no connection of the live broker yet
				c.runReady(controller)
				time.Sleep(12 * time.Second)
				wantText(t, c.get(&twin.tlsNode, "/readyz"), "DUPLICATE_BROKER_REGISTRATION")
				wantText(t, c.get(&live.tlsNode, "/readyz"), "200 OK")
				if strings.Contains(c.logged(), "broker 2: fenced") {
					t.Error("the live broker was fenced")
				}
			})
		})
	}
}
