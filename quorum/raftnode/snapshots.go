package raftnode

import (
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
)

const (
	// snapshotsKept is the number of snapshots that stay on disk. If the newest one is damaged, the previous one can be
	// used as long as the log still has the entries after it.
	snapshotsKept = 2
	snapshotsDir  = "snapshots" // the library's name for the directory
)

// snapshotStore is a raft.FileSnapshotStore whose operations are executed by a guard. If a snapshot fails, the process
// continues, because the log still has all entries. The node tries again after the next interval.
type snapshotStore struct {
	inner   raft.SnapshotStore
	guard   *guard
	metrics *Metrics
	logger  *slog.Logger
	dir     string
	// unreadable contains the errors about snapshots with damaged metadata.
	unreadable []error
	// refused contains an error for each snapshot that could not be opened during the start, including the errors in
	// the field unreadable. If the raft library does not start, startRaft returns an error that contains them.
	refused []error
	// running is set when the raft library has started. The errors in refused are then logged, and later ones are
	// logged at once.
	running atomic.Bool
	// check is called before a snapshot is created, with the index and the term of its last entry. If it returns an
	// error, the snapshot is not created. Nil means that there is no check.
	check func(index, term uint64) error
	// installed is called when a leader's snapshot is on disk, before the raft library continues. Nil means nothing to
	// do.
	installed func(index, term uint64) error
	// bytesCovered is the number of bytes that had been written to the log (guard.logged) when the newest complete
	// snapshot was started.
	bytesCovered atomic.Uint64
	// covered is the last index of the newest snapshot that is known to be readable: it was completed or read since the
	// start. It is 0 if there is none.
	covered atomic.Uint64
	// closing is held while a snapshot is completed, which removes the oldest one.
	closing sync.Mutex
}

func openSnapshots(cfg Config, g *guard, metrics *Metrics) (*snapshotStore, error) {
	if err := removeAbandoned(cfg.Env.FS, filepath.Join(cfg.Dir, snapshotsDir)); err != nil {
		return nil, err
	}
	inner, err := storageOf(cfg.Env).OpenSnapshots(cfg.Env.FS, cfg.Dir, snapshotsKept, newHCLog(cfg.Logger, cfg.Env.Clock))
	if err != nil {
		return nil, err
	}
	// The raft library skips unreadable snapshots and would use an older one or none.
	metas, damaged, err := readSnapshotMetas(cfg.Env.FS, cfg.Dir)
	if err != nil {
		return nil, err
	}
	for _, m := range metas {
		if err := checkHeader(cfg.Env.FS, filepath.Join(cfg.Dir, snapshotsDir, m.ID), m, cfg.ClusterID, cfg.SnapshotHeader); err != nil {
			return nil, err
		}
	}
	var unreadable []error
	for _, d := range damaged {
		if contradiction := (*ContradictionError)(nil); errors.As(d.Err, &contradiction) {
			return nil, d.Err // the library would use this snapshot
		}
		metrics.SnapshotsDamaged.Add(1)
		unreadable = append(unreadable, d.Err)
	}
	return &snapshotStore{
		inner: inner, guard: g, metrics: metrics, logger: cfg.Logger, dir: filepath.Join(cfg.Dir, snapshotsDir),
		unreadable: unreadable, refused: slices.Clone(unreadable),
	}, nil
}

// removeAbandoned deletes snapshots that a crash or a full disk left incomplete. The raft library never deletes them,
// so a node that fails repeatedly would fill its disk.
func removeAbandoned(files env.FS, snapshots string) error {
	there, err := env.Exists(files, snapshots)
	if err != nil || !there {
		return err
	}
	entries, err := files.ReadDir(snapshots)
	if err != nil {
		return fmt.Errorf("raftnode: %w", err)
	}
	for _, e := range entries {
		if !e.IsDir() || !strings.HasSuffix(e.Name(), snapshotTmpSuffix) {
			continue
		}
		if err := files.RemoveAll(filepath.Join(snapshots, e.Name())); err != nil {
			return fmt.Errorf("raftnode: remove an unfinished snapshot: %w", err)
		}
	}
	return nil
}

// begin is called when the raft library has started. It logs the snapshots that were refused during the start.
func (s *snapshotStore) begin() {
	for _, err := range s.refused {
		s.reportRefusal(err)
	}
	s.running.Store(true)
}

