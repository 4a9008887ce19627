package log

import (
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// OnDisk describes the directory of a log.
type OnDisk struct {
	Name  Name
	State DirState
	// TopicID is zero if the directory does not contain a topic id.
	TopicID image.TopicID
	// Base is the name of the directory.
	Base string
	// Empty is set by [Manager.Scan] if the directory has neither records nor a topic id. Such a directory remains if a
	// process stops while it creates a log.
	Empty bool
	// Unwritten is set by [Manager.Scan] if there is no segment, and the file of the topic id exists without its content.
	// This file is synced before the first record, so the log never had one.
	Unwritten bool
}

// Scan reads the log directory and returns the directories of all logs, ordered by partition name. The result includes
// the renamed directories of deleted and stray logs. Scan ignores all other directories.
//
// A log is stray if the metadata does not contain it. The caller must not conclude this from metadata that is empty or
// older than what the broker has applied before.
func (m *Manager) Scan() ([]OnDisk, error) {
	entries, err := m.env.FS.ReadDir(m.config.Dir)
	if err != nil {
		return nil, storage("list", m.config.Dir, err)
	}
	m.mu.Lock()
	afterCrash := !m.scanned.Swap(true) && m.stop.Kind == metadatapb.StopKind_STOP_KIND_MACHINE_CRASH
	m.mu.Unlock()
	now := m.env.Now()
	var list []OnDisk
	var live []Name
	for _, e := range entries {
		name, state, since, ok := parseDir(e.Name())
		if !ok || !e.IsDir() {
			continue
		}
		d := OnDisk{Name: name, State: state, Base: e.Name()}
		if d.TopicID, err = m.topicIDOf(m.path(d.Base)); err != nil {
			return nil, err
		}
		if d.TopicID.IsZero() {
			held, err := holdsRecords(m.env.FS, m.path(d.Base))
			if err != nil {
				return nil, err
			}
			if afterCrash && !held && state == DirLive { // the next process may not know of the crash
				if err := markUnwritten(m.env.FS, m.path(d.Base)); err != nil {
					m.logger.Warn("a log without records may count as lost after the next restart", "log", d.Base, "error", err)
				}
			}
			d.Empty, d.Unwritten = !held, isUnwritten(m.env.FS, m.path(d.Base))
		}
		list = append(list, d)
		if state == DirLive {
			live = append(live, name)
			continue
		}
		if since.After(now) {
			since = now // the uuid was not written by this program
		}
		m.mu.Lock()
		if m.renamed[d.Base] == nil {
			m.renamed[d.Base] = &renamedDir{replica: Replica{name, d.TopicID}, state: state, since: since}
		}
		m.mu.Unlock()
	}
	m.mu.Lock()
	m.dropMissing(live)
	m.mu.Unlock()
	m.poke()
	slices.SortFunc(list, func(a, b OnDisk) int {
		if c := a.Name.Compare(b.Name); c != 0 {
			return c
		}
		return strings.Compare(a.Base, b.Base)
	})
	return list, nil
}

// Inventory is like Scan, but does not read the disk. It returns the open logs and the renamed directories.
func (m *Manager) Inventory() []OnDisk {
	var list []OnDisk
	for _, l := range m.Logs() {
		list = append(list, OnDisk{Name: l.name, TopicID: l.topicID, Base: l.name.String(), Empty: l.Size() == 0})
	}
	m.mu.Lock()
	for base, d := range m.renamed {
		list = append(list, OnDisk{Name: d.replica.Name, State: d.state, TopicID: d.replica.TopicID, Base: base})
	}
	m.mu.Unlock()
	slices.SortFunc(list, func(a, b OnDisk) int {
		if c := a.Name.Compare(b.Name); c != 0 {
			return c
		}
		return strings.Compare(a.Base, b.Base)
	})
	return list
}

// Failed is a replica that [Manager.Delete] or [Manager.SetAside] could not rename, with the error.
type Failed struct {
	Replica Replica
	Err     error
}

// Delete closes the logs of replicas and renames their directories, so that the names can be used again at once.
// [Manager.RemoveRenamed] removes the directories later. A missing replica is not a failure. If a directory belongs to
// another topic, the error is INCONSISTENT_TOPIC_ID and nothing is changed. A concurrent [Manager.Open] with the same
// name returns [ErrClosed].
func (m *Manager) Delete(replicas ...Replica) []Failed { return m.rename(replicas, DirDeleting) }

// SetAside closes stray logs, which the metadata does not contain, and renames their directories. The directories are
// kept for Config.StrayDelay. For a directory without a topic id, the topic id of the replica must be zero. Errors are
// the same as for [Manager.Delete].
func (m *Manager) SetAside(replicas ...Replica) []Failed { return m.rename(replicas, DirStray) }

func (m *Manager) rename(replicas []Replica, to DirState) []Failed {
	var failed []Failed
	var done []Replica
	for _, r := range replicas {
		moved, err := m.renameOne(r, to)
		if err != nil {
			failed = append(failed, Failed{r, err})
		} else if moved {
			done = append(done, r)
		}
	}
	if len(done) == 0 {
		return failed
	}
	if err := m.env.FS.SyncDir(m.config.Dir); err != nil {
		for _, r := range done {
			failed = append(failed, Failed{r, storage("sync", m.config.Dir, err)})
		}
	}
	m.env.At("log." + renameVerb[to] + ".synced")
	m.poke()
	return failed
}

var renameVerb = [...]string{DirLive: "", DirDeleting: "delete", DirStray: "stray"}

func (m *Manager) renameOne(r Replica, to DirState) (moved bool, err error) {
	base := r.Name.String()
	o, there, err := m.reserve(r)
	if err != nil {
		return false, err
	}
	defer close(o.done)
	if !there {
		there, err = m.sameTopic(r, base)
	}
	if err != nil || !there {
		m.mu.Lock()
		delete(m.logs, r.Name)
		if err == nil {
			m.markRemoved(r.Name)
		}
		m.mu.Unlock()
		return false, err
	}
	now := m.env.Now()
	target, err := renamed(r.Name, map[DirState]string{DirDeleting: deleteSuffix, DirStray: straySuffix}[to], now)
	if err == nil {
		m.env.At("log." + renameVerb[to] + ".before-rename")
		err = storage("rename", m.path(base), m.env.FS.Rename(m.path(base), m.path(target)))
	}
	if err == nil {
		m.env.At("log." + renameVerb[to] + ".renamed")
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.logs, r.Name)
	if err != nil {
		return false, err
	}
	m.markRemoved(r.Name)
	m.renamed[target] = &renamedDir{replica: r, state: to, since: now}
	return true, nil
}

// reserve closes the log of a replica, if it is open, and reserves its name. No other goroutine can open a log with
// this name until the caller closes o.done. If wasOpen is true, the directory exists and belongs to the topic.
func (m *Manager) reserve(r Replica) (o *opening, wasOpen bool, err error) {
	for {
		m.mu.Lock()
		old := m.logs[r.Name]
		if old == nil {
			o := &opening{done: make(chan struct{}), err: ErrClosed}
			m.logs[r.Name] = o
			m.mu.Unlock()
			return o, false, nil
		}
		m.mu.Unlock()
		<-old.done
		if old.err != nil {
			continue // its owner removes it from the map before it closes done
		}
		if old.log.topicID != r.TopicID {
			return nil, false, inconsistent(r, old.log.topicID)
		}
		m.mu.Lock()
		if m.logs[r.Name] != old {
			m.mu.Unlock()
			continue
		}
		o := &opening{done: make(chan struct{}), err: ErrClosed}
		m.logs[r.Name] = o
		delete(m.flushes, old.log)
		m.mu.Unlock()
		// Data that could not be written does not matter any more.
		_ = old.log.close(false)
		old.log.mu.Lock()
		m.ends.forget(old.log)
		old.log.mu.Unlock()
		return o, true, nil
	}
}

// sameTopic returns true if the directory with the name base exists and contains the topic id r.TopicID. It returns an
// error if the directory contains another topic id. For a missing directory it returns false and no error.
func (m *Manager) sameTopic(r Replica, base string) (there bool, err error) {
	there, err = env.Exists(m.env.FS, m.path(base))
	if err != nil || !there {
		return false, storage("stat", m.path(base), err)
	}
	id, err := m.topicIDOf(m.path(base))
	if err != nil {
		return false, err
	}
	if id != r.TopicID {
		return false, inconsistent(r, id)
	}
	return true, nil
}

// holdsRecords reports whether the directory of a log contains records.
func holdsRecords(f env.FS, dir string) (bool, error) {
	entries, err := f.ReadDir(dir)
	if err != nil {
		return false, storage("list", dir, err)
	}
	for _, e := range entries {
		if _, kind, ok := parseFile(e.Name()); !ok || kind != kindLog {
			continue
		}
		size, _, err := fileSize(f, filepath.Join(dir, e.Name()))
		if err != nil || size > 0 {
			return err == nil, err
		}
	}
	return false, nil
}

// renamedDir is the renamed directory of a deleted or stray replica.
type renamedDir struct {
	replica Replica
	state   DirState
	since   time.Time
	// retryAt is when a failed removal is tried again. It is zero if no removal has failed.
	retryAt time.Time
}
