package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Election types in an ElectLeaders request (KIP-460).
const (
	preferredElection = 0
	uncleanElection   = 1
)

// electLeaders forwards elections to the active controller, which checks each partition. Errors for the whole request:
//   - INVALID_REQUEST: the election type is neither preferred (0) nor unclean (1).
//   - REQUEST_TIMED_OUT: it is unknown whether the leaders were elected.
//
// Each partition in the response also has this error. Version 0 has no election type and means preferred. A null list
// in the request means all partitions. The response then omits partitions that need no election. It is sent when the
// brokers have applied the change (see settle).
func (s *Server) electLeaders(r *request) {
	req := r.body.(*kmsg.ElectLeadersRequest)
	ask := &controllerpb.ElectLeadersRequest{
		DefaultPoolOnly: true, Type: controllerpb.ElectionType_ELECTION_TYPE_PREFERRED, AllPartitions: req.Topics == nil,
		RequestId: newRequestID(s.backend.Metadata.BrokerID()),
	}
	if r.version >= 1 {
		ask.Type = electionOf(req.ElectionType)
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			ask.Partitions = append(ask.Partitions, &controllerpb.ElectablePartition{Topic: t.Topic, Partition: p})
		}
	}
	s.forward(r, req.TimeoutMillis, func(ctx context.Context) {
		r.reply(s.electLeadersVia(ctx, r, ask))
	})
}

func electionOf(kind int8) controllerpb.ElectionType {
	switch kind {
	case preferredElection:
		return controllerpb.ElectionType_ELECTION_TYPE_PREFERRED
	case uncleanElection:
		return controllerpb.ElectionType_ELECTION_TYPE_UNCLEAN
	}
	return controllerpb.ElectionType_ELECTION_TYPE_UNSPECIFIED
}

func (s *Server) electLeadersVia(ctx context.Context, r *request, ask *controllerpb.ElectLeadersRequest) *kmsg.ElectLeadersResponse {
	resp := response[*kmsg.ElectLeadersResponse](r)
	resp.Topics = []kmsg.ElectLeadersResponseTopic{}
	var answer *controllerpb.ElectLeadersResponse
	var failure error
	if ask.AllPartitions || len(ask.Partitions) > 0 {
		var err error
		answer, err = s.backend.Admin.ElectLeaders(ctx, r.caller, ask)
		failure = s.awaitChange(ctx, answer, err, false, anyDone(answer.GetResults()))
	}
	resp.ErrorCode = codeOf(failure)
	rows := ask.Partitions
	if ask.AllPartitions {
		for _, res := range answer.GetResults() {
			rows = append(rows, &controllerpb.ElectablePartition{Topic: res.GetTopic(), Partition: res.GetPartition()})
		}
	}
	at := map[string]int{}
	for i, row := range rows {
		err := itemResult(i, answer.GetResults(), failure)
		place, ok := at[row.GetTopic()]
		if !ok {
			place = len(resp.Topics)
			at[row.GetTopic()] = place
			topic := kmsg.NewElectLeadersResponseTopic()
			topic.Topic, topic.Partitions = row.GetTopic(), []kmsg.ElectLeadersResponseTopicPartition{}
			resp.Topics = append(resp.Topics, topic)
		}
		out := kmsg.NewElectLeadersResponseTopicPartition()
		out.Partition, out.ErrorCode, out.ErrorMessage = row.GetPartition(), codeOf(err), messageOf(err)
		resp.Topics[place].Partitions = append(resp.Topics[place].Partitions, out)
	}
	return resp
}
