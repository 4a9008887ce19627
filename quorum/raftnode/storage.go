package raftnode

import (
	"io"
	"path/filepath"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/quorate/quorate/internal/env"
)

// Storage opens the files that contain the Raft state of a node. Nodes use bbolt and the raft library's snapshot store,
// which need the file system of the operating system. Tests with a disk in memory set another implementation in
// env.Env.RaftStorage.
type Storage interface {
	// OpenLog opens a log. OpenTable opens a table. They create a missing file, unless readOnly is set.
	OpenLog(files env.FS, path string, readOnly bool) (LogFile, error)
	OpenTable(files env.FS, path string, readOnly bool) (Table, error)
	// OpenSnapshots opens the directory snapshotsDir in dir and creates it if necessary. The store keeps the newest
	// snapshots, and has the same directories and files as the store of the raft library.
	OpenSnapshots(files env.FS, dir string, kept int, logger hclog.Logger) (raft.SnapshotStore, error)
}

// LogFile is an open log. StoreLogs and DeleteRange return when the change is on disk.
type LogFile interface {
	raft.LogStore
	io.Closer
}

// Table is an open file with a few keys and their values.
type Table interface {
	// Get returns a copy of the value. For a missing key it returns [ErrKeyNotFound].
	Get(key []byte) ([]byte, error)
	// Set writes all pairs or none, and returns when they are on disk.
	Set(pairs ...Pair) error
	io.Closer
}

// Pair is a key with its value.
type Pair struct{ Key, Value []byte }

// storageOf returns the storage for an environment.
func storageOf(e *env.Env) Storage {
	if s, ok := e.RaftStorage.(Storage); ok {
		return s
	}
	return boltStorage{}
}

// boltStorage implements Storage with bbolt and the raft library's snapshot store.
type boltStorage struct{}

func (boltStorage) OpenLog(files env.FS, path string, readOnly bool) (LogFile, error) {
	if err := checkBolt(files, path); err != nil {
		return nil, err
	}
	log, err := openBoltLog(path, readOnly)
	if err != nil {
		return nil, err // avoid an interface with a nil pointer
	}
	return log, nil
}

func openBoltLog(path string, readOnly bool) (log *boltLog, err error) {
	options := boltOptions()
	options.ReadOnly = readOnly
	err = unpanicked(func() error {
		bolt, err := raftboltdb.New(raftboltdb.Options{Path: path, BoltOptions: options})
		if err == nil {
			log = &boltLog{bolt}
		}
		return err
	})
	return log, err
}

func (boltStorage) OpenTable(files env.FS, path string, readOnly bool) (Table, error) {
	if err := checkBolt(files, path); err != nil {
		return nil, err
	}
	table, err := openBoltTable(path, readOnly)
	if err != nil {
		return nil, err
	}
	return table, nil
}

func (boltStorage) OpenSnapshots(files env.FS, dir string, kept int, logger hclog.Logger) (raft.SnapshotStore, error) {
	// The library would create the directory readable for all users.
	if err := files.MkdirAll(filepath.Join(dir, snapshotsDir), storeDirMode); err != nil {
		return nil, err
	}
	// Neither library syncs dir. A power loss could remove the new directory, and the files of the stores beside it.
	if err := files.SyncDir(dir); err != nil {
		return nil, err
	}
	return raft.NewFileSnapshotStoreWithLogger(dir, kept, logger)
}
