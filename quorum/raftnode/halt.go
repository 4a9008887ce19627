package raftnode

import (
	"fmt"
	"runtime"

	"github.com/hashicorp/raft"
)

// The raft library panics on its own goroutine if it cannot write its term, or read a committed entry. That would end a
// program that embeds a controller. The wrappers in this file report the fault and end only that goroutine, so the library
// neither continues nor answers the message that it was handling.

// The functions of the library that are on the stack in these cases.
const (
	mainLoop     = raftModule + ".(*Raft).run"
	applyEntries = raftModule + ".(*Raft).processLogs"
)

// Halt ends the node's part in the quorum at once: it closes the listener and the connections, and fails all waits for
// Raft. It does not wait for the disk, and Config.Fatal may call it. The caller must still call Close.
func (n *Node) Halt() {
	if n.raft.Load() != nil {
		n.stopRaft()
		n.endFutures()
		n.leadership.take(false)
	}
	if n.listens.Load() {
		n.layer.stop()
		_ = n.layer.closeListener() // Close returns the error
		n.layer.sever()
	}
}

// haltingStable is the stable store that the raft library uses. The guard has reported each error of a write.
type haltingStable struct{ raft.StableStore }

// SetUint64 implements raft.StableStore.
func (s haltingStable) SetUint64(key []byte, value uint64) error {
	err := s.StableStore.SetUint64(key, value)
	if err != nil && calledBy(mainLoop) {
		runtime.Goexit()
	}
	return err
}

// haltingLog is the log store that the raft library uses.
type haltingLog struct {
	raft.LogStore
	fail func(error)
}

// IsMonotonic implements raft.MonotonicLogStore with the value of the inner store.
func (l haltingLog) IsMonotonic() bool { return isMonotonic(l.LogStore) }

// GetLog implements raft.LogStore.
func (l haltingLog) GetLog(index uint64, entry *raft.Log) error {
	err := l.LogStore.GetLog(index, entry)
	if err != nil && calledBy(applyEntries) {
		l.fail(fmt.Errorf("raftnode: cannot read the committed entry %d: %w; check the disk and start the node again", index, err))
		runtime.Goexit()
	}
	return err
}

// calledBy reports whether a function is among the nearest callers. The library's calls of a store are at most 10 deep.
func calledBy(function string) bool {
	var callers [32]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for more := true; more; {
		var frame runtime.Frame
		if frame, more = frames.Next(); frame.Function == function {
			return true
		}
	}
	return false
}
