package log

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/quorate/quorate/broker/recordbatch"
)

// suspicion is the error of a read that has found something wrong in a segment. Only an examination can show whether the
// cause is in the batches or in an index, and how far it reaches.
type suspicion struct {
	segment *segment
	err     error
}

func (e *suspicion) Error() string { return e.segment.path(kindLog) + ": " + e.err.Error() }

func (e *suspicion) Unwrap() error { return e.err }

// suspect returns a [suspicion] if damage to the files of the segment can cause err. Otherwise it returns err.
func (s *segment) suspect(err error) error {
	if err != nil && suspected(err) == nil && !errors.Is(err, ErrDamaged) &&
		(errors.Is(err, ErrCorruptBatch) || errors.Is(err, fs.ErrNotExist) || isUnreadable(err)) {
		return &suspicion{s, err}
	}
	return err
}

// suspected returns the segment of a [suspicion], or nil for another error.
func suspected(err error) *segment {
	if e, ok := errors.AsType[*suspicion](err); ok {
		return e.segment
	}
	return nil
}

// investigate examines the segment in which a read has failed with the error cause. It returns nil if the read can be
// repeated, otherwise the error for the reader. The caller must hold no lock.
func (l *Log) investigate(cause error) error {
	s := suspected(cause)
	if s == nil {
		return l.check(cause)
	}
	defer l.announce()
	l.damage.investigating.Lock()
	defer l.damage.investigating.Unlock()
	changed, err := l.examineAndSettle(s, reading{})
	if err == nil && !changed {
		err = cause
	}
	return l.check(err)
}

// examineAndSettle examines a segment, and makes the result durable. The caller must hold no lock.
func (l *Log) examineAndSettle(s *segment, how reading) (changed bool, err error) {
	if changed, err = l.examine(s, &l.mu, how); err != nil {
		return changed, err
	}
	l.mu.Lock()
	if err = l.usable(); err == nil {
		err = l.settleTransactions()
	}
	l.mu.Unlock()
	if err != nil || !changed || len(l.Damaged()) == 0 {
		return changed, err
	}
	if err := l.Flush(); err != nil { // otherwise, recovery would truncate the log at the hole
		return changed, err
	}
	return changed, l.updateChecksums()
}

// retrying calls read under the shared lock for reads. It investigates a suspicion that occurs twice, and repeats the call
// if this has led to a change.
func (l *Log) retrying(read func() error) error {
	for first := true; ; first = false {
		l.reads.RLock()
		err := l.usable()
		if err == nil {
			err = read()
		}
		l.reads.RUnlock()
		if err == nil {
			return nil
		}
		if first && suspected(err) != nil {
			continue
		}
		if err := l.investigate(err); err != nil {
			return err
		}
	}
}

// retryingLocked is like retrying, for a caller that holds l.mu.
func (l *Log) retryingLocked(read func() error) error {
	for {
		cause := read()
		s := suspected(cause)
		if s == nil {
			return cause
		}
		changed, err := l.examine(s, locked{}, reading{})
		if err != nil {
			return err
		}
		if !changed {
			return cause
		}
	}
}

// check checks the batches in p, which are the bytes of the slice: their checksums, offsets and leader epochs. It returns
// the size of the good batches at the beginning, and a [suspicion] if they are not all.
func (s *Slice) check(in *segment, epochs history, p []byte) (good int, err error) {
	span := Span{s.first.base, s.first.base}
	if s.first.previous != noOffset {
		span.Start = s.first.previous
	}
	for b, bad := range recordbatch.All(p) {
		if bad == nil {
			bad = b.Check()
		}
		if err = bad; err != nil {
			break
		}
		good, span.End = good+len(b), max(span.End, b.NextOffset())
	}
	gaps, unreadable := in.gapsIn(s.log.handles, span)
	if unreadable != nil {
		return 0, in.suspect(unreadable)
	}
	n, end := 0, s.first.previous
	for b := range recordbatch.All(p[:good]) {
		epoch, known := epochs.at(b.BaseOffset())
		if !gaps.allows(b, end) || n == 0 && b.BaseOffset() != s.first.base || known && epoch != b.LeaderEpoch() {
			return n, in.suspect(refuse(ErrCorruptBatch, "the record batch at position %d has the unexpected offset %d or leader epoch %d",
				s.position+int64(n), b.BaseOffset(), b.LeaderEpoch()))
		}
		n, end = n+len(b), b.NextOffset()
	}
	return good, in.suspect(err)
}

