package raftnode

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
)

// ErrNoState is returned for a directory without a Raft state: it was formatted without initial controllers and never
// joined a quorum.
var ErrNoState = errors.New("raftnode: no raft state")

// The raft library's file names inside a snapshot.
const (
	snapshotMetaFile  = "meta.json"
	snapshotStateFile = "state.bin"
	snapshotTmpSuffix = ".tmp"
)

// Offline provides the Raft state in the directory of a node that does not run. It does not change the directory.
type Offline struct {
	// Dir is the directory of the stores.
	Dir string
	// Owner is the id of the server to which the term and the vote belong, as "NODE:DIRECTORYID". It is empty if an
	// older release or a recovery wrote the directory and no node has run on it since.
	Owner string
	// Term is the highest term in the directory: in the log, in the snapshots, or as the current term or the term of
	// the vote.
	Term uint64
	// FirstIndex is the first index of the log, or 0 for an empty log.
	FirstIndex uint64
	// LastIndex and LastTerm are the index and the term of the last entry in the log or in a snapshot. In an election,
	// Raft uses them to compare two logs.
	LastIndex, LastTerm uint64
	// Configuration is the newest configuration, committed or not.
	Configuration Configuration
	// Snapshots are the snapshots with readable metadata, newest first.
	Snapshots []OfflineSnapshot
	// Damaged are the snapshots whose metadata cannot be read.
	Damaged []DamagedSnapshot
	// Superseded is the recorded reason why the server has left the quorum, or nil.
	Superseded *Superseded

	env *env.Env
	log LogFile
}

// OfflineSnapshot is a snapshot of a directory whose node does not run.
type OfflineSnapshot struct {
	ID          string
	Index, Term uint64
}

// DamagedSnapshot is a snapshot whose metadata cannot be read.
type DamagedSnapshot struct {
	// Term and Index are the snapshot's last term and index, from the name of its directory. They are 0 if the name
	// does not contain them.
	Term, Index uint64
	// Err names the file and the problem.
	Err error
}

// OpenOffline opens the stores of a directory for reading. It returns [ErrNoState] if the directory has no Raft state.
// All other errors name the damaged file.
func OpenOffline(e *env.Env, dir string) (o *Offline, err error) {
	there, err := env.Exists(e.FS, filepath.Join(dir, logFile))
	if err != nil {
		return nil, err
	}
	if !there {
		return nil, fmt.Errorf("%w in %s", ErrNoState, dir)
	}
	o = &Offline{Dir: dir, env: e}
	opened := o
	defer func() {
		if err != nil {
			err = errors.Join(err, opened.Close())
		}
	}()
	if err := o.readTerm(); err != nil {
		return nil, err
	}
	if o.Superseded, err = readSuperseded(e.FS, dir); err != nil {
		return nil, err
	}
	var metas []*raft.SnapshotMeta
	if metas, o.Damaged, err = readSnapshotMetas(e.FS, dir); err != nil {
		return nil, err
	}
	log, err := storageOf(e).OpenLog(e.FS, filepath.Join(dir, logFile), true)
	if err != nil {
		return nil, openError(dir, logFile, err)
	}
	o.log = log
	return o, o.survey(metas)
}

// Close closes the stores.
func (o *Offline) Close() error {
	if o.log == nil {
		return nil
	}
	err := o.log.Close()
	o.log = nil
	return err
}

// GetLog reads an entry. It returns [raft.ErrLogNotFound] if the log does not contain the index.
func (o *Offline) GetLog(index uint64, log *raft.Log) error { return o.log.GetLog(index, log) }

// OpenSnapshot opens the content of a snapshot.
func (o *Offline) OpenSnapshot(s OfflineSnapshot) (io.ReadCloser, error) {
	return o.env.FS.OpenFile(filepath.Join(o.Dir, snapshotsDir, s.ID, snapshotStateFile), os.O_RDONLY, 0)
}

// readTerm reads the owner, the current term and the term of the vote.
func (o *Offline) readTerm() error {
	path := filepath.Join(o.Dir, stableName)
	if there, err := env.Exists(o.env.FS, path); err != nil || !there {
		return err
	}
	table, err := storageOf(o.env).OpenTable(o.env.FS, path, true)
	if errors.Is(err, errChecksum) {
		return fmt.Errorf("raftnode: %s: %w; if the log is complete, move this file away: a recovery then uses the term of the last entry", path, err)
	}
	if err != nil {
		return openError(o.Dir, stableName, err)
	}
	return errors.Join(o.readTable(table), table.Close())
}

func (o *Offline) readTable(table Table) error {
	owner, err := table.Get(keyOwner)
	if err != nil && !errors.Is(err, ErrKeyNotFound) {
		return err
	}
	o.Owner = string(owner)
	for _, key := range [][]byte{keyCurrentTerm, keyLastVoteTerm} {
		v, err := table.Get(key)
		if errors.Is(err, ErrKeyNotFound) {
			continue
		}
		if err != nil {
			return err
		}
		term, err := uint64From(key, v)
		if err != nil {
			return err
		}
		o.Term = max(o.Term, term)
	}
	return nil
}

