package group

import (
	"bytes"
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
)

// newMemberTimeout is how long a new member waits for the end of a rebalance. After this time, its client has probably
// ended.
const newMemberTimeout = 5 * time.Minute

// joinGroup adds a member to a group, or lets a member take part in the next generation. The response follows when the
// rebalance has completed. joinGroup returns these errors, in this order:
//
//   - INVALID_GROUP_ID if the group id is empty
//   - INVALID_SESSION_TIMEOUT if the session timeout is outside the configured limits
//   - UNKNOWN_MEMBER_ID if the request has a member id, but the group does not exist
//   - GROUP_MAX_SIZE_REACHED if the group is full, or if its record would be too large with this member
//   - INCONSISTENT_GROUP_PROTOCOL if the member has no protocol, or none that all other members support
//   - MEMBER_ID_REQUIRED with a new member id, from version 4, if the request has no member id and no instance id
//   - the errors of checkMember
func (d *decision) joinGroup(c machine.Call, req *kmsg.JoinGroupRequest) {
	e := d.edit(req.Group)
	defer e.save()
	refuse := func(id string, err *kerr.Error) { e.answer(c.ID, refuseJoin(req.Version, id, err)) }
	session := time.Duration(req.SessionTimeoutMillis) * time.Millisecond
	reserved := req.InstanceID == nil && e.isReserved(req.Group, req.MemberID)
	known := e.get(req.MemberID)
	if req.MemberID == "" && req.InstanceID != nil {
		known = e.instance(req.Group, *req.InstanceID)
	}
	switch {
	case req.Group == "":
		refuse(req.MemberID, kerr.InvalidGroupID)
	case session < e.config.MinSessionTimeout || session > e.config.MaxSessionTimeout:
		refuse(req.MemberID, kerr.InvalidSessionTimeout)
	case req.MemberID != "" && e.stored == nil && !reserved:
		refuse(req.MemberID, kerr.UnknownMemberID)
	case e.isFull(known), !e.fits(req, known):
		refuse("", kerr.GroupMaxSizeReached)
		if e.isOversized() {
			e.tooLarge(e.g.oversized.bytes)
		}
		if known != nil {
			e.remove([]removal{{known, "the group is full"}})
		}
	case !e.supports(req):
		refuse(req.MemberID, kerr.InconsistentGroupProtocol)
	case req.MemberID == "" && known != nil:
		e.replaceStatic(c, req, known)
	case req.MemberID == "" && req.InstanceID == nil && req.Version >= 4:
		id := e.newMemberID(req.Group, c)
		e.reserve(id, e.now.Add(session))
		refuse(id, kerr.MemberIDRequired)
	case req.MemberID == "":
		e.addMember(c, req, e.newMemberID(req.Group, c))
	case reserved:
		e.reserved.Delete(&reservedID{group: req.Group, id: req.MemberID})
		e.addMember(c, req, req.MemberID)
	default:
		m, err := e.checkMember(req.Group, req.MemberID, req.InstanceID)
		if err != nil {
			refuse(req.MemberID, err)
			return
		}
		e.rejoin(c, req, *m)
	}
}

func refuseJoin(version int16, memberID string, err *kerr.Error) kmsg.Response {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.Version, resp.MemberID, resp.ErrorCode, resp.Generation = version, memberID, err.Code, -1
	return resp
}

// isFull reports whether the group has no place for m, which is nil for a new member. During a rebalance, the members
// that join first get the places.
func (e *classicEdit) isFull(m *member) bool {
	limit := e.config.MaxSize
	if o := e.g.oversized; e.isOversized() {
		limit = min(cmp.Or(limit, o.members), max(1, o.members*e.bytesMax/o.bytes))
	}
	switch {
	case limit == 0 || e.g.state == empty:
		return false
	case e.g.state == preparingRebalance:
		return e.g.joined >= limit && (m == nil || m.join == nil)
	default:
		return e.g.members >= limit && m == nil
	}
}

// isOversized reports whether the size of the group's record limits the number of members.
func (e *classicEdit) isOversized() bool { return e.bytesMax > 0 && e.g.oversized.bytes > e.bytesMax }

// tooLarge reports to the operator that the group refuses members because its record would have this size.
func (e *classicEdit) tooLarge(bytes int) {
	e.out.TooLarge = &machine.TooLarge{ID: e.g.id, Bytes: bytes}
}

// fits reports whether the record of the group can contain the metadata of all members, with that of the request. known is
// the member that sends the request, or nil. With the assignments, the record can still be too large: see assign.
func (e *classicEdit) fits(req *kmsg.JoinGroupRequest, known *member) bool {
	if e.bytesMax == 0 || len(req.Protocols) == 0 {
		return true
	}
	smallest := slices.MinFunc(req.Protocols, func(p, q kmsg.JoinGroupRequestProtocol) int { return len(p.Metadata) - len(q.Metadata) })
	size := len(smallest.Metadata)
	for m := range e.membersOf(e.g.id) {
		if m != known {
			size += len(m.metadata(smallest.Name))
		}
	}
	if size > e.bytesMax {
		e.tooLarge(size)
	}
	return size <= e.bytesMax
}

