package kafka

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/acl"
)

const metadataTopicIDMin = 12 // KIP-516

// metadata returns the live brokers and the requested topics from this broker's image. A null list in the request means
// all topics, and in version 0 an empty list too.
//
// Errors for a topic:
//   - INVALID_TOPIC_EXCEPTION: the name is invalid.
//   - UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID: there is no topic with this name or id.
//   - INVALID_REQUEST: the request names topics by id in a version below 12.
//
// An unknown topic is created if auto.create.topics.enable is set, the request allows it, and Kafka does not reserve
// the name. If the topic does not exist after a short wait, the error is LEADER_NOT_AVAILABLE, or the controller's
// error.
//
// Errors for a partition:
//   - LEADER_NOT_AVAILABLE: the partition has no live leader.
//   - LISTENER_NOT_FOUND, from version 6 on: the leader has no address for this listener.
//
// Replicas on brokers that are not in the response are listed as offline.
func (s *Server) metadata(r *request) {
	req := r.body.(*kmsg.MetadataRequest)
	if names := s.toCreate(r, req); len(names) > 0 {
		s.forward(r, autoCreateWaitMillis, func(ctx context.Context) {
			errs := s.autoCreate(ctx, r.caller, names)
			for name := range errs {
				r.countMutations(partitionCount(s.backend.Metadata.Image(), name))
			}
			r.replyBy(func() kmsg.Response { return s.buildMetadata(r, req, errs) })
		})
		return
	}
	// The response is built when it can be sent, so that a connection has at most one large response in memory.
	r.replyBy(func() kmsg.Response { return s.buildMetadata(r, req, nil) })
}

// buildMetadata builds the response. missing contains errors for topics that do not exist, by name.
func (s *Server) buildMetadata(r *request, req *kmsg.MetadataRequest, missing map[string]*kerr.Error) *kmsg.MetadataResponse {
	im := s.backend.Metadata.Image()
	resp := response[*kmsg.MetadataResponse](r)
	nodes := nodesOf(im, r.listener, false)
	resp.Brokers = make([]kmsg.MetadataResponseBroker, 0, len(nodes))
	for _, n := range nodes {
		b := kmsg.NewMetadataResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack = int32(n.id), n.host, n.port, n.rack
		resp.Brokers = append(resp.Brokers, b)
	}
	clusterID := s.backend.Metadata.ClusterID()
	resp.ClusterID = &clusterID
	resp.ControllerID = s.controllerOf(nodes)
	if req.IncludeClusterAuthorizedOperations {
		resp.AuthorizedOperations = r.guard.clusterOperations()
	}

	b := &metadataBuilder{guard: &r.guard, im: im, version: r.version, operations: req.IncludeTopicAuthorizedOperations,
		missing: missing, live: map[image.BrokerID]bool{}, slab: make([]int32, 0, 64)}
	for _, n := range nodes {
		b.live[n.id] = true
	}
	resp.Topics = []kmsg.MetadataResponseTopic{}
	if req.Topics == nil || r.version == 0 && len(req.Topics) == 0 && r.guard.refused == nil {
		for t := range r.guard.visibleTopics(im) {
			resp.Topics = append(resp.Topics, b.topic(t))
		}
		return resp
	}
	byID := slices.ContainsFunc(req.Topics, isByID)
	seen := make(map[metadataKey]bool, len(req.Topics))
	for _, t := range req.Topics {
		key := metadataKey{id: t.TopicID}
		if !isByID(t) {
			key.name = *t.Topic
		}
		if seen[key] {
			continue
		}
		seen[key] = true
		if byID && r.version < metadataTopicIDMin {
			resp.Topics = append(resp.Topics, b.failed(t.Topic, t.TopicID, kerr.InvalidRequest))
			continue
		}
		resp.Topics = append(resp.Topics, b.named(t))
	}
	return resp
}

// isByID reports whether a request names a topic by its id. If the request has an id and a name, the id is used, as in
// Kafka.
func isByID(t kmsg.MetadataRequestTopic) bool { return t.TopicID != [16]byte{} || t.Topic == nil }

// metadataKey identifies a topic in a request, so that a repeated topic is answered once.
type metadataKey struct {
	name string
	id   image.TopicID
}

// metadataBuilder builds the topics of one Metadata response from one image.
type metadataBuilder struct {
	guard      *guard
	im         *image.Image
	version    int16
	operations bool
	missing    map[string]*kerr.Error
	live       map[image.BrokerID]bool // brokers in the response
	slab       []int32                 // memory for the lists of the partitions
}

