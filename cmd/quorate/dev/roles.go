package dev

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/client"
)

// node returns the node with this id.
func (s *supervisor) node(id string) (*Node, error) {
	var ids []string
	for i := range s.cluster.Nodes {
		n := &s.cluster.Nodes[i]
		if strconv.Itoa(n.ID) == id {
			return n, nil
		}
		ids = append(ids, strconv.Itoa(n.ID))
	}
	return nil, refuse(codeInvalid, "the cluster has no node %q; its nodes are %s; a node can also be named by its role: "+
		"active, leader:TOPIC-PARTITION, follower:TOPIC-PARTITION, coordinator:GROUP or transaction:ID", id, strings.Join(ids, ", "))
}

// resolve checks that processes can have a fault, and replaces the names of roles with the ids of nodes.
func (s *supervisor) resolve(ctx context.Context, f chaos.Fault) (chaos.Fault, error) {
	if f.Kind == chaos.Heal && f.Node == "" {
		return f, nil
	}
	if f.Kind != chaos.Heal && f.Kind != chaos.Resume && !slices.Contains(chaos.ProcessKinds, f.Kind) {
		return f, refuse(codeInvalid, "the fault %q does not exist; quorate fault --help shows all", f.Kind)
	}
	var err error
	if ofSeveral(f) {
		f.Node, err = s.resolveSeveral(ctx, f.Node)
		return f, err
	}
	if f.Node, err = s.nodeWithRole(ctx, f.Node); err != nil {
		return f, err
	}
	switch {
	case f.Peer == "" || f.Peer == chaos.Everyone:
	case f.Peer == chaos.Clients:
		if n, _ := s.node(f.Node); !n.isBroker() {
			return f, refuse(codeInvalid, "controller %s has no Kafka clients; use a broker, or another peer", f.Node)
		}
	default:
		f.Peer, err = s.nodeWithRole(ctx, f.Peer)
	}
	return f, err
}

// nodeWithRole returns the id of the node with this id or role.
func (s *supervisor) nodeWithRole(ctx context.Context, name string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, roleWait)
	defer cancel()
	id, err := chaos.Resolve(ctx, s.access, name)
	if err != nil {
		return "", explainRole(name, err)
	}
	_, err = s.node(id)
	return id, err
}

// explainRole converts an error of [chaos.Resolve].
func explainRole(name string, err error) error {
	var code *kerr.Error
	var none *client.NoControllerError
	if r, ok := client.AsRefusal(err); ok {
		return refuse(r.Code.KafkaName(), "%s: %s", name, r.Message)
	}
	switch {
	case errors.As(err, &code):
		return refuse(code.Message, "%s: %s; use the id of a node", name, strings.TrimSuffix(code.Description, "."))
	case errors.As(err, &none), errors.Is(err, context.DeadlineExceeded):
		return refuse("NOT_CONTROLLER", "%s: no controller is active, so the node with this role is unknown; use the id of a node", name)
	}
	return refuse(codeInvalid, "%s: %v", name, err)
}
