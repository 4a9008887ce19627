package raftnode

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
)

// NoLineage is the value for the lineage of an empty log. A server with an empty log may join a quorum of any lineage.
//
// A lineage is the history of the log since an offline recovery. Lineages are numbered: 0 is the history before the
// first recovery, and the highest number is the valid one.
const NoLineage int32 = -1

// supersededFile is the name of the file that records that a server has left the quorum (see [Superseded]). It is in
// the directory of the stores. An offline recovery of the server replaces the directory, and so removes the file.
const supersededFile = "superseded.json"

// Superseded is the reason why a server has left the quorum and must not take part in Raft any more:
//
//   - An offline recovery has started a newer lineage of the log without this server.
//   - The server was removed from the quorum.
//   - The server belongs to a second quorum with the same cluster id.
//   - The server's directory is empty or an older copy of itself.
//
// If such a server accepted new entries, they would be lost.
type Superseded struct {
	// Lineage is the newest lineage that the server has learned of, and Own the lineage of its log. A lineage is the
	// history of the log since an offline recovery. The two are equal for a server that was removed.
	Lineage int32 `json:"lineage"`
	Own     int32 `json:"ownLineage"`
	// Removed reports whether the server was removed from the quorum.
	Removed bool `json:"removed"`
	// Foreign reports whether the server belongs to a second quorum with the id of an existing cluster. Removed is set
	// too, so that earlier releases do not start Raft in this directory either.
	Foreign bool `json:"foreign,omitempty"`
	// Stale reports whether the server's directory is empty or an older copy of itself, so that it lacks acknowledged
	// entries. This is not stored on disk. At its next start the server asks the other voters again.
	Stale bool `json:"-"`
	// By is the source of this information, as text for messages: another controller, or "the metadata log".
	By string `json:"saidBy"`
	// Server is the id of the superseded server. It is checked when the file is read, so that a copy of the file does
	// not affect another server.
	Server string `json:"server,omitempty"`
	// Keep is true if the server must store this value in the file superseded.json, and must report Lineage to other
	// controllers as the newest lineage.
	Keep bool `json:"-"`
}

// Reason returns a message for operators with the reason and the next step. me is the id of the superseded server.
func (s Superseded) Reason(me ServerID) string {
	if s.Stale {
		return fmt.Sprintf("this controller takes no part in Raft: the log of %s has a start of this controller that its data directory does not have; %s", s.By, staleAction(me.String()))
	}
	if s.Foreign {
		return fmt.Sprintf("this controller was formatted as a new quorum, but the cluster already has a quorum with another history (%s): stop it, format another directory with "+
			"`quorate format --no-initial-controllers`, start it and add it with `quorate quorum add %d`; a new cluster needs a new cluster id", s.By, me.NodeID)
	}
	if s.Removed {
		return fmt.Sprintf("according to %s, this controller was removed from the quorum; it cannot return with directory %s: stop it, or format another directory with "+
			"`quorate format --no-initial-controllers`, start it and add it with `quorate quorum add %d`", s.By, me.DirectoryID, me.NodeID)
	}
	return fmt.Sprintf("this controller is superseded: its log is of lineage %d, but according to %s an offline recovery of the quorum has begun lineage %d; entries that it acknowledged now "+
		"would be lost. Stop it, format another directory with `quorate format --no-initial-controllers`, start it and add it with `quorate quorum add %d`",
		s.Own, s.By, s.Lineage, me.NodeID)
}

// Superseded returns why this server has left the quorum, or nil if it has not.
func (n *Node) Superseded() *Superseded { return n.superseded.Load() }

// OutOfQuorum returns a channel that is closed when this server leaves the quorum (see [Superseded]).
func (n *Node) OutOfQuorum() <-chan struct{} { return n.outOfQuorum }

