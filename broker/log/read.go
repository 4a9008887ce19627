package log

import (
	"errors"
	"io"
	"math"
	"net"

	"github.com/quorate/quorate/internal/env"
)

// Range selects the records that a read returns.
type Range struct {
	// Offset is the first requested offset. The batch that contains it is returned as a whole.
	Offset int64
	// UpperBound is the offset after the last record that may be returned: the log end for followers, the high
	// watermark for consumers.
	UpperBound int64
	// BytesMax limits the number of bytes that are returned.
	BytesMax int
	// AtLeastOne means that the first batch is returned even if it is larger than BytesMax.
	AtLeastOne bool
	// Aborted requests the list of the aborted transactions in [Slice.Aborted].
	Aborted bool
}

// Read returns the whole batches that r selects, but only from one segment. The caller reads the batches of the next
// segment with another call. Read returns nil if the first batch ends above the upper bound or is too large. It checks the
// batches like [Slice.Bytes].
//
// Errors: OFFSET_OUT_OF_RANGE when the offset is below the log start or above the log end; [ErrDamaged] when the offset
// is damaged. A read that starts before damaged offsets ends before them.
func (l *Log) Read(r Range) ([]byte, error) { return l.read(r, nil) }

// read is like Read, but uses buf if it is large enough.
func (l *Log) read(r Range, buf []byte) ([]byte, error) {
	for {
		s, err := l.Slice(r)
		if s == nil {
			return nil, err
		}
		p, err := s.bytes(buf)
		s.Release()
		if err != errCut { // after a truncation the range is read again, because other records may be there now
			return p, err
		}
	}
}

// Slice finds the same batches as [Log.Read], but does not read them into memory. It returns a reference to their place
// in the file, or nil if there are no batches. It refuses known damage, but checks only the headers that it needs to find
// the batches. The caller must release the slice.
func (l *Log) Slice(r Range) (s *Slice, err error) {
	err = l.retrying(func() (err error) {
		s, err = l.sliceBeforeDamage(r)
		return err
	})
	return s, err
}

func (l *Log) sliceBeforeDamage(r Range) (*Slice, error) {
	start, _, end := l.Offsets()
	if r.Offset < start || r.Offset > end {
		return nil, refuse(ErrOffsetOutOfRange, "offset %d is outside %d to %d of %s", r.Offset, start, end, l.name)
	}
	r.UpperBound = min(r.UpperBound, end)
	if r.Offset >= r.UpperBound || (r.BytesMax <= 0 && !r.AtLeastOne) {
		return nil, nil
	}
	good := r.UpperBound
	if damaged, ok := firstAfter(l.damage.known.get(), r.Offset); ok {
		good = min(good, damaged.Start)
	}
	if doubt, ok := firstAfter(l.damage.doubt.get(), r.Offset); ok && r.Aborted {
		good = min(good, doubt.Start)
	}
	limited := good < r.UpperBound
	r.UpperBound = good
	s, err := l.slice(r)
	if s == nil && err == nil && limited && (r.AtLeastOne || good <= r.Offset) {
		return nil, l.errDamaged(r.Offset)
	}
	return s, err
}

// slice does the work of Slice for offsets that are not damaged. The error may be a [suspicion].
func (l *Log) slice(r Range) (*Slice, error) {
	list := *l.segments.Load()
	list = list[max(0, segmentAt(list, r.Offset)):]
	for i, s := range list {
		from := max(r.Offset, s.base)
		if from >= r.UpperBound {
			break
		}
		f, ok, err := s.find(l.handles, r.Offset)
		if err == nil && !ok && from < s.end.Load() {
			err = refuse(ErrCorruptBatch, "the segment ends before offset %d", from)
		}
		if err != nil {
			return nil, s.suspect(err)
		}
		if !ok {
			continue
		}
		if f.next > r.UpperBound || (f.bytes > r.BytesMax && !r.AtLeastOne) {
			return nil, nil
		}
		slice, err := l.sliceFrom(list[i:], f, r)
		return slice, s.suspect(err)
	}
	return nil, nil
}

