package log

import (
	"context"
	"errors"
	"math"
	"os"
	"slices"

	"github.com/quorate/quorate/broker/recordbatch"
)

// errRetired is returned if retention has removed a segment while it was being compacted.
var errRetired = errors.New("log: a segment was removed during its compaction")

// errNoRoom is returned if the disk has no room for a copy of the segments.
var errNoRoom = errors.New("log: the disk has too little free space to compact the log: free space, or delete topics")

// roomBytes is the disk space that a compaction leaves free, for appends during the compaction.
const roomBytes = 64 << 20

// endOf returns the offset after the last record of c.sources[i], which is the base offset of the next segment.
func (c *compaction) endOf(i int) int64 {
	if i+1 < len(c.sources) {
		return c.sources[i+1].base
	}
	return c.limit
}

// group returns how many of the first sources can be replaced by one segment, at least one.
func (c *compaction) group() int {
	config := c.log.config.Load()
	var size, index int64
	for i, s := range c.sources {
		size += s.size.Load()
		index += int64(max(s.offsets.entries()*offsetEntryBytes, s.times.entries()*timeEntryBytes))
		if i > 0 && (s.base >= c.end || size > int64(config.SegmentBytesMax) || index > int64(config.IndexBytesMax) ||
			c.endOf(i)-c.sources[0].base > math.MaxInt32) {
			return i
		}
	}
	return len(c.sources)
}

// replace copies the remaining records of consecutive segments to a new segment and replaces them by it. It does nothing
// if all records of a single segment remain.
func (c *compaction) replace(ctx context.Context, old []*segment) error {
	l, end := c.log, c.endOf(len(old)-1)
	begin := max(old[0].base, l.LogStartOffset())
	if begin >= end {
		return errRetired
	}
	var size int64
	for _, s := range old {
		size += s.size.Load()
	}
	if _, free, err := l.env.FS.Space(l.dir); err == nil && free < size+roomBytes {
		return errNoRoom
	}
	s, err := l.createCleaned(old[0].base, c.abortedAfter(old))
	if err != nil {
		return err
	}
	changed, err := c.copy(ctx, s, begin, end)
	if err == nil && (changed || len(old) > 1 || s.size.Load() != size) {
		if err = s.finish(l.handles); err == nil {
			err = s.sync(l.handles, true)
		}
		if err == nil {
			l.env.At("log.compaction.written")
			return l.swap(old, s, c.truncations)
		}
	}
	return errors.Join(err, l.discardCleaned(s))
}

// copy appends the remaining records between two offsets to a new segment. changed reports whether it has changed or
// removed a batch.
//
// The last batch is always appended, possibly without records. So the segment ends where the next one starts, and
// recovery can detect a missing end. The same applies to the last batch of each leader epoch. So a replica that copies the
// log learns the same epochs, and does not seem to diverge from the others.
func (c *compaction) copy(ctx context.Context, s *segment, from, upTo int64) (changed bool, err error) {
	var out []byte
	var removed recordbatch.Batch // the header of the last batch, if nothing remains of it
	write := func() error {
		if len(out) == 0 {
			return nil
		}
		if err := c.pace(ctx, len(out)); err != nil {
			return err
		}
		err := s.append(c.log.handles, out, c.log.config.Load().IndexIntervalBytes)
		s.publish(len(out))
		out = out[:0]
		return err
	}
	err = c.read(ctx, from, upTo, func(b recordbatch.Batch) (bool, error) {
		var err error
		if len(removed) > 0 && removed.LeaderEpoch() != b.LeaderEpoch() {
			if out, err = removed.AppendReduced(out, nil); err != nil {
				return false, err
			}
		}
		before := len(out)
		if out, err = c.appendCompacted(out, b); err != nil {
			return false, err
		}
		removed = removed[:0]
		if len(out) == before {
			removed = append(removed, b[:recordbatch.HeaderBytes]...)
		}
		changed = changed || len(out)-before != len(b) || recordbatch.Batch(out[before:]).CRC() != b.CRC()
		if len(out) >= compactionReadBytes {
			return true, write()
		}
		return true, nil
	})
	if err == nil && len(removed) > 0 {
		out, err = removed.AppendReduced(out, nil)
	}
	if err != nil {
		return false, err
	}
	return changed, write()
}

