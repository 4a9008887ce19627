package log

import (
	"cmp"
	"os"
	"slices"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
)

// noEpoch is an unknown leader epoch.
const noEpoch image.LeaderEpoch = -1

// writtenEnd returns the offset below which a missing batch is damage, and not the end of the log. The first valid bytes of
// the segment are good, and next is the base offset of the next one.
//
// This is the recovery point, unless only the process has crashed. A kill tears only the last write, so the records after a
// bad batch are real, and they may be the only copy. But the leader epochs of unsynced records are stored only in their
// batches, and the newest ones in writtenEndsFile. So the log still ends at a hole whose epochs are unknown: replicas would
// compare wrong epochs.
func (ld *loader) writtenEnd(s *segment, next, valid int64) (int64, error) {
	synced, size := ld.checkpoint.recovery, s.size.Load()
	if !ld.checkpoint.killed || valid == size && (next == noNext || ld.end == next) {
		return synced, nil
	}
	// The records of a torn batch can contain bytes that look like good batches. A committed batch cannot be torn.
	if next == noNext && ld.end >= ld.checkpoint.high && (size-valid < recordbatch.HeaderBytes || int64(needed(ld.headerAt(s.base, valid))) > size-valid) {
		return synced, nil
	}
	ld.notTorn = true
	if !ld.endKnown {
		return synced, nil
	}
	e, err := ld.inspect(s, next, synced)
	if err != nil {
		return 0, err
	}
	d, before := e.draft(), extended(ld.scanned, e.epochs)
	for _, h := range d.holeList() {
		earlier, later := epochAt(before, h.Start-1), epochAt(e.epochs, h.End)
		if earlier == noEpoch && h.Start <= synced {
			earlier = epochAt(ld.epochs, h.Start-1)
		}
		if h.To == d.size.Load() {
			later = ld.firstEpoch(next)
		}
		assumed := max(earlier, epochAt(before, h.Start))
		known := later != noEpoch && (earlier == later || assumed != noEpoch && assumed == h.epochIn(ld.headerAt(s.base, h.From)))
		if h.End <= synced || known {
			continue
		}
		starts, ok := ld.checkpoint.written.across(h.Span, earlier, later)
		if !ok || later == noEpoch && next == noNext {
			return max(synced, h.Start), nil
		}
		ld.inHoles = append(ld.inHoles, starts...)
	}
	return max(synced, d.end.Load()), nil
}

// across returns the entries that start in a span or at its end. ok is false if the history lacks a part of the span, or
// contradicts the leader epochs of the batches before and after it. These may be noEpoch.
func (h history) across(span Span, earlier, later image.LeaderEpoch) (starts []EpochEntry, ok bool) {
	first, ok := h.at(span.Start)
	if !ok || span.End > h.end || first < int32(earlier) || later != noEpoch && later != epochAt(h.entries, span.End) {
		return nil, false
	}
	return slices.DeleteFunc(slices.Clone(h.entries), func(e EpochEntry) bool { return e.StartOffset < span.Start || e.StartOffset > span.End }), true
}

// withEpochs returns entries with the exact ones added. These replace the entries with the same leader epoch.
func withEpochs(entries, exact []EpochEntry) []EpochEntry {
	if len(exact) == 0 {
		return entries
	}
	all := slices.Concat(exact, entries)
	slices.SortStableFunc(all, func(a, b EpochEntry) int { return cmp.Compare(a.Epoch, b.Epoch) })
	return extended(nil, all)
}

// epochIn returns the leader epoch in the header at the start of a hole, if the hole is exactly this batch. Otherwise it
// returns noEpoch. header may be nil.
func (h hole) epochIn(header recordbatch.Batch) image.LeaderEpoch {
	if size := int64(needed(header)); size == 0 || size != h.To-h.From || spanOf(header) != h.Span {
		return noEpoch
	}
	return image.LeaderEpoch(header.LeaderEpoch())
}

// raisedAbove reports whether damage has raised the offset of the last batch of a log: it ends above the high watermark,
// but would end exactly there without the gap before it. end is the offset after the previous batch.
func raisedAbove(high int64, b recordbatch.Batch, end int64) bool {
	return b.BaseOffset() > end && end+b.NextOffset()-b.BaseOffset() == high
}

// epochAt returns the leader epoch of an offset, or noEpoch if the entries start after it.
func epochAt(entries []EpochEntry, offset int64) image.LeaderEpoch {
	epoch := noEpoch
	for _, e := range entries {
		if e.StartOffset <= offset {
			epoch = e.Epoch
		}
	}
	return epoch
}

// firstEpoch returns the leader epoch in the first header of a segment, or noEpoch.
func (ld *loader) firstEpoch(base int64) image.LeaderEpoch {
	if header := ld.headerAt(base, 0); needed(header) > 0 {
		return image.LeaderEpoch(header.LeaderEpoch())
	}
	return noEpoch
}

// headerAt returns the bytes of a header at a position of a segment, or nil if they cannot be read.
func (ld *loader) headerAt(base, position int64) recordbatch.Batch {
	file, err := ld.l.env.FS.OpenFile(segmentPath(ld.l.dir, base, kindLog), os.O_RDONLY, 0)
	if err != nil {
		return nil
	}
	defer file.Close()
	header := make([]byte, recordbatch.HeaderBytes)
	if readFull(file, header, position) != nil {
		return nil
	}
	return header
}
