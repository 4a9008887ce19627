package log

import (
	"context"
	"time"
)

// removalRetryInterval is the time after which a failed removal is tried again.
const removalRetryInterval = 30 * time.Second

// poke makes Run check for new work.
func (m *Manager) poke() {
	select {
	case m.wake <- struct{}{}:
	default: // Run was already woken
	}
}

// flushSoon makes Run flush a log up to its active segment. It implements the interface host.
func (m *Manager) flushSoon(l *Log) {
	m.mu.Lock()
	m.flushes[l] = true
	m.mu.Unlock()
	m.poke()
}

// removeLater makes Run remove files at the time due. It implements the interface host.
func (m *Manager) removeLater(paths []string, due time.Time) {
	m.mu.Lock()
	m.files = append(m.files, laterRemoval{paths, due})
	m.mu.Unlock()
	m.poke()
}

// failed writes a message about a log that went offline, and calls Config.OnFailure. It implements the interface host.
func (m *Manager) failed(name Name, err error) {
	m.logger.Error("log offline", "log", name.String(), "err", err)
	m.distrust(err)
	if m.config.OnFailure != nil {
		m.config.OnFailure(name, err)
	}
}

// FlushRolled syncs the segments that became complete because their log has started a new segment. [Manager.Run] calls
// it. A log that fails goes offline. FlushRolled continues with the other logs and returns the first error.
func (m *Manager) FlushRolled() error {
	m.mu.Lock()
	flushes := m.flushes
	m.flushes = make(map[*Log]bool)
	m.mu.Unlock()
	logs := make([]*Log, 0, len(flushes))
	for l := range flushes {
		logs = append(logs, l)
	}
	sortLogs(logs)
	var first error
	for _, l := range logs {
		err := l.flush(false)
		if err == nil {
			err = l.updateChecksums()
		}
		if err != nil && first == nil && l.Failure() != nil {
			first = err
		}
	}
	return first
}

// ApplyRetention applies the retention rules to every log and returns the number of removed segments. It does nothing
// while [Manager.HoldRemovals] forbids removals. A log whose disk fails goes offline.
func (m *Manager) ApplyRetention() int {
	if m.isHeld() {
		return 0
	}
	n := 0
	for _, l := range m.Logs() {
		removed, err := l.ApplyRetention()
		n += removed
		if err == nil && removed > 0 {
			m.logger.Info("segments removed by retention", "log", l.name.String(), "segments", removed, "logStartOffset", l.LogStartOffset())
		}
	}
	return n
}

// Run does background work until ctx ends: it flushes complete segments, writes the checkpoints, applies retention,
// expires idle producers, and removes the directories of deleted logs and the files of removed segments. It starts no
// goroutine.
//
// Run returns nil when ctx ends. If it cannot write a checkpoint, it returns the error at once, because the log
// directory is then not reliable any more.
func (m *Manager) Run(ctx context.Context) error {
	highWatermark := time.NewTicker(m.config.HighWatermarkInterval)
	defer highWatermark.Stop()
	recovery := time.NewTicker(m.config.RecoveryPointInterval)
	defer recovery.Stop()
	retention := time.NewTicker(m.config.RetentionInterval)
	defer retention.Stop()
	sweep := time.NewTicker(m.config.ProducerSweepInterval)
	defer sweep.Stop()
	removal := time.NewTimer(0)
	defer removal.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.wake:
			_ = m.FlushRolled() // a log that fails goes offline and calls OnFailure
			removal.Reset(m.removeDue(ctx))
		case <-removal.C:
			removal.Reset(m.removeDue(ctx))
		case <-highWatermark.C:
			if err := m.WriteHighWatermarks(); err != nil {
				return err
			}
		case <-recovery.C:
			if err := m.WriteRecoveryPoints(); err != nil {
				return err
			}
			if err := m.WriteLogStarts(); err != nil {
				return err
			}
		case <-retention.C:
			m.ApplyRetention()
		case <-sweep.C:
			for _, l := range m.Logs() {
				l.ExpireProducers()
			}
		}
	}
}

// removeDue removes the renamed directories and the files of removed segments whose delay has passed. It returns the
// time until the next check.
func (m *Manager) removeDue(ctx context.Context) time.Duration {
	for _, r := range m.RemoveRenamed(ctx) {
		if m.config.OnRemoved != nil {
			m.config.OnRemoved(r)
		}
	}
	if next, ok := m.removeDueFiles(); ok {
		return min(removalRetryInterval, max(0, next.Sub(m.env.Now())))
	}
	return removalRetryInterval
}
