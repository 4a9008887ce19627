package log

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/internal/env"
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
	return l.scrubFiles(how)
}

// scrubSegment checks one segment. again is set if the segment was replaced by one that may not be checked.
func (l *Log) scrubSegment(ctx context.Context, s *segment, how reading) (again bool, err error) {
	defer l.announce()
	if err := ctx.Err(); err != nil {
		return false, err
	}
	changed, err := l.examineAndSettle(s, how)
	if err != nil {
		if ctx.Err() != nil {
			return false, ctx.Err()
		}
		return false, l.check(err)
	}
	list := *l.segments.Load()
	now := list[max(0, segmentAt(list, s.base))]
	if changed && now.cuts != s.cuts {
		return true, nil
	}
	path := now.aborted.file.path()
	return false, l.scrubFile(path, func() (bool, error) {
		got, _, err := how.readFile(l.env.FS, path, -1)
		return l.has(now) && !bytes.Equal(got, marshalAborted(now.abortedEntries())), err
	}, func() error { return now.rewriteAborted(l.handles, now.abortedEntries()) })
}

// scrubFile calls rebuild under the writer lock if a file is wrong. The first call of isWrong holds no lock, so that
// appends do not wait for the disk. A concurrent change can mislead it, so a second call under the lock decides.
func (l *Log) scrubFile(path string, isWrong func() (bool, error), rebuild func() error) error {
	if wrong, err := isWrong(); !wrong && err == nil {
		return nil
	}
	return l.change(func() error {
		wrong, err := isWrong()
		if errors.Is(err, ErrMalformed) || isUnreadable(err) {
			wrong, err = true, nil
		}
		if !wrong || err != nil {
			return err
		}
		l.host.rebuilt(path)
		return rebuild()
	})
}

// scrubFiles checks the files that belong to no segment.
func (l *Log) scrubFiles(how reading) error {
	err := l.scrubFile(filepath.Join(l.dir, partitionMetadataFile), func() (bool, error) {
		id, err := readPartitionMetadata(how.on(l.env.FS), l.dir)
		return id != l.topicID, err
	}, func() error { return rewritePartitionMetadata(l.env.FS, l.dir, l.topicID) })
	for _, step := range []func(reading) error{l.scrubEpochs, l.scrubSnapshots, l.scrubChecksums} {
		if err == nil {
			err = step(how)
		}
	}
	return err
}

func (l *Log) scrubEpochs(how reading) error {
	c := &l.epochs
	return l.scrubFile(c.path(), func() (bool, error) {
		c.storing.Lock()
		defer c.storing.Unlock()
		entries, err := readEpochs(how.on(l.env.FS), l.dir)
		return !slices.Equal(entries, c.stored), err
	}, func() error {
		c.storing.Lock()
		defer c.storing.Unlock()
		c.stored = c.all()
		return c.write(c.stored)
	})
}

// scrubSnapshots replaces the snapshots of the producers' state that are damaged, and the newest one if it is missing.
// Without it, a hole in an earlier segment would make the state unknown.
func (l *Log) scrubSnapshots(how reading) error {
	var snapshots []int64
	newest := noOffset
	if err := l.change(func() (err error) {
		snapshots, err = l.listSnapshots()
		if p := l.producers; p.snapshotEnd >= l.active().base && !slices.Contains(snapshots, p.snapshotEnd) {
			newest, snapshots = p.snapshotEnd, append(snapshots, p.snapshotEnd)
		}
		return err
	}); err != nil {
		return err
	}
	for _, offset := range snapshots {
		path := segmentPath(l.dir, offset, kindSnapshot)
		if err := l.scrubFile(path, func() (bool, error) {
			data, ok, err := how.readFile(l.env.FS, path, -1)
			if !ok && err == nil && offset != newest {
				return env.Exists(l.env.FS, path) // compaction, retention and truncation remove snapshots
			}
			return newProducers(0).unmarshal(data) != nil && offset <= l.LogEndOffset(), err
		}, func() error { return l.rebuildSnapshot(offset) }); err != nil {
			return err
		}
	}
	return nil
}

// rebuildSnapshot writes the snapshot at an offset again. It only removes it if holes make the state unknown.
func (l *Log) rebuildSnapshot(offset int64) error {
	if err := removeIfThere(l.env.FS, segmentPath(l.dir, offset, kindSnapshot)); err != nil {
		return err
	}
	if l.producers.snapshotEnd == offset {
		l.producers.snapshotEnd = -1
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
	return r.producers.save(l.env.FS, l.dir)
}

func (l *Log) scrubChecksums(how reading) error {
	path := filepath.Join(l.dir, checksumsFile)
	if err := l.scrubFile(path, func() (bool, error) {
		var c checksums
		l.sums.mu.Lock()
		defer l.sums.mu.Unlock()
		ok, err := readChecked(l.env.FS, how, path, &c)
		return l.sums.summary != 0 && (!ok || c.summary() != l.sums.summary), err
	}, func() error { return l.storeChecksums(storeAlways) }); err != nil {
		return err
	}
	return l.updateChecksums()
}
