package log

import (
	"errors"
	"io"
	"math"
	"sync"

	"github.com/quorate/quorate/broker/recordbatch"
)

const (
	// lookBytes is the read size for finding one batch.
	lookBytes = 4096
	// scanBytes is the read size for scanning a segment.
	scanBytes = 256 << 10
)

var (
	lookBuffers = sync.Pool{New: func() any { return new([lookBytes]byte) }}
	scanBuffers = sync.Pool{New: func() any { return new([scanBytes]byte) }}
)

// headers reads the headers of the batches between the file positions begin and end. It calls visit with each header
// and its position, until visit returns false. The header is valid until visit returns. If a header is invalid, or if
// the last batch continues after end, the error is [ErrCorruptBatch].
func headers(file io.ReaderAt, buf []byte, begin, end int64, visit func(b recordbatch.Batch, position int64) (bool, error)) error {
	at := begin
	for at < end {
		chunk := buf[:min(int64(len(buf)), end-at)]
		if err := readFull(file, chunk, at); err != nil {
			return err
		}
		if len(chunk) < recordbatch.HeaderBytes {
			return refuse(ErrCorruptBatch, "%d bytes are left at position %d where a record batch has a header of %d", len(chunk), at, recordbatch.HeaderBytes)
		}
		chunkStart := at
		for at < end && at-chunkStart+recordbatch.HeaderBytes <= int64(len(chunk)) {
			header := chunk[at-chunkStart:][:recordbatch.HeaderBytes]
			size, err := recordbatch.SizeOf(header)
			if err != nil {
				return err
			}
			if at+int64(size) > end {
				return refuse(ErrCorruptBatch, "a record batch of %d bytes at position %d is cut off at %d", size, at, end)
			}
			more, err := visit(recordbatch.Batch(header), at)
			if err != nil || !more {
				return err
			}
			at += int64(size)
		}
	}
	return nil
}

// look calls visit with the header and position of each batch in the segment, starting at the file position begin. It
// skips the holes, and stops when visit returns false. If the offsets of a batch do not fit those of the previous batch or
// of the segment, the error is [ErrCorruptBatch].
func (s *segment) look(h *handles, begin int64, visit func(b recordbatch.Batch, position int64) (bool, error)) error {
	size := s.size.Load()
	if begin >= size {
		return nil
	}
	file, err := h.acquire(&s.log, false)
	if err != nil {
		return err
	}
	defer h.release(&s.log)
	buf := lookBuffers.Get().(*[lookBytes]byte)
	defer lookBuffers.Put(buf)
	// The writer changes these values before the size.
	limit, gapless := s.end.Load(), s.checked.Load() && s.gaps.entries() == 0
	end, exact, more := s.base, gapless && begin == 0, true
	ordered := func(b recordbatch.Batch, position int64) (_ bool, err error) {
		base, next := b.BaseOffset(), b.NextOffset()
		if base < end || exact && base != end || next <= base || next > limit {
			return false, refuse(ErrCorruptBatch, "the record batch at position %d has the unexpected offsets %d to %d", position, base, next-1)
		}
		end, exact = next, gapless
		more, err = visit(b, position)
		return more, err
	}
	for _, hole := range s.holeList() {
		if hole.From < begin {
			continue
		}
		if err := headers(file, buf[:], begin, min(hole.From, size), ordered); err != nil || !more {
			return s.readError(err)
		}
		begin, end = hole.To, hole.End
	}
	return s.readError(headers(file, buf[:], begin, size, ordered))
}

// lookFrom is like look, but starts at an entry of the offset index, or at the beginning if indexed is false. It checks
// the entry against its batch.
func (s *segment) lookFrom(h *handles, e offsetEntry, indexed bool, visit func(b recordbatch.Batch, position int64) (bool, error)) (err error) {
	if e.position >= 0 {
		err = s.look(h, int64(e.position), func(b recordbatch.Batch, position int64) (bool, error) {
			if indexed && (position != int64(e.position) || b.LastOffset() != s.base+int64(e.relative)) {
				return false, nil
			}
			indexed = false
			return visit(b, position)
		})
	}
	if indexed && err == nil {
		return refuse(ErrCorruptBatch, "the index has offset %d at position %d, but the segment does not", s.base+int64(e.relative), e.position)
	}
	return err
}

// found describes a batch in a segment: its position and size in the file, its first offset, and the offset after it.
type found struct {
	position int64
	bytes    int
	base     int64
	next     int64
	// previous is the offset after the previous batch or hole. It is noOffset if the batch was found without reading them.
	previous int64
}

