package log

import (
	"errors"
	"io/fs"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/stopkind"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func sortLogs(logs []*Log) {
	slices.SortFunc(logs, func(a, b *Log) int { return a.name.Compare(b.name) })
}

// Start returns how the last process that used the log directory ended, and records the new incarnation of the broker
// in the directory. From then on, a stop without [Manager.Shutdown] counts as a crash. Start opens no log. If it cannot
// read a checkpoint, the error wraps a [StorageError].
func (m *Manager) Start(incarnation image.UUID) (Stop, error) {
	found, err := m.stops.Read(m.anyData)
	if err != nil {
		return Stop{}, err
	}
	inherited, err := m.readCheckpoints(found.Checksums, found.Marker, found.MarkerEpoch)
	if err != nil {
		return Stop{}, err
	}
	if err := m.stops.Start(found, incarnation); err != nil {
		return Stop{}, err
	}
	stop := Stop(found.Stop)
	m.ends.start(m.env.FS, m.path(writtenEndsFile), stop.Kind == metadatapb.StopKind_STOP_KIND_PROCESS_CRASH && !m.sums.began.Load().foreign)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.started, m.clean, m.stop, m.inherited = true, found.Marker, stop, inherited
	return stop, nil
}

// anyData reports whether the directory contains a log or a checkpoint, so that a process must have used it before.
func (m *Manager) anyData() (bool, error) {
	entries, err := m.env.FS.ReadDir(m.config.Dir)
	if err != nil {
		return false, storage("list", m.config.Dir, err)
	}
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		_, _, _, partition := parseDir(e.Name())
		return partition || slices.Contains(checkpointFile[:], e.Name())
	}), nil
}

// MayHaveRegistered reports whether the process with this incarnation may have registered without recording its broker
// epoch in the directory. This happens if the process ends after its registration, but before it calls
// [Manager.StopReported].
func (m *Manager) MayHaveRegistered(incarnation image.UUID) bool {
	return m.stops.MayHaveRegistered(incarnation)
}

// StopReported records in the directory that a controller has received the [Stop] that Start returned. It must be
// called after each registration. It also records the new broker epoch, which distinguishes the directory from older
// copies of it.
//
// If the process ends before this call, the Stop is still unreported. The next Start then returns the worse one of two
// stops: the unreported Stop and the stop of the current process.
func (m *Manager) StopReported(epoch image.BrokerEpoch) error {
	return m.stops.StopReported(epoch)
}

// stopFailure returns the error for a failed operation on a file that records the stops.
func stopFailure(op, path string, err error) error {
	if op == stopkind.OpParse {
		return malformed(path, "%v", err)
	}
	return storage(op, path, err)
}

// distrust records in the directory that unsynced data may be gone after the disk failure err. The next start then does
// not report a crash of only the process. A full disk drops no data, unless a sync reports it.
func (m *Manager) distrust(err error) {
	var s *StorageError
	if !errors.As(err, &s) || errors.Is(err, env.ErrNoSpace) && s.Op != "sync" || m.distrusted.Swap(true) {
		return
	}
	if err := m.stops.Distrust(); err != nil {
		m.logger.Error("the disk failure could not be recorded; mount the file system again before the next start", "error", err)
	}
}

// RecordShutdown records in the directory that the broker is about to request a controlled shutdown. Call it after
// [Manager.StopReported]. Older copies of the directory lack this record, so they can be recognised. After a successful
// call, further calls do nothing.
func (m *Manager) RecordShutdown() error {
	return m.stops.RecordShutdown()
}

// Shutdown syncs and closes all logs, writes the checkpoints, and then marks the shutdown as clean in the directory.
// epoch is the broker's epoch, or [image.NoBrokerEpoch] if the broker did not register. Before the call, Run must have
// returned and no goroutine may use the logs any more.
//
// If a log failed or could not be loaded, the shutdown is not marked as clean. If [Manager.FinishLoading] was not
// called, the shutdown is marked as clean only if the previous one was clean, too.
//
// If a step fails for one log, Shutdown continues with the other logs. It returns the first error.
func (m *Manager) Shutdown(epoch image.BrokerEpoch) error {
	m.mu.Lock()
	if !m.started || m.closed {
		m.mu.Unlock()
		return ErrNotStarted
	}
	m.closed = true
	whole := (m.loaded || m.clean) && !m.loadFailed
	if epoch == image.NoBrokerEpoch {
		epoch = m.stops.BrokerEpoch()
	}
	m.mu.Unlock()
	m.syncs.stop()
	logs := m.Logs()
	errs := make([]error, len(logs), len(logs)+1)
	m.each(len(logs), func(i int) { errs[i] = logs[i].close(true) })
	m.ends.close()
	m.env.At("log.shutdown.flushed")
	errs = append(errs, m.WriteCheckpoints())
	for _, err := range errs {
		if err != nil {
			m.distrust(err)
			return err
		}
	}
	if !whole {
		return nil
	}
	m.env.At("log.shutdown.checkpoints-written")
	if err := m.markClean(epoch); err != nil {
		return err
	}
	m.env.At("log.shutdown.marked")
	return nil
}
