package reader

import (
	"context"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// piecePartitionsMax is the approximate maximum number of partitions in one message of DescribeTopics.
const piecePartitionsMax = 2000

// Source provides the metadata and the state of the node that serves the requests.
type Source interface {
	// Read returns an image that fulfils the options. It waits for the image if necessary.
	Read(ctx context.Context, options *controllerpb.ReadOptions) (*image.Image, error)
	// ReadAt returns the image at exactly the offset. If the node no longer has it, or does not get it within
	// [AtWaitMax], the error is OFFSET_OUT_OF_RANGE with the oldest or the newest offset.
	ReadAt(ctx context.Context, offset image.MetadataOffset) (*image.Image, error)
	// LastHeartbeat returns the content of a broker's last heartbeat.
	LastHeartbeat(id image.BrokerID) Heartbeat
	// Status returns the state of the node and of the quorum.
	Status() *controllerpb.NodeStatusResponse
	// Setting returns the value of a setting in the node's configuration file. ok is false if the file does not set it.
	Setting(name string) (value string, ok bool)
	// Authorizer returns the node's authorizer, or nil if the node enforces no ACLs.
	Authorizer() *security.Authorizer
	// Wait returns when the node has applied the requested metadata offset. A broker must also have updated its logs
	// and replicas.
	Wait(ctx context.Context, request *controllerpb.WaitMetadataRequest) (image.MetadataOffset, error)
}

// Heartbeat contains what a broker reported in its last heartbeat.
type Heartbeat struct {
	MetadataOffset image.MetadataOffset
	Chain          image.Chain
	// AgeMs is the time since the last heartbeat in milliseconds, or -1 if there was none.
	AgeMs int64
}

// NoHeartbeat is the value for a broker that has sent no heartbeat.
var NoHeartbeat = Heartbeat{MetadataOffset: image.NoOffset, AgeMs: -1}

// Server implements ReaderApi.
type Server struct {
	controllerpb.UnimplementedReaderApiServer
	source Source
}

// New returns a server that reads from source.
func New(source Source) *Server { return &Server{source: source} }

// DescribeTopics streams topics with their partitions, ordered by name.
func (s *Server) DescribeTopics(r *controllerpb.DescribeTopicsRequest, stream grpc.ServerStreamingServer[controllerpb.DescribeTopicsResponse]) error {
	im, err := s.source.Read(stream.Context(), r.GetOptions())
	if err != nil {
		return err
	}
	piece := &controllerpb.DescribeTopicsResponse{MetadataOffset: int64(im.Offset())}
	partitions := 0
	send := func(t image.Topic) error {
		d := describe(im, t, r)
		if r.GetUnhealthy() && len(d.GetPartitions()) == 0 {
			return nil
		}
		piece.Topics = append(piece.Topics, d)
		if partitions += len(d.GetPartitions()) + 1; partitions < piecePartitionsMax {
			return nil
		}
		err := stream.Send(piece)
		piece, partitions = &controllerpb.DescribeTopicsResponse{MetadataOffset: int64(im.Offset())}, 0
		return err
	}
	if len(r.GetNames()) == 0 {
		for t := range im.Topics() {
			if err := send(t); err != nil {
				return err
			}
		}
		return stream.Send(piece)
	}
	names := slices.Compact(slices.Sorted(slices.Values(r.GetNames())))
	for _, name := range names {
		t, ok := im.TopicByName(name)
		if !ok {
			piece.Unknown = append(piece.Unknown, name)
			continue
		}
		if err := send(t); err != nil {
			return err
		}
	}
	return stream.Send(piece)
}

func describe(im *image.Image, t image.Topic, r *controllerpb.DescribeTopicsRequest) *controllerpb.TopicDescription {
	d := &controllerpb.TopicDescription{Name: t.Name(), TopicId: t.ID().Bytes(), Pool: t.Pool()}
	for key, value := range im.Configs(metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, t.Name()) {
		d.Configs = append(d.Configs, &controllerpb.ConfigValue{Name: key, Value: value})
	}
	for i, p := range t.Partitions() {
		reason := im.Unhealthy(t.Name(), p)
		id := image.PartitionID{Topic: t.ID(), Partition: i}
		damaged, losses := im.DamageOf(id), im.LossesOf(id)
		if r.GetUnhealthy() && reason == "" && len(damaged)+len(losses) == 0 {
			continue
		}
		pd := &controllerpb.PartitionDescription{State: p.Record(id), Reason: reason, AwaitedBrokers: image.Int32s(im.AwaitedBrokers(p))}
		addLosses(losses, pd)
		addDamage(damaged, pd)
		if r.GetStates() {
			addStates(im, p, pd)
		}
		d.Partitions = append(d.Partitions, pd)
	}
	return d
}

// ListBrokers returns the registrations of all brokers, ordered by id, and what each broker reported in its last
// heartbeat.
func (s *Server) ListBrokers(ctx context.Context, r *controllerpb.ListBrokersRequest) (*controllerpb.ListBrokersResponse, error) {
	im, err := s.source.Read(ctx, r.GetOptions())
	if err != nil {
		return nil, err
	}
	response := &controllerpb.ListBrokersResponse{
		MetadataOffset: int64(im.Offset()), Lineage: int32(im.Lineage().Number), LineageUnconfirmed: im.Lineage().IsUnconfirmed(),
	}
	for b := range im.Brokers() {
		last := s.source.LastHeartbeat(b.ID)
		response.Brokers = append(response.Brokers, &controllerpb.BrokerDescription{
			Registration:   b.Record(),
			MetadataOffset: int64(last.MetadataOffset), Chain: uint64(last.Chain), LastHeartbeatMs: last.AgeMs,
			Leaders: int32(im.LeaderCount(b.ID)), Replicas: int32(im.ReplicaCount(b.ID)),
		})
	}
	return response, nil
}

// NodeStatus returns the status of this node. It never waits, not even if there is no active controller.
func (s *Server) NodeStatus(context.Context, *controllerpb.NodeStatusRequest) (*controllerpb.NodeStatusResponse, error) {
	return s.source.Status(), nil
}

// WaitMetadata waits until this node has applied the requested metadata offset. It returns an error at the caller's
// deadline.
func (s *Server) WaitMetadata(ctx context.Context, r *controllerpb.WaitMetadataRequest) (*controllerpb.WaitMetadataResponse, error) {
	offset, err := s.source.Wait(ctx, r)
	if err != nil {
		if ctx.Err() != nil {
			return nil, status.Errorf(codes.DeadlineExceeded, "the applied metadata offset is %d, but %d was requested", offset, r.GetMetadataOffset())
		}
		return nil, err
	}
	return &controllerpb.WaitMetadataResponse{MetadataOffset: int64(offset)}, nil
}
