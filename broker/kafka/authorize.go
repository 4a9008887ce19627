package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// authorized returns a handler that checks the client's rights and then calls handle. newTable applies it to every API.
//
// The table of rights in package security specifies the required operations, and this file finds the resources in each
// request. Refused items are removed from the request, so handle never receives them. [guard.finish] adds their errors
// to the response, and removes what the client may not see.
func authorized(handle handler) handler {
	return func(s *Server, r *request) {
		r.guard = newGuard(s, r, s.backend.Metadata.Image())
		if s.cfg.Authorizer == nil || r.guard.whole(r.guard.Admit()) && r.guard.checkItems() {
			handle(s, r)
		}
	}
}

// guard authorizes one request. Its methods that return a bool report whether the handler must run. If they return
// false, they have answered the request.
type guard struct {
	*security.Access
	s  *Server
	r  *request
	im *image.Image // the metadata when the request arrived
	// refused is the response for the items that were removed from the request, or nil.
	refused kmsg.Response
	// answered is set if the guard has answered in place of the handler.
	answered bool
}

func newGuard(s *Server, r *request, im *image.Image) guard {
	return guard{Access: s.cfg.Authorizer.Access(im, r.caller, r.entry.name), s: s, r: r, im: im}
}

// checkItems authorizes the resources in a request. It continues with checkGroups and checkTransactions.
func (g *guard) checkItems() bool {
	switch req := g.r.body.(type) {
	case *kmsg.ProduceRequest:
		if req.TransactionID != nil && hasTransactionalBatch(req) && !g.whole(g.transaction(*req.TransactionID)) {
			return false // without a transactional id, the handler refuses such batches
		}
		return each(g, &req.Topics, func(t kmsg.ProduceRequestTopic) error { return g.topicOrID(t.Topic, t.TopicID) })
	case *kmsg.FetchRequest: // the handler encodes the refusals
		remove(g, &req.Topics, func(t kmsg.FetchRequestTopic) error { return g.topicOrID(t.Topic, t.TopicID) })
		return true
	case *kmsg.MetadataRequest: // every client receives the brokers
		remove(g, &req.Topics, g.metadataTopic)
		return true
	case *kmsg.ListOffsetsRequest:
		return each(g, &req.Topics, func(t kmsg.ListOffsetsRequestTopic) error { return g.topic(t.Topic) })
	case *kmsg.OffsetForLeaderEpochRequest:
		return each(g, &req.Topics, func(t kmsg.OffsetForLeaderEpochRequestTopic) error { return g.topic(t.Topic) })
	case *kmsg.DeleteRecordsRequest:
		return each(g, &req.Topics, func(t kmsg.DeleteRecordsRequestTopic) error { return g.topic(t.Topic) })
	case *kmsg.DescribeProducersRequest:
		return each(g, &req.Topics, func(t kmsg.DescribeProducersRequestTopic) error { return g.topic(t.Topic) })
	case *kmsg.DescribeTopicPartitionsRequest:
		return each(g, &req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) error { return g.topic(t.Topic) })
	case *kmsg.CreateTopicsRequest:
		return each(g, &req.Topics, func(t kmsg.CreateTopicsRequestTopic) error { return g.topic(t.Topic) })
	case *kmsg.CreatePartitionsRequest:
		return each(g, &req.Topics, func(t kmsg.CreatePartitionsRequestTopic) error { return g.topic(t.Topic) })
	case *kmsg.DeleteTopicsRequest:
		return each(g, topicsToDelete(req), g.deletedTopic)
	case *kmsg.DescribeConfigsRequest:
		return each(g, &req.Resources, func(c kmsg.DescribeConfigsRequestResource) error { return g.config(c.ResourceType, c.ResourceName) })
	case *kmsg.AlterConfigsRequest:
		return each(g, &req.Resources, func(c kmsg.AlterConfigsRequestResource) error { return g.config(c.ResourceType, c.ResourceName) })
	case *kmsg.IncrementalAlterConfigsRequest:
		return each(g, &req.Resources, func(c kmsg.IncrementalAlterConfigsRequestResource) error {
			return g.config(c.ResourceType, c.ResourceName)
		})
	}
	return g.checkGroups()
}

func (g *guard) checkGroups() bool {
	switch req := g.r.body.(type) {
	case *kmsg.FindCoordinatorRequest:
		check := g.group
		if req.CoordinatorType == keyTransaction {
			check = g.transaction
		}
		if req.Version < findKeysMin {
			return g.whole(check(req.CoordinatorKey))
		}
		return each(g, &req.CoordinatorKeys, check)
	case *kmsg.JoinGroupRequest:
		return g.whole(g.group(req.Group))
	case *kmsg.SyncGroupRequest:
		return g.whole(g.group(req.Group))
	case *kmsg.HeartbeatRequest:
		return g.whole(g.group(req.Group))
	case *kmsg.LeaveGroupRequest:
		return g.whole(g.group(req.Group))
	case *kmsg.ConsumerGroupHeartbeatRequest: // for regular expressions, see Server.mayDescribe
		return g.whole(g.group(req.Group)) && g.whole(g.topics(req.SubscribedTopicNames))
	case *kmsg.OffsetCommitRequest:
		return g.whole(g.group(req.Group)) &&
			each(g, &req.Topics, func(t kmsg.OffsetCommitRequestTopic) error { return g.topicOrID(t.Topic, t.TopicID) })
	case *kmsg.OffsetDeleteRequest:
		return g.whole(g.group(req.Group)) && each(g, &req.Topics, func(t kmsg.OffsetDeleteRequestTopic) error { return g.topic(t.Topic) })
	case *kmsg.OffsetFetchRequest: // filter checks the topics
		if req.Version < offsetFetchGroupsMin {
			return g.whole(g.group(req.Group))
		}
		return each(g, &req.Groups, func(group kmsg.OffsetFetchRequestGroup) error { return g.group(group.Group) })
	case *kmsg.DescribeGroupsRequest:
		return each(g, &req.Groups, g.group)
	case *kmsg.ConsumerGroupDescribeRequest: // filter checks the topics
		return each(g, &req.Groups, g.group)
	case *kmsg.DeleteGroupsRequest:
		return each(g, &req.Groups, g.group)
	case *kmsg.ListGroupsRequest: // filter checks the groups
		return true
	}
	return g.checkTransactions()
}

