package forward

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Admin forwards the change requests of clients to the active controller, together with the client's name. It can then
// wait until the brokers have applied the change. It implements [kafka.Admin].
type Admin struct {
	// ID is the id of this node.
	ID image.BrokerID
	// Operator and Reader send requests to the active controller.
	Operator controllerpb.OperatorApiClient
	Reader   controllerpb.ReaderApiClient
	// Connect returns the connection to a node's GRPC listener.
	Connect func(node certs.Target, address string) (grpc.ClientConnInterface, error)
	// Applied waits until this node has applied the metadata up to an offset.
	Applied func(context.Context, image.MetadataOffset) error
	// Newest returns the newest image that this node has received.
	Newest func() *image.Image
	Now    func() time.Time

	peers peerProgress
}

// CreateTopics forwards the creation of topics. The request contains the request id and the topic ids, so a repetition
// has the same result.
func (ad *Admin) CreateTopics(ctx context.Context, c security.Caller, r *controllerpb.CreateTopicsRequest) (*controllerpb.CreateTopicsResponse, error) {
	return ad.Operator.CreateTopics(client.Forward(ctx, c), r)
}

// DeleteTopics forwards the deletion of topics.
func (ad *Admin) DeleteTopics(ctx context.Context, c security.Caller, r *controllerpb.DeleteTopicsRequest) (*controllerpb.DeleteTopicsResponse, error) {
	return ad.Operator.DeleteTopics(client.Forward(ctx, c), r)
}

// CreatePartitions forwards the creation of partitions.
func (ad *Admin) CreatePartitions(ctx context.Context, c security.Caller, r *controllerpb.CreatePartitionsRequest) (*controllerpb.CreatePartitionsResponse, error) {
	return ad.Operator.CreatePartitions(client.Forward(ctx, c), r)
}

// AlterConfigs forwards changes of topic or broker configurations.
func (ad *Admin) AlterConfigs(ctx context.Context, c security.Caller, r *controllerpb.AlterConfigsRequest) (*controllerpb.AlterConfigsResponse, error) {
	return ad.Operator.AlterConfigs(client.Forward(ctx, c), r)
}

// ElectLeaders forwards the election of partition leaders.
func (ad *Admin) ElectLeaders(ctx context.Context, c security.Caller, r *controllerpb.ElectLeadersRequest) (*controllerpb.ElectLeadersResponse, error) {
	return ad.Operator.ElectLeaders(client.Forward(ctx, c), r)
}

// AlterPartitionReassignments forwards the start or the cancellation of partition reassignments.
func (ad *Admin) AlterPartitionReassignments(ctx context.Context, c security.Caller, r *controllerpb.AlterPartitionReassignmentsRequest) (*controllerpb.AlterPartitionReassignmentsResponse, error) {
	return ad.Operator.AlterPartitionReassignments(client.Forward(ctx, c), r)
}

// UnregisterBroker forwards the removal of a broker's registration.
func (ad *Admin) UnregisterBroker(ctx context.Context, c security.Caller, r *controllerpb.UnregisterBrokerRequest) (*controllerpb.UnregisterBrokerResponse, error) {
	return ad.Operator.UnregisterBroker(client.Forward(ctx, c), r)
}

// UpdateFeatures forwards a change of finalized feature levels.
func (ad *Admin) UpdateFeatures(ctx context.Context, c security.Caller, r *controllerpb.UpdateFeaturesRequest) (*controllerpb.UpdateFeaturesResponse, error) {
	return ad.Operator.UpdateFeatures(client.Forward(ctx, c), r)
}

// CreateAcls forwards the creation of ACLs.
func (ad *Admin) CreateAcls(ctx context.Context, c security.Caller, r *controllerpb.CreateAclsRequest) (*controllerpb.CreateAclsResponse, error) {
	return ad.Operator.CreateAcls(client.Forward(ctx, c), r)
}

// DeleteAcls forwards the deletion of ACLs.
func (ad *Admin) DeleteAcls(ctx context.Context, c security.Caller, r *controllerpb.DeleteAclsRequest) (*controllerpb.DeleteAclsResponse, error) {
	return ad.Operator.DeleteAcls(client.Forward(ctx, c), r)
}

// AlterUserScramCredentials forwards changes of credentials.
func (ad *Admin) AlterUserScramCredentials(ctx context.Context, c security.Caller, r *controllerpb.AlterUserScramCredentialsRequest) (*controllerpb.AlterUserScramCredentialsResponse, error) {
	return ad.Operator.AlterUserScramCredentials(client.Forward(ctx, c), r)
}

