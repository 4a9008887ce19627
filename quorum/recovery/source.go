package recovery

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/snapshot"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/quorum/raftnode"
)

// snapshotBufferBytes is the size of the read buffer for a snapshot file.
const snapshotBufferBytes = 256 << 10

// Directory is a controller's data directory.
type Directory struct {
	// Path is the path of the data directory, for messages. Raft is the path of the Raft stores inside it.
	Path, Raft string
	// ID is the server that owns the directory.
	ID raftnode.ServerID
}

// Source is a directory with the Raft state that it contains.
type Source struct {
	Directory
	// Term is the highest term in the stores. LastTerm and LastIndex are the term and the index of the last entry.
	Term, LastTerm, LastIndex uint64
	// SnapshotIndex is the index of the newest snapshot, or 0.
	SnapshotIndex uint64
	// Damaged are the snapshots whose metadata cannot be read.
	Damaged       []raftnode.DamagedSnapshot
	Configuration raftnode.Configuration
	// Superseded is the recorded reason why the controller has left the quorum, or nil.
	Superseded *raftnode.Superseded
}

// survey reads the Raft state in a directory. ok is false if the directory has none.
func survey(e *env.Env, d Directory) (s Source, ok bool, err error) {
	o, err := raftnode.OpenOffline(e, d.Raft)
	if errors.Is(err, raftnode.ErrNoState) {
		return Source{Directory: d}, false, nil
	}
	if err != nil {
		return Source{}, false, err
	}
	if o.Owner != "" && o.Owner != d.ID.String() {
		return Source{}, false, errors.Join(fmt.Errorf("%w: %s is of server %s, and the meta.properties beside it of %s; restore two that belong together",
			raftnode.ErrForeignState, d.Raft, o.Owner, d.ID), o.Close())
	}
	s = Source{Directory: d, Term: o.Term, LastTerm: o.LastTerm, LastIndex: o.LastIndex, Damaged: o.Damaged,
		Configuration: o.Configuration, Superseded: o.Superseded}
	if len(o.Snapshots) > 0 {
		s.SnapshotIndex = o.Snapshots[0].Index
	}
	return s, true, o.Close()
}

// Read returns the Raft state in the directory of a stopped controller, and the position at the end of its log. It
// treats all entries as committed.
func Read(e *env.Env, d Directory, clusterID string) (Source, fsm.Position, error) {
	s, ok, err := survey(e, d)
	if err == nil && !ok {
		err = fmt.Errorf("%w in %s", raftnode.ErrNoState, d.Raft)
	}
	if err == nil && len(s.Damaged) > 0 && judgeDamaged(s, []Source{s}) != nil {
		err = s.Damaged[0].Err
	}
	if err != nil {
		return s, fsm.Position{}, err
	}
	at, _, err := load(e, s, clusterID)
	return s, at, err
}

// furthest returns the source with the most complete log, by the same rule as a Raft election: the higher term of the
// last entry wins, then the higher index. Logs that are equal in both have the same content. Of these, furthest returns
// the source with the newest snapshot.
func furthest(sources []Source) Source {
	return slices.MaxFunc(sources, func(a, b Source) int {
		return cmp.Or(cmp.Compare(a.LastTerm, b.LastTerm), cmp.Compare(a.LastIndex, b.LastIndex), cmp.Compare(a.SnapshotIndex, b.SnapshotIndex))
	})
}

// judgeDamaged refuses a recovery if a damaged snapshot may contain records that the most complete log, f, lacks.
func judgeDamaged(f Source, sources []Source) error {
	for _, s := range sources {
		for _, d := range s.Damaged {
			if d.Index > 0 && cmp.Or(cmp.Compare(d.Term, f.LastTerm), cmp.Compare(d.Index, f.LastIndex)) <= 0 {
				continue
			}
			return &RefusedError{Forcible: true, Reason: fmt.Sprintf("%s: %v: the longest log (%s, up to raft term %d, index %d) ends before that snapshot; "+
				"give the directory of a controller that has it with --directory", s.Path, d.Err, f.Path, f.LastTerm, f.LastIndex)}
		}
	}
	return nil
}

// load reads the newest valid snapshot of a source and applies the log after it. It also applies entries at the end of
// the log that may not have been committed.
func load(e *env.Env, s Source, clusterID string) (fsm.Position, fsm.Certain, error) {
	o, err := raftnode.OpenOffline(e, s.Raft)
	if err != nil {
		return fsm.Position{}, fsm.Certain{}, err
	}
	from, err := loadSnapshot(o, clusterID)
	var at fsm.Position
	var certain fsm.Certain
	if err == nil {
		at, certain, err = fsm.ReplayLog(o, from, o.LastIndex, fsm.EntriesInFlightMax)
	}
	if err = errors.Join(err, o.Close()); err != nil {
		return fsm.Position{}, fsm.Certain{}, fmt.Errorf("recovery: the log in %s cannot be read to its end: %w", s.Path, err)
	}
	return at, certain, nil
}

// loadSnapshot returns the state in the newest valid snapshot. If there is none, but the log contains all entries from
// the first one on, it returns the initial state.
func loadSnapshot(o *raftnode.Offline, clusterID string) (fsm.Position, error) {
	var failed []error
	for _, d := range o.Damaged {
		failed = append(failed, d.Err)
	}
	for _, s := range o.Snapshots {
		at, err := readSnapshot(o, s, clusterID)
		if err == nil {
			return at, nil
		}
		failed = append(failed, fmt.Errorf("snapshot %s: %w", s.ID, err))
	}
	if o.FirstIndex == 1 {
		return fsm.Position{State: fsm.InitialState(), Image: image.Empty()}, nil
	}
	if len(failed) == 0 {
		failed = append(failed, fmt.Errorf("the log begins at index %d and no snapshot covers the entries before it", o.FirstIndex))
	}
	one := failed[0] // errors.Join would write each error on its own line
	for _, err := range failed[1:] {
		one = fmt.Errorf("%w; %w", one, err)
	}
	return fsm.Position{}, one
}

func readSnapshot(o *raftnode.Offline, s raftnode.OfflineSnapshot, clusterID string) (at fsm.Position, err error) {
	file, err := o.OpenSnapshot(s)
	if err != nil {
		return at, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	h, im, err := snapshot.Read(bufio.NewReaderSize(file, snapshotBufferBytes))
	if err != nil {
		return at, err
	}
	if h.ClusterId != clusterID {
		return at, fmt.Errorf("it is of cluster %q, the directory belongs to %q", h.ClusterId, clusterID)
	}
	if h.GetRaftIndex() > s.Index || h.GetClaimTerm() > s.Term {
		return at, fmt.Errorf("its metadata file has term %d, index %d, but its content ends at term %d, index %d", s.Term, s.Index, h.GetClaimTerm(), h.GetRaftIndex())
	}
	at = fsm.Position{State: fsm.StateOf(h), Image: im}
	at.State.Index = s.Index // Raft's own entries may follow the last command before the snapshot
	return at, nil
}