// sliceFrom returns the slice that starts with the batch f of the first segment in list.
func (l *Log) sliceFrom(list []*segment, f found, r Range) (*Slice, error) {
	s := list[0]
	end, err := s.findEnd(l.handles, f, r.UpperBound, f.position+min(int64(r.BytesMax), math.MaxInt32))
	if err != nil {
		return nil, err
	}
	var aborted []AbortedTransaction
	if r.Aborted {
		if aborted, err = l.abortedInSlice(list, r.Offset, r.UpperBound, end); err != nil {
			return nil, err
		}
	}
	file, err := l.handles.acquire(&s.log, false)
	if err != nil {
		return nil, err
	}
	return &Slice{
		Aborted: aborted, log: l, segment: s, file: file, position: f.position, length: int(end - f.position), cuts: s.cuts.Load(),
		offset: r.Offset, first: f, epochs: new(l.epochs.history()),
	}, nil
}

// Slice refers to consecutive whole batches in the file of one segment. The file stays open until Release, even if the
// segment is deleted. Only one goroutine at a time may use a Slice.
type Slice struct {
	// Aborted contains the aborted transactions that overlap the batches, if [Range].Aborted was set.
	Aborted []AbortedTransaction

	log      *Log
	segment  *segment
	file     env.File
	position int64
	length   int
	cuts     int32 // of the segment, when the slice was made
	err      error

	// offset is the requested offset. first and epochs are what the batches are checked against.
	offset int64
	first  found
	epochs *history
}

// errCut is returned if the segment of a slice was truncated after the slice was created. The file may then contain
// other records at the same position.
var errCut = errors.New("log: the segment was truncated while its records were being read")

// Len returns the size of the batches in bytes.
func (s *Slice) Len() int { return s.length }

// ReadAt fills p with the bytes that start at offset off of the slice. It returns an error if the slice is too short,
// if the disk fails, or if the segment was truncated after the slice was created.
func (s *Slice) ReadAt(p []byte, off int64) (int, error) {
	if off+int64(len(p)) > int64(s.length) {
		return 0, io.ErrUnexpectedEOF
	}
	return len(p), s.checked(readFull(s.file, p, s.position+off))
}

// Bytes returns a copy of the batches, after checking their checksums, offsets and leader epochs. The copy ends before the
// first damaged batch, and the log records the damage. If this is the first batch, the error wraps [ErrDamaged].
func (s *Slice) Bytes() ([]byte, error) { return s.bytes(nil) }

// SendTo writes at most max bytes of the slice to a connection, starting at offset off of the slice. It returns how
// many bytes it has written. If the connection is plain TCP, the kernel copies the bytes. After an error, [Slice.Err]
// returns nil if only the connection has failed.
//
// If the segment is truncated during the call, SendTo returns an error. It may already have sent bytes of other
// records.
func (s *Slice) SendTo(c net.Conn, off, max int) (int, error) {
	if err := s.checked(nil); err != nil {
		return 0, err
	}
	n, err := env.SendFile(c, s.file, s.position+int64(off), min(max, s.length-off))
	var failed *env.FileError
	if errors.As(err, &failed) {
		return n, s.checked(failed.Err)
	}
	if cut := s.checked(nil); cut != nil {
		return n, cut
	}
	return n, err
}

// checked returns an error if the slice cannot be used any more, and stores the error for [Slice.Err]. err is the error
// of a failed read of the file, or nil. If the segment was truncated after the slice was created, checked returns
// errCut instead of err.
func (s *Slice) checked(err error) error {
	switch {
	case s.segment.cuts.Load() != s.cuts:
		s.err = errCut
	case err != nil:
		if s.err = s.log.investigate(s.segment.suspect(storage("read", s.segment.path(kindLog), err))); s.err == nil {
			s.err = errCut
		}
	}
	return s.err
}

// Err returns why the records of the slice cannot be read, or nil if no read has failed.
func (s *Slice) Err() error { return s.err }

// Release allows the file to be closed. It must be called exactly once.
func (s *Slice) Release() { s.log.handles.release(&s.segment.log) }
