package log

import (
	"bytes"
	"hash/crc32"
	"math"
	"slices"
	"sort"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
)

const (
	// atMagic and atChecked are the positions of the magic in a batch, and of the first byte that its checksum covers.
	atMagic   = 16
	atChecked = 21
	// chainBytes is the length of a chain of batches that cannot be the content of one record.
	chainBytes = 8 << 20
)

// survey reads the file of a segment and separates good batches from holes. It changes nothing. Its result is a draft: a
// segment in memory with the indexes of the good batches.
type survey struct {
	rules
	file *window
	// index contains the entries of the old offset index. They show where batches start.
	index []byte
	// visit is called for each good batch with its header, and with the whole batch if it contains a marker.
	visit func(b recordbatch.Batch, position int64)

	// drafts contains one segment, unless rules.split is set. starts contains their positions in the file.
	drafts []*segment
	starts []int64
	// epochs are the leader epochs of the good batches.
	epochs  []EpochEntry
	batches int

	distrusted int64 // the position of a batch that may have a wrong offset
	brokenAt   int64 // where the last chain of headers has ended
	headers    [3][recordbatch.HeaderBytes]byte
}

// rules contains what is known about a segment without its .log file.
type rules struct {
	dir string
	// span contains the offsets of the segment. Its end is noNext if it is unknown.
	span Span
	// mayEndEarly allows that the last batch ends before the span. Kafka's cleaner leaves such segments.
	mayEndEarly bool
	// boundary is an offset at which a batch ends, or 0.
	boundary int64
	// high is the high watermark in the checkpoint, or 0.
	high    int64
	history history
	// gaps lists all gaps, if exact is set. Otherwise any gap is accepted that the next batch does not contradict.
	gaps  gapList
	exact bool
	// compacted is set if gaps are normal in this log.
	compacted bool
	// kept contains holes whose bytes are not checked again.
	kept []hole
	// lost contains offsets that were damaged before, in which no batch is accepted.
	lost []Span
	// split starts a new draft after each hole.
	split    bool
	interval int32
}

func (v *survey) draft() *segment { return v.drafts[len(v.drafts)-1] }

func (v *survey) beginDraft(base, position int64) {
	s := newDraft(v.dir, base)
	v.drafts, v.starts = append(v.drafts, s), append(v.starts, position)
}

// run surveys the file. The error is that of the window.
func (v *survey) run() error {
	v.drafts, v.starts, v.epochs, v.batches, v.distrusted, v.brokenAt = nil, nil, nil, 0, -1, 0
	v.beginDraft(v.span.Start, 0)
	at, end, resumed := int64(0), v.span.Start, false
	for at < v.file.size && v.file.err == nil {
		b := recordbatch.Batch(v.headers[0][:]) // the batch that resume has found
		if !resumed {
			b = v.header(0, at)
		}
		if resumed || b != nil && v.plausible(b, at, end) && v.continues(b, at, end) && v.whole(b, at) {
			v.accept(b, at, end, resumed)
			at, end, resumed = at+int64(b.Size()), b.NextOffset(), false
			continue
		}
		to, base := v.resume(at, end)
		h := hole{Span: Span{end, base}, From: at, To: to}
		v.addHole(h)
		if _, known := v.history.at(end); !known && to < v.file.size {
			if next := recordbatch.Batch(v.headers[0][:]).LeaderEpoch(); int32(h.epochIn(v.header(1, at))) == next {
				v.noteEpoch(next, end) // the epoch of the next good batch starts with the damaged one
			}
		}
		at, end, resumed = to, base, true
	}
	if end < v.span.End && v.span.End != noNext && !v.mayEndEarly {
		v.addHole(hole{Span: Span{end, v.span.End}, From: at, To: at})
	}
	return v.file.err
}

// noteEpoch records that a leader epoch starts at an offset, if the epoch is new.
func (v *survey) noteEpoch(epoch int32, start int64) {
	if n := len(v.epochs); n == 0 || int32(v.epochs[n-1].Epoch) < epoch {
		v.epochs = append(v.epochs, EpochEntry{image.LeaderEpoch(epoch), start})
	}
}

