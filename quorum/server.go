package quorum

import (
	"context"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
	"github.com/quorate/quorate/quorum/eventloop"
)

// brokerServer implements BrokerApi, the gRPC service for brokers.
type brokerServer struct {
	controllerpb.UnimplementedBrokerApiServer
	n *Node
}

// operatorServer implements OperatorApi, the gRPC service for operators, and for brokers that forward requests of Kafka
// clients.
type operatorServer struct {
	controllerpb.UnimplementedOperatorApiServer
	n *Node
}

// peerServer implements ControllerApi, the gRPC service for other controllers.
type peerServer struct {
	controllerpb.UnimplementedControllerApiServer
	n *Node
}

// ask passes a request to the event loop and waits until the decision is committed. It returns the response and the
// committed image. size estimates the size of the decision, as in [eventloop.Operation], and may be nil.
func ask[Q proto.Message, R any](ctx context.Context, n *Node, cause *metadatapb.Cause, request Q,
	decide func(controller.View, Q) (controller.Decision[R], error), size func(controller.View) int,
) (R, *image.Image, error) {
	op := &eventloop.Operation{
		Cause: cause, Bytes: int64(proto.Size(request)), Size: size,
		Decide: func(v controller.View) eventloop.Plan { return eventloop.PlanOf(decide(v, request)) },
	}
	if size != nil && cause.BrokerId != nil {
		op.About = []image.BrokerID{image.BrokerID(cause.GetBrokerId())}
	}
	response, im, err := eventloop.Await[R](ctx, n.loop, op)
	return response, im, refusal(err, n.ActiveController())
}

func brokerCause(ctx context.Context, name string, id int32) *metadatapb.Cause {
	return &metadatapb.Cause{Name: name, Principal: security.CallerOf(ctx).Principal, BrokerId: &id}
}

// RegisterBroker implements BrokerApi.
func (s *brokerServer) RegisterBroker(ctx context.Context, r *controllerpb.RegisterBrokerRequest) (*controllerpb.RegisterBrokerResponse, error) {
	s.n.endPreviousSession(ctx, r)
	response, _, err := ask(ctx, s.n, brokerCause(ctx, "RegisterBroker", r.GetBrokerId()), r, controller.RegisterBroker, eventloop.EveryPartition)
	return response, err
}

// BrokerHeartbeat implements BrokerApi. If a heartbeat has waited in the queue for half a heartbeat interval, it only
// extends the broker's session (KAFKA-15019). The response contains the newest committed metadata offset, so that the
// broker can detect that its metadata stream is behind.
func (s *brokerServer) BrokerHeartbeat(ctx context.Context, r *controllerpb.BrokerHeartbeatRequest) (*controllerpb.BrokerHeartbeatResponse, error) {
	n := s.n
	n.processes.onHeartbeat(ctx, brokerProcess{image.BrokerID(r.GetBrokerId()), image.BrokerEpoch(r.GetBrokerEpoch())})
	cause := brokerCause(ctx, "BrokerHeartbeat", r.GetBrokerId())
	response, im, err := eventloop.Await[*controllerpb.BrokerHeartbeatResponse](ctx, n.loop, &eventloop.Operation{
		Cause: cause, Bytes: int64(proto.Size(r)), LateAfter: n.cfg.HeartbeatInterval / 2, Heartbeat: r,
		About: []image.BrokerID{image.BrokerID(r.GetBrokerId())},
		Size: func(v controller.View) int {
			if !controller.ChangesState(v, r) {
				return 0
			}
			return eventloop.EveryPartition(v)
		},
		Decide: func(v controller.View) eventloop.Plan { return eventloop.PlanOf(controller.BrokerHeartbeat(v, r)) },
		Late:   func(v controller.View) eventloop.Plan { return eventloop.PlanOf(controller.LateHeartbeat(v, r)) },
	})
	if err != nil {
		return nil, refusal(err, n.ActiveController())
	}
	if response == nil {
		return nil, refusal(eventloop.ErrGivenUp, n.ActiveController())
	}
	n.compareChains(r)
	response.CommittedOffset, response.Lineage = int64(im.Offset()), int32(im.Lineage().Number)
	response.ActiveController = n.ActiveController()
	return response, nil
}

// AlterPartition implements BrokerApi.
func (s *brokerServer) AlterPartition(ctx context.Context, r *controllerpb.AlterPartitionRequest) (*controllerpb.AlterPartitionResponse, error) {
	response, im, err := ask(ctx, s.n, brokerCause(ctx, "AlterPartition", r.GetBrokerId()), r, controller.AlterPartition, nil)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset = int64(im.Offset())
	return response, nil
}

// AllocateProducerIds implements BrokerApi.
func (s *brokerServer) AllocateProducerIds(ctx context.Context, r *controllerpb.AllocateProducerIdsRequest) (*controllerpb.AllocateProducerIdsResponse, error) {
	response, _, err := ask(ctx, s.n, brokerCause(ctx, "AllocateProducerIds", r.GetBrokerId()), r, controller.AllocateProducerIds, nil)
	return response, err
}

// ReportDeletions implements BrokerApi.
func (s *brokerServer) ReportDeletions(ctx context.Context, r *controllerpb.ReportDeletionsRequest) (*controllerpb.ReportDeletionsResponse, error) {
	response, im, err := ask(ctx, s.n, brokerCause(ctx, "ReportDeletions", r.GetBrokerId()), r, controller.ReportDeletions, nil)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset = int64(im.Offset())
	return response, nil
}

// ReportLogEnds implements BrokerApi.
func (s *brokerServer) ReportLogEnds(ctx context.Context, r *controllerpb.ReportLogEndsRequest) (*controllerpb.ReportLogEndsResponse, error) {
	response, _, err := ask(ctx, s.n, brokerCause(ctx, "ReportLogEnds", r.GetBrokerId()), r, controller.ReportLogEnds, nil)
	return response, err
}

// CreateTopics implements OperatorApi.
func (s *operatorServer) CreateTopics(ctx context.Context, r *controllerpb.CreateTopicsRequest) (*controllerpb.CreateTopicsResponse, error) {
	cause := operatorCause(ctx, "CreateTopics", r.GetRequestId())
	size := func(v controller.View) int { return controller.CountCreated(v, r) }
	response, im, err := ask(ctx, s.n, cause, r, controller.CreateTopics, size)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), unfencedFor(im, response.GetTopics(), (*controllerpb.CreatableTopicResult).GetName)
	return response, nil
}

// DeleteTopics implements OperatorApi.
func (s *operatorServer) DeleteTopics(ctx context.Context, r *controllerpb.DeleteTopicsRequest) (*controllerpb.DeleteTopicsResponse, error) {
	cause := operatorCause(ctx, "DeleteTopics", r.GetRequestId())
	response, im, err := ask(ctx, s.n, cause, r, controller.DeleteTopics, eventloop.EveryPartition)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset = int64(im.Offset()) // the decision has set the brokers, because im no longer has the pools of the topics
	return response, nil
}

// RegisterController implements ControllerApi.
func (s *peerServer) RegisterController(ctx context.Context, r *controllerpb.RegisterControllerRequest) (*controllerpb.RegisterControllerResponse, error) {
	if err := s.n.checkRegistration(ctx, r); err != nil {
		return nil, refusal(err, s.n.ActiveController())
	}
	response, _, err := ask(ctx, s.n, &metadatapb.Cause{Name: "RegisterController", Principal: security.CallerOf(ctx).Principal}, r, controller.RegisterController, nil)
	return response, err
}
