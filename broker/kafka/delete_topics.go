package kafka

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const deleteTopicIDMin = 6 // KIP-516

// deleteTopics forwards deletions to the active controller, which checks each topic. Errors for a topic:
//   - INVALID_REQUEST: the request contains the topic twice, or not exactly one of name and id.
//   - UNKNOWN_TOPIC_ID, UNKNOWN_TOPIC_OR_PARTITION: there is no topic with this id or name.
//   - REQUEST_TIMED_OUT: it is unknown whether the topic was deleted.
//
// The response is sent when the brokers have applied the change (see settle). It does not wait until the data is
// removed from the disks.
func (s *Server) deleteTopics(r *request) {
	req := r.body.(*kmsg.DeleteTopicsRequest)
	s.forward(r, req.TimeoutMillis, func(ctx context.Context) {
		r.reply(s.deleteTopicsVia(ctx, r, req))
	})
}

// deleteRow is one topic of a DeleteTopics request. It has either a name or an id.
type deleteRow struct {
	name *string
	id   image.TopicID
}

type deleteKey struct {
	name string
	id   image.TopicID
}

func (d deleteRow) key() deleteKey {
	k := deleteKey{id: d.id}
	if d.name != nil {
		k.name = *d.name
	}
	return k
}

// topicsToDelete returns the list of topics in a request. It first moves the names of older versions to this list.
func topicsToDelete(req *kmsg.DeleteTopicsRequest) *[]kmsg.DeleteTopicsRequestTopic {
	for _, name := range req.TopicNames {
		req.Topics = append(req.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	req.TopicNames = nil
	return &req.Topics
}

func deleteRows(req *kmsg.DeleteTopicsRequest) []deleteRow {
	var rows []deleteRow
	for _, t := range *topicsToDelete(req) {
		rows = append(rows, deleteRow{name: t.Topic, id: t.TopicID})
	}
	return rows
}

func (s *Server) deleteTopicsVia(ctx context.Context, r *request, req *kmsg.DeleteTopicsRequest) *kmsg.DeleteTopicsResponse {
	rows := deleteRows(req)
	errs := make([]error, len(rows))
	place := map[deleteKey]int{}
	ask := &controllerpb.DeleteTopicsRequest{DefaultPoolOnly: true, RequestId: newRequestID(s.backend.Metadata.BrokerID())}
	for i, row := range rows {
		first, twice := place[row.key()]
		switch {
		case (row.name != nil) == !row.id.IsZero():
			errs[i] = refused(kerr.InvalidRequest.Code, "give either the name or the id of the topic")
		case twice:
			errs[i] = refused(kerr.InvalidRequest.Code, "the request has the topic twice: list it once")
			errs[first] = errs[i]
		default:
			place[row.key()] = i
		}
	}
	for i, row := range rows {
		if errs[i] != nil {
			continue
		}
		t := &controllerpb.DeletableTopic{Name: row.name}
		if row.name == nil {
			t.TopicId = row.id.Bytes()
		}
		ask.Topics = append(ask.Topics, t)
	}
	results := s.askDelete(ctx, r, ask)

	resp := response[*kmsg.DeleteTopicsResponse](r)
	resp.Topics = make([]kmsg.DeleteTopicsResponseTopic, 0, len(rows))
	for i, row := range rows {
		out := kmsg.NewDeleteTopicsResponseTopic()
		out.Topic, out.TopicID = row.name, row.id
		if errs[i] == nil {
			res := results[row.key()]
			errs[i] = res.err
			if out.Topic == nil {
				out.Topic = res.name
			}
			if out.TopicID == (image.TopicID{}) {
				out.TopicID = res.id
			}
		}
		if out.Topic == nil && r.version < deleteTopicIDMin {
			out.Topic = new(string)
		}
		out.ErrorCode, out.ErrorMessage = codeOf(errs[i]), messageOf(errs[i])
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// deleteResult is the result for one topic of a DeleteTopics request.
type deleteResult struct {
	name *string
	id   image.TopicID
	err  error
}

// askDelete sends the deletions to the controller and waits until they are visible on the brokers. It returns a result
// for each requested topic.
func (s *Server) askDelete(ctx context.Context, r *request, ask *controllerpb.DeleteTopicsRequest) map[deleteKey]deleteResult {
	results := map[deleteKey]deleteResult{}
	if len(ask.Topics) == 0 {
		return results
	}
	before := s.backend.Metadata.Image()
	answer, err := s.backend.Admin.DeleteTopics(ctx, r.caller, ask)
	if err != nil {
		err = s.forwardError(err)
	}
	done := false
	byKey := map[deleteKey]*controllerpb.DeletableTopicResult{}
	for i, res := range answer.GetTopics() {
		if i < len(ask.Topics) { // in the order of the request
			byKey[rowOf(ask.Topics[i]).key()] = res
		}
		if res.GetError().GetCode() == 0 {
			done = true
			r.countMutations(partitionCount(before, res.GetName()))
		}
	}
	var unseen error
	if err == nil && done {
		unseen = s.settle(ctx, answer.GetMetadataOffset(), answer.GetUnfencedBrokers())
	}
	for _, t := range ask.Topics {
		row := rowOf(t)
		out := deleteResult{name: row.name, id: row.id, err: err}
		if res := byKey[row.key()]; res != nil {
			if out.name == nil {
				out.name = res.Name
			}
			if id, err := image.UUIDFrom(res.GetTopicId()); err == nil {
				out.id = id
			}
			out.err = itemError(res.GetError())
			if out.err == nil {
				out.err = unseen
			}
		} else if err == nil {
			out.err = forwardError(errors.New("the controller did not answer for this topic"))
		}
		results[row.key()] = out
	}
	return results
}

func rowOf(t *controllerpb.DeletableTopic) deleteRow {
	row := deleteRow{name: t.Name}
	if id, err := image.UUIDFrom(t.GetTopicId()); err == nil {
		row.id = id
	}
	return row
}
