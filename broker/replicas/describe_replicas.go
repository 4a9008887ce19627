package replicas

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// describeReplicasMax limits the number of partitions in one DescribeReplicas request.
const describeReplicasMax = 1000

// replicaStatus implements the gRPC service ReplicaStatusApi.
type replicaStatus struct {
	brokerpb.UnimplementedReplicaStatusApiServer
	rs *Manager
}

// DescribeReplicas returns the state of this broker's replicas of the requested partitions. If the request has the flag
// failing, it returns instead the replicas that cannot be read, or fail to copy their leader's records. If a partition
// has no open log, its result contains an error. Requests for more than 1000 partitions are refused.
func (s replicaStatus) DescribeReplicas(_ context.Context, r *brokerpb.DescribeReplicasRequest) (*brokerpb.DescribeReplicasResponse, error) {
	if n := len(r.GetPartitions()); n > describeReplicasMax {
		return nil, refusedRequest("%d partitions were requested, the limit is %d: split the request", n, describeReplicasMax)
	}
	rs := s.rs
	a := &brokerpb.DescribeReplicasResponse{
		BrokerId: int32(rs.self), BrokerEpoch: int64(rs.deps.epoch()), MetadataOffset: int64(rs.applied.Image().Offset()),
	}
	if r.GetFailing() {
		a.Replicas = rs.unreadable(describeReplicasMax)
		a.Replicas = append(a.Replicas, rs.failing(describeReplicasMax-len(a.Replicas))...)
		return a, nil
	}
	for _, p := range r.GetPartitions() {
		topic, err := image.UUIDFrom(p.GetTopicId())
		if err != nil {
			return nil, refusedRequest("topic id: %v", err)
		}
		a.Replicas = append(a.Replicas, rs.describe(image.PartitionID{Topic: topic, Partition: p.GetPartition()}))
	}
	return a, nil
}

// failing returns the state of the replicas that fail to copy their leader's records, at most max of them.
func (rs *Manager) failing(max int) []*brokerpb.HeldReplica {
	var out []*brokerpb.HeldReplica
	im := rs.applied.Image()
	for _, f := range rs.fetches.failures(max) {
		topic, ok := im.TopicByID(f.Partition.Topic)
		if !ok {
			continue // being deleted
		}
		h := rs.describe(f.Partition)
		h.CopyFailure = &brokerpb.CopyFailure{
			TopicName: topic.Name(), LeaderId: int32(f.Leader), SinceMs: f.Since.UnixMilli(), Reason: f.Err.Error(),
		}
		out = append(out, h)
	}
	return out
}

func refusedRequest(format string, args ...any) error {
	return client.RefusalStatus(codes.InvalidArgument, &controllerpb.RefusalDetail{
		Error: controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, format, args...),
	}).Err()
}

// describe returns the state of this broker's replica of a partition.
func (rs *Manager) describe(id image.PartitionID) *brokerpb.HeldReplica {
	h := &brokerpb.HeldReplica{TopicId: id.Topic.Bytes(), Partition: id.Partition}
	var r *Replica
	if r, h.Error = rs.open(id); r != nil {
		r.describe(h)
	}
	return h
}

// open is like [Manager.Get], with an error for a gRPC response.
func (rs *Manager) open(id image.PartitionID) (*Replica, *controllerpb.Error) {
	r, err := rs.Get(id)
	switch {
	case errors.Is(err, kerr.KafkaStorageError):
		return nil, controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_KAFKA_STORAGE_ERROR, "%v", err)
	case err != nil:
		return nil, controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_NOT_LEADER_OR_FOLLOWER,
			"broker %v has not opened this log: the partition is not assigned to it, or the broker has not applied the assignment yet", rs.self)
	}
	return r, nil
}

// unreadable returns the replicas whose logs cannot be opened, or have damage that the metadata does not show, at most
// max of them.
func (rs *Manager) unreadable(max int) (out []*brokerpb.HeldReplica) {
	im := rs.applied.Image()
	reasons := make(map[image.PartitionID]string)
	for _, r := range rs.damagedReplicas() {
		if _, shown := im.Damage(r.id, rs.self); !shown {
			reasons[r.id] = r.damage().String()
		}
	}
	for id, err := range rs.host.Offline() {
		reasons[id] = fmt.Sprintf("broker %v cannot open the log: %v", rs.self, err)
	}
	for _, id := range slices.SortedFunc(maps.Keys(reasons), image.PartitionID.Compare) {
		if topic, ok := im.TopicByID(id.Topic); ok && len(out) < max {
			h := rs.describe(id)
			h.LogFailure = &brokerpb.LogFailure{TopicName: topic.Name(), Reason: strings.ToValidUTF8(reasons[id], "?")}
			out = append(out, h)
		}
	}
	return out
}

// Size implements [kafka.Partition].
func (r *Replica) Size() (bytes, lag int64) {
	_, high, end := r.partitionLog.Offsets()
	return r.partitionLog.Size(), max(0, high-end)
}

// describe writes the replica's role and the state of its log into h. The log start offset, the high watermark and the
// log end offset are read at the same time. The log's size and times may be slightly newer.
func (r *Replica) describe(h *brokerpb.HeldReplica) {
	r.p.Mu.RLock()
	defer r.p.Mu.RUnlock()
	h.Role = brokerpb.ReplicaRole_REPLICA_ROLE_FOLLOWER
	if r.p.State.Role == partition.RoleLeader {
		h.Role = brokerpb.ReplicaRole_REPLICA_ROLE_LEADER
	}
	h.LeaderEpoch = int32(r.p.State.LeaderEpoch)
	h.LogStartOffset, h.HighWatermark, h.LogEndOffset = r.partitionLog.Offsets()
	if epoch, ok := r.partitionLog.LastRecordEpoch(); ok {
		last := int32(epoch)
		h.LastEpoch = &last
	}
	h.LogEnd = r.p.LogEnd()
	h.SizeBytes = r.partitionLog.Size()
	grown := r.partitionLog.LastGrown()
	h.IdleMs, h.LastGrownMs = r.deps.now().Sub(grown).Milliseconds(), grown.UnixMilli()
}
