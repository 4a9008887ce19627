package broker

import (
	"context"
	"fmt"

	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/reader"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// reads provides the data for the gRPC service ReaderApi of this broker. It uses the newest image that this broker has
// applied. Before the broker has applied any image, it uses the newest received one.
type reads struct {
	b *Broker
}

// Read returns the image. If the request has a minimum offset, it waits until the image has reached the offset. A
// broker cannot determine whether its image is the newest in the cluster. Callers that need the newest image must ask
// the active controller.
func (rs reads) Read(ctx context.Context, o *controllerpb.ReadOptions) (*image.Image, error) {
	if o == nil || o.MinOffset == nil {
		return rs.b.member.Present(), nil
	}
	return rs.b.applied.WaitOffset(ctx, image.MetadataOffset(o.GetMinOffset()))
}

// ReadAt returns the image at exactly the requested offset. It waits a short time for the offset, and fails if the
// image is already newer, because brokers keep no older images.
func (rs reads) ReadAt(ctx context.Context, offset image.MetadataOffset) (*image.Image, error) {
	bounded, cancel := context.WithTimeout(ctx, reader.AtWaitMax)
	defer cancel()
	im, err := rs.b.applied.WaitOffset(bounded, offset)
	if err != nil && (bounded.Err() == nil || ctx.Err() != nil) {
		return nil, err
	}
	if err != nil {
		im = rs.b.member.Present()
	}
	if im.Offset() != offset {
		return nil, client.RefusalStatus(codes.OutOfRange, &controllerpb.RefusalDetail{Error: &controllerpb.Error{
			Code: controllerpb.ErrorCode_ERROR_CODE_OFFSET_OUT_OF_RANGE,
			Message: fmt.Sprintf("broker %v only has the newest metadata, offset %d, but offset %d was requested: omit the offset, or ask a controller",
				rs.b.cfg.ID, im.Offset(), offset),
		}}).Err()
	}
	return im, nil
}

// LastHeartbeat returns [reader.NoHeartbeat], because brokers do not receive each other's heartbeats.
func (rs reads) LastHeartbeat(image.BrokerID) reader.Heartbeat { return reader.NoHeartbeat }

// Status returns the state of this broker. It does not wait for anything.
func (rs reads) Status() *controllerpb.NodeStatusResponse {
	b := rs.b
	im := b.member.Present()
	response := &controllerpb.NodeStatusResponse{
		ClusterId: b.cfg.ClusterID, NodeId: int32(b.cfg.ID), DirectoryId: b.cfg.DirectoryID.Bytes(),
		Roles: []string{"broker"}, State: b.member.Lifecycle.View().State.String(),
		ActiveController: b.member.Follower.ActiveController(), Listeners: b.cfg.Protection,
		MetadataOffset: int64(im.Offset()), Chain: uint64(im.Chain()), LastContactMs: -1,
		Lineage: int32(im.Lineage().Number), LineageUnconfirmed: im.Lineage().IsUnconfirmed(),
	}
	if size, free, err := b.env.FS.Space(b.cfg.LogDir); err == nil {
		response.DiskSizeBytes, response.DiskFreeBytes = size, free
	}
	b.AddStatus(response)
	return response
}

// AddStatus adds to the status of a node what only its broker knows. It may be called from any goroutine.
func (b *Broker) AddStatus(response *controllerpb.NodeStatusResponse) {
	response.CoordinatorProblems = b.coordinatorProblems()
}

// Authorizer returns the broker's authorizer.
func (rs reads) Authorizer() *security.Authorizer { return rs.b.cfg.Authorizer }

// Setting returns a value from the broker's configuration file.
func (rs reads) Setting(name string) (string, bool) {
	if rs.b.cfg.Settings == nil {
		return "", false
	}
	return rs.b.cfg.Settings(name)
}

// Wait returns when the broker has applied the metadata up to the requested offset, and has removed all data of the
// deleted topics in the request.
func (rs reads) Wait(ctx context.Context, r *controllerpb.WaitMetadataRequest) (image.MetadataOffset, error) {
	topics := make([]image.TopicID, len(r.DeletedTopics))
	for i, t := range r.DeletedTopics {
		id, err := image.UUIDFrom(t)
		if err != nil {
			return image.NoOffset, client.RefusalStatus(codes.InvalidArgument, &controllerpb.RefusalDetail{Error: &controllerpb.Error{
				Code: controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, Message: "deleted_topics: " + err.Error(),
			}}).Err()
		}
		topics[i] = id
	}
	for {
		im, changed := rs.b.applied.Watch()
		if im.Offset() >= image.MetadataOffset(r.MetadataOffset) && !rs.b.replicas.HoldsAny(topics, changed) {
			return im.Offset(), nil
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return im.Offset(), ctx.Err()
		}
	}
}
