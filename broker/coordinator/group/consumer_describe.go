package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/assignor"
)

// describeConsumerGroups returns the state of groups with the consumer protocol. For all other groups it returns
// GROUP_ID_NOT_FOUND, after which clients send a DescribeGroups request.
func (s *State) describeConsumerGroups(req *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
	for _, id := range req.Groups {
		out := kmsg.NewConsumerGroupDescribeResponseGroup()
		out.Group = id
		if g := s.consumerGroup(id); g != nil {
			out.State, out.Epoch, out.AssignmentEpoch, out.AssignorName = g.state(s), g.epoch, g.assignmentEpoch, s.preferredAssignor(id)
			for m := range s.consumersOf(id) {
				out.Members = append(out.Members, s.describeConsumer(m))
			}
		} else {
			out.State, out.ErrorCode = "Dead", kerr.GroupIDNotFound.Code
			out.ErrorMessage = kmsg.StringPtr("group " + id + " does not exist, or does not use the consumer protocol")
		}
		resp.Groups = append(resp.Groups, out)
	}
	return resp
}

func (s *State) describeConsumer(m *consumerMember) kmsg.ConsumerGroupDescribeResponseGroupMember {
	out := kmsg.NewConsumerGroupDescribeResponseGroupMember()
	out.MemberID, out.InstanceID, out.RackID, out.ClientID, out.ClientHost = m.id, m.instanceID, m.rackID, m.clientID, m.clientHost
	out.MemberEpoch, out.SubscribedTopics, out.SubscribedTopicRegex = m.current.epoch, m.topics, m.regex
	out.Assignment, out.TargetAssignment = s.describeAssignment(m.current.assigned), s.describeAssignment(m.target)
	if out.MemberType = 1; m.classic != nil {
		out.MemberType = 0
	}
	return out
}

// describeAssignment returns the partitions of the topics that still exist.
func (s *State) describeAssignment(p assignor.Partitions) kmsg.Assignment {
	var out kmsg.Assignment
	if s.metadata == nil {
		return out
	}
	for _, t := range byTopic(p, nil) {
		if topic, ok := s.metadata.TopicByID(t.topic); ok {
			out.TopicPartitions = append(out.TopicPartitions, kmsg.AssignmentTopicPartition{
				TopicID: t.topic, Topic: topic.Name(), Partitions: t.partitions,
			})
		}
	}
	return out
}
