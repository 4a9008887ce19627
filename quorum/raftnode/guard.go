package raftnode

import (
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
)

// StoreCall is the name of an operation on a store, for example of writing log entries.
type StoreCall string

// The operations on the stores: log entries, the term and vote ("stable"), and snapshots.
const (
	CallStoreLogs      StoreCall = "log.StoreLogs"
	CallDeleteRange    StoreCall = "log.DeleteRange" // each part of a prefix is one call
	CallGetLog         StoreCall = "log.GetLog"      // for entries that are not in the cache
	CallLogIndexes     StoreCall = "log.Indexes"
	CallStableSet      StoreCall = "stable.Set"
	CallStableVote     StoreCall = "stable.SetVote"
	CallStableGet      StoreCall = "stable.Get"
	CallSnapshotCreate StoreCall = "snapshot.Create"
	CallSnapshotWrite  StoreCall = "snapshot.Write"
	CallSnapshotClose  StoreCall = "snapshot.Close"
	CallSnapshotOpen   StoreCall = "snapshot.Open"
	callSyncDir        StoreCall = "dir.Sync"
)

// The names of the points at which the node calls Env.At, before and after writes. Tests simulate a crash there.
const (
	PointLogWrite      = "raftnode/log write begins"
	PointLogWritten    = "raftnode/log write ended"
	PointLogDelete     = "raftnode/log delete begins"
	PointTermWrite     = "raftnode/stable write begins"
	PointVoteWrite     = "raftnode/vote write begins"
	PointVoteWritten   = "raftnode/vote write ended"
	PointSnapshotBegin = "raftnode/snapshot begins"
	PointSnapshotClose = "raftnode/snapshot close begins"
	PointSnapshotDone  = "raftnode/snapshot close ended"
	pointReplace       = "raftnode/replacement of a file begins"
)

// guard executes the operations on the stores. It limits their time with the watchdog, measures their duration, and
// contains hook points and faults for tests.
type guard struct {
	env     *env.Env
	dog     *watchdog
	fault   func(StoreCall) error
	observe func(StoreCall, time.Duration, error)
	// begin records that this node has stored Raft entries or a snapshot, so that a later start detects if they are
	// missing. The stores call begin after each write of entries or of a snapshot, before any peer receives a response
	// about the write. After the first successful call, begin does nothing. It may be nil.
	begin func() error
	// logged is the number of bytes written to the log since the start.
	logged atomic.Uint64
	// suspected has an element if a read has found damage.
	suspected chan struct{}
}

// suspect requests a scrub. It does not block.
func (g *guard) suspect() {
	select {
	case g.suspected <- struct{}{}:
	default:
	}
}

// read executes an operation with a time limit. It returns the operation's error to the caller.
func (g *guard) read(call StoreCall, f func() error) error {
	op := g.dog.begin(call)
	defer g.dog.end(op)
	return g.untimed(call, f)
}

// untimed executes an operation without a time limit. It is used for snapshots, which can have any size.
func (g *guard) untimed(call StoreCall, f func() error) error {
	start := g.env.Now()
	var err error
	if g.fault != nil {
		err = g.fault(call)
	}
	if err == nil {
		err = f()
	}
	if g.observe != nil {
		g.observe(call, g.env.Now().Sub(start), err)
	}
	return err
}

// write executes an operation with a time limit. If the operation fails, write calls Config.Fatal.
func (g *guard) write(call StoreCall, f func() error) error {
	err := g.read(call, f)
	if err != nil {
		g.dog.fail(fmt.Errorf("%w: %s: %w; free or replace the disk and start the node again", ErrStoreFailed, call, err))
	}
	return err
}

// guardedLog is a raft.LogStore whose operations are executed by a guard. It does not wrap the errors of reads, because
// the raft library compares them with ==.
type guardedLog struct {
	guard   *guard
	metrics *Metrics

	// writing is held during each write. It is locked before replacing, which readers hold to use inner.
	writing   sync.Mutex
	replacing sync.RWMutex
	inner     raft.LogStore // a LogFile, except in tests
	// last is the index of the last stored entry. Unlike the file, it is reliable after damage.
	last atomic.Uint64
	// damaged is set while the file is known to be damaged.
	damaged atomic.Bool
}

// IsMonotonic implements raft.MonotonicLogStore with the value of the inner store.
func (l *guardedLog) IsMonotonic() bool {
	l.replacing.RLock()
	defer l.replacing.RUnlock()
	return isMonotonic(l.inner)
}

// read executes a read of the file. Damaged pages make the bolt library panic, and read returns that as an error.
func (l *guardedLog) read(call StoreCall, f func() error) error {
	err := l.guard.read(call, func() error {
		l.replacing.RLock()
		defer l.replacing.RUnlock()
		defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
		return unpanicked(f)
	})
	if isDamaged(err) {
		l.guard.suspect()
	}
	return err
}

func (l *guardedLog) FirstIndex() (index uint64, err error) {
	err = l.read(CallLogIndexes, func() error { index, err = l.inner.FirstIndex(); return err })
	return index, err
}

func (l *guardedLog) LastIndex() (index uint64, err error) {
	err = l.read(CallLogIndexes, func() error { index, err = l.inner.LastIndex(); return err })
	return index, err
}

func (l *guardedLog) GetLog(index uint64, log *raft.Log) error {
	return l.read(CallGetLog, func() error { return l.inner.GetLog(index, log) })
}

func (l *guardedLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

func (l *guardedLog) StoreLogs(logs []*raft.Log) error {
	l.guard.env.At(PointLogWrite)
	err := l.guard.write(CallStoreLogs, func() error {
		l.writing.Lock()
		defer l.writing.Unlock()
		if err := l.inner.StoreLogs(logs); err != nil || len(logs) == 0 {
			return err
		}
		l.last.Store(max(l.last.Load(), logs[len(logs)-1].Index))
		if l.guard.begin == nil {
			return nil
		}
		return l.guard.begin()
	})
	if err != nil {
		return err
	}
	l.guard.env.At(PointLogWritten)
	bytes := 0
	for _, log := range logs {
		bytes += len(log.Data)
	}
	l.metrics.LogEntries.Add(uint64(len(logs)))
	l.metrics.LogBytes.Add(uint64(bytes))
	l.guard.logged.Add(uint64(bytes))
	return nil
}

// DeleteRange implements raft.LogStore. It does not compact a damaged file, which is about to be replaced.
func (l *guardedLog) DeleteRange(from, to uint64) error {
	l.guard.env.At(PointLogDelete)
	return l.guard.write(CallDeleteRange, func() error {
		l.writing.Lock()
		defer l.writing.Unlock()
		last := l.last.Load()
		if to < last && l.damaged.Load() {
			return nil
		}
		if to >= last {
			l.last.Store(min(last, max(from, 1)-1))
		}
		return l.inner.DeleteRange(from, to)
	})
}

func isMonotonic(store raft.LogStore) bool {
	m, ok := store.(raft.MonotonicLogStore)
	return ok && m.IsMonotonic()
}
