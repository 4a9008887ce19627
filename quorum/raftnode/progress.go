package raftnode

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
)

// fitting returns how many of the entries fit into one AppendEntries request. It returns at least 1 if there are
// entries.
func fitting(entries []*raft.Log) int {
	size := 0
	for i, e := range entries {
		if size += len(e.Data); size > appendBytesMax && i > 0 {
			return i
		}
	}
	return len(entries)
}

// Progress is the state of a follower. This node, as leader, derives it from the follower's responses to AppendEntries
// requests.
type Progress struct {
	// Match is the highest index up to which the follower's log is known to match this node's log, or 0 if this is
	// unknown.
	Match uint64
	// Contact is the time since the follower's last response.
	Contact time.Duration
}

// followers records the progress of this node's followers. The raft library has this information but does not return
// it.
type followers struct {
	clock env.Clock
	// answered notifies its watchers when a follower's response was recorded.
	answered Signal

	mu   sync.Mutex
	term uint64
	seen map[raft.ServerID]followerSeen
}

type followerSeen struct {
	match   uint64
	contact time.Time
	// append is an AppendEntries request without entries. announceCommit copies it to send a newer commit index to the
	// follower. PrevLogEntry and PrevLogTerm are the index and the term of the last entry that the follower has
	// accepted. LeaderCommitIndex is the commit index that the follower already has.
	append raft.AppendEntriesRequest
	// target is the follower's address.
	target raft.ServerAddress
	// announcing reports whether an announcement to the follower is in flight. See announceCommit.
	announcing bool
}

// note records a follower's response to an AppendEntries request. A response to a heartbeat, which has no log index,
// only shows that the follower is alive. Responses of an older term are ignored, because they belong to an earlier
// leadership.
func (f *followers) note(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, success bool) {
	now := f.clock.Now()
	defer f.answered.Notify()
	f.mu.Lock()
	defer f.mu.Unlock()
	if args.Term < f.term {
		return
	}
	if args.Term > f.term || f.seen == nil {
		f.term, f.seen = args.Term, make(map[raft.ServerID]followerSeen)
	}
	seen := f.seen[id]
	seen.contact = now
	if success && args.PrevLogEntry > 0 {
		seen.target, seen.append = target, *args
		if n := len(args.Entries); n > 0 {
			seen.append.Entries, seen.append.PrevLogEntry, seen.append.PrevLogTerm = nil, args.Entries[n-1].Index, args.Entries[n-1].Term
		}
		seen.match = max(seen.match, seen.append.PrevLogEntry)
	}
	f.seen[id] = seen
}

// read returns the progress of a follower. It returns false if the follower has not responded in this term.
func (f *followers) read(id raft.ServerID, term uint64) (Progress, bool) {
	now := f.clock.Now()
	f.mu.Lock()
	defer f.mu.Unlock()
	seen, ok := f.seen[id]
	if !ok || f.term != term {
		return Progress{}, false
	}
	return Progress{Match: seen.match, Contact: now.Sub(seen.contact)}, true
}

// AppendEntries implements raft.Transport. It sends at most appendBytesMax of the entries. It removes the other entries
// from args, because the raft library considers all entries in args as received by the follower.
//
// AppendEntries also records the follower's progress. After each response to entries, it calls announceCommit through
// the field t.acknowledged. If these entries are already committed, the follower receives the commit index at once.
func (t *transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	args.Entries = args.Entries[:fitting(args.Entries)]
	err := errStalled
	if t.silent == nil || !t.silent.Load() {
		err = t.NetworkTransport.AppendEntries(id, target, args, resp)
	}
	if heartbeat := isHeartbeat(args); heartbeat && err == nil {
		t.heartbeats.notify(id)
	} else if !heartbeat && err != nil {
		t.awaitFollower(id, args.Term)
	}
	if err == nil && resp.Term <= args.Term {
		t.followers.note(id, target, args, resp.Success)
		if len(args.Entries) > 0 && t.acknowledged != nil {
			t.acknowledged()
		}
	}
	return err
}

// Progress returns the progress of a follower. It returns false if this node does not lead, or if the follower has not
// responded in the current term.
func (n *Node) Progress(id ServerID) (Progress, bool) {
	return n.transport.followers.read(id.Raft(), n.running().CurrentTerm())
}

// FollowerAnswered returns a signal that notifies its watchers after each response of a follower. Read the new state
// with [Node.Progress].
func (n *Node) FollowerAnswered() *Signal { return &n.transport.followers.answered }
