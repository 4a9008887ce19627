package dev

import (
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

// newNodes returns the ids and roles of the nodes of a new cluster.
func newNodes(o Options) []Node {
	if o.Nodes > 0 {
		return []Node{{ID: firstBroker, Roles: []string{string(node.Broker), string(node.Controller)}}}
	}
	controllers, brokers := o.Controllers, o.Brokers
	if controllers == 0 {
		controllers = nodesDefault
	}
	if brokers < 0 {
		brokers = nodesDefault
	}
	var out []Node
	for i := range controllers {
		out = append(out, Node{ID: firstController + i, Roles: []string{string(node.Controller)}})
	}
	for i := range brokers {
		out = append(out, Node{ID: firstBroker + i, Roles: []string{string(node.Broker)}})
	}
	return out
}

// plan returns the description of a new cluster with these nodes. It calls ports for the address of each listener. kind
// is the kind of the listener, for example kindKafka, and index counts the listeners of this kind from 0.
func plan(dir string, nodes []Node, ports func(kind, index int) (string, error)) (*Cluster, error) {
	c := &Cluster{ClusterID: node.RandomUUID().String(), Kafka: []string{}, Controllers: []string{}}
	var failed error
	port := func(kind, index int) string {
		address, err := ports(kind, index)
		failed = errors.Join(failed, err)
		return address
	}
	for i, n := range nodes {
		home := filepath.Join(dir, n.Roles[0]+"-"+strconv.Itoa(n.ID))
		n.Argv = []string{}
		n.Config, n.DataDir, n.Log = filepath.Join(home, "server.properties"), filepath.Join(home, "data"), filepath.Join(home, "server.log")
		n.Addresses = Addresses{GRPC: port(kindGRPC, i), HTTP: port(kindHTTP, i)}
		n.DirectoryID = node.RandomUUID().String()
		if n.isController() {
			n.Addresses.Raft = port(kindRaft, i)
			c.Controllers = append(c.Controllers, n.Addresses.GRPC)
		}
		if n.isBroker() {
			n.Addresses.Kafka = port(kindKafka, len(c.Kafka))
			c.Kafka = append(c.Kafka, n.Addresses.Kafka)
		}
		c.Nodes = append(c.Nodes, n)
	}
	return c, failed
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
	nodes := newNodes(o)
	ports, err := o.ports(e, nodes, reserved)
	if err != nil {
		return nil, err
	}
	if c, err = plan(dir, nodes, ports); err != nil {
		return nil, err
	}
	c.Secure = o.Secure
	if err := c.setExternal(o); err != nil {
		return nil, err
	}
	return c, c.write(e, dir)
}

// ports returns the function that chooses the addresses of the nodes on loopback, see plan.
func (o Options) ports(e *env.Env, nodes []Node, reserved *reservedPorts) (func(kind, index int) (string, error), error) {
	brokers := 0
	for _, n := range nodes {
		if n.isBroker() {
			brokers++
		}
	}
	kafka := o.kafkaPort(brokers)
	if o.PortBase != 0 {
		return func(kind, index int) (string, error) {
			first := o.PortBase + kind*portsApart
			if kind == kindKafka {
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
	return func(int, int) (string, error) { return reserved.free(e) }, nil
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
	if want := net.JoinHostPort(host, strconv.Itoa(o.PortBase+kindGRPC*portsApart)); o.PortsNamed && o.PortBase != 0 && want != first {
		return node.DirectoryErrorf("%s contains a cluster whose GRPC ports start at %s, but --port-base %d requests %s; omit --port-base, or use another --dir",
			dir, first, o.PortBase, want)
	}
	return nil
}
