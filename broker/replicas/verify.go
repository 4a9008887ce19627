package replicas

import (
	"context"
	"encoding/binary"
	"hash/crc64"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// comparedRangesMax limits the digests of one partition.
	comparedRangesMax = 64
	// verifyProgressInterval is the time between two messages about the progress.
	verifyProgressInterval = 250 * time.Millisecond
	// digestReadBytes is the size of one read for a digest.
	digestReadBytes = 1 << 20
)

// VerifyReplicas checks logs one after the other. While another call runs, it waits and reports no progress.
func (s repairServer) VerifyReplicas(q *brokerpb.VerifyReplicasRequest, stream grpc.ServerStreamingServer[brokerpb.VerifyReplicasResponse]) error {
	if err := s.checkVerify(q); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(stream.Context())
	var bytes atomic.Int64
	results := make(chan *brokerpb.VerifiedReplica, len(q.GetPartitions()))
	done := make(chan struct{})
	defer func() { cancel(); <-done }()
	go func() {
		defer close(done)
		select {
		case s.verifying <- struct{}{}:
			defer func() { <-s.verifying }()
		case <-ctx.Done():
		}
		for _, p := range q.GetPartitions() {
			if ctx.Err() == nil {
				results <- s.rs.verify(ctx, p, func(n int64) { bytes.Add(n) })
			}
		}
		s.rs.AwaitDamageReport(ctx) // so the caller's next command sees the damage
	}()
	ticker := time.NewTicker(verifyProgressInterval)
	defer ticker.Stop()
	for ended := false; !ended; {
		select {
		case <-done:
			ended = true
		case <-ticker.C:
		}
		piece := &brokerpb.VerifyReplicasResponse{Bytes: bytes.Swap(0)}
		for len(results) > 0 {
			piece.Replicas = append(piece.Replicas, <-results)
		}
		if err := stream.Send(piece); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (s repairServer) checkVerify(q *brokerpb.VerifyReplicasRequest) error {
	if image.BrokerID(q.GetBrokerId()) != s.rs.self {
		return refusedRequest("the request is for broker %d, but this is broker %v: check advertised.listeners", q.GetBrokerId(), s.rs.self)
	}
	if n := len(q.GetPartitions()); n > describeReplicasMax {
		return refusedRequest("%d partitions were requested, the limit is %d: split the request", n, describeReplicasMax)
	}
	for _, p := range q.GetPartitions() {
		if _, err := image.UUIDFrom(p.GetTopicId()); err != nil {
			return refusedRequest("topic id: %v", err)
		}
		if n := len(p.GetCompared()); n > comparedRangesMax {
			return refusedRequest("%d ranges of a partition were requested, the limit is %d: use larger ranges", n, comparedRangesMax)
		}
	}
	return nil
}

func (rs *Manager) verify(ctx context.Context, p *brokerpb.VerifiedPartition, progress func(bytes int64)) *brokerpb.VerifiedReplica {
	r, refused := rs.open(image.PartitionID{Topic: image.UUID(p.GetTopicId()), Partition: p.GetPartition()})
	if refused != nil {
		return &brokerpb.VerifiedReplica{Error: refused}
	}
	found := firstRanges(r.damagedOffsets())
	r.found.Store(&found)
	defer r.found.Store(nil)
	if err := r.partitionLog.Scrub(ctx, progress); err != nil {
		return &brokerpb.VerifiedReplica{Error: controllerpb.NewError(log.CodeOf(err), "%v", err)}
	}
	result := &brokerpb.VerifiedReplica{}
	for _, c := range p.GetCompared() {
		result.Digests = append(result.Digests, &brokerpb.RangeDigest{Digest: digestOf(ctx, r.partitionLog, c.GetStart(), c.GetEnd())})
	}
	damaged := firstRanges(r.damagedOffsets())
	result.Damaged, result.Found = damaged.Records(), firstRanges(r.found.Load().With(damaged...)).Records()
	return result
}

// noteFound records damage before its repair, if a check of the log is in progress.
func (r *Replica) noteFound(damaged image.OffsetRanges) {
	if old := r.found.Load(); old != nil {
		found := firstRanges(old.With(damaged...))
		r.found.CompareAndSwap(old, &found)
	}
}

var digestTable = crc64.MakeTable(crc64.ECMA)

// digestOf returns a checksum of the committed records from start up to end, with their leader epochs. It returns nil
// unless each offset has a record, because replicas compact at different times. The digest does not depend on how a
// batch is encoded, which compaction may change. The epochs of a compacted log are left out; see [log.Log.Repair].
func digestOf(ctx context.Context, l *log.Log, start, end int64) *uint64 {
	if end > l.HighWatermark() {
		return nil
	}
	var digest uint64
	var head []byte
	for next := start; next < end; {
		batches, err := l.Read(log.Range{Offset: next, UpperBound: l.HighWatermark(), BytesMax: digestReadBytes, AtLeastOne: true})
		if err != nil || len(batches) == 0 || ctx.Err() != nil {
			return nil
		}
		for len(batches) > 0 && next < end {
			size, err := recordbatch.SizeOf(batches)
			if err != nil || size > len(batches) {
				return nil
			}
			b := recordbatch.Batch(batches[:size])
			if l.Config().Compact {
				b.SetLeaderEpoch(0)
			}
			records := recordbatch.NewReader(b)
			for next < end && records.Next() && records.Record.Offset <= next {
				if rec := records.Record; rec.Offset == next {
					head = head[:0]
					for _, n := range []int64{int64(b.LeaderEpoch()), rec.Timestamp, int64(len(rec.Key)), int64(len(rec.Value))} {
						head = binary.AppendVarint(head, n)
					}
					for _, part := range [][]byte{head, rec.Key, rec.Value} {
						digest = crc64.Update(digest, digestTable, part)
					}
					next++
				}
			}
			records.Close()
			if next < end && next <= b.LastOffset() {
				return nil
			}
			batches = batches[size:]
		}
	}
	return &digest
}