// abortedAfter returns the entries of the new segment's index of aborted transactions. The records of all transactions
// that end below c.end are removed.
func (c *compaction) abortedAfter(old []*segment) (entries []abortedEntry) {
	for _, s := range old {
		for _, e := range s.abortedEntries() {
			if e.lastOffset >= c.end {
				entries = append(entries, e)
			}
		}
	}
	return entries
}

// createCleaned returns a new segment whose files have the suffix .cleaned. The files stay open until [Log.swap] or
// [Log.discardCleaned] releases them, so no other name is used.
func (l *Log) createCleaned(base int64, aborted []abortedEntry) (*segment, error) {
	s := newSegment(l.dir, base, l.env.Now())
	s.onDisk = true
	files := s.files()
	for i, f := range files {
		path := f.path() + cleanedSuffix
		file, err := l.env.FS.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600)
		if err != nil {
			for _, f := range files[:i] {
				l.handles.release(f)
				l.handles.drop(f)
			}
			return nil, storage("create", path, err)
		}
		l.handles.adopt(f, file)
	}
	for _, e := range aborted {
		if err := s.addAborted(l.handles, e); err != nil {
			return nil, errors.Join(err, l.discardCleaned(s))
		}
	}
	return s, nil
}

// discardCleaned removes a segment that was not used.
func (l *Log) discardCleaned(s *segment) error {
	for _, f := range s.files() {
		l.handles.release(f)
		l.handles.drop(f)
		if err := removeIfThere(l.env.FS, f.path()+cleanedSuffix); err != nil {
			return err
		}
	}
	return nil
}

// swap replaces consecutive segments by a new one. Reads that have already found an old segment continue to read its
// file. (Kafka: LocalLog.replaceSegments.)
//
// The replacement is decided when the new .log file has the suffix .swap on disk. After a crash, the next start then
// completes it. See [loader.completeSwaps].
func (l *Log) swap(old []*segment, s *segment, truncations int) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	list := *l.segments.Load()
	at := slices.Index(list, old[0])
	err := l.usable()
	if err == nil && (l.truncations != truncations || l.hasKnownDamage()) {
		err = errChanged
	} else if err == nil && at < 0 {
		err = errRetired
	}
	if err != nil {
		return errors.Join(err, l.discardCleaned(s))
	}
	s.created, s.written = old[0].created, old[len(old)-1].written
	err = l.check(l.swapFiles(list, at, old, s))
	for _, f := range s.files() {
		l.handles.release(f)
	}
	if err == nil {
		err = l.check(l.afterSwap(s))
	}
	if err == nil && len(s.abortedEntries()) == 0 {
		l.handles.drop(&s.aborted.file)
		err = l.check(removeIfThere(l.env.FS, s.aborted.file.path()))
	}
	return err
}

// swapFiles does the steps of swap. list is the current list of segments, and the old ones are at the index at.
func (l *Log) swapFiles(list []*segment, at int, old []*segment, s *segment) error {
	if err := l.beforeSwap(old); err != nil {
		return err
	}
	if err := l.renameNew(s, cleanedSuffix, swapSuffix); err != nil {
		return err
	}
	if err := l.env.FS.SyncDir(l.dir); err != nil {
		return storage("sync", l.dir, err)
	}
	l.env.At("log.compaction.committed")
	l.cuts++
	l.reads.Lock() // a read that has found an old segment opens its files with their old names
	l.setSegments(slices.Concat(list[:at], []*segment{s}, list[at+len(old):]))
	l.reads.Unlock()
	var paths []string
	for _, o := range old {
		renamed, err := l.renameDeleted(o)
		if err != nil {
			return err
		}
		paths = append(paths, renamed...)
	}
	if err := l.env.FS.SyncDir(l.dir); err != nil { // the old names must not reappear beside the new segment
		return storage("sync", l.dir, err)
	}
	l.env.At("log.compaction.old-renamed")
	if err := l.renameNew(s, swapSuffix, ""); err != nil {
		return err
	}
	l.env.At("log.compaction.renamed")
	l.host.removeLater(paths, l.env.Now().Add(l.config.Load().FileDeleteDelay))
	return nil
}

// renameNew changes the suffix of a new segment's files, of the .log file last.
func (l *Log) renameNew(s *segment, from, to string) error {
	files := s.files()
	for _, f := range slices.Backward(files[:]) {
		if err := l.env.FS.Rename(f.path()+from, f.path()+to); err != nil {
			return storage("rename", f.path()+from, err)
		}
	}
	return nil
}
