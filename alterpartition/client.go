package alterpartition

import (
	"context"
	"errors"

	"google.golang.org/grpc"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/client"
)

// Controller sends AlterPartition requests to the active controller. AlterPartition must return when its context ends.
// An implementation may repeat a request only if it is certain that no controller has executed the request or will
// execute it.
//
// After most errors, a controller may have executed the request or may still execute it. Only two errors prove that the
// request has no effect: [client.ErrNoController], and a [client.Refusal] whose OutcomeUnknown is false.
type Controller interface {
	AlterPartition(context.Context, *controllerpb.AlterPartitionRequest) (*controllerpb.AlterPartitionResponse, error)
}

// Via returns a Controller that sends requests through a client.
func Via(c *client.Client) Controller { return via{c} }

type via struct{ client *client.Client }

// AlterPartition sends the request only once ([client.RepeatNever]). If there is no response, the [Manager] repeats the
// request itself, and records that a controller may still execute the first one.
func (v via) AlterPartition(ctx context.Context, r *controllerpb.AlterPartitionRequest) (*controllerpb.AlterPartitionResponse, error) {
	var response *controllerpb.AlterPartitionResponse
	err := v.client.Do(ctx, client.RepeatNever, func(ctx context.Context, cc grpc.ClientConnInterface) error {
		var err error
		response, err = controllerpb.NewBrokerApiClient(cc).AlterPartition(ctx, r)
		return err
	})
	return response, err
}

// isSettled reports whether a failed request certainly has no effect, now or later.
func isSettled(err error) bool {
	if errors.Is(err, client.ErrNoController) {
		return true
	}
	refusal, ok := client.AsRefusal(err)
	return ok && !refusal.OutcomeUnknown && !errors.Is(err, client.ErrOutcomeUnknown)
}
