package quoratetest

import (
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/node"
)

// settings are the values that differ from the defaults of a server, because the cluster is small and its clients
// should not wait. A test can change them with [Set].
var settings = []string{
	"offsets.topic.num.partitions=4",
	"transaction.state.log.num.partitions=4",
	"group.initial.rebalance.delay.ms=0",
	"broker.heartbeat.interval.ms=500",
	"broker.session.timeout.ms=3000",
	"controlled.shutdown.enable=false", // a killed node does not wait for others
}

// plan decides the ids, addresses and settings of all nodes.
func (c *Cluster) plan(o options) error {
	for i := range o.controllers + o.brokers {
		m := &member{cluster: c, role: node.Controller, id: firstController + i}
		if i >= o.controllers {
			m.role, m.id = node.Broker, firstBroker+i-o.controllers
		}
		m.host = fmt.Sprintf("%s-%d", m.role, m.id)
		m.directory, m.random = node.RandomUUID(), rand.New(rand.NewPCG(o.seed, uint64(m.id)))
		m.clock, m.disk, m.faults = faultenv.NewClock(), faultenv.NewDisk(), faultenv.NewFaults()
		m.grpc, m.raft = m.host+":9192", m.host+":9292"
		if m.role == node.Broker {
			m.kafka = m.host + ":9092"
			if !hasVirtualTime() {
				var err error
				if m.socket, err = newSocket(c.network.Host(clientsHost)); err != nil {
					return err
				}
				m.kafka = m.socket.address()
			}
		}
		c.nodes = append(c.nodes, m)
	}
	for _, m := range c.nodes {
		if err := c.configure(m, o); err != nil {
			return err
		}
	}
	return nil
}

func (c *Cluster) configure(m *member, o options) (err error) {
	listeners := node.GRPCListener + "://" + m.grpc
	if m.role == node.Controller {
		listeners += "," + node.RaftListener + "://" + m.raft
	} else {
		listeners += "," + node.KafkaListener + "://" + m.kafka
	}
	set := append([]string{
		"process.roles=" + string(m.role),
		fmt.Sprintf("node.id=%d", m.id),
		"log.dirs=" + dataDir,
		"listeners=" + listeners,
		"insecure.listeners=KAFKA,GRPC,RAFT", // these hosts exist only in the network in memory
		"controller.quorum.bootstrap.servers=" + strings.Join(c.controllers(), ","),
		fmt.Sprintf("default.replication.factor=%d", max(1, min(3, o.brokers))),
		fmt.Sprintf("min.insync.replicas=%d", max(1, min(2, o.brokers-1))),
	}, settings...)
	m.config, _, err = node.Load(m.disk, node.Sources{Set: append(set, o.set...)})
	return err
}

// wipe replaces the data directory of a node that does not run with a new one.
func (c *Cluster) wipe(m *member) error {
	m.directory, m.disk, m.detached = node.RandomUUID(), faultenv.NewDisk(), false
	m.applyDiskFaults(nil)
	defer m.applyDiskFaults(c.faults)
	return c.format(m, m.role == node.Controller)
}

// format writes the data directory of a new node. joins is set for a controller that will be added to a running quorum.
func (c *Cluster) format(m *member, joins bool) error {
	cluster, err := image.ParseUUID(c.id)
	if err != nil {
		return err
	}
	o := node.FormatOptions{Config: m.config, ClusterID: cluster, DirectoryID: m.directory, NoInitialControllers: joins}
	for _, other := range c.nodes {
		if m.role == node.Controller && other.role == node.Controller && !joins {
			o.InitialControllers = append(o.InitialControllers, node.InitialController{
				NodeID: image.BrokerID(other.id), RaftAddress: other.raft, DirectoryID: other.directory,
			})
		}
	}
	_, err = node.Format(m.env(), o)
	return err
}
