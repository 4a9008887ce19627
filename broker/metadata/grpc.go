package metadata

import (
	"context"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/client"
)

// Via returns a function that opens metadata streams through the connections of a client. It refuses controllers of
// another quorum than the one that the client uses.
func Via(c *client.Client) Open { return via(c, controllerpb.MetadataStreamClient.Follow) }

// streamMethod is Follow or Observe.
type streamMethod func(controllerpb.MetadataStreamClient, context.Context, *controllerpb.FollowRequest, ...grpc.CallOption) (grpc.ServerStreamingClient[controllerpb.FollowFrame], error)

func via(c *client.Client, method streamMethod) Open {
	return func(ctx context.Context, address string, r *controllerpb.FollowRequest) (Stream, error) {
		if err := c.CheckQuorum(ctx, address); err != nil {
			return nil, err
		}
		conn, err := c.ConnTo(certs.AnyController, address)
		if err != nil {
			return nil, err
		}
		ctx, cancel := context.WithCancel(ctx)
		s, err := method(controllerpb.NewMetadataStreamClient(conn), ctx, r)
		if err != nil {
			cancel()
			return nil, err
		}
		return &grpcStream{s, cancel}, nil
	}
}

// grpcStream implements [Stream].
type grpcStream struct {
	grpc.ServerStreamingClient[controllerpb.FollowFrame]
	cancel context.CancelFunc
}

// Close ends the stream. A waiting Recv returns.
func (s *grpcStream) Close() { s.cancel() }
