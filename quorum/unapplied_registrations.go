package quorum

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/eventloop"
	"github.com/quorate/quorate/quorum/raftnode"
)

const (
	// membersAskedMax limits how long isMember waits for the answers of other controllers. membersKept is the time for
	// which it uses these answers again.
	membersAskedMax = time.Second
	membersKept     = time.Second
	// registrationProbeMax limits the two connections with which checkRegistration checks a member.
	registrationProbeMax = registrationWait - time.Second
)

// logTail is information from the log entries that were not applied when the node started. They are applied only when
// there is a leader. But the voters need the registrations in these entries before they can elect a leader.
type logTail struct {
	once sync.Once
	// registered holds the newest registration of each controller.
	registered map[raftnode.ServerID]tailRegistration
	// committed is an index up to which the entries in the log are certainly committed. Each entry contains the index
	// of an earlier entry: the one with which the proposing controller became active. The controller had applied that
	// earlier entry, so it was committed.
	committed uint64
}

type tailRegistration struct {
	incarnation raftnode.Incarnation
	index       uint64
}

// read reads the log entries after the index applied. It returns at the first entry that cannot be read. The node
// cannot apply this entry either, so it never applies the entries after it.
func (t *logTail) read(log *raftnode.Node, applied uint64) {
	t.registered = make(map[raftnode.ServerID]tailRegistration)
	var decoder record.Decoder
	for i := applied + 1; i <= log.LastIndex(); i++ {
		var entry raft.Log
		if err := log.GetLog(i, &entry); err != nil {
			return
		}
		if entry.Type != raft.LogCommand {
			continue
		}
		command, err := record.DecodeCommand(entry.Data)
		if err != nil {
			return
		}
		if command.Entry == nil {
			continue
		}
		t.committed = max(t.committed, command.Entry.ClaimIndex)
		for _, raw := range command.Entry.Records() {
			r, err := decoder.Decode(raw)
			if err != nil {
				return
			}
			c := r.GetRegisterController()
			if c == nil || len(c.GetIncarnationId()) != len(raftnode.Incarnation{}) || len(c.GetDirectoryId()) != len(image.UUID{}) {
				continue
			}
			id := raftnode.ServerID{NodeID: c.GetControllerId(), DirectoryID: image.UUID(c.GetDirectoryId()).String()}
			t.registered[id] = tailRegistration{raftnode.Incarnation(c.GetIncarnationId()), i}
		}
	}
}

// readTail returns the information from the log entries that were not applied when the node started. The first call
// reads the log.
func (n *Node) readTail() *logTail {
	n.tail.once.Do(func() { n.tail.read(n.raft, n.fsm.AppliedIndex()) })
	return &n.tail
}

// registered returns the incarnation (the id of one start) in a controller's newest registration in this node's log,
// applied or not. It returns zero if there is none.
func (n *Node) registered(id raftnode.ServerID) raftnode.Incarnation {
	if r, ok := n.readTail().registered[id]; ok && r.index > n.fsm.AppliedIndex() {
		return r.incarnation
	}
	known, ok := n.fsm.Image().Controller(image.BrokerID(id.NodeID))
	if !ok || known.DirectoryID.String() != id.DirectoryID {
		return raftnode.Incarnation{}
	}
	return raftnode.Incarnation(known.IncarnationID)
}

// committed returns an index up to which the entries in the log are certainly committed.
func (n *Node) committed() uint64 { return max(n.fsm.AppliedIndex(), n.readTail().committed) }

// memberList contains the members of the quorum according to the other controllers.
type memberList struct {
	lock chan struct{} // contains an element while one goroutine uses the list
	at   time.Time
	ids  []raftnode.ServerID
}

// isMember asks other controllers whether a server is a member of the quorum. It asks all controllers that this node
// knows from its configuration file and from the metadata. It caches their answers for the duration membersKept.
func (n *Node) isMember(id raftnode.ServerID) bool {
	m := &n.members
	m.lock <- struct{}{}
	defer func() { <-m.lock }()
	if age := n.cfg.Env.Now().Sub(m.at); age < 0 || age >= membersKept {
		ctx, cancel := context.WithTimeout(context.Background(), membersAskedMax)
		defer cancel()
		m.ids = nil
		for _, a := range n.client.Statuses(ctx) {
			for _, s := range a.Status.GetMembers() {
				if directory, err := image.UUIDFrom(s.GetDirectoryId()); err == nil {
					m.ids = append(m.ids, raftnode.ServerID{NodeID: s.GetNodeId(), DirectoryID: directory.String()})
				}
			}
		}
		m.at = n.cfg.Env.Now()
	}
	return slices.Contains(m.ids, id)
}

// checkRegistration checks that a registration was really sent by the member that it names. It connects to the RAFT
// address of this member and checks that the member's directory contains the incarnation (the id of one start) in the
// registration. If a false registration were accepted, the member's directory would not contain the registered
// incarnation. The directory would then be treated as outdated, and the member would leave the quorum.
func (n *Node) checkRegistration(ctx context.Context, r *controllerpb.RegisterControllerRequest) error {
	if n.loop.Active() == nil {
		return eventloop.ErrNotActive
	}
	directory, err1 := image.UUIDFrom(r.GetDirectoryId())
	incarnation, err2 := image.UUIDFrom(r.GetIncarnationId())
	conf, err := n.raft.GetConfiguration()
	i := slices.IndexFunc(conf.Servers, func(s raftnode.Server) bool { return s.ID.NodeID == r.GetControllerId() })
	if err != nil || i < 0 || err1 != nil || err2 != nil || n.fsm.Image().IsRemovedController(image.BrokerID(r.GetControllerId()), directory) {
		return err // no check for a controller that is not a member; controller.RegisterController refuses malformed ids and removed directories
	}
	member := conf.Servers[i]
	switch {
	case member.ID.DirectoryID != directory.String():
		return controllerpb.Refuse(controllerpb.ErrorCode_ERROR_CODE_DUPLICATE_VOTER,
			"controller %d is a member of the quorum with directory %s: remove that one with `quorate quorum remove %d`, then directory %v registers",
			r.GetControllerId(), member.ID.DirectoryID, r.GetControllerId(), directory)
	case member.ID == n.raft.ID() && incarnation == n.cfg.IncarnationID:
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, registrationProbeMax)
	defer cancel()
	err = n.raft.ProbeIncarnation(ctx, member, raftnode.Incarnation(incarnation))
	var refused *raftnode.HandshakeRefusedError
	switch {
	case err == nil:
		return nil
	case errors.As(err, &refused):
		return controllerpb.Refuse(controllerpb.ErrorCode_ERROR_CODE_INVALID_REGISTRATION, "controller %s at %s does not confirm its registration: %s",
			member.ID, member.Address, controllerpb.Sentence(refused.Action))
	}
	return controllerpb.Refuse(controllerpb.ErrorCode_ERROR_CODE_REQUEST_TIMED_OUT,
		"controller %s did not confirm its registration at its RAFT address %s: %v; if it has moved, name the new address with `quorate quorum add %d@host:port:%v`",
		member.ID, member.Address, err, r.GetControllerId(), directory)
}
