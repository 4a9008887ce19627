package replicas

import (
	"context"
	"slices"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

const (
	// copyBytesMax limits the records in one response to ReadCopy. A larger batch is sent alone.
	copyBytesMax = 4 << 20
	// copyEpochsMax limits the leader epochs in one request.
	copyEpochsMax = 1000
)

// repairServer implements the gRPC service RepairApi.
type repairServer struct {
	brokerpb.UnimplementedRepairApiServer
	rs *Manager
	// verifying contains an element while VerifyReplicas runs.
	verifying chan struct{}
}

// ReadCopy returns checked batches for another replica whose copy of them is damaged. The role of this replica does not
// matter, because the only good copy may be outside the ISR.
func (s repairServer) ReadCopy(_ context.Context, q *brokerpb.ReadCopyRequest) (*brokerpb.ReadCopyResponse, error) {
	topic, err := image.UUIDFrom(q.GetTopicId())
	switch {
	case err != nil:
		return nil, refusedRequest("topic id: %v", err)
	case image.BrokerID(q.GetSourceId()) != s.rs.self:
		return nil, refusedRequest("the request is for broker %d, but this is broker %v: check advertised.listeners", q.GetSourceId(), s.rs.self)
	case len(q.GetEpochs()) > copyEpochsMax:
		return nil, refusedRequest("the request has %d leader epochs, the limit is %d: send the lowest ones", len(q.GetEpochs()), copyEpochsMax)
	}
	r, refused := s.rs.open(image.PartitionID{Topic: topic, Partition: q.GetPartition()})
	if refused != nil {
		return &brokerpb.ReadCopyResponse{Error: refused}, nil
	}
	l := r.partitionLog
	common := func() int64 { return commonEnd(q.GetEpochs(), l.Epochs(), l.LogEndOffset()) }
	wanted := log.Span{Start: q.GetOffsets().GetStart(), End: min(q.GetOffsets().GetEnd(), common())}
	if wanted.Empty() {
		return &brokerpb.ReadCopyResponse{}, nil
	}
	records, covered, err := l.ReadForRepair(wanted, copyBytesMax)
	switch {
	case err != nil:
		return &brokerpb.ReadCopyResponse{Error: controllerpb.NewError(log.CodeOf(err), "%v", err)}, nil
	case common() < wanted.End:
		return &brokerpb.ReadCopyResponse{Error: controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_OFFSET_OUT_OF_RANGE, "the log was truncated during the read: try again")}, nil
	case covered.Empty():
		return &brokerpb.ReadCopyResponse{}, nil
	}
	return &brokerpb.ReadCopyResponse{Covered: &metadatapb.OffsetRange{Start: covered.Start, End: covered.End}, Records: records}, nil
}

// epochsFrom returns the leader epochs of a log that ends at end, from the one that contains an offset.
func epochsFrom(epochs []log.EpochEntry, offset, end int64) (list []*brokerpb.EpochOffsets) {
	for i, e := range epochs {
		if until := endOfEpoch(epochs, i, end); until > offset && len(list) < copyEpochsMax {
			list = append(list, &brokerpb.EpochOffsets{LeaderEpoch: int32(e.Epoch), Offsets: &metadatapb.OffsetRange{Start: e.StartOffset, End: until}})
		}
	}
	return list
}

func endOfEpoch(epochs []log.EpochEntry, i int, end int64) int64 {
	if i+1 < len(epochs) {
		return min(epochs[i+1].StartOffset, end)
	}
	return end
}

// commonEnd returns the offset below which another log and the own one have the same history, or 0 if they have no
// leader epoch in common. Each epoch has one leader, and a replica truncates to that leader's log before it appends a
// record of the epoch. So two logs are equal up to the smaller end of any epoch that both have (KIP-101). Epochs that
// only one of them has do not matter: compaction may have removed all their records.
func commonEnd(other []*brokerpb.EpochOffsets, own []log.EpochEntry, end int64) (common int64) {
	for _, o := range other {
		i, found := slices.BinarySearchFunc(own, o.GetLeaderEpoch(), func(e log.EpochEntry, epoch int32) int { return int(int64(e.Epoch) - int64(epoch)) })
		if found {
			common = max(common, min(o.GetOffsets().GetEnd(), endOfEpoch(own, i, end)))
		}
	}
	return common
}
