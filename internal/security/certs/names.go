package certs

import (
	"cmp"
	"crypto/x509"
	"fmt"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/security"
)

// nodeScheme begins the default names of nodes, URI:quorate://CLUSTERID/ROLE/ID.
const nodeScheme = "URI:quorate:"

// Template describes the subject alternative names of all nodes of one role, for example DNS:kafka-{id}.prod.example.
type Template string

// Check returns an error if the template is invalid. The empty template is valid, and means the default.
func (t Template) Check() error {
	switch s := string(t); {
	case s == "":
	case !strings.HasPrefix(s, "DNS:") && !strings.HasPrefix(s, "URI:"):
		return fmt.Errorf("%q must begin with DNS: or URI:, as in DNS:kafka-{id}.example.com", s)
	case strings.Count(s, "{id}") != 1 || strings.Contains(s, "*"):
		return fmt.Errorf("%q must contain {id} exactly once, and no *", s)
	}
	return nil
}

// match returns the node id in a name. ok is false unless the whole name matches, with an id without sign or leading
// zeros.
func (t Template) match(name string) (id int32, ok bool) {
	pattern := string(t)
	if strings.HasPrefix(pattern, "DNS:") {
		pattern, name = strings.ToLower(pattern), strings.ToLower(name)
	}
	before, after, _ := strings.Cut(pattern, "{id}")
	n, err := strconv.ParseUint(strings.TrimSuffix(strings.TrimPrefix(name, before), after), 10, 31)
	return int32(n), err == nil && name == before+strconv.FormatUint(n, 10)+after
}

// Names specifies which certificates belong to the nodes of a cluster.
type Names struct {
	// ClusterID is the cluster in the default names. Empty means any one cluster, which only commands may use.
	ClusterID string
	// Controller and Broker replace the default names, quorate://CLUSTERID/controller/ID and quorate://CLUSTERID/broker/ID.
	Controller, Broker Template
}

func (n Names) templates() (controller, broker Template) {
	base := Template(nodeScheme + "//" + n.ClusterID)
	return cmp.Or(n.Controller, base+"/controller/{id}"), cmp.Or(n.Broker, base+"/broker/{id}")
}

// of returns the names that the certificate of a node must have.
func (n Names) of(node security.Node) (names []string) {
	controller, broker := n.templates()
	id := strconv.Itoa(int(node.ID))
	if node.Controller {
		names = append(names, strings.Replace(string(controller), "{id}", id, 1))
	}
	if node.Broker {
		names = append(names, strings.Replace(string(broker), "{id}", id, 1))
	}
	return names
}

// NodeOf returns the node that a certificate names, or the zero Node if it names none. It does not verify the
// certificate. It returns an error for a certificate with the names of several nodes, or of a node of another cluster.
func (n Names) NodeOf(c *x509.Certificate) (node security.Node, err error) {
	for _, u := range c.URIs {
		if n.ClusterID == "" && strings.HasPrefix("URI:"+u.String(), nodeScheme) {
			n.ClusterID = u.Host
		}
	}
	controller, broker := n.templates()
	roles := []struct {
		template Template
		has      *bool
	}{{controller, &node.Controller}, {broker, &node.Broker}}
	for _, name := range AlternativeNames(c) {
		matched := false
		for _, role := range roles {
			id, ok := role.template.match(name)
			if !ok {
				continue
			}
			if *role.has || isNode(node) && node.ID != id {
				return security.Node{}, fmt.Errorf("the certificate names %s and also %.200q; it must name one node", Describe(node), name)
			}
			node.ID, *role.has, matched = id, true, true
		}
		if !matched && strings.HasPrefix(name, nodeScheme) {
			return security.Node{}, fmt.Errorf("the certificate has the name %.200q, but the nodes of this cluster have %s or %s", name, controller, broker)
		}
	}
	return node, nil
}

// AlternativeNames returns the subject alternative names of a certificate, in the form TYPE:NAME.
func AlternativeNames(c *x509.Certificate) (names []string) {
	for _, u := range c.URIs {
		names = append(names, "URI:"+u.String())
	}
	for _, host := range c.DNSNames {
		names = append(names, "DNS:"+host)
	}
	for _, ip := range c.IPAddresses {
		names = append(names, "IP:"+ip.String())
	}
	return names
}

func isNode(n security.Node) bool { return n.Controller || n.Broker }

// Describe returns a node as text, for example "broker 1".
func Describe(n security.Node) string {
	role := "broker"
	switch {
	case !isNode(n):
		return "no node"
	case n.Controller && n.Broker:
		role = "controller and broker"
	case n.Controller:
		role = "controller"
	}
	if n.ID == anyID {
		return "a " + role
	}
	return fmt.Sprintf("%s %d", role, n.ID)
}

// Target is the server that a dialer expects. Nodes are identified by role and id, because their addresses can change.
type Target struct {
	node   security.Node // the roles that the server must have, and its id or anyID
	byHost bool
	grpc   bool
}

// WithGRPC returns the same target for a client that chooses gRPC in its handshake (ALPN).
func (t Target) WithGRPC() Target {
	t.grpc = true
	return t
}

const anyID = -1

// Targets without a node id.
var (
	// AnyNode is any controller or broker of the cluster.
	AnyNode = Target{node: security.Node{ID: anyID}}
	// AnyController is any controller of the cluster.
	AnyController = Controller(anyID)
	// AnyHost is a server whose certificate contains the dialed host, as Kafka clients and browsers require.
	AnyHost = Target{byHost: true}
)

// Controller returns the target for one controller.
func Controller(id int32) Target { return Target{node: security.Node{ID: id, Controller: true}} }

// Broker returns the target for one broker.
func Broker(id int32) Target { return Target{node: security.Node{ID: id, Broker: true}} }

// check returns an error if a certificate that names got does not belong to the target.
func (t Target) check(got security.Node) error {
	want := t.node
	switch {
	case isNode(got) && (got.Controller || !want.Controller) && (got.Broker || !want.Broker) && (want.ID == anyID || want.ID == got.ID):
		return nil
	case !isNode(want):
		return fmt.Errorf("the certificate names %s", Describe(got))
	}
	return fmt.Errorf("the certificate names %s, not %s", Describe(got), Describe(want))
}
