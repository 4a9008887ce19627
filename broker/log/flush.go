package log

import (
	"errors"
	"io/fs"
)

// Flush syncs the whole log and raises the recovery point to its end. Appends continue meanwhile.
func (l *Log) Flush() error { return l.flush(true) }

// flush syncs the segments with data after the recovery point, and then raises the recovery point. It includes the
// active segment only if withActive is set.
func (l *Log) flush(withActive bool) error {
	l.flushing.Lock()
	defer l.flushing.Unlock()
	for {
		if outdated, err := l.tryFlush(withActive); !outdated || err != nil {
			return err
		}
	}
}

// tryFlush is one attempt of flush. It does not hold l.mu while it syncs. outdated reports that the list of segments has
// changed in the meantime, so that the recovery point could not be raised.
func (l *Log) tryFlush(withActive bool) (outdated bool, err error) {
	l.mu.Lock()
	if err := l.usable(); err != nil {
		l.mu.Unlock()
		return false, err
	}
	cuts, active, upTo := l.cuts, l.active(), l.LogEndOffset()
	if !withActive {
		upTo = active.base
	}
	work := l.unsynced(upTo)
	l.mu.Unlock()
	if upTo <= l.RecoveryPoint() {
		return false, nil
	}
	if len(work) == 1 && work[0] == active && l.listed == active {
		err = l.syncRecords(active)
	} else {
		err = l.syncAll(work)
	}
	if err != nil {
		return true, l.flushFailed(cuts, err)
	}
	l.env.At("log.flush.synced")
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cuts != cuts {
		return true, nil
	}
	list := *l.segments.Load()
	if upTo > active.base && list[max(0, segmentAt(list, upTo))] != active {
		return true, nil // the segment was rolled at upTo; recovery would trust it, but its indexes are not synced
	}
	if len(work) > 0 {
		l.listed = work[len(work)-1]
	}
	l.raiseRecovery(upTo)
	return false, nil
}

// syncRecords syncs new records of the active segment, whose name is already synced. The other files of the segment
// need no sync, because recovery builds them again from the records.
func (l *Log) syncRecords(s *segment) error {
	file, err := l.handles.acquire(&s.log, false)
	if err != nil {
		return err
	}
	defer l.handles.release(&s.log)
	if err := file.Sync(); err != nil {
		return storage("sync", s.path(kindLog), err)
	}
	return l.epochs.store()
}

// syncBeforeRoll syncs the other files of the active segment if the recovery point is already at its end. As soon as the
// next segment exists, recovery trusts these files, and no later flush includes them.
func (l *Log) syncBeforeRoll() error {
	s := l.active()
	if synced, end := l.syncedAndEnd(); synced < end || !s.onDisk {
		return nil
	}
	if err := s.sync(l.handles, true); err != nil {
		return err
	}
	return l.syncAll(nil)
}

// unsynced returns the segments with data between the recovery point and an offset.
func (l *Log) unsynced(upTo int64) []*segment {
	recovery := l.RecoveryPoint()
	list := *l.segments.Load()
	var work []*segment
	for i, s := range list {
		beforeRecovery := i+1 < len(list) && list[i+1].base <= recovery
		if s.onDisk && !beforeRecovery && s.base < upTo {
			work = append(work, s)
		}
	}
	return work
}

// syncAll syncs segments and the other files that recovery trusts: the leader epochs and the directory.
func (l *Log) syncAll(work []*segment) error {
	active := l.active()
	for _, s := range work {
		if err := s.sync(l.handles, s != active); err != nil {
			return err
		}
	}
	if err := l.epochs.store(); err != nil {
		return err
	}
	return storage("sync", l.dir, l.env.FS.SyncDir(l.dir))
}

func (l *Log) raiseRecovery(to int64) {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	l.offsets.recovery = max(l.offsets.recovery, to)
}

// flushFailed handles an error of a flush. It ignores a missing file if a truncation, retention or close may have
// removed the file during the flush. Every other error takes the log offline. The flush is not tried again, because
// after a failed sync the next one can succeed although data was lost.
func (l *Log) flushFailed(cuts int, err error) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if errors.Is(err, fs.ErrNotExist) && (l.cuts != cuts || l.closed.Load()) {
		return nil
	}
	return l.check(err)
}

// close closes the log and its files. If keep is set, it first syncs everything and writes a snapshot of the producers'
// state, so that the next start can load the log without recovery.
func (l *Log) close(keep bool) error {
	if keep {
		if err := l.Flush(); err != nil { // syncs most of the data while other goroutines may still use the log
			keep = false
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	err := l.usable()
	if err == nil && keep {
		err = l.check(l.settle())
	}
	l.epochs.close()
	l.sums.close()
	l.reads.Lock()
	defer l.reads.Unlock()
	l.closed.Store(true)
	l.scheduleFlush() // stops the timer
	for _, s := range *l.segments.Load() {
		s.close(l.handles)
	}
	return err
}

// settle prepares a log for a clean shutdown. It writes the index entries and the producers' state that are still only
// in memory, and syncs all data after the recovery point.
func (l *Log) settle() error {
	if err := l.active().finish(l.handles); err != nil {
		return err
	}
	if err := l.keepAppendTimes(); err != nil {
		return err
	}
	if list := *l.segments.Load(); l.producers.end > list[0].base { // without batches, no snapshot is needed
		if err := l.producers.save(l.env.FS, l.dir); err != nil {
			return err
		}
	}
	end := l.LogEndOffset()
	if err := l.syncAll(l.unsynced(end)); err != nil {
		return err
	}
	l.raiseRecovery(end)
	if s := l.active(); s.onDisk {
		if err := s.sync(l.handles, true); err != nil {
			return err
		}
	}
	return l.storeChecksums(storeClosing)
}
