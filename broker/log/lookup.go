package log

import (
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
)

// TimestampOffset is a record that was found by its timestamp, with the leader epoch of its batch.
type TimestampOffset struct {
	Offset      int64
	TimestampMs int64
	LeaderEpoch image.LeaderEpoch
}

// OffsetForTimestamp returns the first record whose timestamp is at least timestampMs. ok is false if there is none. If
// the records of its batch cannot be read, it returns the first offset of the batch. (Kafka:
// UnifiedLog.fetchOffsetByTimestamp.)
//
// The error wraps [ErrDamaged] if the record may be among damaged offsets.
//
// For the earliest offset, use [Log.LogStartOffset]. For the latest offset, use [Log.LogEndOffset] or
// [Log.HighWatermark].
func (l *Log) OffsetForTimestamp(timestampMs int64) (t TimestampOffset, ok bool, err error) {
	err = l.retrying(func() (err error) {
		start, _, end := l.Offsets()
		for _, s := range *l.segments.Load() {
			span := Span{start, end}.intersect(Span{s.base, s.end.Load()})
			if t, ok, err = l.offsetForTimestamp(s, timestampMs, span); err != nil || ok {
				return s.suspect(err)
			}
		}
		return nil
	})
	return t, ok && err == nil, err
}

// MaxTimestampOffset returns the record with the largest timestamp. If several records have this timestamp, it returns
// the first of them. ok is false if the log is empty or has no timestamps. (KIP-734.)
func (l *Log) MaxTimestampOffset() (t TimestampOffset, ok bool, err error) {
	err = l.retrying(func() error {
		start, _, end := l.Offsets()
		list := *l.segments.Load()
		var in *segment
		newest, at := recordbatch.NoTimestamp, int64(0)
		for _, s := range list {
			if ts, offset := s.newest(); ts > newest && offset >= start {
				in, newest, at = s, ts, offset
			}
		}
		for _, s := range list {
			if h, lost := s.holeWith(newest+1, Span{start, end}); lost {
				return l.errDamaged(h.Start)
			}
		}
		if in == nil {
			return nil
		}
		return l.eachBatch(Span{at, min(at+1, end)}, func(Span) error { return l.errDamaged(at) }, func(b recordbatch.Batch, _ *segment) (bool, error) {
			r := newestOf(b)
			t, ok = TimestampOffset{r.offset, r.timestamp, image.LeaderEpoch(b.LeaderEpoch())}, true
			return false, nil
		})
	})
	return t, ok && err == nil, err
}

// holeWith returns the first hole in a span that may contain a timestamp of at least timestampMs.
func (s *segment) holeWith(timestampMs int64, span Span) (hole, bool) {
	for _, h := range s.holeList() {
		if h.Newest >= timestampMs && h.overlaps(span) {
			return h, true
		}
	}
	return hole{}, false
}

// offsetForTimestamp searches the offsets in span, which are in the segment s.
func (l *Log) offsetForTimestamp(s *segment, timestampMs int64, span Span) (t TimestampOffset, ok bool, err error) {
	h, lost := s.holeWith(timestampMs, span)
	if lost {
		span.End = h.Start
	}
	if newest, _ := s.newest(); newest >= timestampMs && !span.Empty() {
		t, ok, err = l.searchTimestamp(s, timestampMs, span)
	}
	if lost && !ok && err == nil {
		err = l.errDamaged(h.Start)
	}
	return t, ok, err
}

func (l *Log) searchTimestamp(s *segment, timestampMs int64, span Span) (t TimestampOffset, ok bool, err error) {
	start := span.Start
	before, indexed, err := s.times.before(l.handles, timestampMs)
	if err != nil {
		return t, false, err
	}
	at := s.base + int64(before.relative)
	wrong := refuse(ErrCorruptBatch, "the time index has timestamp %d at offset %d, but the segment does not", before.timestamp, at)
	if indexed = indexed && at >= start; indexed && at >= s.end.Load() {
		return t, false, wrong
	} else if indexed {
		span.Start = at
	}
	err = l.eachBatch(span, func(Span) error { return nil }, func(b recordbatch.Batch, _ *segment) (bool, error) {
		if indexed && (b.LastOffset() != at || b.MaxTimestamp() != before.timestamp) {
			return false, wrong
		}
		if indexed = false; b.MaxTimestamp() < timestampMs {
			return true, nil
		}
		var r recordTime
		if r, ok = firstAt(b, start, timestampMs); ok { // otherwise these records are below the log start
			t = TimestampOffset{r.offset, r.timestamp, image.LeaderEpoch(b.LeaderEpoch())}
		}
		return !ok, nil
	})
	return t, ok, err
}