func (b *metadataBuilder) failed(name *string, id image.TopicID, ke *kerr.Error) kmsg.MetadataResponseTopic {
	t := kmsg.NewMetadataResponseTopic()
	t.Topic, t.TopicID, t.ErrorCode = name, id, ke.Code
	if name == nil && b.version < metadataTopicIDMin {
		t.Topic = new(string)
	}
	t.Partitions = []kmsg.MetadataResponseTopicPartition{}
	return t
}

// named returns the result for one topic in the request.
func (b *metadataBuilder) named(t kmsg.MetadataRequestTopic) kmsg.MetadataResponseTopic {
	if isByID(t) {
		topic, err := findTopic(b.im, true, "", t.TopicID)
		if err != nil {
			return b.failed(nil, t.TopicID, kerr.UnknownTopicID)
		}
		return b.topic(topic)
	}
	topic, err := findTopic(b.im, false, *t.Topic, image.TopicID{})
	switch {
	case err == nil:
		return b.topic(topic)
	case !validTopicName(*t.Topic):
		return b.failed(t.Topic, image.TopicID{}, kerr.InvalidTopicException)
	case b.missing[*t.Topic] != nil:
		return b.failed(t.Topic, image.TopicID{}, b.missing[*t.Topic])
	default:
		return b.failed(t.Topic, image.TopicID{}, kerr.UnknownTopicOrPartition)
	}
}

func (b *metadataBuilder) topic(t image.Topic) kmsg.MetadataResponseTopic {
	name := t.Name()
	out := kmsg.NewMetadataResponseTopic()
	out.Topic, out.TopicID, out.IsInternal = &name, t.ID(), image.IsInternalTopic(name)
	if b.operations {
		out.AuthorizedOperations = b.guard.Operations(acl.Topic, name)
	}
	out.Partitions = make([]kmsg.MetadataResponseTopicPartition, 0, t.Len())
	for i, p := range t.Partitions() {
		out.Partitions = append(out.Partitions, b.partition(i, p))
	}
	return out
}

func (b *metadataBuilder) partition(index int32, p image.Partition) kmsg.MetadataResponseTopicPartition {
	out := kmsg.NewMetadataResponseTopicPartition()
	out.Partition, out.Leader, out.LeaderEpoch = index, int32(p.Leader), int32(p.LeaderEpoch)
	out.Replicas, out.ISR, out.OfflineReplicas = b.ints(p.Replicas, false), b.ints(p.ISR, false), b.ints(p.Replicas, true)
	if !b.live[p.Leader] {
		out.Leader = int32(image.NoBroker)
		out.ErrorCode = kerr.LeaderNotAvailable.Code
		if leader, ok := b.im.Broker(p.Leader); ok && !leader.Fenced && b.version >= 6 {
			out.ErrorCode = kerr.ListenerNotFound.Code
		}
	}
	if b.version == 0 && len(out.OfflineReplicas) > 0 {
		// Version 0 has no list of offline replicas, and its clients look up every replica among the brokers.
		out.Replicas = slices.DeleteFunc(out.Replicas, func(id int32) bool { return !b.live[image.BrokerID(id)] })
		out.ISR = slices.DeleteFunc(out.ISR, func(id int32) bool { return !b.live[image.BrokerID(id)] })
		if out.ErrorCode == 0 {
			out.ErrorCode = kerr.ReplicaNotAvailable.Code
		}
	}
	return out
}

// ints converts broker ids for the response. If offlineOnly is true, it returns only the ids of offline brokers: those
// that are missing in the response's list of brokers.
func (b *metadataBuilder) ints(ids []image.BrokerID, offlineOnly bool) []int32 {
	start := len(b.slab)
	for _, id := range ids {
		if !offlineOnly || !b.live[id] {
			b.slab = append(b.slab, int32(id))
		}
	}
	return b.slab[start:len(b.slab):len(b.slab)]
}

// topicNameMax is the maximum length of a topic name.
const topicNameMax = 249

// validTopicName reports whether Kafka allows a topic name (Topic.validate).
func validTopicName(name string) bool {
	if name == "" || name == "." || name == ".." || len(name) > topicNameMax {
		return false
	}
	for _, c := range []byte(name) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '.', c == '_', c == '-':
		default:
			return false
		}
	}
	return true
}
