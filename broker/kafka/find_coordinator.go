package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
)

// Types of keys in FindCoordinator requests.
const (
	keyGroup       = 0
	keyTransaction = 1
)

// findKeysMin is the first version of FindCoordinator with several keys (KIP-699).
const findKeysMin = 4

// findCoordinator returns the broker that coordinates a group or a transactional id. This is the leader of the partition
// of the internal topic to which the key belongs. If the topic does not exist yet, the broker creates it on its own
// behalf, so the client needs no right on it. Errors:
//   - INVALID_REQUEST: the type of the key is not supported.
//   - TRANSACTIONAL_ID_AUTHORIZATION_FAILED: this broker does not support transactions. Clients do not repeat the
//     request after this error.
//   - COORDINATOR_NOT_AVAILABLE: the topic could not be created yet, or the partition has no live leader with an
//     address for the client's listener.
func (s *Server) findCoordinator(r *request) {
	req := r.body.(*kmsg.FindCoordinatorRequest)
	topic := image.ConsumerOffsetsTopic
	switch {
	case req.CoordinatorType == keyTransaction && s.backend.Transactions == nil:
		r.reply(findResponse(req, func(string) (node, *kerr.Error) { return node{}, kerr.TransactionalIDAuthorizationFailed }))
		return
	case req.CoordinatorType == keyTransaction:
		topic = image.TransactionStateTopic
	case req.CoordinatorType != keyGroup:
		r.reply(findResponse(req, func(string) (node, *kerr.Error) { return node{}, kerr.InvalidRequest }))
		return
	}
	noKeys := req.Version >= findKeysMin && len(req.CoordinatorKeys) == 0 // such a request needs no rights, so it creates nothing
	if _, ok := s.backend.Metadata.Image().TopicByName(topic); ok || noKeys {
		r.reply(findResponse(req, s.coordinatorIn(topic, r.listener)))
		return
	}
	s.forward(r, autoCreateWaitMillis, func(ctx context.Context) {
		self := security.Caller{Node: security.Node{ID: int32(s.backend.Metadata.BrokerID()), Broker: true}}
		s.autoCreate(ctx, self, []string{topic})
		r.reply(findResponse(req, s.coordinatorIn(topic, r.listener)))
	})
}

// coordinatorIn returns a function that finds the coordinator for a key. The topic contains the state of the keys. The
// address of the coordinator is the one for this listener.
func (s *Server) coordinatorIn(topic, listener string) func(key string) (node, *kerr.Error) {
	im := s.backend.Metadata.Image()
	t, exists := im.TopicByName(topic)
	return func(key string) (node, *kerr.Error) {
		if !exists {
			return node{}, kerr.CoordinatorNotAvailable
		}
		p, _ := t.Partition(coordinator.PartitionOf(key, t.Len()))
		b, ok := im.Broker(p.Leader)
		if !ok || b.Fenced {
			return node{}, kerr.CoordinatorNotAvailable
		}
		n, ok := nodeOf(b, listener)
		if !ok {
			return node{}, kerr.CoordinatorNotAvailable
		}
		return n, nil
	}
}

// findResponse returns the response with the result of find for each key. Before version 4, a request has only one key.
func findResponse(req *kmsg.FindCoordinatorRequest, find func(key string) (node, *kerr.Error)) *kmsg.FindCoordinatorResponse {
	resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
	keys := req.CoordinatorKeys
	if req.Version < findKeysMin {
		keys = []string{req.CoordinatorKey}
	}
	seen := make(map[string]bool, len(keys))
	for _, key := range keys {
		if seen[key] {
			continue
		}
		seen[key] = true
		c := kmsg.NewFindCoordinatorResponseCoordinator()
		c.Key, c.NodeID, c.Port = key, int32(image.NoBroker), -1
		n, err := find(key)
		if err == nil {
			c.NodeID, c.Host, c.Port = int32(n.id), n.host, n.port
		} else {
			c.ErrorCode = err.Code
		}
		resp.Coordinators = append(resp.Coordinators, c)
		resp.ErrorCode, resp.NodeID, resp.Host, resp.Port = c.ErrorCode, c.NodeID, c.Host, c.Port
	}
	return resp
}