// supports reports whether the request has a protocol that all members support.
func (e *classicEdit) supports(req *kmsg.JoinGroupRequest) bool {
	isClassic := e.stored != nil || e.find(req.Group) == nil
	if !isClassic || req.ProtocolType == "" || len(req.Protocols) == 0 || e.g.members > 0 && req.ProtocolType != e.g.protocolType {
		return false
	}
	return slices.ContainsFunc(req.Protocols, func(p kmsg.JoinGroupRequestProtocol) bool {
		for m := range e.membersOf(e.g.id) {
			if m.protocolIndex(p.Name) < 0 {
				return false
			}
		}
		return true
	})
}

// addMember adds a new member and parks its request.
func (e *classicEdit) addMember(c machine.Call, req *kmsg.JoinGroupRequest, id string) {
	m := member{group: e.g.id, id: id, instanceID: req.InstanceID, deadline: e.now.Add(newMemberTimeout)}
	m.update(c, req)
	m.join = &parked{c.ID, req.Version}
	if e.g.members == 0 {
		e.g.protocolType, e.g.leader = req.ProtocolType, id
	}
	e.g.extended = true
	e.put(m)
	e.rebalance(id, reason("a new member joined", req.Reason))
}

// rejoin handles the request of a known member. If the member already belongs to the current generation and nothing has
// changed, its earlier response was lost, and it gets the same response. Otherwise its request is parked.
//
// The leader of a stable group joins again if the partitions of a topic have changed. This starts a rebalance.
func (e *classicEdit) rejoin(c machine.Call, req *kmsg.JoinGroupRequest, m member) {
	changed := !m.hasProtocols(req.Protocols)
	m.update(c, req)
	if !changed && (e.g.state == completingRebalance || e.g.state == stable && m.id != e.g.leader) {
		e.refuseSync(&m, kerr.RebalanceInProgress)
		m.syncPending = m.syncPending || e.g.state == completingRebalance
		e.renew(&m)
		e.put(m)
		e.answer(c.ID, e.joinResponse(&m, req.Version))
		return
	}
	e.refuseJoin(&m, kerr.RebalanceInProgress)
	m.join, m.deadline = &parked{c.ID, req.Version}, time.Time{}
	e.put(m)
	if changed {
		e.rebalance(m.id, reason("a member joined again with other protocols or topics", req.Reason))
	} else {
		e.rebalance(m.id, reason("the leader joined again", req.Reason))
	}
}

// replaceStatic handles the first request of a static member that was restarted. The new process has no member id yet. It
// gets a new one, and the place of the old process.
//
// This starts no rebalance if the group is stable and would choose the same protocol, and the member subscribes to the same
// topics (KAFKA-12759). The group is then stored with the new member id, so that the old one does not come back with
// another coordinator.
func (e *classicEdit) replaceStatic(c machine.Call, req *kmsg.JoinGroupRequest, old *member) {
	id := e.newMemberID(req.Group, c)
	m := *old
	e.refuseJoin(&m, kerr.FencedInstanceID)
	e.refuseSync(&m, kerr.FencedInstanceID)
	e.drop(old)
	m.id = id
	m.update(c, req)
	wasLeader := e.g.leader == old.id
	if wasLeader {
		e.g.leader = id
	}
	e.renew(&m)
	e.put(m)
	members := slices.Collect(e.membersOf(e.g.id))
	if e.g.state != stable || selectProtocol(members) != e.g.protocol || !slices.Equal(e.g.topicsOf(old), e.g.topicsOf(&m)) {
		m.join, m.deadline = &parked{c.ID, req.Version}, time.Time{}
		e.put(m)
		e.rebalance(id, reason("a static member was restarted", req.Reason))
		return
	}
	e.write(e.g.record(members))
	resp := e.joinResponse(&m, req.Version)
	if resp.SkipAssignment = wasLeader && req.Version >= 9; wasLeader && req.Version < 9 {
		// The client must not assign partitions, because the group is stable. Before version 9, it only recognizes this
		// if it is not the leader.
		resp.LeaderID, resp.Members = old.id, nil
	}
	e.answer(c.ID, resp)
}

// update stores what the member has sent. The member must be a copy.
func (m *member) update(c machine.Call, req *kmsg.JoinGroupRequest) {
	m.clientID, m.clientHost = c.Client.ID, "/"+c.Client.Host
	m.sessionTimeout = time.Duration(req.SessionTimeoutMillis) * time.Millisecond
	m.rebalanceTimeout = m.sessionTimeout
	if req.Version >= 1 {
		m.rebalanceTimeout = time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond
	}
	if m.hasProtocols(req.Protocols) {
		return
	}
	m.protocols = make([]protocol, len(req.Protocols))
	for i, p := range req.Protocols {
		m.protocols[i] = protocol{p.Name, bytes.Clone(p.Metadata)} // the request's memory may be reused
	}
}

func (m *member) hasProtocols(list []kmsg.JoinGroupRequestProtocol) bool {
	return slices.EqualFunc(m.protocols, list, func(p protocol, q kmsg.JoinGroupRequestProtocol) bool {
		return p.name == q.Name && bytes.Equal(p.metadata, q.Metadata)
	})
}

// reasonMax limits the explanation of a client, in bytes.
const reasonMax = 255

// reason appends the client's own explanation to the reason for a rebalance.
func reason(text string, client *string) string {
	if client == nil || *client == "" {
		return text
	}
	return text + ": " + (*client)[:min(len(*client), reasonMax)]
}
