package log

import (
	"errors"
	"hash/maphash"
	"maps"
	"slices"
)

// checkpointKind is one of the checkpoint files. Each contains one offset for every log.
type checkpointKind int

const (
	highWatermarks checkpointKind = iota
	recoveryPoints
	logStarts
	compactedOffsets
	checkpointKinds
)

var checkpointFile = [checkpointKinds]string{highWatermarkFile, recoveryPointFile, logStartFile, compactedFile}

// withoutCheckpoint contains a part of an error message for each checkpoint file. It describes what happens if the
// operator removes the file.
var withoutCheckpoint = [checkpointKinds]string{
	"the broker gets the high watermarks from the other replicas again",
	"every log is read and checked completely",
	"every log begins at its first segment or leader epoch again",
	"every compacted log is read completely when it is compacted again",
}

var linesSeed = maphash.MakeSeed()

// lowerCompacted writes the checkpoint of the compacted offsets. It implements the interface host.
func (m *Manager) lowerCompacted() error { return m.write(compactedOffsets, false) }

// WriteHighWatermarks writes the high watermark checkpoint if its content has changed.
// After the logs are loaded, it also removes other evidence that they were longer.
func (m *Manager) WriteHighWatermarks() error {
	m.mu.Lock()
	loaded := m.loaded
	m.mu.Unlock()
	if loaded {
		m.ends.settle()
	}
	return m.write(highWatermarks, false)
}

// WriteRecoveryPoints writes the recovery point checkpoint if its content has changed.
func (m *Manager) WriteRecoveryPoints() error { return m.write(recoveryPoints, false) }

// WriteLogStarts writes the log start checkpoint if its content has changed.
func (m *Manager) WriteLogStarts() error { return m.write(logStarts, false) }

// WriteCheckpoints writes all checkpoints whose content has changed.
func (m *Manager) WriteCheckpoints() error {
	return errors.Join(m.WriteHighWatermarks(), m.WriteRecoveryPoints(), m.WriteLogStarts(), m.write(compactedOffsets, false))
}

// write replaces one checkpoint file. If always is not set, it does so only if the content has changed. Logs that are
// not open yet keep the offset that Start has read from the file.
func (m *Manager) write(k checkpointKind, always bool) error {
	m.writing.Lock()
	defer m.writing.Unlock()
	m.mu.Lock()
	if !m.started {
		m.mu.Unlock()
		return ErrNotStarted
	}
	lines := maps.Clone(m.inherited[k])
	if lines == nil {
		lines = make(map[Name]int64)
	}
	stale := m.stale[k]
	m.stale[k] = make(map[Name]bool)
	m.mu.Unlock()
	for _, l := range m.Logs() {
		delete(lines, l.name)
		if offset, ok := l.line(k); ok {
			lines[l.name] = offset
		}
	}
	sum := hashLines(lines)
	if !always && sum == m.written[k] && len(stale) == 0 {
		return nil
	}
	m.env.At("log.checkpoint.before-write")
	if err := m.writeChecked(k, lines); err != nil {
		m.distrust(err)
		m.mu.Lock()
		maps.Copy(m.stale[k], stale)
		m.mu.Unlock()
		return err
	}
	m.written[k] = sum
	m.env.At("log.checkpoint.written")
	return nil
}

// lowerRecovery writes the recovery point checkpoint after a log was truncated below its recovery point.
func (m *Manager) lowerRecovery(name Name, to int64) error {
	m.mu.Lock()
	if _, ok := m.inherited[recoveryPoints][name]; ok {
		m.inherited[recoveryPoints][name] = to // the log may not be open yet
	}
	m.mu.Unlock()
	return m.write(recoveryPoints, true)
}

// line returns the offset of the log for a checkpoint file. ok is false if the file does not need a line for this log.
func (l *Log) line(k checkpointKind) (offset int64, ok bool) {
	start, high, _ := l.Offsets()
	switch k {
	case highWatermarks:
		return high, true
	case recoveryPoints:
		return l.RecoveryPoint(), true
	case compactedOffsets:
		compacted := l.compactedTo()
		return compacted, compacted > 0
	default:
		return start, start > (*l.segments.Load())[0].base
	}
}

func hashLines(lines map[Name]int64) uint64 {
	var sum uint64
	for n, offset := range lines { // a sum does not depend on the order of the lines
		sum += maphash.Comparable(linesSeed, struct {
			n      Name
			offset int64
		}{n, offset})
	}
	return sum + 1 // 0 means that nothing was written
}

// forgetLines removes the lines of a deleted log from all checkpoint files. It must be called before a new log with the
// same name is created.
func (m *Manager) forgetLines(name Name) error {
	for k := range checkpointKinds {
		m.mu.Lock()
		_, inherited := m.inherited[k][name]
		delete(m.inherited[k], name)
		must := inherited || m.stale[k][name]
		m.mu.Unlock()
		if !must {
			continue
		}
		if err := m.write(k, true); err != nil {
			m.mu.Lock()
			m.stale[k][name] = true
			m.mu.Unlock()
			return err
		}
	}
	return nil
}

// markRemoved records that a log was removed. The next write of each checkpoint file then removes the line of this log.
func (m *Manager) markRemoved(name Name) {
	for k := range checkpointKinds {
		delete(m.inherited[k], name)
		m.stale[k][name] = true
	}
}

// dropMissing records the removal of all logs that are in the checkpoint files but not in present, the list of logs on
// disk.
func (m *Manager) dropMissing(present []Name) {
	there := make(map[Name]bool, len(present))
	for _, n := range present {
		there[n] = true
	}
	for k := range checkpointKinds {
		for _, n := range slices.Collect(maps.Keys(m.inherited[k])) {
			if !there[n] {
				delete(m.inherited[k], n)
				m.stale[k][n] = true
			}
		}
	}
}
