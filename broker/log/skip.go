package log

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/broker/recordbatch"
)

// skippedSuffix is the suffix of the files with the bytes of skipped offsets. They stay until the operator removes them.
const skippedSuffix = ".skipped"

// Skip turns the damaged offsets within r into a permanent gap, so that readers continue after them. Their records are
// lost. The damaged bytes are kept in a file with the suffix .skipped.
//
// Skip writes the markers again that may have been among the offsets. If the result of such a transaction is unknown, it
// is aborted in this log.
func (l *Log) Skip(r Span) error {
	return l.change(func() error {
		return l.fillHoles(r, func(h hole, part Span) ([]byte, Span, error) {
			if s, _, _ := l.holeIn(part); h.From < h.To {
				path := filepath.Join(l.dir, fmt.Sprintf("%020d%s", h.Start, skippedSuffix))
				if err := l.copyBytes(s, h.From, h.To, path); err != nil {
					return nil, part, err
				}
			}
			patch, err := l.markersFor(part)
			l.damage.stale = true
			return patch, part, err
		})
	})
}

// lostMarker is a marker that may have been among damaged offsets. One with a lower rank is more important.
type lostMarker struct {
	Marker
	rank int
}

const (
	rankAborted = iota // the index of aborted transactions contains the marker
	rankUnended        // the producer's next batch is not a marker
	rankEnded          // the producer's next batch is a marker, which probably ends the same transaction
)

// markersFor returns batches with markers for the transactions that may have ended among damaged offsets.
func (l *Log) markersFor(span Span) (patch []byte, err error) {
	r, err := l.replayFrom(span.Start, span.Start, nil)
	if err != nil {
		return nil, err
	}
	after, err := l.producersAfter(span.End)
	if err != nil {
		return nil, err
	}
	lifetime := Span{r.unstable.before(span.Start), after.end} // where the open transactions can have ended
	sure := !l.damage.unsure.overlaps(lifetime)
	var aborted []abortedEntry
	for _, s := range *l.segments.Load() {
		aborted = append(aborted, s.abortedEntries()...)
		sure = sure && (s.checked.Load() || !lifetime.overlaps(Span{s.base, s.end.Load()}))
	}
	lost := lostMarkers(span, r.producers, after, aborted, sure)
	if int64(len(lost)) > span.End-span.Start { // each lost marker had an offset, so some of these are not needed
		if err := l.rankByNextBatch(lost, span.End); err != nil {
			return nil, err
		}
		slices.SortStableFunc(lost, func(a, b lostMarker) int { return cmp.Compare(a.rank, b.rank) })
		lost = lost[:span.End-span.Start]
	}
	epochs := l.epochs.history()
	for i, m := range lost {
		p, err := m.Batch(fillerTime)
		if err != nil {
			return nil, err
		}
		offset := span.End - int64(len(lost)-i)
		epoch, _ := epochs.at(offset)
		p.batch.SetBaseOffset(offset)
		p.batch.SetLeaderEpoch(epoch)
		patch = append(patch, p.batch...)
	}
	return patch, nil
}

// producersAfter returns the earliest known state of the producers at or after an offset.
func (l *Log) producersAfter(offset int64) (*producers, error) {
	snapshots, err := l.listSnapshots()
	if i, _ := slices.BinarySearch(snapshots, offset); i < len(snapshots) {
		p := newProducers(0)
		if err = p.restore(l.env.FS, l.dir, snapshots, snapshots[i], snapshots[i]); p.snapshotEnd >= 0 {
			return p, err
		}
	}
	return l.producers, err
}

// lostMarkers decides which markers replace a span. before is the state of the producers at its start, and after is a
// state after its end. sure is set if aborted contains all transactions that were aborted between the two states.
func lostMarkers(span Span, before, after *producers, aborted []abortedEntry, sure bool) (lost []lostMarker) {
	add := func(id int64, commit bool, rank int) {
		if !slices.ContainsFunc(lost, func(m lostMarker) bool { return m.ProducerID == id }) {
			e := before.entry(id)
			lost = append(lost, lostMarker{Marker{ProducerID: id, ProducerEpoch: max(0, e.epoch), CoordinatorEpoch: max(0, e.coordinator), Commit: commit}, rank})
		}
	}
	for _, e := range abortedWithin(aborted, span) {
		if e.FirstOffset < span.Start {
			add(e.ProducerID, false, rankAborted)
		}
	}
	for _, t := range before.openTransactions() {
		abortedElsewhere := slices.ContainsFunc(aborted, func(e abortedEntry) bool {
			return e.ProducerID == t.producerID && e.FirstOffset <= t.first && t.first < e.lastOffset
		})
		e := after.byID[t.producerID]
		stillOpen := e != nil && e.transaction != noOffset && e.transaction <= t.first
		switch {
		case stillOpen && !after.blind:
		case !sure || stillOpen:
			add(t.producerID, false, rankUnended)
		case !abortedElsewhere:
			add(t.producerID, true, rankUnended)
		}
	}
	return lost
}

// rankByNextBatch lowers the rank of the markers whose producer has a marker as its first batch from an offset on.
func (l *Log) rankByNextBatch(lost []lostMarker, offset int64) error {
	waiting := make(map[int64]*lostMarker)
	for i, m := range lost {
		if m.rank == rankUnended {
			waiting[m.ProducerID] = &lost[i]
		}
	}
	return l.retryingLocked(func() error {
		return l.eachBatch(Span{offset, l.LogEndOffset()}, func(Span) error { return nil }, func(b recordbatch.Batch, _ *segment) (bool, error) {
			if m := waiting[b.ProducerID()]; m != nil && b.IsControl() {
				m.rank = rankEnded
			}
			delete(waiting, b.ProducerID())
			return len(waiting) > 0, nil
		})
	})
}
