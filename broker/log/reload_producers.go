package log

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/internal/env"
)

// reloadProducers restores the state that the producers had at the offset end. It uses the newest snapshot at or below
// this offset, and the batches after the snapshot. It removes snapshots above the offset.
//
// It builds the indexes of aborted transactions again in the segments whose base offset is at least unindexed.
//
// It is the last step of a load and of a truncation, so it also brings the damage and the checksums up to date.
func (l *Log) reloadProducers(end, unindexed int64) error {
	if err := l.dropSnapshots(end); err != nil {
		return err
	}
	return l.reloadProducersFrom(l.listSnapshots, end, unindexed)
}

// reloadProducersFrom is reloadProducers for a log without snapshots above end. list returns the offsets of the others.
func (l *Log) reloadProducersFrom(list func() ([]int64, error), end, unindexed int64) error {
	l.collectHoles()
	if l.cutting {
		l.cutting = false
		if err := l.storeChecksums(storeAlways); err != nil {
			return err
		}
	}
	l.offsets.Lock()
	l.offsets.frozen = l.offsets.unstable.before(l.offsets.high) + 1
	l.offsets.Unlock()
	err := l.retryingLocked(func() error { return l.restoreProducers(list, end, unindexed) })
	l.offsets.Lock()
	l.offsets.frozen = 0
	l.offsets.Unlock()
	if err != nil {
		return err
	}
	l.damage.stale = true
	return l.rebuildAborted()
}

// restoreProducers is one attempt of reloadProducers.
func (l *Log) restoreProducers(listSnapshots func() ([]int64, error), end, unindexed int64) error {
	snapshots, err := listSnapshots()
	if err != nil {
		return err
	}
	list := *l.segments.Load()
	for _, s := range list {
		if s.base >= unindexed {
			s.setAborted(nil)
		}
	}
	if err := l.producers.restore(l.env.FS, l.dir, snapshots, list[0].base, end); err != nil {
		return err
	}
	if high := l.HighWatermark(); l.producers.end > high && l.producers.haveTransactions() {
		// Transactions whose marker is above the high watermark are still unstable. The snapshot does not contain them.
		if err := l.producers.restore(l.env.FS, l.dir, snapshots, list[0].base, high); err != nil {
			return err
		}
	}
	l.resetUnstable()
	err = l.replayProducers(l.producers.end, end, unindexed)
	l.offsets.Lock()
	defer l.offsets.Unlock()
	l.offsets.unstable.forget(l.offsets.high)
	return err
}

// haveTransactions reports whether a producer has used transactions.
func (p *producers) haveTransactions() bool {
	for _, e := range p.byID {
		if e.transaction != noOffset || e.coordinator != noCoordinator {
			return true
		}
	}
	return false
}

// resetUnstable sets the open transactions to those in the state of the producers.
func (l *Log) resetUnstable() {
	open := l.producers.openTransactions()
	l.offsets.Lock()
	defer l.offsets.Unlock()
	l.offsets.unstable = unstable{open: open}
}

// openTransactions returns the open transactions in the order of their first records.
func (p *producers) openTransactions() (open []transaction) {
	for id, e := range p.byID {
		if e.transaction != noOffset {
			open = append(open, transaction{producerID: id, first: e.transaction, last: noOffset, sinceMs: e.lastMs})
		}
	}
	slices.SortFunc(open, compareFirst)
	return open
}

// dropSnapshots removes the snapshots of the producers' state above an offset.
func (l *Log) dropSnapshots(above int64) error {
	snapshots, err := l.listSnapshots()
	if err != nil {
		return err
	}
	for _, offset := range snapshots {
		if offset <= above {
			continue
		}
		if err := removeIfThere(l.env.FS, segmentPath(l.dir, offset, kindSnapshot)); err != nil {
			return err
		}
	}
	return nil
}

// replayProducers adds the batches between two offsets to the state of the producers. See [Log.reloadProducers].
func (l *Log) replayProducers(from, end, unindexed int64) error {
	nowMs, start := l.env.Now().UnixMilli(), l.LogStartOffset()
	err := l.eachBatch(Span{from, end}, func(damaged Span) error {
		if damaged.End <= start {
			l.producers.forgetTransactions()
			l.resetUnstable()
			return nil
		}
		l.producers.blind, l.damage.unsure = true, l.damage.unsure.hull(Span{damaged.Start, noNext})
		return nil
	}, func(b recordbatch.Batch, s *segment) (bool, error) {
		return true, l.track(b, s, s.base >= unindexed, nowMs)
	})
	if err == nil {
		l.producers.end = end
	}
	return err
}

// listSnapshots returns the offsets of the producer snapshots on disk, ascending.
func (l *Log) listSnapshots() ([]int64, error) {
	entries, err := l.env.FS.ReadDir(l.dir)
	if err != nil {
		return nil, storage("list", l.dir, err)
	}
	var offsets []int64
	for _, e := range entries {
		if offset, kind, ok := parseFile(e.Name()); ok && kind == kindSnapshot {
			offsets = append(offsets, offset)
		}
	}
	slices.Sort(offsets)
	return offsets, nil
}

// parseFile parses the name of a file of a log: 20 digits and the kind of the file.
func parseFile(base string) (offset int64, kind fileKind, ok bool) {
	const digits = 20
	if len(base) < digits {
		return 0, 0, false
	}
	k := slices.Index(kindSuffix[:], base[digits:])
	offset, err := strconv.ParseInt(base[:digits], 10, 64)
	if k < 0 || err != nil || offset < 0 || strings.ContainsAny(base[:digits], "+-") {
		return 0, 0, false
	}
	return offset, fileKind(k), true
}

// syncFile syncs a file. A missing file is an error.
func syncFile(f env.FS, path string) error {
	file, err := f.OpenFile(path, os.O_RDWR, 0o600)
	if err != nil {
		return storage("open", path, err)
	}
	defer file.Close()
	return storage("sync", path, file.Sync())
}

// fileSize returns the size of a file. ok is false if it does not exist.
func fileSize(f env.FS, path string) (size int64, ok bool, err error) {
	info, err := f.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, false, nil
	}
	if err != nil {
		return 0, false, storage("stat", filepath.Clean(path), err)
	}
	return info.Size(), true, nil
}
