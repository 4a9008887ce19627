package simstorage

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
)

// Names of the raft library for its snapshots. The parts of a node that read them do not use the library.
const (
	snapshotsDir = "snapshots"
	metaFile     = "meta.json"
	stateFile    = "state.bin"
	tmpSuffix    = ".tmp"
)

var errDamaged = errors.New("simstorage: the snapshot is damaged")

// snapshots implements raft.SnapshotStore.
type snapshots struct {
	files env.FS
	dir   string
	kept  int

	mu   sync.Mutex
	list []meta // newest first
}

// meta is the content of meta.json.
type meta struct {
	raft.SnapshotMeta
	Sum uint32
}

func openSnapshots(files env.FS, dir string, kept int) (*snapshots, error) {
	s := &snapshots{files: files, dir: filepath.Join(dir, snapshotsDir), kept: kept}
	if err := errors.Join(files.MkdirAll(s.dir, 0o700), files.SyncDir(dir)); err != nil {
		return nil, err
	}
	entries, err := files.ReadDir(s.dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		var m meta
		data, err := env.ReadFile(files, filepath.Join(s.dir, e.Name(), metaFile))
		if err == nil && json.Unmarshal(data, &m) == nil && !strings.HasSuffix(e.Name(), tmpSuffix) {
			s.add(m)
		}
	}
	return s, nil
}

// add adds a snapshot to the list and returns the outdated snapshots, which it removes from the list.
func (s *snapshots) add(m meta) (outdated []meta) {
	s.list = append(s.list, m)
	slices.SortFunc(s.list, func(a, b meta) int {
		return -cmp.Or(cmp.Compare(a.Term, b.Term), cmp.Compare(a.Index, b.Index), cmp.Compare(a.ID, b.ID))
	})
	if len(s.list) <= s.kept {
		return nil
	}
	outdated = slices.Clone(s.list[s.kept:])
	s.list = s.list[:s.kept]
	return outdated
}

func (s *snapshots) List() (out []*raft.SnapshotMeta, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, m := range s.list {
		out = append(out, &m.SnapshotMeta)
	}
	return out, nil
}

func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.list, func(m meta) bool { return m.ID == id })
	if at < 0 {
		return nil, nil, os.ErrNotExist
	}
	m := s.list[at]
	content, err := env.ReadFile(s.files, filepath.Join(s.dir, id, stateFile))
	if err == nil && crc32.ChecksumIEEE(content) != m.Sum {
		err = errDamaged
	}
	if err != nil {
		return nil, nil, err
	}
	return &m.SnapshotMeta, io.NopCloser(bytes.NewReader(content)), nil
}

func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, configuration raft.Configuration, configurationIndex uint64, _ raft.Transport) (raft.SnapshotSink, error) {
	id := fmt.Sprintf("%d-%d-%d", term, index, rand.Int64())
	k := &sink{store: s, tmp: filepath.Join(s.dir, id+tmpSuffix), meta: meta{SnapshotMeta: raft.SnapshotMeta{
		Version: version, ID: id, Index: index, Term: term, Configuration: configuration, ConfigurationIndex: configurationIndex,
	}}}
	err := s.files.MkdirAll(k.tmp, 0o700)
	if err == nil {
		k.file, err = s.files.OpenFile(filepath.Join(k.tmp, stateFile), os.O_WRONLY|os.O_CREATE, 0o600)
	}
	if err != nil {
		return nil, err
	}
	return k, nil
}

// sink implements raft.SnapshotSink.
type sink struct {
	store *snapshots
	tmp   string
	meta  meta
	file  env.File
	ended bool
}

func (k *sink) ID() string { return k.meta.ID }

func (k *sink) Write(p []byte) (int, error) {
	n, err := k.file.Write(p)
	k.meta.Sum = crc32.Update(k.meta.Sum, crc32.IEEETable, p[:n])
	k.meta.Size += int64(n)
	return n, err
}

func (k *sink) Close() error {
	if k.ended {
		return nil
	}
	k.ended = true
	s := k.store
	data, err := json.Marshal(k.meta)
	if err = errors.Join(err, k.file.Sync(), k.file.Close()); err == nil {
		err = env.WriteFileAtomic(s.files, filepath.Join(k.tmp, metaFile), data, 0o600)
	}
	if err == nil {
		err = s.files.Rename(k.tmp, strings.TrimSuffix(k.tmp, tmpSuffix))
	}
	if err == nil {
		err = s.files.SyncDir(s.dir)
	}
	if err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, old := range s.add(k.meta) {
		err = errors.Join(err, s.files.RemoveAll(filepath.Join(s.dir, old.ID)))
	}
	return err
}

func (k *sink) Cancel() error {
	if k.ended {
		return nil
	}
	k.ended = true
	return errors.Join(k.file.Close(), k.store.files.RemoveAll(k.tmp))
}
