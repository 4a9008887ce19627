package log

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"
)

// Scrub checks all files of the log now. It reads them from the disk and not from the page cache. It records damaged
// offsets, see [Log.Damaged], and builds other damaged files again. Damage is not an error. Appends and reads continue.
//
// progress is called with the number of bytes after each read of a segment. It may be nil.
func (l *Log) Scrub(ctx context.Context, progress func(bytes int64)) error {
	how := reading{fromDisk: true, pace: func(bytes int64) error {
		if progress != nil {
			progress(bytes)
		}
		return ctx.Err()
	}}
	return l.scrub(ctx, 0, how, func(int64) {})
}

// scrub checks the segments from an offset up to the current log end, and then the other files. It calls reached with
// the offset after each segment.
func (l *Log) scrub(ctx context.Context, from int64, how reading, reached func(offset int64)) error {
	for end := l.LogEndOffset(); from <= end; {
		list := *l.segments.Load()
		i := max(0, segmentAt(list, from))
		again, err := l.scrubSegment(ctx, list[i], how)
		if err != nil {
			return err
		}
		if again {
			continue
		}
		if i+1 == len(list) {
			break
		}
		from = list[i+1].base
		reached(from)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.check(l.scrubFiles(how))
}

// scrubSegment checks one segment. again is set if the segment was replaced by one that may not be checked.
func (l *Log) scrubSegment(ctx context.Context, s *segment, how reading) (again bool, err error) {
	defer l.announce()
	if err := ctx.Err(); err != nil {
		return false, err
	}
	changed, err := l.examineAndSettle(s, how)
	if err != nil {
		return false, l.check(err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	list := *l.segments.Load()
	now := list[max(0, segmentAt(list, s.base))]
	if err := l.usable(); err != nil || changed && now.cuts != s.cuts {
		return true, err
	}
	want := marshalAborted(now.abortedEntries())
	got, _, err := how.readFile(l.env.FS, now.aborted.file.path(), -1)
	if err == nil && !bytes.Equal(got, want) {
		l.host.rebuilt(now.aborted.file.path())
		err = now.rewriteAborted(l.handles, now.abortedEntries())
	}
	return false, l.check(err)
}

// scrubFiles checks the files that belong to no segment. The caller must hold l.mu.
func (l *Log) scrubFiles(how reading) error {
	if !l.identified {
		return nil
	}
	f := how.on(l.env.FS)
	if id, err := readPartitionMetadata(f, l.dir); err != nil && !isUnreadable(err) {
		return err
	} else if id != l.topicID {
		l.host.rebuilt(filepath.Join(l.dir, partitionMetadataFile))
		if err := rewritePartitionMetadata(l.env.FS, l.dir, l.topicID); err != nil {
			return err
		}
	}
	for _, step := range []func(reading) error{l.scrubEpochs, l.scrubSnapshots, l.scrubChecksums} {
		if err := step(how); err != nil {
			return err
		}
	}
	return nil
}

func (l *Log) scrubEpochs(how reading) error {
	c := &l.epochs
	c.storing.Lock()
	defer c.storing.Unlock()
	entries, err := readEpochs(how.on(l.env.FS), l.dir)
	if err != nil && !errors.Is(err, ErrMalformed) && !isUnreadable(err) {
		return err
	}
	if err == nil && slices.Equal(entries, c.stored) {
		return nil
	}
	l.host.rebuilt(c.path())
	c.stored = c.all()
	return c.write(c.stored)
}

// scrubSnapshots replaces the snapshots of the producers' state that are damaged or missing. Without the snapshot at the
// start of a segment, a hole in an earlier segment would make the state unknown.
func (l *Log) scrubSnapshots(how reading) error {
	snapshots, err := l.listSnapshots()
	if err != nil {
		return err
	}
	var lost []int64
	for _, offset := range snapshots {
		data, ok, err := how.readFile(l.env.FS, segmentPath(l.dir, offset, kindSnapshot), -1)
		if err != nil {
			return err
		}
		if !ok || newProducers(0).unmarshal(data) != nil {
			lost = append(lost, offset)
		}
	}
	if p := l.producers; p.snapshotEnd >= max(l.compactedTo(), l.active().base) && !slices.Contains(snapshots, p.snapshotEnd) {
		lost = append(lost, p.snapshotEnd)
	}
	for _, offset := range lost {
		path := segmentPath(l.dir, offset, kindSnapshot)
		l.host.rebuilt(path)
		if err := removeIfThere(l.env.FS, path); err != nil {
			return err
		}
		r, err := l.replayFrom(offset, offset, nil)
		if err != nil {
			return err
		}
		r.producers.snapshotEnd, r.producers.blind = -1, r.crossed
		for id, e := range r.producers.byID { // the replay does not know when the batches were appended
			if now := l.producers.byID[id]; now != nil {
				e.lastMs = now.lastMs
			}
		}
		if err := r.producers.save(l.env.FS, l.dir); err != nil {
			return err
		}
		if r.crossed && l.producers.snapshotEnd == offset {
			l.producers.snapshotEnd = -1
		}
	}
	return nil
}

func (l *Log) scrubChecksums(how reading) error {
	var c checksums
	path := filepath.Join(l.dir, checksumsFile)
	l.sums.mu.Lock()
	ok, err := readChecked(l.env.FS, how, path, &c)
	wrong := l.sums.summary != 0 && (!ok || c.summary() != l.sums.summary)
	l.sums.mu.Unlock()
	if err != nil {
		return err
	}
	if wrong {
		l.host.rebuilt(path)
		return l.storeChecksums(storeAlways)
	}
	return l.storeChecksums(storeChanged)
}
