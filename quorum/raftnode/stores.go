package raftnode

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	bbolterrors "go.etcd.io/bbolt/errors"

	"github.com/quorate/quorate/internal/env"
)

const (
	logFile    = "log.bolt"
	stableName = "stable.bolt"
	// storeOpenTimeout limits how long opening waits for another process that has the file open.
	storeOpenTimeout = time.Second
	storeFileMode    = 0o600
	storeDirMode     = 0o700
)

// boltOptions returns the options for all bolt files. NoFreelistSync avoids writing the list of free pages to disk. In
// a file that was once large, this list is long and would make each write slow. FreelistMapType makes the search in a
// long list fast. NoSync is never set, because each write must be on disk when it returns.
func boltOptions() *bbolt.Options {
	return &bbolt.Options{Timeout: storeOpenTimeout, NoFreelistSync: true, FreelistType: bbolt.FreelistMapType}
}

// stores contains the open log store and the open store of term and vote. The log store consists of several layers,
// from outside to inside: logCache, chunkedDelete, guardedLog and the log file.
type stores struct {
	log    raft.LogStore
	stable *voteStore
	guard  *guard
	// file and votes are the innermost layers of log and stable. A scrub can replace their files.
	file  *guardedLog
	votes *mirroredTable
	close func() error
}

func openStores(cfg Config, metrics *Metrics) (*stores, error) {
	if err := env.MakeDir(cfg.Env.FS, cfg.Dir, storeDirMode); err != nil {
		return nil, fmt.Errorf("raftnode: %w", err)
	}
	storage := storageOf(cfg.Env)
	log, err := storage.OpenLog(cfg.Env.FS, filepath.Join(cfg.Dir, logFile), false)
	if err != nil {
		return nil, openError(cfg.Dir, logFile, err)
	}
	var last uint64
	if err := unpanicked(func() error { last, err = log.LastIndex(); return err }); err != nil {
		return nil, errors.Join(openError(cfg.Dir, logFile, err), log.Close())
	}
	var stable *mirroredTable
	table, err := storage.OpenTable(cfg.Env.FS, filepath.Join(cfg.Dir, stableName), false)
	if err == nil {
		stable, err = mirror(table)
	}
	if err != nil {
		return nil, errors.Join(openError(cfg.Dir, stableName, err), log.Close())
	}
	dog := newWatchdog(cfg.StoreTimeout, cfg.Fatal)
	g := &guard{env: cfg.Env, dog: dog, fault: cfg.StoreFault, observe: cfg.ObserveStore, suspected: make(chan struct{}, 1)}
	guarded := &guardedLog{inner: log, guard: g, metrics: metrics}
	guarded.last.Store(last)
	dog.start()
	return &stores{
		log:    newLogCache(chunkedDelete{guarded}, cfg.CacheEntries, cfg.CacheBytes, metrics),
		stable: &voteStore{file: stable, guard: g},
		guard:  g, file: guarded, votes: stable,
		close: func() error {
			err := errors.Join(guarded.inner.(LogFile).Close(), stable.Close())
			dog.close()
			return err
		},
	}, nil
}

func openError(dir, name string, err error) error {
	path := filepath.Join(dir, name)
	if errors.Is(err, bbolterrors.ErrTimeout) {
		return fmt.Errorf("raftnode: %s is open in another process; stop that one first", path)
	}
	return fmt.Errorf("raftnode: cannot open %s: %w; if it is damaged, remove this node from the quorum, format it again and add it again", path, err)
}
