package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
)

// listPartitionReassignments returns the reassignments in progress from this broker's image. A null list in the request
// means all reassignments. An empty list means none. The response omits requested partitions that do not exist or are
// not being reassigned.
func (s *Server) listPartitionReassignments(r *request) {
	req := r.body.(*kmsg.ListPartitionReassignmentsRequest)
	r.replyBy(func() kmsg.Response { return s.buildReassignments(r, req) })
}

func (s *Server) buildReassignments(r *request, req *kmsg.ListPartitionReassignmentsRequest) *kmsg.ListPartitionReassignmentsResponse {
	im := s.backend.Metadata.Image()
	resp := response[*kmsg.ListPartitionReassignmentsResponse](r)
	resp.Topics = []kmsg.ListPartitionReassignmentsResponseTopic{}
	if req.Topics == nil {
		moving := map[image.TopicID][]int32{}
		for id := range im.Reassigning() {
			moving[id.Topic] = append(moving[id.Topic], id.Partition)
		}
		for t := range im.DefaultPool().Topics() {
			if len(moving[t.ID()]) > 0 {
				slices.Sort(moving[t.ID()])
				resp.Topics = append(resp.Topics, reassignmentsOf(t, moving[t.ID()]))
			}
		}
		return resp
	}
	for _, asked := range req.Topics {
		t, ok := im.DefaultPool().TopicByName(asked.Topic)
		if !ok {
			continue
		}
		if topic := reassignmentsOf(t, asked.Partitions); len(topic.Partitions) > 0 {
			resp.Topics = append(resp.Topics, topic)
		}
	}
	return resp
}

// reassignmentsOf returns the reassignments in progress among the given partitions of a topic.
func reassignmentsOf(t image.Topic, partitions []int32) kmsg.ListPartitionReassignmentsResponseTopic {
	out := kmsg.NewListPartitionReassignmentsResponseTopic()
	out.Topic, out.Partitions = t.Name(), []kmsg.ListPartitionReassignmentsResponseTopicPartition{}
	for _, i := range partitions {
		p, ok := t.Partition(i)
		if !ok || !p.IsReassigning() {
			continue
		}
		row := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
		row.Partition, row.Replicas = i, brokerIDs(p.Replicas)
		row.AddingReplicas, row.RemovingReplicas = brokerIDs(p.AddingReplicas), brokerIDs(p.RemovingReplicas)
		out.Partitions = append(out.Partitions, row)
	}
	return out
}

// brokerIDs converts a list of broker ids for a response. The result is never nil.
func brokerIDs(ids []image.BrokerID) []int32 {
	out := make([]int32, len(ids))
	for i, id := range ids {
		out[i] = int32(id)
	}
	return out
}
