package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// createPartitions forwards new partitions to the active controller, which checks each topic. This broker itself
// returns these errors:
//   - INVALID_REQUEST: the request contains the topic twice.
//   - REQUEST_TIMED_OUT: it is unknown whether the partitions were created.
//
// The count in the request is the new total number of partitions. Assignments are optional and apply to the new
// partitions only. The response is sent when the brokers have applied the change (see settle).
func (s *Server) createPartitions(r *request) {
	req := r.body.(*kmsg.CreatePartitionsRequest)
	s.forward(r, req.TimeoutMillis, func(ctx context.Context) {
		r.reply(s.createPartitionsVia(ctx, r, req))
	})
}

func (s *Server) createPartitionsVia(ctx context.Context, r *request, req *kmsg.CreatePartitionsRequest) *kmsg.CreatePartitionsResponse {
	count := map[string]int{}
	for _, t := range req.Topics {
		count[t.Topic]++
	}
	ask := &controllerpb.CreatePartitionsRequest{DefaultPoolOnly: true, ValidateOnly: req.ValidateOnly, RequestId: newRequestID(s.backend.Metadata.BrokerID())}
	for i := range req.Topics {
		if t := &req.Topics[i]; count[t.Topic] == 1 {
			ask.Topics = append(ask.Topics, growable(t))
		}
	}
	results := map[string]*controllerpb.CreatePartitionsTopicResult{}
	var failure error
	if len(ask.Topics) > 0 {
		before := s.backend.Metadata.Image()
		answer, err := s.backend.Admin.CreatePartitions(ctx, r.caller, ask)
		for _, t := range answer.GetTopics() {
			results[t.GetName()] = t
		}
		for _, t := range ask.Topics {
			if res := results[t.Name]; res != nil && res.GetError().GetCode() == 0 && !req.ValidateOnly {
				r.countMutations(max(int(t.Count)-partitionCount(before, t.Name), 0))
			}
		}
		failure = s.awaitChange(ctx, answer, err, req.ValidateOnly, anyDone(answer.GetTopics()))
	}
	resp := response[*kmsg.CreatePartitionsResponse](r)
	resp.Topics = make([]kmsg.CreatePartitionsResponseTopic, 0, len(req.Topics))
	for _, t := range req.Topics {
		if count[t.Topic] == 0 {
			continue // answered at its first occurrence
		}
		out := kmsg.NewCreatePartitionsResponseTopic()
		out.Topic = t.Topic
		var err error
		switch res := results[t.Topic]; {
		case count[t.Topic] > 1:
			err = refused(kerr.InvalidRequest.Code, "the request has the topic twice: list it once")
			count[t.Topic] = 0
		case res.GetError() != nil:
			err = itemError(res.GetError())
		case failure != nil:
			err = failure
		case res == nil:
			err = forwardError(errNoAnswer)
		}
		out.ErrorCode, out.ErrorMessage = codeOf(err), messageOf(err)
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func growable(t *kmsg.CreatePartitionsRequestTopic) *controllerpb.CreatePartitionsTopic {
	out := &controllerpb.CreatePartitionsTopic{Name: t.Topic, Count: t.Count}
	for _, a := range t.Assignment {
		out.Assignments = append(out.Assignments, &metadatapb.BrokerIds{Ids: a.Replicas})
	}
	return out
}

// errNoAnswer is returned for an item that is missing in the controller's response.
var errNoAnswer = errors.New("the controller did not answer for this item")