// readChecked reads the slice into buf, which it enlarges if necessary. It returns the good batches at the beginning.
func (s *Slice) readChecked(in *segment, epochs history, buf []byte) ([]byte, error) {
	p, n := slices.Grow(buf[:0], s.length)[:s.length], 0
	err := in.suspect(storage("read", in.path(kindLog), readFull(s.file, p, s.position)))
	if err == nil {
		n, err = s.check(in, epochs, p)
	}
	if s.checked(nil) != nil {
		return nil, errCut
	}
	return p[:n], err
}

// bytes does the work of [Slice.Bytes] with a buffer of the caller.
func (s *Slice) bytes(buf []byte) ([]byte, error) {
	l := s.log
	p, err := s.readChecked(s.segment, *s.epochs, buf)
	if suspected(err) != nil { // a read error may not occur again
		p, err = s.readChecked(s.segment, *s.epochs, buf)
	}
	if err == nil || err == errCut {
		return p, err
	}
	err = l.investigate(err)
	list := *l.segments.Load()
	switch now := list[max(0, segmentAt(list, s.segment.base))]; {
	case l.isDamaged(s.offset):
		return nil, l.errDamaged(s.offset)
	case len(p) > 0:
		return p, nil
	case err != nil:
		return nil, err
	case now.cuts == s.segment.cuts && len(now.holeList()) == 0: // the batches are good, but an index was wrong or missing
		if p, _ = s.readChecked(now, l.epochs.history(), p); len(p) > 0 {
			return p, nil
		}
	}
	return nil, errCut
}

// eachBatch calls visit with the checked batches that end inside a span, until visit returns false. It calls skipped with
// each damaged range that it passes, and stops at an error. The caller must hold l.mu or l.reads, and handle a [suspicion].
func (l *Log) eachBatch(span Span, skipped func(Span) error, visit func(b recordbatch.Batch, in *segment) (bool, error)) error {
	pooled := scanBuffers.Get().(*[scanBytes]byte)
	defer scanBuffers.Put(pooled)
	for !span.Empty() {
		r := Range{Offset: span.Start, UpperBound: span.End, BytesMax: scanBytes, AtLeastOne: true}
		damaged, ahead := firstAfter(l.damage.known.get(), span.Start)
		if ahead = ahead && damaged.Start < span.End; ahead {
			r.UpperBound = damaged.Start
		}
		s, err := l.slice(r)
		if err != nil || s == nil && !ahead {
			return err
		}
		if s == nil {
			if err := skipped(damaged.intersect(span)); err != nil {
				return err
			}
			span.Start = damaged.End
			continue
		}
		p, suspicious := s.readChecked(s.segment, *s.epochs, pooled[:])
		s.Release()
		for b := range recordbatch.All(p) {
			if more, err := visit(b, s.segment); err != nil || !more {
				return err
			}
			span.Start = b.NextOffset()
		}
		if suspicious != nil {
			return suspicious
		}
	}
	return nil
}

// checkBeforeCut examines the segment in which a truncation at an offset will end, if the headers that the truncation
// needs are damaged. The caller must hold l.mu.
func (l *Log) checkBeforeCut(offset int64) error {
	return l.retryingLocked(func() error {
		list := *l.segments.Load()
		s := list[max(0, segmentAt(list, offset))]
		_, _, err := s.endBefore(l.handles, offset)
		if err == nil {
			err = s.look(l.handles, 0, func(recordbatch.Batch, int64) (bool, error) { return false, nil })
		}
		return s.suspect(err)
	})
}
