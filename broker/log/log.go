package log

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// Log is one replica of one partition on disk. All methods may be called from any goroutine. Changes run one at a time.
// Reads run at the same time as appends, but a truncation waits for reads in progress.
//
// After a disk failure, every method that can fail returns the same [StorageError]. After the log was closed, deleted
// or renamed, these methods return [ErrClosed].
type Log struct {
	env     *env.Env
	handles *handles
	ends    *writtenEnds
	host    host
	name    Name
	topicID image.TopicID
	dir     string
	config  atomic.Pointer[LogConfig]

	// mu is the writer lock, which is held for every change of the log. It protects producers and the fields that are
	// marked as used only by the writer.
	mu sync.Mutex
	// reads is locked in shared mode while files are read. Before the writer truncates or renames files, it locks reads
	// exclusively, which waits for all reads in progress. Before it unlocks reads, it updates the list of segments, so
	// that later reads do not find the removed records.
	reads     sync.RWMutex
	segments  atomic.Pointer[[]*segment] // ascending, never empty, replaced with each change
	epochs    epochCache
	producers *producers
	// identified is set when partition.metadata, which contains the topic id, is synced. Used only by the writer.
	identified bool
	// cuts counts the operations that removed or truncated files. A flush syncs the segments without holding mu. It
	// compares cuts before and after, to detect that its list of segments is outdated. Protected by mu.
	cuts int
	// truncations counts the operations that removed records from the end of the log. Protected by mu.
	truncations int
	// endSlot is one more than the slot of the log in writtenEndsFile, or 0 without a slot. Protected by mu.
	endSlot int
	// keeping is set during a truncation that keeps the removed batches. Protected by mu.
	keeping bool

	// flushing is held during a flush, and locked before mu. The kernel reports a failed write to only one of two
	// concurrent syncs, so the other one would raise the recovery point.
	flushing sync.Mutex
	// listed is the newest segment whose name a flush has synced. Protected by flushing.
	listed *segment
	policy flushPolicy

	// progressed is the function of CoordinateRemovals, or nil.
	progressed atomic.Pointer[func()]
	// storedRemoval and appendTimes are the contents of removalFile and appendTimesFile. Protected by mu.
	storedRemoval removal
	appendTimes   []int64

	offsets struct {
		sync.Mutex
		start, high, end int64
		recovery         int64
		compacted        int64 // the log was compacted up to this offset
		removal          removal
		grown            time.Time
		unstable         unstable
		// frozen is the last stable offset plus 1 while unstable is being built again, otherwise 0.
		frozen int64
	}

	damage damage
	sums   checksumsWriter
	// cutting is set while the checksums say that a truncation is in progress. Protected by mu.
	cutting bool

	closed atomic.Bool
	failed atomic.Pointer[StorageError]
}

// host contains the methods of [Manager] that a log calls.
type host interface {
	// flushSoon requests a flush of the log up to its active segment, in the background.
	flushSoon(l *Log)
	// syncSoon requests a flush of the whole log, in the background. It does not block.
	syncSoon(l *Log)
	// lowerRecovery writes the recovery point checkpoint after the log was truncated below its recovery point.
	// Otherwise the next start would trust new records that are not synced.
	lowerRecovery(name Name, to int64) error
	// lowerCompacted writes the checkpoint of the compacted offsets before a repair adds records below that offset.
	lowerCompacted() error
	// damageChanged is called without a lock after the damaged offsets have changed.
	damageChanged(l *Log, damaged []Span)
	// rebuilt is called when a damaged file is built again.
	rebuilt(path string)
	// removeLater removes files in the background at the time due.
	removeLater(paths []string, due time.Time)
	// failed is called once when the log goes offline.
	failed(name Name, err error)
}

// Name returns the name of the partition.
func (l *Log) Name() Name { return l.name }

// TopicID returns the id of the topic.
func (l *Log) TopicID() image.TopicID { return l.topicID }

// Config returns the current configuration.
func (l *Log) Config() LogConfig { return *l.config.Load() }

// SetConfig changes the configuration. The new values apply from the next append or retention check on.
func (l *Log) SetConfig(c LogConfig) error {
	if err := c.Validate(); err != nil {
		return err
	}
	l.config.Store(&c)
	l.scheduleFlush()
	return nil
}

// LogStartOffset returns the first available offset.
func (l *Log) LogStartOffset() int64 { start, _, _ := l.Offsets(); return start }

// HighWatermark returns the first offset that is not known to be committed.
func (l *Log) HighWatermark() int64 { _, high, _ := l.Offsets(); return high }

// LogEndOffset returns the offset that the next record gets.
func (l *Log) LogEndOffset() int64 { _, _, end := l.Offsets(); return end }

// Offsets returns the log start offset, the high watermark and the log end offset at one point in time: start ≤ high ≤
// end.
func (l *Log) Offsets() (start, high, end int64) {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	return l.offsets.start, l.offsets.high, l.offsets.end
}

