package log

import (
	"slices"
)

// TruncateTo removes all records from an offset on and returns the new log end, which is the end of the last remaining
// batch. If the offset is inside a batch or in a gap between batches, the log ends before the offset. If the offset is
// below the log start, the log becomes empty and starts at the offset. With LogConfig.KeepDamagedEnd, damaged offsets
// below it stay in the log.
//
// Leader epochs that start at or after the offset are removed, even if no record is removed. If the high watermark is
// above the new log end, it is lowered to the log end. The remaining records can be read during the truncation.
//
// When TruncateTo returns, the truncation is synced. Otherwise, removed records could reappear after a crash and be
// mixed with records of a newer leader epoch.
func (l *Log) TruncateTo(offset int64) (end int64, err error) {
	defer l.announce()
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.truncate(offset)
}

// truncate is TruncateTo for a caller that holds l.mu.
func (l *Log) truncate(offset int64) (end int64, err error) {
	if err := l.usable(); err != nil {
		return 0, err
	}
	start, _, end := l.Offsets()
	switch {
	case offset >= end:
		l.epochs.truncateFromEnd(offset)
		return end, nil
	case offset < start:
		return offset, l.check(l.restartAt(offset))
	}
	end, err = l.cut(offset)
	if err == nil && end < start {
		err = l.restartAt(start) // the batch with the log start was removed
		end = start
	}
	return end, l.check(err)
}

// TruncateFullyAndStartAt removes all records. Then log start, high watermark and log end are at the given offset.
func (l *Log) TruncateFullyAndStartAt(offset int64) error {
	defer l.announce()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	return l.check(l.restartAt(offset))
}

// cut removes the batch that contains an offset and everything after it. It returns the new log end.
func (l *Log) cut(offset int64) (int64, error) {
	l.env.At("log.truncate.begin")
	if err := l.checkBeforeCut(offset); err != nil {
		return 0, err
	}
	if err := l.keepHoleBefore(offset); err != nil {
		return 0, err
	}
	list := *l.segments.Load()
	at := max(0, segmentAt(list, offset))
	s := list[at]
	end, position, err := s.endBefore(l.handles, offset)
	if err != nil {
		return 0, err
	}
	if err := l.keepTail(s, position, end); err != nil {
		return 0, err
	}
	l.reads.Lock() // afterwards no read uses what is removed
	l.setSegments(slices.Clone(list[:at+1]))
	s.size.Store(position)
	l.epochs.truncateFromEnd(end)
	lowered := l.moveEnd(l.LogStartOffset(), end)
	l.reads.Unlock()
	if err := l.beforeCut(lowered); err != nil {
		return 0, err
	}
	if err := l.dropSegments(list[at+1:]); err != nil {
		return 0, err
	}
	l.env.At("log.truncate.segments-removed")
	if err := s.cut(l.handles, position, end); err != nil {
		return 0, err
	}
	l.env.At("log.truncate.file-cut")
	if lowered {
		if err := l.host.lowerRecovery(l.name, end); err != nil {
			return 0, err
		}
	}
	return end, l.reloadProducers(end, noNext)
}

// keepHoleBefore starts a segment where a truncation at an offset must end, if a hole is directly before this place.
// Otherwise the log would end at the last good batch. It would look whole but lack committed records, and as the leader
// it would make the other replicas remove them.
func (l *Log) keepHoleBefore(offset int64) error {
	for l.config.Load().KeepDamagedEnd && len(l.Damaged()) > 0 {
		list := *l.segments.Load()
		end, _, err := list[max(0, segmentAt(list, offset))].endBefore(l.handles, offset)
		if err != nil {
			return err
		}
		s, h, ok := l.holeIn(Span{end, offset})
		if !ok {
			break
		}
		if s == l.active() || h.To < s.size.Load() {
			err = l.isolate(s)
		} else if offset < h.End {
			_, err = l.divide(s, offset)
		} else {
			break
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// restartAt removes all records. The empty log then starts at the given offset.
func (l *Log) restartAt(offset int64) error {
	if err := l.identify(); err != nil { // the new start offset must survive a crash, like a record
		return err
	}
	l.env.At("log.truncate.begin")
	old, s := *l.segments.Load(), newSegment(l.dir, offset, l.env.Now())
	l.reads.Lock() // afterwards no read uses the old segments
	l.setSegments([]*segment{s})
	l.epochs.truncateFromEnd(0)
	lowered := l.moveEnd(offset, offset)
	l.reads.Unlock()
	if err := l.beforeCut(true); err != nil {
		return err
	}
	if err := l.dropSnapshots(-1); err != nil { // first, because an old snapshot must not be used for the new segment
		return err
	}
	if err := l.dropSegments(old); err != nil {
		return err
	}
	l.env.At("log.truncate.segments-removed")
	if err := s.create(l.handles); err != nil {
		return err
	}
	if err := l.env.FS.SyncDir(l.dir); err != nil {
		return storage("sync", l.dir, err)
	}
	l.env.At("log.truncate.restarted")
	if err := l.epochs.store(); err != nil { // the file also contains the log start
		return err
	}
	if lowered {
		if err := l.host.lowerRecovery(l.name, offset); err != nil {
			return err
		}
	}
	return l.reloadProducers(offset, noNext)
}

// moveEnd sets the log start and the log end. It lowers the high watermark and the recovery point if they are above the
// new log end. If lowered is true, the recovery point was lowered. The caller must then truncate the files and write
// the recovery point checkpoint, in this order.
func (l *Log) moveEnd(start, end int64) (lowered bool) {
	l.cuts++
	l.truncations++
	l.offsets.Lock()
	defer l.offsets.Unlock()
	l.offsets.start, l.offsets.end = start, end
	l.offsets.high = max(start, min(l.offsets.high, end))
	lowered = l.offsets.recovery > end
	l.offsets.recovery = min(l.offsets.recovery, end)
	l.offsets.compacted = min(l.offsets.compacted, end)
	l.offsets.removal.removable = min(l.offsets.removal.removable, end)
	return lowered
}

// dropSegments removes the files of segments, the last one first, so that a crash leaves a log without a gap.
func (l *Log) dropSegments(list []*segment) error {
	for _, s := range slices.Backward(list) {
		s.close(l.handles)
		if err := l.keepSegment(s); err != nil {
			return err
		}
		for _, f := range s.files() {
			if err := removeIfThere(l.env.FS, f.path()); err != nil {
				return err
			}
		}
	}
	if len(list) == 0 {
		return nil
	}
	return storage("sync", l.dir, l.env.FS.SyncDir(l.dir))
}

// cut truncates the file of the segment at the given position, and removes the index entries from the given offset on.
func (s *segment) cut(h *handles, position, offset int64) error {
	if !s.onDisk {
		return nil
	}
	file, err := h.acquire(&s.log, false)
	if err != nil {
		return err
	}
	defer h.release(&s.log)
	s.cuts.Add(1)
	if err := file.Truncate(position); err != nil {
		return storage("truncate", s.path(kindLog), err)
	}
	if err := file.Sync(); err != nil {
		return storage("sync", s.path(kindLog), err)
	}
	s.size.Store(position)
	s.cutChecks(position, offset)
	if err := s.offsets.truncate(h, s.relative(offset)); err != nil {
		return err
	}
	if err := s.times.truncate(h, s.relative(offset)); err != nil {
		return err
	}
	if err := s.truncateAborted(h, offset); err != nil {
		return err
	}
	return s.refresh(h)
}
