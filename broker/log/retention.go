package log

import (
	"slices"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
)

// deletedSuffix is the suffix of the files of a removed segment until they are deleted.
const deletedSuffix = ".deleted"

// AdvanceLogStart moves the log start forward. A leader calls it for DeleteRecords, and a follower when the leader's
// log start has moved. An offset at or below the log start has no effect. The next retention check removes the segments
// below the new log start.
//
// The next call of [Manager.WriteLogStarts] writes the new log start to the checkpoint. A leader must make this call
// before it responds to DeleteRecords.
//
// Errors: OFFSET_OUT_OF_RANGE if the offset is above the high watermark.
func (l *Log) AdvanceLogStart(offset int64) error {
	defer l.announce()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	if _, high, _ := l.Offsets(); offset > high {
		return refuse(ErrOffsetOutOfRange, "log start of %s cannot be %d; the high watermark is %d", l.name, offset, high)
	}
	return l.check(l.advance(offset))
}

func (l *Log) advance(offset int64) error {
	l.offsets.Lock()
	moved := offset > l.offsets.start
	l.offsets.start = max(l.offsets.start, offset)
	l.offsets.Unlock()
	if !moved {
		return nil
	}
	if err := l.storeChecksums(storeChanged); err != nil {
		return err
	}
	if err := l.epochs.truncateFromStart(offset); err != nil {
		return err
	}
	return l.afterStartMoved()
}

// ApplyRetention removes old segments, starting with the oldest, and returns how many. A segment is removed if it is
// below the log start, if the log is too large, or if the newest record of the segment is too old. ApplyRetention stops
// at the first segment that must be kept. Segments that end above the high watermark are always kept.
//
// If all segments are removed, the log continues in a new one. The files of removed segments are deleted after
// FileDeleteDelay.
func (l *Log) ApplyRetention() (int, error) {
	defer l.announce()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return 0, err
	}
	if err := l.keepAppendTimes(); err != nil {
		return 0, l.check(err)
	}
	now, config := l.env.Now(), l.config.Load()
	start, high, end := l.Offsets()
	list := *l.segments.Load()
	n := retire(list, config, now, start, high, end)
	if n == 0 {
		return 0, nil
	}
	if n == len(list) {
		if err := l.roll(now); err != nil {
			return 0, l.check(err)
		}
	}
	return n, l.check(l.retireFirst(n, now.Add(config.FileDeleteDelay)))
}

// retire returns how many of the oldest segments retention may remove. An empty file in the middle of the log has lost
// its records, so their age is unknown. It is removed with the next segment that is removed. So is a damaged segment whose
// good records have expired.
func retire(list []*segment, config *LogConfig, now time.Time, start, high, end int64) int {
	var total int64
	for _, s := range list {
		total += s.size.Load()
	}
	n := 0
	for i, s := range list {
		next := end
		if i+1 < len(list) {
			next = list[i+1].base
		}
		size := s.size.Load()
		below := next <= start && i+1 < len(list)
		if next > high {
			break
		}
		if size == 0 && !below {
			continue
		}
		surplus := config.RetentionBytesMax >= 0 && total-size >= config.RetentionBytesMax
		total -= size
		if below || surplus || s.expired(config, now) {
			n = i + 1
		} else if !s.keptOnlyForHoles(config, now) {
			break
		}
	}
	return n
}

// expired reports whether the newest record of the segment is older than RetentionAgeMax. The age counts from the
// record's timestamp or from the last append, whichever is earlier. So a timestamp in the future does not keep the
// segment longer.
func (s *segment) expired(config *LogConfig, now time.Time) bool {
	if config.RetentionAgeMax < 0 {
		return false
	}
	newest := s.written
	if ts := s.newestWithHoles(); ts != recordbatch.NoTimestamp && ts < newest.UnixMilli() {
		newest = time.UnixMilli(ts)
	}
	return now.Sub(newest) > config.RetentionAgeMax
}

// keptOnlyForHoles reports whether a segment is damaged, and none of its good records is younger than the retention time.
func (s *segment) keptOnlyForHoles(config *LogConfig, now time.Time) bool {
	ts, _ := s.newest()
	return len(s.holeList()) > 0 && config.RetentionAgeMax >= 0 && now.Sub(time.UnixMilli(ts)) > config.RetentionAgeMax
}

// retireFirst removes the first n segments from the log and renames their files, the oldest first, so that a crash
// leaves a log without a gap.
func (l *Log) retireFirst(n int, due time.Time) error {
	l.env.At("log.retention.begin")
	list := *l.segments.Load()
	if err := l.advance(list[n].base); err != nil {
		return err
	}
	l.cuts++
	l.reads.Lock()            // a read that has found one of the segments opens its files with their old names
	list = *l.segments.Load() // advance may have examined a segment
	l.setSegments(slices.Clone(list[n:]))
	l.collectHoles()
	l.reads.Unlock()
	var paths []string
	for _, s := range list[:n] {
		renamed, err := l.renameDeleted(s)
		if err != nil {
			return err
		}
		paths = append(paths, renamed...)
	}
	l.env.At("log.retention.renamed")
	snapshots, err := l.listSnapshots()
	if err != nil {
		return err
	}
	for _, offset := range snapshots {
		if offset < list[n].base {
			if err := removeIfThere(l.env.FS, segmentPath(l.dir, offset, kindSnapshot)); err != nil {
				return err
			}
		}
	}
	l.host.removeLater(paths, due)
	return nil
}

// renameDeleted adds deletedSuffix to the names of a removed segment's files and returns their new paths. No read may
// use the segment any more.
func (l *Log) renameDeleted(s *segment) ([]string, error) {
	s.close(l.handles)
	var paths []string
	for _, f := range s.files() {
		_, there, err := fileSize(l.env.FS, f.path())
		if err != nil {
			return nil, err
		}
		if !there {
			continue
		}
		to := f.path() + deletedSuffix
		if err := l.env.FS.Rename(f.path(), to); err != nil {
			return nil, storage("rename", f.path(), err)
		}
		paths = append(paths, to)
	}
	return paths, nil
}

// ExpireProducers removes the state of idempotent producers that have been idle for ProducerAgeMax, and returns how
// many.
func (l *Log) ExpireProducers() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.usable() != nil {
		return 0
	}
	return l.producers.expire(l.env.Now(), l.config.Load().ProducerAgeMax)
}