func (s *snapshotStore) reportRefusal(err error) {
	s.logger.Error("metadata snapshot refused", "error", err)
}

// Create implements raft.SnapshotStore.
func (s *snapshotStore) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration,
	configurationIndex uint64, trans raft.Transport) (sink raft.SnapshotSink, err error) {
	if s.check != nil {
		if err := s.check(index, term); err != nil {
			return nil, err
		}
	}
	s.guard.env.At(PointSnapshotBegin)
	begun := s.guard.logged.Load()
	err = s.guard.untimed(CallSnapshotCreate, func() error {
		sink, err = s.inner.Create(version, index, term, configuration, configurationIndex, trans)
		return err
	})
	if err != nil {
		s.metrics.SnapshotsFailed.Add(1)
		return nil, err
	}
	if err := writeFacts(s.guard.env.FS, s.dir, sink.ID(), factsOf(index, term, configuration, configurationIndex)); err != nil {
		s.metrics.SnapshotsFailed.Add(1)
		return nil, errors.Join(err, sink.Cancel())
	}
	return &snapshotSink{SnapshotSink: sink, store: s, begun: begun, index: index, term: term}, nil
}

// List implements raft.SnapshotStore. It returns the newest snapshot first.
func (s *snapshotStore) List() ([]*raft.SnapshotMeta, error) { return s.inner.List() }

// Open implements raft.SnapshotStore. The raft library checks the checksum of the whole file first, so the FSM never
// receives a part of a damaged snapshot.
func (s *snapshotStore) Open(id string) (meta *raft.SnapshotMeta, r io.ReadCloser, err error) {
	err = s.guard.untimed(CallSnapshotOpen, func() error {
		if meta, r, err = s.inner.Open(id); err != nil {
			return err
		}
		// The checksum does not include the index and the members, which a follower would receive too.
		if err := checkFacts(s.guard.env.FS, filepath.Join(s.dir, id), meta); err != nil {
			return errors.Join(err, r.Close())
		}
		return nil
	})
	if err != nil {
		s.metrics.SnapshotsDamaged.Add(1)
		named := fmt.Errorf("%s: %w", filepath.Join(s.dir, id), err)
		if s.running.Load() {
			s.reportRefusal(named)
			s.guard.suspect()
		} else {
			s.refused = append(s.refused, named)
		}
		return nil, nil, err
	}
	s.cover(meta.Index)
	return meta, r, nil
}

// cover records that there is a readable snapshot up to an index.
func (s *snapshotStore) cover(index uint64) {
	for old := s.covered.Load(); index > old && !s.covered.CompareAndSwap(old, index); old = s.covered.Load() {
	}
}

type snapshotSink struct {
	raft.SnapshotSink
	store *snapshotStore
	begun uint64
	ended bool // the library closes the sink again after Persist has closed it
	own   bool // a snapshot of this node's state, not a leader's

	index, term uint64
}

func (s *snapshotSink) Write(p []byte) (n int, err error) {
	err = s.store.guard.untimed(CallSnapshotWrite, func() error { n, err = s.SnapshotSink.Write(p); return err })
	return n, err
}

func (s *snapshotSink) Close() error {
	if s.ended {
		return s.SnapshotSink.Close()
	}
	s.ended = true
	s.store.guard.env.At(PointSnapshotClose)
	err := s.store.guard.untimed(CallSnapshotClose, func() error {
		s.store.closing.Lock()
		defer s.store.closing.Unlock()
		if err := s.SnapshotSink.Close(); err != nil || s.store.guard.begin == nil {
			return err
		}
		return s.store.guard.begin()
	})
	if err != nil {
		s.store.metrics.SnapshotsFailed.Add(1)
		return err
	}
	s.store.guard.env.At(PointSnapshotDone)
	s.store.metrics.SnapshotsTaken.Add(1)
	s.store.bytesCovered.Store(s.begun)
	s.store.cover(s.index)
	if s.own || s.store.installed == nil {
		return nil
	}
	return s.store.installed(s.index, s.term)
}

func (s *snapshotSink) Cancel() error {
	if !s.ended {
		s.ended = true
		s.store.metrics.SnapshotsFailed.Add(1)
	}
	return s.SnapshotSink.Cancel()
}