func (v *survey) accept(b recordbatch.Batch, at, end int64, afterHole bool) {
	v.noteEpoch(b.LeaderEpoch(), end)
	if afterHole && v.split && end > v.draft().base {
		v.beginDraft(end, at)
	} else if afterHole {
		v.draft().sinceIndex = math.MaxInt64 // an index entry lets the next survey find this batch again
	}
	s := v.draft()
	_ = s.note(nil, b, at-v.starts[len(v.starts)-1], v.interval) // a draft does not use the disk
	s.publish(b.Size())
	v.batches++
	if b.IsControl() && b.Size() <= sectorBytes {
		b = v.file.at(at, b.Size())[:b.Size()]
	}
	if v.visit != nil {
		v.visit(b, at)
	}
}

func (v *survey) addHole(h hole) {
	s, start := v.draft(), v.starts[len(v.starts)-1]
	h.From, h.To = h.From-start, h.To-start
	s.setHoles(append(s.holeList(), h))
	s.size.Store(h.To)
	s.next = h.End
	s.end.Store(h.End)
}

// header returns a copy of the header at a position, or nil if there is no valid one. The copy is valid until the next
// call with the same slot.
func (v *survey) header(slot int, at int64) recordbatch.Batch {
	p := v.file.at(at, recordbatch.HeaderBytes)
	if len(p) < recordbatch.HeaderBytes || p[atMagic] != recordbatch.Magic || recordbatch.Batch(p).Size() < recordbatch.HeaderBytes {
		return nil
	}
	copy(v.headers[slot][:], p)
	return v.headers[slot][:]
}

// plausible reports whether a header fits into the file, the offsets of the segment and the leader epochs. end is the
// offset after the last good batch.
func (v *survey) plausible(b recordbatch.Batch, at, end int64) bool {
	base, next, epoch := b.BaseOffset(), b.NextOffset(), b.LeaderEpoch()
	if base < end || next <= base || next > v.span.End || next-1-v.span.Start > math.MaxInt32 || at+int64(b.Size()) > v.file.size {
		return false
	}
	if at == v.distrusted || len(v.kept) > 0 && slices.ContainsFunc(v.kept, func(h hole) bool { return h.From <= at && at < h.To }) {
		return false
	}
	if len(v.lost) > 0 && slices.ContainsFunc(v.lost, spanOf(b).overlaps) {
		return false
	}
	if known, ok := v.history.at(base); ok {
		return epoch == known
	}
	return epoch >= 0 && (len(v.epochs) == 0 || epoch >= int32(v.epochs[len(v.epochs)-1].Epoch))
}

// continues reports whether a batch has the right offset and leader epoch to follow the last good batch directly.
func (v *survey) continues(b recordbatch.Batch, at, end int64) bool {
	if v.exact && !v.gaps.allows(b, end) || end < v.boundary && v.boundary < b.NextOffset() {
		return false
	}
	_, epochKnown := v.history.at(b.BaseOffset())
	newEpoch := !epochKnown && (len(v.epochs) == 0 || b.LeaderEpoch() != int32(v.epochs[len(v.epochs)-1].Epoch))
	newGap := !v.exact && b.BaseOffset() > end
	if !newEpoch && !newGap {
		return true
	}
	after := at + int64(b.Size())
	following := v.header(1, after)
	if following == nil {
		return v.exact || v.span.End != noNext || !raisedAbove(v.high, b, end)
	}
	base := following.BaseOffset()
	if newGap && end < base && base < b.NextOffset() {
		if base != end+b.NextOffset()-b.BaseOffset() {
			v.distrusted = after // either this offset was raised, or the next one was lowered
		}
		return false
	}
	epoch := following.LeaderEpoch()
	return !newEpoch || base != b.NextOffset() || epoch < 0 || epoch >= b.LeaderEpoch() ||
		len(v.epochs) > 0 && epoch != int32(v.epochs[len(v.epochs)-1].Epoch)
}