// Supersede makes this server leave Raft: it no longer votes, starts elections or exchanges Raft messages. This cannot
// be undone while the process runs. A later call only replaces the recorded reason, and only if s has a newer lineage.
// Supersede may be called from any goroutine while the node is open.
func (n *Node) Supersede(s Superseded) {
	n.supersededMu.Lock()
	defer n.supersededMu.Unlock()
	old := n.superseded.Load()
	if old != nil && old.Lineage >= s.Lineage {
		return
	}
	n.superseded.Store(&s)
	if old == nil {
		close(n.outOfQuorum)
		n.stopRaft()
		n.endFutures()
		n.leadership.take(false)
		n.layer.sever()
	}
	n.cfg.Logger.Error("this controller has left Raft", "reason", s.Reason(n.cfg.ID))
	if s.Keep {
		if err := n.keepSuperseded(s); err != nil {
			n.cfg.Logger.Error("cannot record on disk that this controller is superseded; its next start has to learn it from another controller", "error", err)
		}
	}
}

// stopRaft starts the shutdown of the raft library and does not wait for its end. The listener stays open, so that a
// superseded server can still report in the handshake that it has left the quorum.
func (n *Node) stopRaft() raft.Future {
	n.shutdownOnce.Do(func() { n.shutdown = n.running().Shutdown() })
	return n.shutdown
}

func (n *Node) keepSuperseded(s Superseded) error {
	s.Server = n.cfg.ID.String()
	data, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return env.WriteFileAtomic(n.cfg.Env.FS, filepath.Join(n.cfg.Dir, supersededFile), append(data, '\n'), storeFileMode)
}

// readSuperseded reads the file superseded.json in a directory of stores. It returns nil if the file does not exist.
func readSuperseded(files env.FS, dir string) (*Superseded, error) {
	path := filepath.Join(dir, supersededFile)
	data, err := env.ReadFile(files, path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	s := new(Superseded)
	if err == nil {
		err = json.Unmarshal(data, s)
	}
	if err == nil && (s.By == "" || s.Lineage < s.Own || s.Lineage == s.Own && !s.Removed) {
		err = errors.New("it has neither a newer lineage nor a removal")
	}
	if err != nil {
		return nil, fmt.Errorf("raftnode: %s is damaged: %w; move it away; this controller then asks the others again whether it is superseded", path, err)
	}
	s.Keep = true
	return s, nil
}

// reportedLineage returns the lineage (the history of the log since an offline recovery) that a server reports to its
// peers in the handshake. The parameter own is the lineage of the server's log. If s has a newer lineage and s.Keep is
// set, the result is the lineage in s. Otherwise the result is own. s may be nil.
func (s *Superseded) reportedLineage(own int32) int32 {
	if s == nil || !s.Keep {
		return own
	}
	return max(own, s.Lineage)
}

// NewestLineage returns the newest lineage (the history of the log since an offline recovery) that this server has
// learned of. The parameter own is the lineage of the server's log. The result is newer than own if another controller
// has reported a newer lineage.
func (n *Node) NewestLineage(own int32) int32 { return n.Superseded().reportedLineage(own) }

// recallSuperseded reads the file superseded.json, which an earlier process of this server may have written. The server
// leaves Raft if the file shows that the server was removed from the quorum, or that an offline recovery has started a
// newer lineage of the log without this server.
func (n *Node) recallSuperseded() error {
	s, err := readSuperseded(n.cfg.Env.FS, n.cfg.Dir)
	if err == nil && s != nil && s.Server != "" && s.Server != n.cfg.ID.String() {
		return fmt.Errorf("raftnode: %s was written by server %s, but this is %s: move it away; this controller then asks the others again whether it is superseded",
			filepath.Join(n.cfg.Dir, supersededFile), s.Server, n.cfg.ID)
	}
	if err == nil && s != nil && (s.Removed || s.Lineage > n.lineage()) {
		n.Supersede(*s)
	}
	return err
}

// lineage returns the lineage of this node's log, or [NoLineage] if the node has no Raft configuration yet. The result
// is also correct while a new member installs its first snapshot: the raft library sets the configuration only after
// the FSM has restored the snapshot.
func (n *Node) lineage() int32 {
	switch r := n.raft.Load(); {
	case r == nil || len(r.GetConfiguration().Configuration().Servers) == 0:
		return NoLineage
	case n.cfg.Lineage == nil:
		return 0
	}
	return n.cfg.Lineage()
}
