package replicas

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
)

// view contains the role, the leader epoch and the log's offsets at the start of a read.
type view struct {
	leads bool
	epoch image.LeaderEpoch
	log.Bounds
}

// upperBound returns the offset at which a consumer's read ends.
func (v view) upperBound(i kafka.Isolation) int64 {
	if i == kafka.ReadCommitted {
		return v.Stable
	}
	return v.High
}

// checkRead checks whether a read is allowed: first the leader epoch in the request, and then the role (KIP-320). It
// returns the offsets for the read.
func (r *Replica) checkRead(epoch image.LeaderEpoch, leaderOnly bool) (view, error) {
	r.p.Mu.RLock()
	defer r.p.Mu.RUnlock()
	if err := codeError(r.p.State.CheckRead(epoch, leaderOnly)); err != nil {
		return view{}, err
	}
	return view{r.p.State.Role == partition.RoleLeader, r.p.State.LeaderEpoch, r.partitionLog.Bounds()}, nil
}

// checkUnchanged is called at the end of a read. It returns an error if the role or the leader epoch has changed since
// the start of the read. The records that were read may then come from another leader, so they must not be returned.
func (r *Replica) checkUnchanged(v view, epoch image.LeaderEpoch, leaderOnly bool) error {
	r.p.Mu.RLock()
	defer r.p.Mu.RUnlock()
	if r.p.State.LeaderEpoch == v.epoch && (r.p.State.Role == partition.RoleLeader) == v.leads {
		return nil
	}
	if err := codeError(r.p.State.CheckRead(epoch, leaderOnly)); err != nil {
		return err
	}
	return kerr.NotLeaderForPartition
}

// Read returns records to a consumer: up to the high watermark, or up to the last stable offset.
func (r *Replica) Read(q kafka.ReadRequest) (kafka.ReadResult, error) {
	v, err := r.checkRead(q.CurrentLeaderEpoch, q.LeaderOnly)
	if err != nil {
		return kafka.ReadResult{}, err
	}
	result, records, err := r.read(v, q, v.upperBound(q.Isolation))
	if records != nil {
		for _, a := range records.Aborted {
			result.Aborted = append(result.Aborted, kafka.AbortedTransaction(a))
		}
		result.Records = records
	}
	if err != nil {
		err = r.explainDamage(q.Offset, err)
	}
	return result, err
}

// read finds the records from the requested offset up to bound, which is the log end for followers. It first checks
// whether the logs diverge, and then whether the offset is in the log. The returned slice is nil if there are no records.
// Otherwise the caller must release it.
func (r *Replica) read(v view, q kafka.ReadRequest, bound int64) (kafka.ReadResult, *log.Slice, error) {
	result := kafka.ReadResult{HighWatermark: v.High, LastStableOffset: v.Stable, LogStartOffset: v.Start}
	switch judged, end := partition.JudgePosition(r.partitionLog, q.LastFetchedEpoch, q.Offset, v.Start); judged {
	case partition.Diverging:
		result.Diverging = &end
		return result, nil, r.checkUnchanged(v, q.CurrentLeaderEpoch, q.LeaderOnly)
	case partition.OutOfRange:
		return result, nil, kerr.OffsetOutOfRange
	}
	records, err := r.partitionLog.Slice(log.Range{
		Offset: q.Offset, UpperBound: bound, BytesMax: q.BytesMax, AtLeastOne: q.OneBatch,
		Aborted: q.Isolation == kafka.ReadCommitted,
	})
	if err != nil {
		return result, nil, logError(err)
	}
	if err := r.checkUnchanged(v, q.CurrentLeaderEpoch, q.LeaderOnly); err != nil {
		if records != nil {
			records.Release()
		}
		return result, nil, err
	}
	return result, records, nil
}
