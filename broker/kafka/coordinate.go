package kafka

import (
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/fsm/image"
)

// coordinate passes a request to the coordinators of its groups on this broker, and returns their response. If the
// request contains several groups, each partition of __consumer_offsets answers for its own groups. ListGroups is
// answered by all partitions that this broker leads.
//
// Errors of the coordinators that are the same for all requests:
//   - UNKNOWN_TOPIC_OR_PARTITION, UNKNOWN_TOPIC_ID: an offset is committed for a partition that does not exist.
//   - NOT_COORDINATOR: another broker is the coordinator.
//   - COORDINATOR_LOAD_IN_PROGRESS: the coordinator is not ready yet. A Heartbeat succeeds then, because the member need
//     not do anything.
//   - COORDINATOR_NOT_AVAILABLE: the change was not replicated in time. It may be replicated later.
func (s *Server) coordinate(r *request) {
	topic, ok := s.backend.Metadata.Image().TopicByName(image.ConsumerOffsetsTopic)
	parts := []groupPart{{partition: -1, req: r.body}} // without the topic, no partition has the group
	if _, all := r.body.(*kmsg.ListGroupsRequest); all {
		parts = parts[:0]
		for _, p := range s.backend.Groups.Led() {
			parts = append(parts, groupPart{p, r.body})
		}
	} else if ok {
		parts = splitGroups(r.body, topic.Len())
	}
	if len(parts) == 0 {
		r.reply(emptyResponse(r.body))
		return
	}
	c := machine.Call{Client: machine.Client{ID: r.clientID, Host: r.caller.Host()}, MayDescribe: s.mayDescribe(r.caller)}
	if r.entry.parks {
		// While the request waits for other members, the coordinator's state contains what it needs of the body.
		ownBytes(r.body)
		c.Decided = func() { r.memory.release() }
		r.body = r.entry.newRequest()
		r.body.SetVersion(r.version)
	}
	g := &gathering{s: s, r: r, left: len(parts)}
	for _, p := range parts {
		c.Request = p.req
		if r.entry.parks {
			p.req = r.body
		}
		s.backend.Groups.Call(p.partition, c, func(response any, err error) {
			if err != nil {
				g.add(s.coordinatorError(p.req, err))
				return
			}
			g.add(response.(kmsg.Response))
		})
	}
}

// gathering collects the responses of several partitions.
type gathering struct {
	s    *Server
	r    *request
	mu   sync.Mutex
	left int
	resp kmsg.Response
}

func (g *gathering) add(part kmsg.Response) {
	g.mu.Lock()
	if g.resp == nil {
		g.resp = part
	} else {
		mergeGroups(g.resp, part)
	}
	g.left--
	done := g.left == 0
	g.mu.Unlock()
	if !done {
		return
	}
	if g.r.entry.parks {
		g.r.arrived = g.s.clock.Now() // the metrics do not contain the time that a group needs
	}
	g.r.reply(g.resp)
}

// coordinatorError returns the response to a request that the coordinator could not decide.
func (s *Server) coordinatorError(req kmsg.Request, err error) kmsg.Response {
	code := codeOf(err)
	switch req := req.(type) {
	case *kmsg.HeartbeatRequest:
		if code == kerr.CoordinatorLoadInProgress.Code {
			code = 0
		}
	case *kmsg.OffsetFetchRequest:
		if code == kerr.CoordinatorNotAvailable.Code {
			code = kerr.NotCoordinator.Code // clients do not expect the other code here
		}
	case *kmsg.ListGroupsRequest:
		if code == kerr.NotCoordinator.Code {
			return emptyResponse(req) // the leadership has just moved
		}
	case *kmsg.OffsetCommitRequest:
		resp, _ := errorResponse(req, code)
		s.markUnknownTopics(resp.(*kmsg.OffsetCommitResponse))
		return resp
	}
	resp, _ := errorResponse(req, code)
	return resp
}

// markUnknownTopics sets the error for partitions that do not exist. This error has precedence over the coordinator's.
func (s *Server) markUnknownTopics(resp *kmsg.OffsetCommitResponse) {
	im := s.backend.Metadata.Image()
	for i := range resp.Topics {
		t := &resp.Topics[i]
		topic, err := findTopic(im, resp.Version >= 10, t.Topic, t.TopicID)
		for k := range t.Partitions {
			p := &t.Partitions[k]
			if err != nil {
				p.ErrorCode = codeOf(err)
			} else if _, ok := topic.Partition(p.Partition); !ok {
				p.ErrorCode = kerr.UnknownTopicOrPartition.Code
			}
		}
	}
}

func emptyResponse(req kmsg.Request) kmsg.Response {
	resp, _ := errorResponse(req, 0)
	return resp
}

// ownBytes copies the fields of a request that refer to the request buffer. The coordinator keeps them.
func ownBytes(req kmsg.Request) {
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		for i := range req.Protocols {
			req.Protocols[i].Metadata = slices.Clone(req.Protocols[i].Metadata)
		}
	case *kmsg.SyncGroupRequest:
		for i := range req.GroupAssignment {
			req.GroupAssignment[i].MemberAssignment = slices.Clone(req.GroupAssignment[i].MemberAssignment)
		}
	}
}
