package log

import (
	"cmp"
	"slices"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
)

// dirt describes how much of a log has not been compacted yet.
type dirt struct {
	log *Log
	// ratio is the size of the segments with new records, divided by the size of all segments that may be compacted.
	ratio float64
	// due reports whether the log must be compacted now.
	due bool
}

// compactable returns the segments that may be compacted, and the offset after them. The active segment is never among
// them. All records must be replicated, synced, older than MinCompactionLag, and outside open transactions. The caller
// must hold l.mu.
func (l *Log) compactable(now time.Time) (list []*segment, limit int64) {
	list = *l.segments.Load()
	stable, lag := min(l.Bounds().Stable, l.RecoveryPoint()), l.config.Load().MinCompactionLag
	limit = list[0].base
	for i := range len(list) - 1 {
		if ts, _ := list[i].newest(); list[i+1].base > stable || lag > 0 && now.Sub(time.UnixMilli(ts)) < lag {
			return list[:i], limit
		}
		limit = list[i+1].base
	}
	return list[:len(list)-1], limit
}

// dirt returns how much of the log has not been compacted yet.
func (l *Log) dirt(now time.Time) (dirt, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	d := dirt{log: l}
	if err := l.usable(); err != nil {
		return d, err
	}
	config, from := l.config.Load(), l.compactedTo()
	list, limit := l.compactable(now)
	if !config.Compact || l.hasKnownDamage() {
		return d, nil
	}
	if d.due = l.removalIsDue(now, from, limit); from >= limit {
		return d, nil
	}
	var all, dirty int64
	first := -1 // the first segment with new records
	for i, s := range list {
		all += s.size.Load()
		if i+1 == len(list) || list[i+1].base > from {
			dirty += s.size.Load()
			if first < 0 {
				first = i
			}
		}
	}
	if dirty == 0 {
		return d, nil
	}
	d.ratio = float64(dirty) / float64(all)
	d.due = d.due || d.ratio > config.DirtyRatioMin
	if d.due || config.MaxCompactionLag == NoCompactionLag {
		return d, nil
	}
	since, err := list[first].timeAt(l.handles, max(from, l.LogStartOffset()))
	if suspected(list[first].suspect(err)) != nil {
		d.due = true // the pass finds the damage
		return d, nil
	}
	if written := list[first].written.UnixMilli(); since == recordbatch.NoTimestamp || since > written {
		since = written
	}
	d.due = now.Sub(time.UnixMilli(since)) > config.MaxCompactionLag
	return d, l.check(err)
}

// removalIsDue reports whether the log must be compacted because of tombstones or markers. from and limit are the range
// of its new records. A log that still grows removes them in its next regular pass, which saves reading it twice.
func (l *Log) removalIsDue(now time.Time, from, limit int64) bool {
	r := l.removal()
	if l.isCoordinated() && r.settled < r.removable && r.removable <= limit {
		return true // a new or repaired log; the other replicas already remove what it may still need
	}
	kept := r.kept
	if !kept.isExpired(now) || kept.next > min(l.removalLimit(), limit) || kept.next <= l.LogStartOffset() {
		return false
	}
	return from >= limit || now.Sub(l.LastGrown()) >= l.config.Load().DeleteRetention
}

// rollForCompaction ends the active segment if its first record is older than MaxCompactionLag. Otherwise, a log without
// further appends would never compact these records.
func (l *Log) rollForCompaction(now time.Time) error {
	config := l.config.Load()
	if !config.Compact || config.MaxCompactionLag == NoCompactionLag {
		return nil
	}
	l.mu.Lock()
	err, s := l.usable(), l.active()
	due := err == nil && s.size.Load() > 0 && !l.hasKnownDamage() &&
		max(s.age(now.UnixMilli(), now), now.Sub(s.written)) > config.MaxCompactionLag
	if due {
		err = l.check(l.roll(now))
	}
	l.mu.Unlock()
	if !due || err != nil {
		return err
	}
	return l.flush(false) // only synced records are compacted
}

// timeAt returns the largest timestamp of the batch at an offset, or of the next batch in the segment.
func (s *segment) timeAt(h *handles, offset int64) (ms int64, err error) {
	ms = recordbatch.NoTimestamp
	f, ok, err := s.find(h, offset)
	if err != nil || !ok {
		return ms, err
	}
	err = s.look(h, f.position, func(b recordbatch.Batch, _ int64) (bool, error) {
		ms = b.MaxTimestamp()
		return false, nil
	})
	return ms, err
}

// compactedTo returns the offset up to which the log has been compacted.
func (l *Log) compactedTo() int64 {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	return l.offsets.compacted
}

// lastBatches returns the last batch of each producer.
func (p *producers) lastBatches() map[int64]lastBatch {
	last := make(map[int64]lastBatch, len(p.byID))
	for id, e := range p.byID {
		b := lastBatch{e.marker, e.epoch}
		if e.count > 0 {
			b.offset = e.batches[e.count-1].lastOffset
		}
		last[id] = b
	}
	return last
}

// abortedSpans contains the aborted transactions of each producer, in the order of their offsets.
type abortedSpans map[int64][]abortedSpan

// abortedSpan contains the first offset of an aborted transaction and the offset of its marker.
type abortedSpan struct{ first, last int64 }

// contain reports whether a batch belongs to an aborted transaction.
func (a abortedSpans) contain(b recordbatch.Batch) bool {
	if len(a) == 0 || !b.IsTransactional() {
		return false
	}
	spans := a[b.ProducerID()]
	i, _ := slices.BinarySearchFunc(spans, b.BaseOffset(), func(s abortedSpan, offset int64) int { return cmp.Compare(s.last, offset) })
	return i < len(spans) && spans[i].first <= b.BaseOffset()
}

// abortedBelow returns the aborted transactions with records below an offset. Their markers may be above it.
func (l *Log) abortedBelow(offset int64) abortedSpans {
	spans := make(abortedSpans)
	for _, s := range *l.segments.Load() {
		for _, e := range s.abortedEntries() {
			if e.FirstOffset < offset {
				spans[e.ProducerID] = append(spans[e.ProducerID], abortedSpan{e.FirstOffset, e.lastOffset})
			}
		}
	}
	return spans
}
