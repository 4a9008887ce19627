package log

import (
	"math"
	"time"
)

// removalFile contains the fields of a [removal] of a replicated log, in their order.
const removalFile = ".quorate_compaction"

// removal is the state with which the replicas of a partition agree on the removal of tombstones and transaction markers.
// DESIGN.md has the rules. The zero value is always safe: it only delays removals.
type removal struct {
	// settled is the offset below which the log has no outdated, aborted or transactional record. The log is compacted at
	// least up to it, but earlier releases have compacted without settling.
	settled int64
	// removable is an offset up to which all replicas have settled. Only tombstones and markers below it are removed.
	removable int64
	// kept is the first tombstone or marker that the last compaction could not remove yet.
	kept keptRecord
}

// keptRecord is a tombstone or marker that waits for its removal. The zero value means that there is none.
type keptRecord struct {
	next      int64 // the offset after the record
	horizonMs int64
}

// isExpired reports whether there is a record and its delete horizon has passed.
func (k keptRecord) isExpired(now time.Time) bool {
	return k.next > 0 && k.horizonMs <= now.UnixMilli()
}

// CoordinateRemovals makes the log one of the replicas of a partition. It then removes tombstones and transaction markers
// only below [Log.Removable], and its compaction turns the batches of committed transactions into ordinary ones.
//
// progressed is called without a lock when [Log.CompactionProgress] may have changed.
func (l *Log) CoordinateRemovals(progressed func()) { l.progressed.Store(&progressed) }

func (l *Log) notifyProgress() {
	if f := l.progressed.Load(); f != nil {
		(*f)()
	}
}

func (l *Log) isCoordinated() bool { return l.progressed.Load() != nil }

// CompactionProgress returns the offset below which this replica needs no tombstone and no transaction marker. It is 0
// while the log has known damage, because the repair can bring older records back.
func (l *Log) CompactionProgress() int64 {
	if l.hasKnownDamage() {
		return 0
	}
	return l.removal().settled
}

// Removable returns the offset below which tombstones and markers may be removed, or may already be missing.
func (l *Log) Removable() int64 { return l.removal().removable }

// RaiseRemovable records that every replica has reported a [Log.CompactionProgress] of at least offset. It reports
// whether [Log.Removable] has changed.
func (l *Log) RaiseRemovable(offset int64) bool {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	r := &l.offsets.removal
	raised := offset > r.removable
	r.removable = max(r.removable, offset)
	return raised
}

// FollowRemovable applies the leader's [Log.Removable] to a follower. Beyond the log end, only the leader's value is
// valid, because these records will come from the leader.
func (l *Log) FollowRemovable(leader int64) {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	r := &l.offsets.removal
	r.removable = max(leader, min(r.removable, l.offsets.end))
}

// MissesRemoved reports whether this log may have records whose tombstones or markers it can no longer fetch, because the
// leader's [Log.Removable] is the given offset. This happens only to a log that the leader did not wait for, such as an
// old copy of a directory. The follower must then discard its log.
func (l *Log) MissesRemoved(removable int64) bool {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	o := &l.offsets
	return o.start < o.end && o.end < removable && o.removal.removable < removable
}

// RemovalWaits reports whether the log keeps a tombstone or marker after its delete horizon, because a replica has not
// compacted it yet. offset is the [Log.CompactionProgress] that all replicas must reach.
func (l *Log) RemovalWaits() (offset int64, waits bool) {
	r := l.removal()
	return r.kept.next, l.config.Load().Compact && r.kept.isExpired(l.env.Now()) && r.kept.next > l.removalLimit()
}

func (l *Log) removal() removal {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	r := l.offsets.removal
	r.settled = min(r.settled, l.offsets.compacted)
	return r
}

// removalLimit returns the offset below which a compaction may remove tombstones and markers.
func (l *Log) removalLimit() int64 {
	if !l.isCoordinated() {
		return math.MaxInt64
	}
	return l.Removable()
}

// lowerRemovable limits [Log.Removable] to end. New records will be written from there on, and no replica has compacted them.
func (l *Log) lowerRemovable(end int64) {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	l.offsets.removal.removable = min(l.offsets.removal.removable, end)
}

// storeRemovalBeforeWrite must be called before records are added to the log. It stores the state if the file would be
// wrong for these records: after a truncation, and before a new replica copies a log with removed tombstones. The caller
// must hold l.mu.
func (l *Log) storeRemovalBeforeWrite() error {
	r, stored := l.removal(), l.storedRemoval
	if r.settled < stored.settled || r.removable < stored.removable || r.removable > max(stored.removable, l.LogEndOffset()) {
		return l.storeRemoval()
	}
	return nil
}

// storeRemoval writes the state to removalFile if it has changed. The caller must hold l.mu.
func (l *Log) storeRemoval() error {
	r := l.removal()
	if r == l.storedRemoval || !l.isCoordinated() && l.storedRemoval == (removal{}) {
		return nil
	}
	if err := l.writeNumbers(removalFile, []int64{r.settled, r.removable, r.kept.next, r.kept.horizonMs}); err != nil {
		return err
	}
	l.storedRemoval = r
	return nil
}

// loadRemoval restores the state from removalFile. The next compaction starts at the settled offset at the latest, because
// the checkpoint of compacted offsets is not written when a log is truncated or repaired.
func (ld *loader) loadRemoval() error {
	l := ld.l
	if !ld.files[removalFile] {
		return nil
	}
	n, err := l.readNumbers(removalFile)
	if len(n) != 4 {
		return err
	}
	l.storedRemoval = removal{n[0], n[1], keptRecord{n[2], n[3]}}
	l.offsets.Lock()
	defer l.offsets.Unlock()
	l.offsets.removal, l.offsets.compacted = l.storedRemoval, min(l.offsets.compacted, n[0])
	return nil
}

func (l *Log) hasKnownDamage() bool { return len(l.Damaged()) > 0 }
