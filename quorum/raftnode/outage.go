package raftnode

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// After each failed request with entries or a snapshot, the raft library doubles its pause, up to 10.24 s. Nothing ends
// this pause, so a follower that returns would get only heartbeats for that long. The transport therefore returns the
// error of such a request only when the follower responds to a heartbeat. An outage of any length is then one failure.

// outageCheckInterval is the time between two checks whether the library still replicates to a silent follower.
const outageCheckInterval = 100 * time.Millisecond

// errStalled is returned for the messages of a leader whose disk does not respond.
var errStalled = errors.New("raftnode: this controller steps down, because its disk does not respond")

// heartbeatAnswers has a signal for each follower whose response is awaited. The zero value is ready to use.
type heartbeatAnswers struct {
	mu   sync.Mutex
	next map[raft.ServerID]chan struct{}
}

// watch returns a channel that is closed when the follower responds to its next heartbeat.
func (h *heartbeatAnswers) watch(id raft.ServerID) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.next == nil {
		h.next = make(map[raft.ServerID]chan struct{})
	}
	if h.next[id] == nil {
		h.next[id] = make(chan struct{})
	}
	return h.next[id]
}

func (h *heartbeatAnswers) notify(id raft.ServerID) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if c := h.next[id]; c != nil {
		close(c)
		delete(h.next, id)
	}
}

// isHeartbeat reports whether the library has sent a request from its goroutine for heartbeats.
func isHeartbeat(args *raft.AppendEntriesRequest) bool {
	return args.PrevLogEntry == 0 && len(args.Entries) == 0 && args.LeaderCommitIndex == 0
}

// awaitFollower returns when a follower responds again, or when this node no longer replicates to it in the term.
func (t *transport) awaitFollower(id raft.ServerID, term uint64) {
	if t.replicatesTo == nil {
		return
	}
	answered := t.heartbeats.watch(id)
	ticker := time.NewTicker(outageCheckInterval)
	defer ticker.Stop()
	for t.replicatesTo(id, term) {
		select {
		case <-answered:
			return
		case <-t.closing:
			return
		case <-ticker.C:
		}
	}
}

// replicatesTo reports whether this node leads in the term, and the server is a member.
func (n *Node) replicatesTo(id raft.ServerID, term uint64) bool {
	r := n.raft.Load()
	if r == nil || r.State() != raft.Leader || r.CurrentTerm() != term {
		return false
	}
	for _, s := range r.GetConfiguration().Configuration().Servers {
		if s.ID == id {
			return true
		}
	}
	return false
}

// stall is the state of a node whose store does not respond.
type stall struct {
	// hangs is set while a call takes longer than Config.StepDownTimeout. silent is set too if another voter can lead.
	hangs, silent atomic.Bool
}

// onStall is called when a call of a store has not returned for Config.StepDownTimeout, and when all such calls have
// returned. The library's main loop may be blocked in the call, so it cannot step down itself. The node stops its
// heartbeats instead, so that the others elect a leader, and reports that it does not lead.
func (n *Node) onStall(hangs bool) {
	others := false
	for _, s := range n.running().GetConfiguration().Configuration().Servers {
		others = others || s.Suffrage == raft.Voter && s.ID != n.cfg.ID.Raft()
	}
	n.stall.hangs.Store(hangs)
	n.stall.silent.Store(hangs && others)
	n.leadership.suspend(hangs && others)
	n.goWaiter(func() { // the log file may be on the same disk
		if hangs {
			n.cfg.Logger.Warn("the disk does not respond; this controller does not lead until it does, unless it is the only voter", "dir", n.cfg.Dir, "processEndsAfter", n.cfg.StoreTimeout)
		} else {
			n.cfg.Logger.Info("the disk responds again", "dir", n.cfg.Dir)
		}
	})
}

// Stalled reports whether a read or write of the log or the votes has not returned for Config.StepDownTimeout.
func (n *Node) Stalled() bool { return n.stall.hangs.Load() }
