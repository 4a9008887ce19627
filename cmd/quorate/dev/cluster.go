package dev

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/env"
)

// clusterFile is the name of the file that describes the cluster. It is in the cluster's directory.
const clusterFile = "cluster.json"

// Cluster is the description of a cluster in cluster.json.
type Cluster struct {
	ClusterID string `json:"clusterId"`
	// Kafka contains the addresses of the brokers' KAFKA listeners. Controllers contains the addresses of the
	// controllers' GRPC listeners.
	Kafka       []string `json:"kafka"`
	Controllers []string `json:"controllers"`
	Nodes       []Node   `json:"nodes"`
	// Secure is set if the cluster was created with [Options.Secure].
	Secure bool `json:"secure,omitempty"`
}

// Node is one node of a cluster.
type Node struct {
	ID    int      `json:"id"`
	Roles []string `json:"roles"`
	// Pid is the id of the last process that the supervisor started for the node. Argv is the command line of that
	// process.
	Pid  int      `json:"pid"`
	Argv []string `json:"argv"`
	// Config, DataDir and Log are the paths of the configuration file, the data directory and the log file.
	Config    string    `json:"config"`
	DataDir   string    `json:"dataDir"`
	Log       string    `json:"log"`
	Addresses Addresses `json:"addresses"`
	// DirectoryID is the id that the data directory gets when it is formatted.
	DirectoryID string `json:"directoryId"`
	// Joins is set if the node is a controller that lost its first directory. It is then formatted as a new member of the
	// quorum.
	Joins bool `json:"joins,omitempty"`

	listen string // the address on which the node listens for external clients, or empty
}

// Addresses are the addresses of a node's listeners in the form host:port. An address is empty if the node does not
// have the listener.
type Addresses struct {
	Kafka string `json:"kafka"`
	GRPC  string `json:"grpc"`
	Raft  string `json:"raft"`
	HTTP  string `json:"http"`
	// External is the address for clients that do not run on this machine, see Options.Listen.
	External string `json:"external,omitempty"`
}

// role returns the roles in the form of the key process.roles.
func (n Node) role() string { return strings.Join(n.Roles, ",") }

func (n Node) isBroker() bool { return slices.Contains(n.Roles, string(node.Broker)) }

func (n Node) isController() bool { return slices.Contains(n.Roles, string(node.Controller)) }

// all returns the addresses that are not empty.
func (a Addresses) all() []string {
	return slices.DeleteFunc([]string{a.Kafka, a.GRPC, a.Raft, a.HTTP}, func(s string) bool { return s == "" })
}

// ReadCluster reads DIR/cluster.json. The error wraps fs.ErrNotExist if the file does not exist.
func ReadCluster(files env.FS, dir string) (*Cluster, error) {
	name := filepath.Join(dir, clusterFile)
	data, err := env.ReadFile(files, name)
	if err != nil {
		return nil, err
	}
	c := new(Cluster)
	if err := json.Unmarshal(data, c); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return c, nil
}

func (c *Cluster) write(e *env.Env, dir string) error {
	data, err := json.MarshalIndent(c, "", "  ")
	if err != nil {
		return err
	}
	e.At("dev.cluster-file")
	return env.WriteFileAtomic(e.FS, filepath.Join(dir, clusterFile), append(data, '\n'), 0o600)
}

// shape returns the numbers of nodes of a new cluster.
func (o Options) shape() cluster.Shape {
	if o.Nodes > 0 {
		return cluster.Shape{Combined: o.Nodes}
	}
	s := cluster.Shape{Controllers: cmp.Or(o.Controllers, nodesDefault), Brokers: o.Brokers}
	if s.Brokers < 0 {
		s.Brokers = nodesDefault
	}
	return s
}

// describePlan returns the description of a new cluster whose files are in dir.
func describePlan(p cluster.Plan, dir string) *Cluster {
	c := &Cluster{ClusterID: p.ClusterID, Kafka: append([]string{}, p.Brokers()...), Controllers: p.Controllers()}
	for _, n := range p.Nodes {
		home, a := filepath.Join(dir, n.Name()), n.Addresses
		c.Nodes = append(c.Nodes, Node{
			ID: n.ID, Roles: n.Roles(), Argv: []string{}, DirectoryID: node.RandomUUID().String(),
			Config: filepath.Join(home, "server.properties"), DataDir: filepath.Join(home, "data"), Log: filepath.Join(home, "server.log"),
			Addresses: Addresses{Kafka: a[cluster.Kafka], GRPC: a[cluster.GRPC], Raft: a[cluster.Raft], HTTP: a[cluster.HTTP]},
		})
	}
	return c
}

