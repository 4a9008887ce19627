package log

import (
	"encoding/binary"
	"hash/crc32"
	"sort"

	"github.com/quorate/quorate/broker/recordbatch"
)

// The checksum of a batch does not cover its base offset. The offset is checked against the end of the previous batch:
// they are equal, unless compaction has left a gap. The .gaps file of a segment lists these gaps, and exists only if there
// are any. An entry contains the first offset of the gap and the offset after it, relative to the segment's base (int32
// each, big endian).
const gapEntryBytes = 8

// gapList contains consecutive entries of a .gaps file.
type gapList struct {
	base    int64
	entries []byte
}

func (g gapList) at(i int) Span {
	e := g.entries[i*gapEntryBytes:]
	return Span{g.base + int64(binary.BigEndian.Uint32(e)), g.base + int64(binary.BigEndian.Uint32(e[4:]))}
}

// firstAfter returns the first gap that ends after an offset, or an empty span.
func (g gapList) firstAfter(offset int64) Span {
	n := len(g.entries) / gapEntryBytes
	if i := sort.Search(n, func(i int) bool { return g.at(i).End > offset }); i < n {
		return g.at(i)
	}
	return Span{}
}

// baseAfter returns the base offset of the batch that follows the one that ends at the offset end.
func (g gapList) baseAfter(end int64) int64 {
	if gap := g.firstAfter(end); gap.Start == end && !gap.Empty() {
		return gap.End
	}
	return end
}

// allows reports whether b may follow a batch that ends at the offset end, which is noOffset if it is unknown.
func (g gapList) allows(b recordbatch.Batch, end int64) bool {
	if end != noOffset && g.baseAfter(end) != b.BaseOffset() {
		return false
	}
	return !g.firstAfter(b.BaseOffset()).overlaps(Span{b.BaseOffset(), b.NextOffset()})
}

// noteOffsets records the offsets of a new batch at the end of the segment, and the gap before it.
func (s *segment) noteOffsets(h *handles, b recordbatch.Batch) error {
	from := s.next
	if s.next = b.NextOffset(); s.next > s.end.Load() {
		s.end.Store(s.next)
	}
	if b.BaseOffset() == from {
		return nil
	}
	e := make([]byte, gapEntryBytes)
	binary.BigEndian.PutUint32(e, uint32(from-s.base))
	binary.BigEndian.PutUint32(e[4:], uint32(b.BaseOffset()-s.base))
	s.gapSum = crc32.Update(s.gapSum, castagnoli, e)
	return s.gaps.add(h, e)
}

// gapsIn returns the gaps that overlap a span. It returns none if the segment is not checked yet.
func (s *segment) gapsIn(h *handles, span Span) (gapList, error) {
	list := gapList{base: s.base}
	if !s.checked.Load() || s.gaps.entries() == 0 {
		return list, nil
	}
	from, _, err := s.gaps.floor(h, func(e []byte) bool { return gapList{s.base, e}.at(0).End <= span.Start })
	if err != nil {
		return list, err
	}
	to, _, err := s.gaps.floor(h, func(e []byte) bool { return gapList{s.base, e}.at(0).Start < span.End })
	if err == nil && from < to {
		list.entries, err = s.gaps.between(h, from, to)
	}
	return list, err
}

// cutChecks adapts the holes and the gaps to a truncation. The segment now ends at this position and offset.
func (s *segment) cutChecks(position, offset int64) {
	s.seal, s.next = nil, offset
	s.end.Store(offset)
	holes := s.holeList()
	for len(holes) > 0 && holes[len(holes)-1].From >= position {
		holes = holes[:len(holes)-1]
	}
	s.setHoles(holes)
	if s.gaps.entries() > 0 { // the next check of the segment lists its gaps again
		s.checked.Store(position == 0)
		s.gaps.reset(0)
		s.gapSum = 0
	}
}