// find returns the first batch whose last offset is at or after the given offset. ok is false if there is none.
func (s *segment) find(h *handles, offset int64) (f found, ok bool, err error) {
	if r, ok := s.recentAtOffset(offset); ok && int64(r.position) < s.size.Load() {
		return found{int64(r.position), int(r.bytes), r.base, r.next, noOffset}, true, nil
	}
	if s.size.Load() == 0 {
		return found{}, false, nil
	}
	from, indexed, err := s.offsets.before(h, s.relative(offset), math.MaxInt64)
	if err != nil {
		return found{}, false, err
	}
	previous := s.base
	if indexed {
		previous = noOffset
	}
	err = s.lookFrom(h, from, indexed, func(b recordbatch.Batch, position int64) (bool, error) {
		if b.LastOffset() < offset {
			previous = b.NextOffset()
			return true, nil
		}
		for _, hole := range s.holeList() {
			if hole.To == position {
				previous = hole.End
			}
		}
		f, ok = found{position, b.Size(), b.BaseOffset(), b.NextOffset(), previous}, true
		return false, nil
	})
	return f, ok, err
}

// endBefore returns where the segment ends if all batches are removed that contain the given offset or a later one: the
// end of the last remaining batch, and its position in the file.
func (s *segment) endBefore(h *handles, offset int64) (end, position int64, err error) {
	from, indexed, err := s.offsets.before(h, s.relative(offset-1), math.MaxInt64)
	if err != nil {
		return 0, 0, err
	}
	end = s.base
	err = s.lookFrom(h, from, indexed, func(b recordbatch.Batch, at int64) (bool, error) {
		if b.LastOffset() >= offset {
			return false, nil
		}
		end, position = b.NextOffset(), at+int64(b.Size())
		return true, nil
	})
	return end, position, err
}

// findEnd returns the file position at which a read must end. first is the batch at which the read starts, and is
// always included. The following batches are included as long as their offsets are below upperBound and they end at or
// before the file position limit.
func (s *segment) findEnd(h *handles, first found, upperBound, limit int64) (int64, error) {
	for _, hole := range s.holeList() {
		if hole.From > first.position {
			limit = min(limit, hole.From)
		}
	}
	if end, ok := s.recentEnd(upperBound, limit); ok && end > first.position {
		return end, nil
	}
	from, indexed, err := s.offsets.before(h, s.relative(upperBound-1), limit)
	if err != nil {
		return 0, err
	}
	if !indexed || int64(from.position) <= first.position {
		from, indexed = offsetEntry{position: int32(first.position)}, false
	}
	end := int64(-1)
	err = s.lookFrom(h, from, indexed, func(b recordbatch.Batch, position int64) (bool, error) {
		if position > first.position && (b.NextOffset() > upperBound || position+int64(b.Size()) > limit) {
			end = min(position, max(end, int64(from.position)))
			return false, nil
		}
		end = position + int64(b.Size())
		return true, nil
	})
	if end >= 0 && errors.Is(err, ErrCorruptBatch) {
		err = nil // what comes before the damage is returned; the next read begins there and fails
	}
	return max(end, first.position+int64(first.bytes)), err
}

// relative returns the difference between an offset and the segment's base offset, limited to the range of the index
// entries.
func (s *segment) relative(offset int64) int32 {
	return int32(max(-1, min(offset-s.base, 1<<31-1)))
}

// readError returns a [StorageError] if err is a failed read of the segment's file. It returns errors about the content
// unchanged.
func (s *segment) readError(err error) error {
	if err == nil || isRefusal(err) {
		return err
	}
	return storage("read", s.path(kindLog), err)
}

// refresh reads from the files what the segment keeps in memory about its newest batches, for example the largest
// timestamp. It is called when the last segment is loaded, and after a truncation.
func (s *segment) refresh(h *handles) error {
	s.mu.Lock()
	s.recent, s.recentAt = nil, 0
	s.maxTimestamp, s.maxOffset = recordbatch.NoTimestamp, s.base
	s.mu.Unlock()
	s.firstTimestamp, s.sinceIndex = recordbatch.NoTimestamp, 0
	s.lastTime = timeEntry{timestamp: recordbatch.NoTimestamp}
	_, newest, n, err := s.times.ends(h)
	if err != nil {
		return err
	}
	if n > 0 {
		s.lastTime = newest
		s.mu.Lock()
		s.maxTimestamp, s.maxOffset = newest.timestamp, s.base+int64(newest.relative)
		s.mu.Unlock()
	}
	_, indexed, n, err := s.offsets.ends(h)
	if err != nil {
		return err
	}
	first := int64(recordbatch.NoTimestamp)
	if err := s.look(h, 0, func(b recordbatch.Batch, _ int64) (bool, error) {
		first = b.MaxTimestamp()
		return false, nil
	}); err != nil {
		return err
	}
	err = s.lookFrom(h, indexed, n > 0, func(b recordbatch.Batch, at int64) (bool, error) {
		s.noteTimestamp(b)
		s.sinceIndex += int64(b.Size())
		s.noteRecent(recentBatch{b.BaseOffset(), b.NextOffset(), int32(at), int32(b.Size())})
		return true, nil
	})
	s.firstTimestamp = first
	return err
}