func (g *guard) checkTransactions() bool {
	switch req := g.r.body.(type) {
	case *kmsg.InitProducerIDRequest:
		if req.TransactionalID != nil {
			return g.whole(g.transaction(*req.TransactionalID))
		}
		return g.CheckAny(acl.Topic) || g.whole(kerr.ClusterAuthorizationFailed)
	case *kmsg.AddPartitionsToTxnRequest: // adds all partitions or none
		return g.whole(g.transaction(req.TransactionalID)) &&
			each(g, &req.Topics, func(t kmsg.AddPartitionsToTxnRequestTopic) error { return g.topic(t.Topic) }) &&
			(g.refused == nil || g.whole(kerr.OperationNotAttempted))
	case *kmsg.AddOffsetsToTxnRequest:
		return g.whole(g.transaction(req.TransactionalID)) && g.whole(g.group(req.Group))
	case *kmsg.TxnOffsetCommitRequest:
		return g.whole(g.transaction(req.TransactionalID)) && g.whole(g.group(req.Group)) &&
			each(g, &req.Topics, func(t kmsg.TxnOffsetCommitRequestTopic) error { return g.topicOrID(t.Topic, t.TopicID) })
	case *kmsg.EndTxnRequest:
		return g.whole(g.transaction(req.TransactionalID))
	case *kmsg.DescribeTransactionsRequest: // filter checks the topics
		return each(g, &req.TransactionalIDs, g.transaction)
	case *kmsg.ListTransactionsRequest: // filter checks the transactional ids
		return true
	}
	// An API without a case is served only if its row requires no rights on single resources.
	return !g.PerItem() || g.whole(kerr.ClusterAuthorizationFailed)
}

func (g *guard) topic(name string) error     { return g.Check(acl.Topic, name) }
func (g *guard) group(id string) error       { return g.Check(acl.Group, id) }
func (g *guard) transaction(id string) error { return g.Check(acl.TransactionalID, id) }

func (g *guard) config(kind kmsg.ConfigResourceType, name string) error {
	return g.Check(security.ConfigResource(metadatapb.ResourceType(kind), name))
}

// topics returns the first refusal.
func (g *guard) topics(names []string) error {
	for _, name := range names {
		if err := g.topic(name); err != nil {
			return err
		}
	}
	return nil
}

// topicOrID checks a topic by its id, or by its name if the id is zero. It also refuses an unknown id, because the
// handler could find the topic in newer metadata.
func (g *guard) topicOrID(name string, id image.TopicID) error {
	if id.IsZero() {
		return g.topic(name)
	}
	if t, ok := g.im.DefaultPool().TopicByID(id); ok {
		return g.topic(t.Name())
	}
	return kerr.UnknownTopicID
}

// metadataTopic checks a topic of a Metadata request, including the right to create it if the request would do so.
func (g *guard) metadataTopic(t kmsg.MetadataRequestTopic) error {
	switch {
	case isByID(t) && g.r.version < metadataTopicIDMin:
		return nil // the handler returns INVALID_REQUEST
	case isByID(t):
		return g.topicOrID("", t.TopicID)
	}
	if err := g.topic(*t.Topic); err != nil || !isCreatable(g.im, t) || !g.s.autoCreates(g.r) {
		return err
	}
	return g.s.cfg.Authorizer.Access(g.im, g.r.caller, kmsg.CreateTopics.Name()).Check(acl.Topic, *t.Topic)
}

// deletedTopic checks a topic of a DeleteTopics request. Only a client that may describe a name receives another error
// if the topic does not exist.
func (g *guard) deletedTopic(t kmsg.DeleteTopicsRequestTopic) error {
	if t.Topic == nil {
		return g.topicOrID("", t.TopicID)
	}
	err := g.topic(*t.Topic) // the handler rejects a name together with an id
	if _, exists := g.im.DefaultPool().TopicByName(*t.Topic); err != nil && !exists && g.Allows(acl.Describe, acl.Topic, *t.Topic) {
		return kerr.UnknownTopicOrPartition
	}
	return err
}

func hasTransactionalBatch(req *kmsg.ProduceRequest) bool {
	return slices.ContainsFunc(req.Topics, func(t kmsg.ProduceRequestTopic) bool {
		return slices.ContainsFunc(t.Partitions, func(p kmsg.ProduceRequestTopicPartition) bool { return isTransactional(p.Records) })
	})
}

// mayDescribe returns the function with which a group coordinator omits topics when it resolves regular expressions for
// a client. It returns nil if no ACLs are enforced.
func (s *Server) mayDescribe(c security.Caller) func(*image.Image, string) bool {
	if s.cfg.Authorizer == nil {
		return nil
	}
	return func(im *image.Image, topic string) bool {
		return s.cfg.Authorizer.Decide(im, c, acl.Action{Operation: acl.Describe, Type: acl.Topic, Name: topic}).Allowed
	}
}