// plan returns the plan that the description contains.
func (c *Cluster) plan() cluster.Plan {
	p := cluster.Plan{ClusterID: c.ClusterID}
	for _, n := range c.Nodes {
		if p.Nodes = append(p.Nodes, n.planned()); c.Secure {
			p.TLS = Authority(filepath.Dir(filepath.Dir(n.Config)))
		}
	}
	return p
}

// planned returns the node as a part of a plan.
func (n Node) planned() cluster.Node {
	a := n.Addresses
	return cluster.Node{
		ID: n.ID, Controller: n.isController(), Broker: n.isBroker(), DataDir: n.DataDir, DirectoryID: n.DirectoryID, Joins: n.Joins,
		Addresses: cluster.Addresses{cluster.Kafka: a.Kafka, cluster.GRPC: a.GRPC, cluster.Raft: a.Raft, cluster.HTTP: a.HTTP},
	}
}

// counts returns the numbers of controllers and brokers.
func (c *Cluster) counts() (controllers, brokers int) { return len(c.Controllers), len(c.Kafka) }

// open reads the description of the cluster in the directory. If there is none, it plans a new cluster and writes its
// description.
func open(e *env.Env, o Options, dir string, reserved *reservedPorts) (*Cluster, error) {
	c, err := ReadCluster(e.FS, dir)
	if err == nil {
		return c, errors.Join(c.checkOptions(o, dir), c.setExternal(o))
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	ports, err := o.ports(e, reserved)
	if err != nil {
		return nil, err
	}
	p, err := o.shape().Plan(node.RandomUUID().String(), ports)
	if err != nil {
		return nil, err
	}
	c = describePlan(p, dir)
	c.Secure = o.Secure
	if err := c.setExternal(o); err != nil {
		return nil, err
	}
	return c, c.write(e, dir)
}

// ports returns the function that chooses the addresses of the nodes on loopback, see [cluster.Shape.Plan]. Unless
// PortBase is 0, the first port of a kind of listener is PortBase + kind*portsApart.
func (o Options) ports(e *env.Env, reserved *reservedPorts) (func(cluster.Node, cluster.Listener, int) (string, error), error) {
	brokers := o.shape().Brokers + o.shape().Combined
	kafka := o.kafkaPort(brokers)
	if o.PortBase != 0 {
		return func(_ cluster.Node, kind cluster.Listener, index int) (string, error) {
			first := o.PortBase + int(kind)*portsApart
			if kind == cluster.Kafka {
				first = kafka
			}
			return net.JoinHostPort(host, strconv.Itoa(first+index)), nil
		}, nil
	}
	if listen, _, ok, _ := o.external(); ok { // reserve these ports before free selects one of them
		for i := range brokers {
			if err := reserved.holdExternal(e, listen.address(i)); err != nil {
				return nil, err
			}
		}
	}
	return func(cluster.Node, cluster.Listener, int) (string, error) { return reserved.free(e) }, nil
}

// checkOptions returns an error if the options request another number of nodes, ports or security than the existing
// cluster has. Port base 0 matches any ports.
func (c *Cluster) checkOptions(o Options, dir string) error {
	controllers, brokers := c.counts()
	if c.Secure && !o.Secure {
		return node.DirectoryErrorf("%s contains a secure cluster; add --secure, or use another --dir", dir)
	}
	if !c.Secure && o.Secure {
		return node.DirectoryErrorf("%s contains a cluster without security; omit --secure, or use another --dir", dir)
	}
	if o.Nodes != 0 && o.Nodes != len(c.Nodes) {
		return node.DirectoryErrorf("%s contains a cluster of %d nodes; omit --nodes, or use another --dir", dir, len(c.Nodes))
	}
	if o.Controllers != 0 && o.Controllers != controllers || o.Brokers >= 0 && o.Brokers != brokers {
		return node.DirectoryErrorf("%s contains a cluster of %d controllers and %d brokers; omit --controllers and --brokers, or use another --dir", dir, controllers, brokers)
	}
	first := c.Nodes[0].Addresses.GRPC
	if want := net.JoinHostPort(host, strconv.Itoa(o.PortBase+int(cluster.GRPC)*portsApart)); o.PortsNamed && o.PortBase != 0 && want != first {
		return node.DirectoryErrorf("%s contains a cluster whose GRPC ports start at %s, but --port-base %d requests %s; omit --port-base, or use another --dir",
			dir, first, o.PortBase, want)
	}
	return nil
}