// survey sets the fields that are derived from the log and the snapshots.
func (o *Offline) survey(metas []*raft.SnapshotMeta) error {
	var err error
	if o.FirstIndex, err = o.log.FirstIndex(); err != nil {
		return err
	}
	last, err := o.log.LastIndex()
	if err != nil {
		return err
	}
	var newest raft.Configuration
	var at uint64
	for i, m := range metas {
		o.Snapshots = append(o.Snapshots, OfflineSnapshot{m.ID, m.Index, m.Term})
		if i == 0 {
			o.LastIndex, o.LastTerm = m.Index, m.Term
			newest, at = m.Configuration, m.ConfigurationIndex
		}
	}
	for i := o.FirstIndex; i > 0 && i <= last; i++ {
		var entry raft.Log
		if err := o.log.GetLog(i, &entry); err != nil {
			return fmt.Errorf("raftnode: read index %d of %s: %w", i, filepath.Join(o.Dir, logFile), err)
		}
		if entry.Type == raft.LogConfiguration && i > at {
			err := unpanicked(func() error { newest, at = raft.DecodeConfiguration(entry.Data), i; return nil })
			if err != nil {
				return fmt.Errorf("raftnode: the configuration at index %d of %s cannot be read: %w", i, filepath.Join(o.Dir, logFile), err)
			}
		}
		if i == last && i > o.LastIndex {
			o.LastIndex, o.LastTerm = entry.Index, entry.Term
		}
	}
	o.Term = max(o.Term, o.LastTerm)
	if o.LastIndex == 0 && len(o.Damaged) > 0 {
		return o.Damaged[0].Err
	}
	if o.LastIndex == 0 {
		return fmt.Errorf("%w in %s", ErrNoState, o.Dir)
	}
	o.Configuration, err = configurationFrom(newest, at)
	return err
}

// readSnapshotMetas reads the metadata of the snapshots in a directory, newest first. It skips unfinished snapshots and
// returns those with unreadable metadata separately.
func readSnapshotMetas(files env.FS, dir string) (out []*raft.SnapshotMeta, damaged []DamagedSnapshot, err error) {
	entries, err := files.ReadDir(filepath.Join(dir, snapshotsDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), snapshotTmpSuffix) {
			continue
		}
		m, err := readSnapshotMeta(files, filepath.Join(dir, snapshotsDir, e.Name()))
		if err != nil {
			term, index, _ := folderPosition(e.Name())
			damaged = append(damaged, DamagedSnapshot{Term: term, Index: index, Err: err})
			continue
		}
		out = append(out, m)
	}
	slices.SortFunc(out, func(a, b *raft.SnapshotMeta) int {
		return cmp.Or(cmp.Compare(b.Index, a.Index), cmp.Compare(b.Term, a.Term), strings.Compare(b.ID, a.ID))
	})
	return out, damaged, nil
}

// folderPosition parses term and index in the name of a snapshot's directory.
func folderPosition(name string) (term, index uint64, ok bool) {
	if n, _ := fmt.Sscanf(name, "%d-%d-", &term, &index); n != 2 {
		return 0, 0, false
	}
	return term, index, true
}

func readSnapshotMeta(files env.FS, dir string) (*raft.SnapshotMeta, error) {
	path := filepath.Join(dir, snapshotMetaFile)
	data, err := env.ReadFile(files, path)
	m := new(raft.SnapshotMeta)
	if err == nil {
		err = json.Unmarshal(data, m)
	}
	if err == nil && (m.ID != filepath.Base(dir) || m.Index == 0 || len(m.Configuration.Servers) == 0) {
		err = fmt.Errorf("it names snapshot %q at index %d with %d servers", m.ID, m.Index, len(m.Configuration.Servers))
	}
	if err == nil {
		if err := checkFacts(files, dir, m); err != nil {
			return nil, err
		}
	}
	if err != nil {
		return nil, fmt.Errorf("raftnode: the metadata file of a snapshot is damaged: %s: %w; move that snapshot's folder away if the log or an "+
			"older snapshot covers it, else format this node again and add it again", path, err)
	}
	return m, nil
}

// Recovered is the state that [WriteRecovered] writes for a node.
type Recovered struct {
	// Server is the node itself. It becomes the only voter, unless Voters is set.
	Server Server
	// Index and Term are the index and the term of the snapshot. Term must be higher than every term in older logs,
	// snapshots and votes.
	Index, Term uint64
	// Write writes the content of the snapshot.
	Write func(io.Writer) error
	// Voters are all voters, including Server, if several nodes start from equal snapshots.
	Voters []Server
}

// WriteRecovered writes the stores for a node that continues from a snapshot: an empty log, a configuration with the
// new voters, and a term above all previous ones. dir is a temporary directory, which the caller renames
// after WriteRecovered has returned. Everything in it is synced.
func WriteRecovered(e *env.Env, dir string, r Recovered) error {
	if err := r.Server.ID.validate(); err != nil {
		return err
	}
	return writeStores(e, dir, r.Server.ID, func(_ Config, st *stores, snapshots *snapshotStore) error {
		if err := writeSnapshot(snapshots, r); err != nil {
			return err
		}
		if err := st.stable.SetUint64(keyCurrentTerm, r.Term); err != nil {
			return err
		}
		return e.FS.SyncDir(filepath.Join(dir, snapshotsDir))
	})
}

func writeSnapshot(snapshots *snapshotStore, r Recovered) error {
	var configuration raft.Configuration
	if len(r.Voters) == 0 {
		r.Voters = []Server{r.Server}
	}
	for _, s := range r.Voters {
		configuration.Servers = append(configuration.Servers, s.raft())
	}
	// The transport is needed only to write the list of peers in the format of snapshot version 0.
	_, peers := raft.NewInmemTransport(raft.ServerAddress(r.Server.Address))
	sink, err := snapshots.Create(raft.SnapshotVersionMax, r.Index, r.Term, configuration, r.Index, peers)
	if err != nil {
		return err
	}
	if err := r.Write(sink); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return errors.Join(sink.Close(), peers.Close())
}
