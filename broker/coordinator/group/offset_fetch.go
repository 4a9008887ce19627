package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// offsetFetch returns committed offsets. A partition without a committed offset has the offset -1 and no error, also if
// the group, the topic or the partition does not exist. If the request requires stable offsets, a partition with an
// offset in an open transaction has the error UNSTABLE_OFFSET_COMMIT.
func (s *State) offsetFetch(req *kmsg.OffsetFetchRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.OffsetFetchResponse)
	if req.Version >= 8 {
		for _, g := range req.Groups {
			resp.Groups = append(resp.Groups, s.fetchGroup(&g, req))
		}
		return resp
	}
	g := kmsg.NewOffsetFetchRequestGroup()
	g.Group = req.Group
	if req.Topics != nil {
		g.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for _, t := range req.Topics {
		topic := kmsg.NewOffsetFetchRequestGroupTopic()
		topic.Topic, topic.Partitions = t.Topic, t.Partitions
		g.Topics = append(g.Topics, topic)
	}
	for _, t := range s.fetchGroup(&g, req).Topics {
		topic := kmsg.NewOffsetFetchResponseTopic()
		topic.Topic = t.Topic
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

// fetchGroup returns the offsets of one group: those for the requested partitions, or all if g.Topics is nil. A repeated
// partition is answered once, because its metadata can be 1,000 times larger than its number in the request.
func (s *State) fetchGroup(g *kmsg.OffsetFetchRequestGroup, req *kmsg.OffsetFetchRequest) kmsg.OffsetFetchResponseGroup {
	resp := kmsg.NewOffsetFetchResponseGroup()
	resp.Group = g.Group
	if err := s.checkFetch(g); err != nil {
		resp.ErrorCode = err.Code
		return resp
	}
	if g.Topics == nil {
		for o := range s.offsetsOf(g.Group) {
			if !s.isCurrent(o) {
				continue
			}
			if n := len(resp.Topics); n == 0 || resp.Topics[n-1].Topic != o.topic {
				t, _ := s.topic(o.topic, o.topicID, false)
				topic := kmsg.NewOffsetFetchResponseGroupTopic()
				topic.Topic, topic.TopicID = o.topic, t.id
				resp.Topics = append(resp.Topics, topic)
			}
			t := &resp.Topics[len(resp.Topics)-1]
			t.Partitions = append(t.Partitions, s.fetchOffset(o.offsetKey, req.RequireStable))
		}
		return resp
	}
	seen := map[offsetKey]bool{}
	for _, t := range g.Topics {
		found, err := s.topic(t.Topic, t.TopicID, req.Version >= 10)
		topic := kmsg.NewOffsetFetchResponseGroupTopic()
		topic.Topic, topic.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			key := offsetKey{g.Group, found.name, p}
			if seen[key] {
				continue
			}
			part := s.fetchOffset(key, req.RequireStable)
			seen[key] = found.name != ""
			if err == kerr.UnknownTopicID {
				part.ErrorCode = err.Code
			}
			topic.Partitions = append(topic.Partitions, part)
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp
}

func (s *State) fetchOffset(k offsetKey, stable bool) kmsg.OffsetFetchResponseGroupTopicPartition {
	p := kmsg.NewOffsetFetchResponseGroupTopicPartition()
	p.Partition, p.Offset, p.LeaderEpoch, p.Metadata = k.partition, -1, -1, kmsg.StringPtr("")
	if stable && s.isPending(k) {
		p.ErrorCode = kerr.UnstableOffsetCommit.Code
	} else if o, ok := s.offsets.Get(&offset{offsetKey: k}); ok && s.isCurrent(o) {
		p.Offset, p.LeaderEpoch, p.Metadata = o.offset, o.leaderEpoch, kmsg.StringPtr(o.metadata)
	}
	return p
}