// AlterClientQuotas forwards changes of quotas.
func (ad *Admin) AlterClientQuotas(ctx context.Context, c security.Caller, r *controllerpb.AlterClientQuotasRequest) (*controllerpb.AlterClientQuotasResponse, error) {
	return ad.Operator.AlterClientQuotas(client.Forward(ctx, c), r)
}

// AddController forwards the addition of a voter.
func (ad *Admin) AddController(ctx context.Context, c security.Caller, r *controllerpb.AddControllerRequest) (*controllerpb.AddControllerResponse, error) {
	return ad.Operator.AddController(client.Forward(ctx, c), r)
}

// RemoveController forwards the removal of a controller from the quorum.
func (ad *Admin) RemoveController(ctx context.Context, c security.Caller, r *controllerpb.RemoveControllerRequest) (*controllerpb.RemoveControllerResponse, error) {
	return ad.Operator.RemoveController(client.Forward(ctx, c), r)
}

// WaitApplied waits until this node has applied the metadata up to offset. It returns an error only if the context
// ends first.
func (ad *Admin) WaitApplied(ctx context.Context, offset image.MetadataOffset) error {
	return ad.Applied(ctx, offset)
}

// WaitEveryBroker waits until all given brokers have applied the metadata up to offset. It does not wait for brokers
// that are fenced or unregistered in the meantime. It returns an error only if the context ends first.
func (ad *Admin) WaitEveryBroker(ctx context.Context, offset image.MetadataOffset, brokers []image.BrokerID) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var g errgroup.Group
	g.SetLimit(brokersAskedMax)
	for _, id := range brokers {
		g.Go(func() error { return ad.waitBroker(ctx, offset, id) })
	}
	return g.Wait()
}

// brokersAskedMax limits how many brokers WaitEveryBroker sends requests to at the same time.
const brokersAskedMax = 32

// waitBroker waits until one broker has applied the metadata up to offset. It also returns if the broker is fenced or
// unregistered in the newest image.
func (ad *Admin) waitBroker(ctx context.Context, offset image.MetadataOffset, id image.BrokerID) error {
	if id == ad.ID {
		return ad.WaitApplied(ctx, offset)
	}
	for ctx.Err() == nil {
		address, ok := ActiveAddress(ad.Newest(), id)
		if !ok {
			return nil
		}
		reached, asking := ad.peers.begin(id, offset)
		if reached {
			return nil
		}
		if asking != nil {
			select {
			case <-asking:
			case <-ctx.Done():
			}
			continue
		}
		applied, err := ad.askBroker(ctx, id, address, offset)
		if err != nil {
			env.Sleep(ctx, brokerRetryPause)
		}
		ad.peers.end(id, applied)
	}
	return ctx.Err()
}

// askBroker sends one WaitMetadata request to a broker. It returns the metadata offset that the broker has applied,
// which is at least offset. The request ends after brokerPollMax, so that waitBroker can check whether the broker is
// still unfenced.
func (ad *Admin) askBroker(ctx context.Context, id image.BrokerID, address string, offset image.MetadataOffset) (image.MetadataOffset, error) {
	conn, err := ad.Connect(certs.Broker(int32(id)), address)
	if err != nil {
		return image.NoOffset, err
	}
	ctx, cancel := context.WithTimeout(ctx, brokerPollMax)
	defer cancel()
	answer, err := controllerpb.NewReaderApiClient(conn).WaitMetadata(ctx, &controllerpb.WaitMetadataRequest{MetadataOffset: int64(offset)})
	if err != nil {
		return image.NoOffset, err
	}
	if answer.MetadataOffset < int64(offset) {
		return image.NoOffset, status.Error(codes.Unavailable, "forward: the broker answered before it had applied the offset")
	}
	return image.MetadataOffset(answer.MetadataOffset), nil
}

// brokerPollMax limits the duration of one WaitMetadata request to another broker.
const brokerPollMax = time.Second

// brokerRetryPause is the pause after a WaitMetadata request has failed.
const brokerRetryPause = 100 * time.Millisecond

// ActiveAddress returns the address of a broker's GRPC listener. ok is false if the broker is fenced, has no such
// listener, or is not registered in the default pool.
func ActiveAddress(im *image.Image, id image.BrokerID) (address string, ok bool) {
	if b, ok := im.DefaultPool().Broker(id); ok && !b.Fenced {
		address = b.Address("GRPC")
	}
	return address, address != ""
}
