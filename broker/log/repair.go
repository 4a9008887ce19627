package log

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
)

// errStop ends [Log.eachBatch] at a damaged range.
var errStop = errors.New("log: stop")

// ReadForRepair returns checked batches for [Log.Repair] of another replica. They come from the first good stretch of
// offsets within r. It returns at most maxBytes, but at least one batch. The first and the last batch may reach beyond r.
//
// covered contains the offsets for which the answer is complete: this log has no other batch there, because it was
// compacted or skipped. covered is empty if the log has nothing good in r. The caller must limit r to the offsets in
// which the two logs agree.
func (l *Log) ReadForRepair(r Span, maxBytes int) (batches []byte, covered Span, err error) {
	err = l.retrying(func() error {
		start, _, end := l.Offsets()
		batches, covered = batches[:0], r.intersect(Span{start, end})
		if covered.Empty() {
			return nil
		}
		reached := covered.Start
		return l.eachBatch(Span{covered.Start, end}, func(damaged Span) error {
			if damaged.Start > covered.Start || damaged.End >= covered.End {
				covered.End = min(covered.End, damaged.Start)
				return errStop
			}
			covered.Start, reached = damaged.End, damaged.End
			return nil
		}, func(b recordbatch.Batch, _ *segment) (bool, error) {
			if b.BaseOffset() >= covered.End {
				return false, nil
			}
			if len(batches) > 0 && len(batches)+len(b) > maxBytes {
				covered.End = reached
				return false, nil
			}
			batches, reached = append(batches, b...), b.NextOffset()
			return reached < covered.End, nil
		})
	})
	if err != nil && err != errStop {
		return nil, Span{}, err
	}
	if covered.Empty() {
		return nil, Span{}, nil
	}
	return batches, covered, nil
}

// Repair replaces the damaged offsets within covered by batches that [Log.ReadForRepair] has returned on another replica.
// It ignores the batches for offsets that are not damaged. Damaged offsets without a batch become a gap. When Repair
// returns, the change is synced. Appends to this log wait meanwhile.
//
// Repair and [Log.Skip] call the environment's hook with the points log.repair.part-created, log.repair.isolated,
// log.repair.divided, log.repair.begin and log.repair.written.
//
// Errors: CORRUPT_MESSAGE and INVALID_RECORD if the batches are damaged, out of order or outside covered, if their leader
// epochs differ from those of this log, or if they overlap its good batches.
//
// Where compaction has left gaps, logs with the same history may have different leader epochs, because a replica learns
// them from the batches that it copies. There, the batches get the epochs of this log.
func (l *Log) Repair(covered Span, batches []byte) error {
	if _, _, err := checkReplicated(batches, math.MaxInt32); err != nil {
		return err
	}
	batches = slices.Clone(batches)
	return l.change(func() error {
		epochs := l.epochs.history()
		for b := range recordbatch.All(batches) {
			if !covered.overlaps(spanOf(b)) {
				return refuse(ErrInvalidRecord, "the record batch at offset %d is outside the offsets %d to %d of the repair", b.BaseOffset(), covered.Start, covered.End-1)
			}
			epoch, known := epochs.at(b.BaseOffset())
			if !known || epoch == b.LeaderEpoch() || b.BaseOffset() >= l.LogEndOffset() {
				continue
			}
			if _, h, _ := l.holeIn(spanOf(b)); !h.Final && !l.config.Load().Compact {
				return refuse(ErrInvalidRecord, "the record batch at offset %d has leader epoch %d, but %s has epoch %d there: repair from a replica with the same history",
					b.BaseOffset(), b.LeaderEpoch(), l.name, epoch)
			}
			b.SetLeaderEpoch(epoch)
		}
		return l.fillHoles(covered, func(h hole, part Span) ([]byte, Span, error) { return batchesFor(batches, h.Span, part) })
	})
}

// change calls f under the writer lock, and announces the damage that remains.
func (l *Log) change(f func() error) error {
	defer l.announce()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.check(f())
}

func spanOf(b recordbatch.Batch) Span { return Span{b.BaseOffset(), b.NextOffset()} }

// batchesFor returns the batches for a part of a hole. It enlarges the part to whole batches.
func batchesFor(batches []byte, hole, part Span) (patch []byte, filled Span, err error) {
	filled = part
	for b := range recordbatch.All(batches) {
		switch in := spanOf(b); {
		case !in.overlaps(part):
		case in.intersect(hole) == in:
			patch, filled = append(patch, b...), filled.hull(in)
		case b.Count() > 0:
			return nil, Span{}, refuse(ErrInvalidRecord, "the record batch with the offsets %d to %d overlaps good batches: only %d to %d are damaged",
				in.Start, in.End-1, hole.Start, hole.End-1)
		}
	}
	return patch, filled, nil
}

