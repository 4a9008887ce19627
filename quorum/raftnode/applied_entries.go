package raftnode

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
)

// ErrAppliedEntries is the fatal fault when a leader's log contradicts entries that this server has
// applied. This cannot happen in a correct Raft quorum. Probably a majority of the voters lost their data and started a
// new log.
var ErrAppliedEntries = errors.New("raftnode: the log of the leader contradicts entries that this controller has applied")

// appliedLog is the log store that the raft library uses. It refuses to delete the end of the log if an applied entry
// would be deleted.
type appliedLog struct {
	raft.LogStore
	// applied returns an index up to which all entries are known to be committed. A leader must not replace these
	// entries.
	applied func() uint64
	// refuse returns the error for a leader that would replace the committed entry at an index. It also passes the
	// error to Config.Fatal.
	refuse func(index uint64) error
}

// IsMonotonic implements raft.MonotonicLogStore with the value of the inner store.
func (l appliedLog) IsMonotonic() bool { return isMonotonic(l.LogStore) }

// DeleteRange implements raft.LogStore. It allows compaction, which deletes applied entries at the start of the log but
// never the last entry.
func (l appliedLog) DeleteRange(from, to uint64) error {
	last, err := l.LastIndex()
	if err != nil {
		return err
	}
	if last > 0 && to >= last && from <= l.applied() {
		return l.refuse(from)
	}
	return l.LogStore.DeleteRange(from, to)
}

// applied returns an index up to which all entries of the log are certainly committed. This includes entries that an
// earlier process applied.
func (n *Node) applied() uint64 {
	index := uint64(0)
	if r := n.raft.Load(); r != nil {
		index = r.AppliedIndex()
	}
	if n.cfg.Committed != nil {
		index = max(index, n.cfg.Committed())
	}
	return index
}

// checkSnapshot returns an error if a snapshot contradicts the log: this node has applied the entry at the snapshot's
// last index, and the entry has another term. It also passes the error to Config.Fatal.
func (n *Node) checkSnapshot(index, term uint64) error {
	var entry raft.Log
	if index > n.applied() || n.stores.log.GetLog(index, &entry) != nil || entry.Term == term {
		return nil
	}
	return n.refuseReplacing(index)
}

// refuseReplacing returns the error for a leader that would replace the applied entry at an index. It also passes the
// error to Config.Fatal.
func (n *Node) refuseReplacing(index uint64) error {
	leader, _, _ := n.Leader()
	err := fmt.Errorf("%w: controller %s has another entry at index %d; nothing was deleted. Keep %s, it may have the only copy of acknowledged metadata; "+
		"compare `quorate metadata dump --node ID` of the controllers, and continue from the right log with `quorate quorum recover --offline`",
		ErrAppliedEntries, leader, index, n.cfg.Dir)
	n.stores.guard.dog.fail(err)
	return err
}
