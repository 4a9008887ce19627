package log

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/env"
)

// compactionRetryInterval is the time after which the compaction of a log is tried again if it has failed.
const compactionRetryInterval = 10 * time.Minute

// cleaner is the state of the goroutine that compacts logs. Other goroutines use only stats.
type cleaner struct {
	// failed contains the logs that could not be compacted.
	failed map[*Log]compactionFailure
	// next is the time at which the next bytes may be read or written.
	next time.Time
	held atomic.Bool // see HoldCompactions

	mu    sync.Mutex
	stats CleanerStats
}

type compactionFailure struct {
	text    string
	retryAt time.Time
}

// CleanerStats describes the compaction of all logs of a directory.
type CleanerStats struct {
	// DirtyRatio is the largest dirty ratio of a log at the last check. See DirtyRatioMin of [LogConfig].
	DirtyRatio float64
	// Compactions is the number of completed compactions. Bytes is the number of bytes that all compactions have read and
	// written.
	Compactions, Bytes int64
	// Failed is the number of logs whose last compaction has failed.
	Failed int
	// LastError is the error of the last failed compaction, or nil.
	LastError error
}

// CleanerStats returns the current figures of [Manager.RunCleaner].
func (m *Manager) CleanerStats() CleanerStats {
	m.cleaner.mu.Lock()
	defer m.cleaner.mu.Unlock()
	return m.cleaner.stats
}

func (m *Manager) updateCleanerStats(change func(s *CleanerStats)) {
	m.cleaner.mu.Lock()
	defer m.cleaner.mu.Unlock()
	change(&m.cleaner.stats)
}

// RunCleaner compacts logs until ctx ends, one at a time. It starts no goroutine. A log that cannot be compacted remains
// usable, so RunCleaner returns no error.
func (m *Manager) RunCleaner(ctx context.Context) {
	for {
		for m.CompactDirtiest(ctx) {
		}
		if !env.Sleep(ctx, m.config.CleanerInterval) {
			return
		}
	}
}

// HoldCompactions stops new compactions if hold is true, and allows them again if hold is false.
func (m *Manager) HoldCompactions(hold bool) { m.cleaner.held.Store(hold) }

// CompactDirtiest compacts the log with the largest dirty ratio among those that must be compacted. It returns false if
// there was none, or if [Manager.HoldRemovals] or [Manager.HoldCompactions] forbids it. Only one goroutine may call it.
func (m *Manager) CompactDirtiest(ctx context.Context) bool {
	if m.isHeld() || m.cleaner.held.Load() || ctx.Err() != nil {
		return false
	}
	began := m.env.Now()
	l := m.dirtiest(began)
	if l == nil {
		return false
	}
	before := l.Size()
	err := l.compact(ctx, m.config.CleanerKeyBytesMax, m.pace)
	if err == nil {
		err = m.write(compactedOffsets, false)
	}
	switch {
	case err == nil:
		delete(m.cleaner.failed, l)
		l.notifyProgress()
		m.updateCleanerStats(func(s *CleanerStats) { s.Compactions++ })
		m.logger.Info("log compacted", "log", l.name.String(), "bytesBefore", before, "bytesAfter", l.Size(), "took", m.env.Now().Sub(began))
	case ctx.Err() == nil && l.usable() == nil:
		m.compactionFailed(l, err)
	}
	return true
}

// compactionFailed records that a log could not be compacted. It logs the error only when it changes.
func (m *Manager) compactionFailed(l *Log, err error) {
	f := compactionFailure{err.Error(), m.env.Now().Add(compactionRetryInterval)}
	if errors.Is(err, errChanged) {
		f.retryAt = m.env.Now().Add(m.config.CleanerInterval)
	} else {
		if m.cleaner.failed[l].text != f.text {
			m.logger.Error("log cannot be compacted and keeps growing", "log", l.name.String(), "err", err)
		}
		m.updateCleanerStats(func(s *CleanerStats) { s.LastError = err })
	}
	if m.cleaner.failed == nil {
		m.cleaner.failed = make(map[*Log]compactionFailure)
	}
	m.cleaner.failed[l] = f
}

// dirtiest returns the log with the largest dirty ratio among those that must be compacted, or nil.
func (m *Manager) dirtiest(now time.Time) *Log {
	logs := m.Logs()
	maps.DeleteFunc(m.cleaner.failed, func(l *Log, _ compactionFailure) bool { return !slices.Contains(logs, l) })
	var worst dirt
	ratio := 0.0
	for _, l := range logs {
		if l.rollForCompaction(now) != nil {
			continue // the log is offline or closed
		}
		d, err := l.dirt(now)
		if err != nil {
			continue
		}
		ratio = max(ratio, d.ratio)
		if d.due && (worst.log == nil || d.ratio > worst.ratio) && !now.Before(m.cleaner.failed[l].retryAt) {
			worst = d
		}
	}
	m.updateCleanerStats(func(s *CleanerStats) { s.DirtyRatio, s.Failed = ratio, len(m.cleaner.failed) })
	return worst.log
}

// pace counts n bytes that were read or will be written. It waits if the rate exceeds Config.CleanerBytesPerSecondMax.
func (m *Manager) pace(ctx context.Context, n int) error {
	m.updateCleanerStats(func(s *CleanerStats) { s.Bytes += int64(n) })
	now, c := m.env.Now(), &m.cleaner
	if c.next.Before(now) {
		c.next = now
	}
	if wait := c.next.Sub(now); wait > 0 {
		env.Sleep(ctx, wait)
	}
	c.next = c.next.Add(time.Duration(float64(n) / m.config.CleanerBytesPerSecondMax * float64(time.Second)))
	return ctx.Err()
}
