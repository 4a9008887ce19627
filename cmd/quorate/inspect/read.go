package inspect

import (
	"context"
	"errors"
	"io"
	"strings"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Reader calls f with a client for a node, and with the options for reads there. It may call f again after an error.
type Reader func(ctx context.Context, f func(context.Context, controllerpb.ReaderApiClient, *controllerpb.ReadOptions) error) error

// Current returns a Reader for the active controller. Its reads contain all changes that were committed before.
func Current(c *client.Client) Reader {
	return func(ctx context.Context, f func(context.Context, controllerpb.ReaderApiClient, *controllerpb.ReadOptions) error) error {
		return c.Do(ctx, client.RepeatAlways, func(ctx context.Context, cc grpc.ClientConnInterface) error {
			return f(ctx, controllerpb.NewReaderApiClient(cc), &controllerpb.ReadOptions{})
		})
	}
}

// At returns a Reader for the node with the GRPC listener at address. Its reads return the metadata that the node has
// now, which may be old. Such a read writes no entry to the metadata log.
func At(c *client.Client, address string) Reader {
	return func(ctx context.Context, f func(context.Context, controllerpb.ReaderApiClient, *controllerpb.ReadOptions) error) error {
		cc, err := c.Conn(address)
		if err != nil {
			return err
		}
		return f(ctx, controllerpb.NewReaderApiClient(cc), &controllerpb.ReadOptions{Local: true})
	}
}

// Receive calls take for each message of a response stream, until the stream ends or take returns io.EOF.
func Receive[T any](stream grpc.ServerStreamingClient[T], take func(*T) error) error {
	for {
		piece, err := stream.Recv()
		if err == nil {
			err = take(piece)
		}
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// Topics is the combined result of a request for topics.
type Topics struct {
	Offset int64
	Topics []*controllerpb.TopicDescription
	// Unknown contains the requested topics that do not exist.
	Unknown []string
}

// ReadTopics reads topics with their partitions. The function read sets the options of the request.
func ReadTopics(ctx context.Context, read Reader, request *controllerpb.DescribeTopicsRequest) (t Topics, err error) {
	err = read(ctx, func(ctx context.Context, reader controllerpb.ReaderApiClient, options *controllerpb.ReadOptions) error {
		t = Topics{Offset: -1}
		request.Options = options
		stream, err := reader.DescribeTopics(ctx, request)
		if err != nil {
			return err
		}
		return Receive(stream, func(piece *controllerpb.DescribeTopicsResponse) error {
			t.Offset = piece.GetMetadataOffset()
			t.Topics = append(t.Topics, piece.GetTopics()...)
			t.Unknown = append(t.Unknown, piece.GetUnknown()...)
			return nil
		})
	})
	return t, err
}

// Address returns the address of the broker's listener with this name, or "" if it has none.
func Address(r *metadatapb.RegisterBroker, listener string) string {
	return image.RecordAddress(r.GetListeners(), listener)
}

// NodeAddress returns the address at which a broker serves Quorate's gRPC services, or "" if it does not serve them.
// Outside the default pool, a listener with the name GRPC belongs to another program.
func NodeAddress(r *metadatapb.RegisterBroker) string {
	if r.GetPool() != "" {
		return ""
	}
	return Address(r, "GRPC")
}

// IDs returns ids in the form "1,2,3", or "" for an empty list.
func IDs(ids []int32) string {
	return strings.Trim(image.FormatReplicas(image.BrokerIDs(ids)), "[]")
}
