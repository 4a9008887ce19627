package cluster

import (
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

// The first ids of nodes. A node with both roles has the id of a broker.
const (
	FirstController = 1001
	FirstBroker     = 1
)

// Admin is the super user of a secure cluster. Kafka clients of such a cluster use SecureProtocol and SecureMechanism.
const (
	Admin           = "admin"
	SecureProtocol  = "SASL_SSL"
	SecureMechanism = image.ScramSHA512
)

// Listener is a kind of listener.
type Listener int

// The kinds of listeners.
const (
	Kafka Listener = iota
	GRPC
	Raft
	HTTP
)

// String returns the name of the listener in the settings.
func (l Listener) String() string { return [...]string{"KAFKA", "GRPC", "RAFT", "HTTP"}[l] }

// Addresses contains the address of each listener of a node as host:port. It is empty if the node lacks the listener.
type Addresses [HTTP + 1]string

// String returns the addresses as the value of the key listeners.
func (a Addresses) String() string {
	var out []string
	for l, address := range a {
		if address != "" {
			out = append(out, Listener(l).String()+"://"+address)
		}
	}
	return strings.Join(out, ",")
}

// Shape contains the numbers of nodes: those with one role, and the combined ones, which have both.
type Shape struct{ Controllers, Combined, Brokers int }

// Plan describes all nodes of a cluster.
type Plan struct {
	ClusterID string
	// Nodes contains the controllers, then the nodes with both roles, then the brokers.
	Nodes []Node
	// TLS is the directory with the CA and the certificates of a secure cluster. It is empty for other clusters.
	TLS certs.Directory
}

// Node is a node of a plan.
type Node struct {
	ID                 int
	Controller, Broker bool
	Addresses          Addresses
	// DataDir is the data directory, and DirectoryID the id that it gets when it is formatted. The runner sets both.
	DataDir, DirectoryID string
	// Joins is set for a controller that is added to a running quorum, for example after a wipe.
	Joins bool
}

// Roles returns the values of the key process.roles.
func (n Node) Roles() (roles []string) {
	if n.Broker {
		roles = append(roles, "broker")
	}
	if n.Controller {
		roles = append(roles, "controller")
	}
	return roles
}

// Name returns a name for the host or the directory of the node, for example broker-1.
func (n Node) Name() string { return n.Roles()[0] + "-" + strconv.Itoa(n.ID) }

// Identity returns the name of the node in its certificate.
func (n Node) Identity() security.Node {
	return security.Node{ID: int32(n.ID), Controller: n.Controller, Broker: n.Broker}
}

// Plan returns the plan of a new cluster. It calls address for each listener of each node. index counts the brokers for
// a Kafka listener, and all nodes for the others. If the address is empty, the node does not have the listener.
func (s Shape) Plan(clusterID string, address func(n Node, l Listener, index int) (string, error)) (Plan, error) {
	p := Plan{ClusterID: clusterID}
	for i := range s.Controllers + s.Combined + s.Brokers {
		n := Node{ID: FirstController + i, Controller: i < s.Controllers+s.Combined, Broker: i >= s.Controllers}
		if n.Broker {
			n.ID = FirstBroker + i - s.Controllers
		}
		for l := range HTTP + 1 {
			var err error
			switch {
			case l == Kafka && n.Broker:
				n.Addresses[l], err = address(n, l, i-s.Controllers)
			case l == GRPC, l == HTTP, l == Raft && n.Controller:
				n.Addresses[l], err = address(n, l, i)
			}
			if err != nil {
				return Plan{}, err
			}
		}
		p.Nodes = append(p.Nodes, n)
	}
	return p, nil
}

// Controllers returns the GRPC addresses of the controllers.
func (p Plan) Controllers() (addresses []string) {
	for _, n := range p.Nodes {
		if n.Controller {
			addresses = append(addresses, n.Addresses[GRPC])
		}
	}
	return addresses
}

// Brokers returns the addresses of the brokers for Kafka clients.
func (p Plan) Brokers() (addresses []string) {
	for _, n := range p.Nodes {
		if n.Broker {
			addresses = append(addresses, n.Addresses[Kafka])
		}
	}
	return addresses
}

// Voters returns the first voters with which a node is formatted. A broker and a joining controller have none.
func (p Plan) Voters(n Node) []Node {
	if !n.Controller || n.Joins {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.Nodes), func(other Node) bool { return !other.Controller })
}

// Settings returns the configuration of a node as key=value. Some values differ from the defaults of a server, because
// the cluster is small and runs on one machine.
func (p Plan) Settings(n Node) []string {
	brokers := len(p.Brokers())
	settings := []string{
		"process.roles=" + strings.Join(n.Roles(), ","),
		"node.id=" + strconv.Itoa(n.ID),
		"log.dirs=" + n.DataDir,
		"listeners=" + n.Addresses.String(),
		"controller.quorum.bootstrap.servers=" + strings.Join(p.Controllers(), ","),
	}
	if brokers >= 3 {
		settings = append(settings, "min.insync.replicas=2")
	}
	settings = append(settings,
		"default.replication.factor="+strconv.Itoa(max(1, min(3, brokers))),
		"group.initial.rebalance.delay.ms=0",
		"controlled.shutdown.max.wait.ms=10000",
	)
	if p.TLS == "" {
		return settings
	}
	return append(settings,
		"ssl.keystore.location="+p.TLS.Keystore(certs.Request{Node: n.Identity()}),
		"ssl.truststore.location="+p.TLS.Trust(),
		"ssl.crl.location="+p.TLS.Revoked(),
		"ssl.principal.mapping.rules=RULE:CN=([^,]+)/$1/,DEFAULT", // a user's certificate and password give the same principal
		"super.users="+security.UserPrefix+Admin,
		"listener.security.protocol.map="+Kafka.String()+":"+SecureProtocol,
		"sasl.enabled.mechanisms="+SecureMechanism.String(),
		"http.security.protocol=SSL",
		"http.authentication=true",
	)
}

// Properties returns the settings of a node as the content of a configuration file.
func (p Plan) Properties(n Node) string {
	return strings.ReplaceAll(strings.Join(p.Settings(n), "\n"), `\`, `\\`) + "\n"
}