// LastGrown returns the time of the last append, or the time when the log was opened.
func (l *Log) LastGrown() time.Time {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	return l.offsets.grown
}

// RecoveryPoint returns the offset up to which the log is synced.
func (l *Log) RecoveryPoint() int64 {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	return l.offsets.recovery
}

// RaiseHighWatermark moves a leader's high watermark forward, at most to the log end. It returns the high watermark and
// whether it moved.
func (l *Log) RaiseHighWatermark(to int64) (high int64, raised bool) {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	to = min(to, l.offsets.end)
	if to <= l.offsets.high {
		return l.offsets.high, false
	}
	l.offsets.high = to
	l.offsets.unstable.forget(to)
	return to, true
}

// FollowHighWatermark sets a follower's high watermark to the leader's, limited to the range of the follower's log. The
// high watermark may decrease. It returns the new high watermark.
func (l *Log) FollowHighWatermark(leader int64) int64 {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	l.offsets.high = partition.FollowerHighWatermark(leader, l.offsets.start, l.offsets.end)
	l.offsets.unstable.forget(l.offsets.high)
	return l.offsets.high
}

// AssignEpoch records that a leader epoch starts at an offset. A new leader calls it with its log end offset and allows
// no appends during the call. AssignEpoch changes only the memory and never waits for the disk. The epoch is written to
// disk before the recovery point passes its first record.
//
// If the newest known epoch is the same and starts no later, nothing changes. Otherwise AssignEpoch removes the entries
// with the same or a newer epoch, and those that start at or after the offset.
func (l *Log) AssignEpoch(epoch image.LeaderEpoch, start int64) error {
	if err := l.usable(); err != nil {
		return err
	}
	l.lowerRemovable(start) // after an unclean election, the log may be shorter
	return l.epochs.assign(epoch, start)
}

// LatestEpoch returns the newest known leader epoch with its start offset. ok is false if no epoch is known.
func (l *Log) LatestEpoch() (e EpochEntry, ok bool) { return l.epochs.latest() }

// LastRecordEpoch returns the leader epoch of the last record in the log. Newer epochs without records are ignored. If
// all records were removed, it returns the first known epoch. ok is false if the log never had a record.
func (l *Log) LastRecordEpoch() (epoch image.LeaderEpoch, ok bool) {
	return lastRecordEpoch(l.epochs.all(), l.LogEndOffset())
}

// Epochs returns all known leader epochs in ascending order.
func (l *Log) Epochs() []EpochEntry { return l.epochs.all() }

// EndOffsetForEpoch returns where a leader epoch ends in this log (Kafka: LeaderEpochFileCache.endOffsetFor):
//
//   - The newest known epoch ends at the log end.
//   - For an older epoch, the result is the largest known epoch that is not above the requested one. It ends where the
//     next known epoch starts.
//   - An epoch before the first known epoch ends where the first known epoch starts.
//
// ok is false if the epoch is negative or newer than all known epochs, or if no epochs are known.
func (l *Log) EndOffsetForEpoch(epoch image.LeaderEpoch) (end partition.EpochEnd, ok bool) {
	return l.epochs.end(epoch, l.LogEndOffset())
}

// Size returns the size of all record batches in bytes.
func (l *Log) Size() int64 {
	var n int64
	for _, s := range *l.segments.Load() {
		n += s.size.Load()
	}
	return n
}

// SegmentCount returns the number of segments.
func (l *Log) SegmentCount() int { return len(*l.segments.Load()) }

// Failure returns the disk failure that took the log offline, or nil.
func (l *Log) Failure() error {
	if f := l.failed.Load(); f != nil {
		return f
	}
	return nil
}

func (l *Log) usable() error {
	if f := l.failed.Load(); f != nil {
		return f
	}
	if l.closed.Load() {
		return ErrClosed
	}
	return nil
}

// check takes the log offline if err is a disk failure, and returns err.
func (l *Log) check(err error) error {
	var s *StorageError
	if errors.As(err, &s) && l.failed.CompareAndSwap(nil, s) {
		l.host.failed(l.name, s)
	}
	return err
}

func (l *Log) active() *segment {
	all := *l.segments.Load()
	return all[len(all)-1]
}

// setSegments replaces the list of segments.
func (l *Log) setSegments(list []*segment) { l.segments.Store(&list) }

// segmentAt returns the index of the segment that contains an offset: the last one that starts at or before it, or -1.
func segmentAt(list []*segment, offset int64) int {
	i, exact := slices.BinarySearchFunc(list, offset, func(s *segment, offset int64) int {
		switch {
		case s.base < offset:
			return -1
		case s.base > offset:
			return 1
		}
		return 0
	})
	if exact {
		return i
	}
	return i - 1
}
