package log

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/quorate/quorate/internal/env"
)

// checkRoom returns an error if the disk has no room for a number of bytes. A write that fails takes the log offline.
func (l *Log) checkRoom(bytes int64) error {
	if _, free, err := l.env.FS.Space(l.dir); err == nil && free < 2*bytes {
		return fmt.Errorf("log: the repair of %s needs %d bytes of disk space, but %d are free: free space, or delete topics", l.name, 2*bytes, free)
	}
	return nil
}

// isolate moves the good batches after each hole of a segment to a new segment. Afterwards each hole is at the end of a
// file, so a repair only appends, however many pieces it has and whatever their size is.
//
// The new files appear from the last to the first, and then the old file is truncated. So after a crash, each offset is
// in the segment in which recovery expects it.
func (l *Log) isolate(s *segment) error {
	if s == l.active() {
		return l.roll(l.env.Now())
	}
	if changed, err := l.examine(s, locked{}, reading{}); changed || err != nil {
		return err
	}
	if err := l.checkRoom(s.size.Load() - s.holeList()[0].To); err != nil {
		return err
	}
	e := l.plan(s, reading{})
	e.split = true
	if err := e.inspect(); err != nil {
		return err
	}
	if len(e.drafts) < 2 {
		return errChanged
	}
	for i, d := range slices.Backward(e.drafts) {
		d.setAborted(abortedWithin(s.abortedEntries(), Span{d.base, d.end.Load()}))
		if i == 0 {
			break
		}
		if err := l.createPart(s, d, e.starts[i]); err != nil {
			return err
		}
		l.env.At("log.repair.part-created")
	}
	first := e.drafts[0]
	s.cuts.Add(1)
	if err := l.install(s, e.drafts); err != nil {
		return err
	}
	if err := l.cutLog(first, first.size.Load()); err != nil {
		return err
	}
	l.env.At("log.repair.isolated")
	if err := first.rewriteAborted(l.handles, first.abortedEntries()); err != nil {
		return err
	}
	return l.storeChecksums(storeChanged)
}

// createPart creates the files of a draft whose bytes are at a position in the file of another segment.
func (l *Log) createPart(source, part *segment, position int64) error {
	if err := part.rewriteAborted(l.handles, part.abortedEntries()); err != nil {
		return err
	}
	return l.copyBytes(source, position, position+part.size.Load(), part.path(kindLog))
}

// copyBytes copies a part of a segment's file to a new file, which appears complete and synced. Unreadable bytes become
// zeros.
func (l *Log) copyBytes(source *segment, from, to int64, path string) error {
	in, err := l.handles.acquire(&source.log, false)
	if err != nil {
		return err
	}
	defer l.handles.release(&source.log)
	out, err := l.env.FS.OpenFile(path+tmpSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return storage("create", path+tmpSuffix, err)
	}
	if err := errors.Join(copyWindow(out, &window{file: in, size: to}, from), out.Close()); err != nil {
		return storage("write", path+tmpSuffix, err)
	}
	if err := l.env.FS.Rename(path+tmpSuffix, path); err != nil {
		return storage("rename", path+tmpSuffix, err)
	}
	return storage("sync", l.dir, l.env.FS.SyncDir(l.dir))
}

func copyWindow(out env.File, w *window, from int64) error {
	for from < w.size {
		p := w.at(from, 1)
		if w.err != nil {
			return w.err
		}
		if _, err := out.Write(p); err != nil {
			return err
		}
		from += int64(len(p))
	}
	return out.Sync()
}

func (l *Log) cutLog(s *segment, size int64) error {
	file, err := l.handles.acquire(&s.log, false)
	if err != nil {
		return err
	}
	defer l.handles.release(&s.log)
	return storage("truncate", s.path(kindLog), cutFile(file, size))
}

// divide starts a new, empty segment at an offset in the hole at the end of a segment, and returns it.
func (l *Log) divide(s *segment, offset int64) (*segment, error) {
	holes, aborted := slices.Clone(s.holeList()), s.abortedEntries()
	tail := &holes[len(holes)-1]
	next := newSegment(l.dir, offset, s.created)
	next.written = s.written
	next.end.Store(tail.End)
	next.setHoles([]hole{{Span: Span{offset, tail.End}, Newest: tail.Newest, Final: tail.Final}})
	if err := next.rewriteAborted(l.handles, abortedWithin(aborted, Span{offset, noNext})); err != nil {
		return nil, err
	}
	if err := next.create(l.handles); err != nil {
		return nil, err
	}
	if err := l.env.FS.SyncDir(l.dir); err != nil {
		return nil, storage("sync", l.dir, err)
	}
	l.env.At("log.repair.divided")
	list := *l.segments.Load()
	tail.End = offset
	l.reads.Lock()
	s.setHoles(holes)
	s.end.Store(offset)
	s.setAborted(abortedWithin(aborted, Span{0, offset}))
	l.setSegments(slices.Insert(slices.Clone(list), slices.Index(list, s)+1, next))
	l.reads.Unlock()
	if tail.Empty() {
		if err := l.dropTail(s); err != nil {
			return nil, err
		}
	}
	return next, s.rewriteAborted(l.handles, s.abortedEntries())
}

// dropTail removes the bytes of the hole at the end of a segment. No slice contains them.
func (l *Log) dropTail(s *segment) error {
	holes := s.holeList()
	tail := holes[len(holes)-1]
	l.reads.Lock()
	s.size.Store(tail.From)
	s.moveTail(tail.Span)
	l.reads.Unlock()
	return l.cutLog(s, tail.From)
}

// moveTail sets the offsets of the hole at the end of the segment, and moves it to the end of the file.
func (s *segment) moveTail(span Span) {
	holes := slices.Clone(s.holeList())
	tail := &holes[len(holes)-1]
	tail.Span, tail.From, tail.To = span, s.size.Load(), s.size.Load()
	if span.Empty() {
		holes = holes[:len(holes)-1]
	}
	s.setHoles(holes)
}
