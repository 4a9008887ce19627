package quoratetest

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/cluster/runner"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/node"
)

// settings are the values that differ from those of `quorate dev`, because the clients of a test should not wait. A test
// can change them with [Set].
var settings = []string{
	"offsets.topic.num.partitions=4",
	"transaction.state.log.num.partitions=4",
	"broker.heartbeat.interval.ms=500",
	"broker.session.timeout.ms=3000",
	"controlled.shutdown.enable=false", // a killed node does not wait for others
}

// planNodes decides the ids and addresses of all nodes, and creates their machines.
func (c *Cluster) planNodes() (err error) {
	c.plan, err = c.options.shape().Plan(node.RandomUUID().String(), func(n cluster.Node, l cluster.Listener, _ int) (string, error) {
		switch {
		case l == cluster.HTTP && !c.options.http:
			return "", nil
		case l == cluster.Kafka && !hasVirtualTime():
			s, err := newSocket(c.network.Host(clientsHost))
			if err != nil {
				return "", err
			}
			c.sockets[n.ID] = s
			return s.address(), nil
		}
		return address(n.Name(), l), nil
	})
	for i := range c.plan.Nodes {
		n := &c.plan.Nodes[i]
		n.DataDir, n.DirectoryID = dataDir, node.RandomUUID().String()
	}
	c.plan.TLS = c.options.tls
	for _, n := range c.plan.Nodes {
		m := c.newMember(c.plan, n, strconv.Itoa(n.ID))
		m.socket = c.sockets[n.ID]
		c.nodes = append(c.nodes, m)
	}
	return err
}

// address returns the address of a listener in the network in memory.
func address(host string, l cluster.Listener) string { return fmt.Sprintf("%s:%d", host, 9092+100*l) }

func (c *Cluster) newMember(p cluster.Plan, n cluster.Node, host string) *member {
	return &member{
		Node: n, cluster: c, plan: p, host: host, random: rand.New(rand.NewPCG(c.options.seed, uint64(n.ID))),
		clock: faultenv.NewClock(), disk: faultenv.NewDisk(), faults: faultenv.NewFaults(), reload: make(chan struct{}),
	}
}

// config returns the configuration of the node.
func (m *member) config() (*node.Config, error) {
	own := slices.Concat(m.plan.Settings(m.Node), settings)
	if m.plan.TLS == "" {
		own = append(own, "insecure.listeners=KAFKA,GRPC,RAFT,HTTP") // these hosts exist only in the network in memory
	}
	for _, set := range m.cluster.options.set {
		own = append(own, set(m.Node)...)
	}
	config, _, err := node.Load(m.disk, node.Sources{Set: slices.Concat(own, m.set)})
	return config, err
}

// format writes the data directory of a new node.
func (m *member) format() error {
	config, err := m.config()
	if err != nil {
		return err
	}
	o, err := runner.FormatOptions(m.plan, m.Node, config)
	if err == nil {
		_, err = node.Format(m.env(), o)
	}
	return err
}

// wipe replaces the disk of a node that does not run with a newly formatted one.
func (m *member) wipe() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.collect()
	m.DirectoryID, m.Joins = node.RandomUUID().String(), m.Controller
	m.disk, m.detached = faultenv.NewDisk(), false
	m.setDiskRules(cluster.Disk{}) // until the start of the node
	return m.format()
}