// fillHoles fills the parts of the holes that are within a span, in ascending order. patchFor returns the batches for one
// part, and the offsets that they fill.
func (l *Log) fillHoles(span Span, patchFor func(h hole, part Span) ([]byte, Span, error)) error {
	span.Start = max(span.Start, l.LogStartOffset())
	before := len(l.Damaged())
	for {
		s, h, ok := l.holeIn(span)
		if !ok {
			break
		}
		if s == l.active() || h.To < s.size.Load() {
			if err := l.isolate(s); err != nil {
				return err
			}
			continue
		}
		part := h.intersect(span)
		part.End = min(part.End, part.Start+math.MaxInt32/2) // the offsets must fit into one segment
		patch, filled, err := patchFor(h, part)
		if err == nil && !l.has(s) {
			continue // patchFor has found more damage
		}
		if err == nil {
			err = l.splice(s, filled, patch)
		}
		if err != nil {
			return err
		}
		span.Start = filled.End
		// A replay after each piece of a large hole would read the same records again and again.
		l.damage.stale = l.damage.stale || filled.End == h.End
	}
	l.damage.stale = l.damage.stale || len(l.Damaged()) < before
	return l.settleTransactions()
}

// holeIn returns the first hole that overlaps a span.
func (l *Log) holeIn(span Span) (*segment, hole, bool) {
	list := *l.segments.Load()
	for _, s := range list[max(0, segmentAt(list, span.Start)):] {
		if i := slices.IndexFunc(s.holeList(), func(h hole) bool { return h.overlaps(span) }); i >= 0 {
			return s, s.holeList()[i], true
		}
	}
	return nil, hole{}, false
}

// splice writes batches into the hole at the end of a segment. They fill the given offsets.
func (l *Log) splice(s *segment, filled Span, patch []byte) error {
	patch, err := l.endAt(patch, filled.End)
	if err != nil {
		return err
	}
	if err := l.checkRoom(int64(len(patch))); err != nil {
		return err
	}
	if err := l.beforeSplice(s, filled, patch); err != nil {
		return err
	}
	config, holes := l.config.Load(), s.holeList()
	h := holes[len(holes)-1]
	if filled.Start > h.Start || filled.Start > s.base &&
		(h.From+int64(len(patch)) > int64(config.SegmentBytesMax) || !s.fits(len(patch), filled.End-1)) {
		if s, err = l.divide(s, filled.Start); err != nil {
			return err
		}
	}
	if err := l.dropTail(s); err != nil {
		return err
	}
	l.env.At("log.repair.begin")
	s.next, s.sinceIndex = filled.Start, math.MaxInt64
	if err := s.append(l.handles, patch, config.IndexIntervalBytes); err != nil {
		return err
	}
	if err := s.finish(l.handles); err != nil {
		return err
	}
	if err := s.sync(l.handles, true); err != nil {
		return err
	}
	l.env.At("log.repair.written")
	l.reads.Lock()
	s.publish(len(patch))
	s.moveTail(Span{filled.End, h.End})
	l.collectHoles()
	l.reads.Unlock()
	l.truncations++
	if err := l.epochs.cover(patch, filled.Start); err != nil {
		return err
	}
	return l.storeChecksums(storeChanged)
}

// beforeSplice records what new batches make outdated: the aborted transactions, and the progress of compaction. The
// source may have records that this log had already compacted away.
func (l *Log) beforeSplice(s *segment, filled Span, patch []byte) error {
	transactional := len(abortedWithin(s.abortedEntries(), filled)) > 0
	for b := range recordbatch.All(patch) {
		transactional = transactional || b.IsTransactional()
	}
	if d := &l.damage; transactional {
		d.unsure = d.unsure.hull(filled)
		d.doubt.set(append(slices.Clone(d.doubt.get()), filled))
		if err := l.storeChecksums(storeChanged); err != nil {
			return err
		}
	}
	if l.compactedTo() <= filled.Start {
		return nil
	}
	l.offsets.Lock()
	l.offsets.compacted = filled.Start
	l.offsets.Unlock()
	if err := l.storeRemoval(); err != nil {
		return err
	}
	return l.host.lowerCompacted()
}

// endAt returns batches that end at an offset. If the last batch of patch ends before it, endAt adds a batch without
// records. So readers can move past the gap, and the segment ends where the next one starts. The new batch has only the
// last offset, because a follower's log may end anywhere in the gap.
func (l *Log) endAt(patch []byte, end int64) ([]byte, error) {
	reached := noOffset
	for b := range recordbatch.All(patch) {
		reached = b.NextOffset()
	}
	if reached == end {
		return patch, nil
	}
	epoch, _ := l.epochs.history().at(end - 1)
	b, err := recordbatch.Build(recordbatch.Header{LeaderEpoch: epoch, ProducerID: recordbatch.NoProducerID},
		[]recordbatch.Record{{Offset: end - 1, Timestamp: fillerTime.UnixMilli()}})
	if err != nil {
		return nil, err
	}
	return b.AppendReduced(patch, nil)
}

// fillerTime is the timestamp of the batches that replace lost ones. It affects neither retention nor lookups by time.
var fillerTime = time.UnixMilli(0)
