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

func operatorCause(ctx context.Context, name, requestID string) *metadatapb.Cause {
	caller := security.CallerOf(ctx)
	return &metadatapb.Cause{Name: name, Principal: caller.Principal, Address: caller.Host(), RequestId: requestID}
}

// CreatePartitions implements OperatorApi.
func (s *operatorServer) CreatePartitions(ctx context.Context, r *controllerpb.CreatePartitionsRequest) (*controllerpb.CreatePartitionsResponse, error) {
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "CreatePartitions", r.GetRequestId()), r, controller.CreatePartitions, eventloop.EveryPartition)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), unfencedFor(im, response.GetTopics(), (*controllerpb.CreatePartitionsTopicResult).GetName)
	return response, nil
}

// AlterConfigs implements OperatorApi. If the new configs affect existing partitions, a second decision changes these
// partitions. It follows directly, before any other request. The response is sent when both decisions are committed.
func (s *operatorServer) AlterConfigs(ctx context.Context, r *controllerpb.AlterConfigsRequest) (*controllerpb.AlterConfigsResponse, error) {
	n, cause := s.n, operatorCause(ctx, "AlterConfigs", r.GetRequestId())
	response, im, err := eventloop.Await[*controllerpb.AlterConfigsResponse](ctx, n.loop, &eventloop.Operation{
		Cause: cause, Bytes: int64(proto.Size(r)),
		Size: func(v controller.View) int {
			if !r.GetValidateOnly() { // this decision writes only the configs; applyConfigs has its own estimate
				return 0
			}
			return eventloop.EveryPartition(v)
		},
		Decide: func(v controller.View) eventloop.Plan {
			d, err := controller.AlterConfigs(v, r)
			p := eventloop.PlanOf(d, err)
			if affected := controller.AffectedTopicsOf(d.Records); !affected.IsNone() {
				p.Then = applyConfigs(cause, affected)
			}
			return p
		},
	})
	if err != nil {
		return nil, refusal(err, n.ActiveController())
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), unfencedForConfigs(im, response.GetResources())
	return response, nil
}

// applyConfigs returns the operation that applies new configs to the affected partitions. The operation has the
// principal and the request id of cause, which is the cause of the request that changed the configs.
func applyConfigs(cause *metadatapb.Cause, affected controller.AffectedTopics) *eventloop.Operation {
	return &eventloop.Operation{
		Cause:  &metadatapb.Cause{Name: "ApplyConfigs", Principal: cause.GetPrincipal(), Address: cause.GetAddress(), RequestId: cause.GetRequestId()},
		Decide: func(v controller.View) eventloop.Plan { return eventloop.PlanOf(controller.ApplyConfigs(v, affected)) },
		Size:   eventloop.EveryPartition,
	}
}

// ElectLeaders implements OperatorApi.
func (s *operatorServer) ElectLeaders(ctx context.Context, r *controllerpb.ElectLeadersRequest) (*controllerpb.ElectLeadersResponse, error) {
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "ElectLeaders", r.GetRequestId()), r, controller.ElectLeaders, eventloop.EveryPartition)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), unfencedFor(im, response.GetResults(), (*controllerpb.ElectLeadersResult).GetTopic)
	return response, nil
}

// AlterPartitionReassignments implements OperatorApi.
func (s *operatorServer) AlterPartitionReassignments(ctx context.Context, r *controllerpb.AlterPartitionReassignmentsRequest) (*controllerpb.AlterPartitionReassignmentsResponse, error) {
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "AlterPartitionReassignments", r.GetRequestId()), r, controller.AlterPartitionReassignments, nil)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), unfencedFor(im, response.GetResults(), (*controllerpb.ReassignmentResult).GetTopic)
	return response, nil
}

// ConfirmLineage implements OperatorApi.
func (s *operatorServer) ConfirmLineage(ctx context.Context, r *controllerpb.ConfirmLineageRequest) (*controllerpb.ConfirmLineageResponse, error) {
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "ConfirmLineage", r.GetRequestId()), r, controller.ConfirmLineage, nil)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), controller.UnfencedBrokers(im)
	return response, nil
}

// ConfirmLosses implements OperatorApi.
func (s *operatorServer) ConfirmLosses(ctx context.Context, r *controllerpb.ConfirmLossesRequest) (*controllerpb.ConfirmLossesResponse, error) {
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "ConfirmLosses", r.GetRequestId()), r, controller.ConfirmLosses, eventloop.EveryPartition)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), controller.UnfencedBrokers(im)
	return response, nil
}

// UnregisterBroker implements OperatorApi.
func (s *operatorServer) UnregisterBroker(ctx context.Context, r *controllerpb.UnregisterBrokerRequest) (*controllerpb.UnregisterBrokerResponse, error) {
	cause := operatorCause(ctx, "UnregisterBroker", r.GetRequestId())
	id := r.GetBrokerId()
	cause.BrokerId = &id
	response, im, err := ask(ctx, s.n, cause, r, controller.UnregisterBroker, eventloop.EveryPartition)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), controller.UnfencedBrokers(im)
	return response, nil
}

// UpdateFeatures implements OperatorApi. All controllers in the Raft configuration must support the new levels, even if
// they are not registered. No controller can join the quorum during the update.
func (s *operatorServer) UpdateFeatures(ctx context.Context, r *controllerpb.UpdateFeaturesRequest) (*controllerpb.UpdateFeaturesResponse, error) {
	if !r.GetValidateOnly() {
		end, err := s.n.membership.Begin(ctx, "feature update")
		if err != nil {
			return nil, refusal(err, s.n.ActiveController())
		}
		defer end()
	}
	configuration, err := s.n.raft.GetConfiguration()
	if err != nil {
		return nil, refusal(err, s.n.ActiveController())
	}
	var members []image.BrokerID
	for _, server := range configuration.Servers {
		members = append(members, image.BrokerID(server.ID.NodeID))
	}
	decide := func(v controller.View, r *controllerpb.UpdateFeaturesRequest) (controller.Decision[*controllerpb.UpdateFeaturesResponse], error) {
		v.Members = members
		return controller.UpdateFeatures(v, r)
	}
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "UpdateFeatures", r.GetRequestId()), r, decide, eventloop.EveryPartition)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), controller.UnfencedBrokers(im)
	return response, nil
}

// AddController implements OperatorApi.
func (s *operatorServer) AddController(ctx context.Context, r *controllerpb.AddControllerRequest) (*controllerpb.AddControllerResponse, error) {
	response, err := s.n.membership.Add(ctx, operatorCause(ctx, "AddController", r.GetRequestId()), r)
	return response, refusal(err, s.n.ActiveController())
}

// RemoveController implements OperatorApi.
func (s *operatorServer) RemoveController(ctx context.Context, r *controllerpb.RemoveControllerRequest) (*controllerpb.RemoveControllerResponse, error) {
	response, err := s.n.membership.Remove(ctx, operatorCause(ctx, "RemoveController", r.GetRequestId()), r)
	return response, refusal(err, s.n.ActiveController())
}

// TransferLeadership implements OperatorApi.
func (s *operatorServer) TransferLeadership(ctx context.Context, r *controllerpb.TransferLeadershipRequest) (*controllerpb.TransferLeadershipResponse, error) {
	response, err := s.n.membership.Transfer(ctx, operatorCause(ctx, "TransferLeadership", r.GetRequestId()), r)
	return response, refusal(err, s.n.ActiveController())
}
