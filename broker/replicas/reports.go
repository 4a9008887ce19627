package replicas

import (
	"context"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	reportInterval = engine.ReportInterval
	reportTimeout  = engine.ReportTimeout
)

// Lost returns the replicas of broker b whose log is missing, although the broker is in the ISR, the ELR or the last
// known ELR of the partition. The broker must report them as lost. Otherwise their new, empty logs would be treated as
// complete (KIP-966). onDisk reports whether the broker has a log for a partition.
func Lost(im *image.Image, b image.BrokerID, onDisk func(image.PartitionID) bool) []*controllerpb.LostReplica {
	return engine.Lost(im, b, onDisk)
}

// IsTrusted reports whether broker b is in the ISR or the ELR of a partition for which an unclean recovery is possible.
func IsTrusted(im *image.Image, b image.BrokerID) bool { return engine.IsTrusted(im, b) }

// HoldsAny reports whether the broker still has data of at least one of these deleted topics. changed is the channel that
// the caller has received together with the newest applied image.
func (rs *Manager) HoldsAny(topics []image.TopicID, changed <-chan struct{}) bool {
	return rs.host.HoldsAny(topics, changed)
}

// ReportDeletions reports the results of deletions to the active controller, until the metadata contains them. It returns
// when ctx ends.
func (rs *Manager) ReportDeletions(ctx context.Context, send func(context.Context, *controllerpb.ReportDeletionsRequest) (*controllerpb.ReportDeletionsResponse, error)) {
	rs.host.ReportDeletions(ctx, send)
}

// SendLogEnds sends one request to the active controller.
type SendLogEnds func(context.Context, *controllerpb.ReportLogEndsRequest) error

// ReportLogEnds sends to the active controller the ends of the logs whose partitions wait for an unclean recovery, and the
// losses that this broker has found. It returns when ctx ends.
func (rs *Manager) ReportLogEnds(ctx context.Context, send SendLogEnds) {
	rs.host.ReportLogEnds(ctx, send)
}