// whole reports whether the checksum of a batch is right. A damaged length can be huge, so the batch is read in parts.
func (v *survey) whole(b recordbatch.Batch, at int64) bool {
	var sum uint32
	for from, to := at+atChecked, at+int64(b.Size()); from < to && v.file.err == nil; {
		p := v.file.at(from, 1)
		p = p[:min(int64(len(p)), to-from)]
		sum, from = crc32.Update(sum, castagnoli, p), from+int64(len(p))
	}
	return sum == b.CRC()
}

// resume finds the first good batch after a bad one at the position bad. It returns the position and the base offset of
// this batch, or the end of the file and of the segment. end is the offset after the last good batch.
//
// A record can contain the bytes of a batch. So resume prefers the place to which the header of the bad batch leads.
func (v *survey) resume(bad, end int64) (position, base int64) {
	hop := int64(-1)
	for at, next := bad, end; at < v.file.size-recordbatch.HeaderBytes && v.file.err == nil; {
		h := recordbatch.Batch(v.file.at(at, recordbatch.HeaderBytes))
		if h.Size() < recordbatch.HeaderBytes {
			break
		}
		at, next = at+int64(h.Size()), v.gaps.baseAfter(next)+int64(h.LastOffsetDelta())+1
		if hop < 0 {
			hop = at
		}
		b := v.header(0, at)
		if at == v.file.size && next == v.span.End {
			return at, next
		}
		if b == nil || b.BaseOffset() != v.gaps.baseAfter(next) {
			break
		}
		if v.plausible(b, at, end) && v.whole(b, at) {
			return at, b.BaseOffset()
		}
	}
	for at := bad + 1; at <= v.file.size-recordbatch.HeaderBytes && v.file.err == nil; at++ {
		p := v.file.at(at, recordbatch.HeaderBytes)[atMagic:]
		i := bytes.IndexByte(p, recordbatch.Magic)
		if i < 0 {
			at += int64(len(p)) - 1
			continue
		}
		at += int64(i)
		b := v.header(0, at)
		if b == nil || !v.plausible(b, at, end) {
			continue
		}
		if (v.isIndexed(b, at) || v.isConfirmed(b, at) && (at == hop || v.isChained(at))) && v.whole(b, at) {
			return at, b.BaseOffset()
		}
	}
	return v.file.size, v.span.End
}

// isIndexed reports whether the old offset index has an entry for a batch.
func (v *survey) isIndexed(b recordbatch.Batch, at int64) bool {
	n := len(v.index) / offsetEntryBytes
	entry := func(i int) offsetEntry { return readOffsetEntry(v.index[i*offsetEntryBytes:]) }
	i := sort.Search(n, func(i int) bool { return int64(entry(i).position) >= at })
	return i < n && int64(entry(i).position) == at && v.span.Start+int64(entry(i).relative) == b.LastOffset()
}

// isConfirmed reports whether the next header, or the end of the segment, agrees with the offsets of a batch.
func (v *survey) isConfirmed(b recordbatch.Batch, at int64) bool {
	following := v.span.End
	if after := at + int64(b.Size()); after < v.file.size {
		h := v.header(1, after)
		if h == nil {
			return false
		}
		following = h.BaseOffset()
	}
	return following == v.gaps.baseAfter(b.NextOffset()) || following == noNext || !v.exact && v.compacted && following > b.NextOffset()
}

// isChained reports whether the headers from a position on lead to the end of the file or to an indexed batch. The chain
// of batches inside a record breaks at the end of the record.
func (v *survey) isChained(from int64) bool {
	if from < v.brokenAt {
		return false
	}
	at := from
	for at <= v.file.size-recordbatch.HeaderBytes && at-from < chainBytes {
		h := v.header(2, at)
		if h == nil {
			v.brokenAt = at
			return false
		}
		if v.isIndexed(h, at) {
			break
		}
		at += int64(h.Size())
	}
	return true
}
