package quoratetest

import (
	"strings"

	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/node"
	keys "github.com/quorate/quorate/internal/settings"
)

// AsServers gives the nodes an HTTP listener, and the times and the shutdown of `quorate server`.
func AsServers() Option {
	return func(o *options) {
		o.http = true
		for _, setting := range settings {
			key, _, _ := strings.Cut(setting, "=")
			if s, _ := keys.Find(key); !strings.HasSuffix(key, "partitions") {
				Set(key, s.Default)(o)
			}
		}
	}
}

// SetEach adds settings that differ between nodes. set is called before each start of a node.
func SetEach(set func(cluster.Node) []string) Option {
	return func(o *options) { o.set = append(o.set, set) }
}

// Address returns the address of a listener of a host, for example broker-1.
var Address = address

func (c *Cluster) Plan() cluster.Plan         { return c.plan }
func (c *Cluster) Network() *faultenv.Network { return c.network }
func (c *Cluster) Disk(id int) *faultenv.Disk { return c.member(id).disk }

// Reload has the effect of SIGHUP.
func (c *Cluster) Reload(id int) { c.member(id).reload <- struct{}{} }

// Disconnect closes the connections of the cluster's own client. Methods that ask the cluster fail afterwards.
func (c *Cluster) Disconnect() { _ = c.client.Close() }

// Logs returns the lines of all nodes.
func (c *Cluster) Logs() string {
	var text strings.Builder
	c.logs.writeTo(&text)
	return text.String()
}

// Stranger is a node with the id of the cluster that is not part of its plan.
type Stranger struct{ m *member }

// AddStranger formats a node on a new host. If it is a controller, it is the only voter of its own quorum.
func (c *Cluster) AddStranger(host string, n cluster.Node, set ...string) Stranger {
	c.t.Helper()
	if n.DataDir = dataDir; n.DirectoryID == "" {
		n.DirectoryID = node.RandomUUID().String()
	}
	for l := range cluster.HTTP + 1 {
		if (l != cluster.Kafka || n.Broker) && (l != cluster.Raft || n.Controller) {
			n.Addresses[l] = address(host, l)
		}
	}
	m := c.newMember(cluster.Plan{ClusterID: c.plan.ClusterID, Nodes: []cluster.Node{n}}, n, host)
	m.set = set
	c.t.Cleanup(m.kill)
	if err := m.format(); err != nil {
		c.t.Fatal(err)
	}
	return Stranger{m}
}

// Restart kills the node if it runs, and starts it.
func (s Stranger) Restart() {
	s.m.kill()
	if err := s.m.start(); err != nil {
		s.m.cluster.t.Fatal(err)
	}
}
