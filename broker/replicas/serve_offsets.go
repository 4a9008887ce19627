package replicas

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
)

// Readable estimates how many bytes [Replica.Read] would return. It assumes that all records have the same size. The
// result is 0 only if there are no records to return. If waiting cannot add records, the result is q.BytesMax.
func (r *Replica) Readable(q kafka.ReadRequest) (int, error) {
	v, err := r.checkRead(q.CurrentLeaderEpoch, q.LeaderOnly)
	if err != nil {
		return 0, err
	}
	full := max(q.BytesMax, 1)
	switch judged, _ := partition.JudgePosition(r.partitionLog, q.LastFetchedEpoch, q.Offset, v.Start); judged {
	case partition.Diverging:
		return full, nil
	case partition.OutOfRange:
		return 0, kerr.OffsetOutOfRange
	}
	if q.Offset < v.Start || q.Offset > v.End {
		return 0, kerr.OffsetOutOfRange
	}
	bound := v.upperBound(q.Isolation)
	records := bound - q.Offset
	if records <= 0 || bound < v.High && r.isGap(q.Offset, bound) {
		return 0, nil
	}
	perRecord := max(r.partitionLog.Size()/max(v.End-v.Start, 1), 1)
	if records > int64(q.BytesMax)/perRecord || r.partitionLog.IsInOlderSegment(q.Offset, bound) {
		return full, nil
	}
	return int(records * perRecord), nil
}

// isGap reports whether the log has no batch between two offsets. A compacted log can have such a gap before an open
// transaction. Without this check, a consumer at the gap would receive empty responses without delay until the
// transaction ends.
func (r *Replica) isGap(from, to int64) bool {
	records, err := r.partitionLog.Slice(log.Range{Offset: from, UpperBound: to, AtLeastOne: true})
	if records != nil {
		records.Release()
	}
	return records == nil && err == nil
}

// ListOffset returns the offset for a timestamp. A new leader cannot determine at once which records are committed. So
// it returns an error for the latest offset until its high watermark has reached the start of its leader epoch
// (KIP-207).
func (r *Replica) ListOffset(q kafka.ListOffsetRequest) (kafka.TimestampedOffset, error) {
	none := kafka.TimestampedOffset{Offset: -1, TimestampMs: -1, LeaderEpoch: partition.NoLeaderEpoch}
	v, err := r.checkRead(q.CurrentLeaderEpoch, true)
	if err != nil {
		return none, err
	}
	switch q.Timestamp {
	case kafka.EarliestTimestamp:
		return r.offsetAt(v.Start), nil
	case kafka.LatestTimestamp:
		if err := r.latestKnown(); err != nil {
			return none, err
		}
		return kafka.TimestampedOffset{Offset: v.upperBound(q.Isolation), TimestampMs: -1, LeaderEpoch: v.epoch}, nil
	}
	found, ok, err := r.partitionLog.OffsetForTimestamp(q.Timestamp)
	if q.Timestamp == kafka.MaxTimestamp {
		found, ok, err = r.partitionLog.MaxTimestampOffset()
	}
	switch {
	case err != nil:
		return none, logError(err)
	case !ok || found.Offset >= v.upperBound(q.Isolation):
		// No record below the upper bound was found. If the high watermark may still be too low, latestKnown returns
		// an error, because there may be a committed record above it.
		return none, r.latestKnown()
	}
	return kafka.TimestampedOffset{Offset: found.Offset, TimestampMs: found.TimestampMs, LeaderEpoch: found.LeaderEpoch}, nil
}

// Producers returns the producers in the log, if this replica is the leader.
func (r *Replica) Producers() ([]kafka.ActiveProducer, error) {
	if _, err := r.checkRead(partition.NoLeaderEpoch, true); err != nil {
		return nil, err
	}
	producers, err := r.partitionLog.Producers()
	list := make([]kafka.ActiveProducer, len(producers))
	for i, p := range producers {
		list[i] = kafka.ActiveProducer(p)
	}
	return list, logError(err)
}

func (r *Replica) latestKnown() error {
	r.p.Mu.RLock()
	defer r.p.Mu.RUnlock()
	if !r.p.State.IsLatestOffsetKnown() {
		return kerr.OffsetNotAvailable
	}
	return nil
}

// offsetAt returns an offset together with the leader epoch of the record at this offset.
func (r *Replica) offsetAt(offset int64) kafka.TimestampedOffset {
	epoch := partition.NoLeaderEpoch
	for _, e := range r.partitionLog.Epochs() {
		if e.StartOffset > offset {
			break
		}
		epoch = e.Epoch
	}
	return kafka.TimestampedOffset{Offset: offset, TimestampMs: -1, LeaderEpoch: epoch}
}

// EpochEnd returns the offset at which a leader epoch ends in this log. It returns an error if this replica is not the
// leader. It also returns an error if the client's metadata has another leader epoch than this replica: current is the
// leader epoch in the client's metadata.
func (r *Replica) EpochEnd(current, epoch image.LeaderEpoch) (partition.EpochEnd, error) {
	none := partition.EpochEnd{Epoch: partition.NoLeaderEpoch, EndOffset: partition.UnknownOffset}
	if _, err := r.checkRead(current, true); err != nil {
		return none, err
	}
	end, ok := r.partitionLog.EndOffsetForEpoch(epoch)
	if !ok {
		return none, nil
	}
	return end, nil
}
