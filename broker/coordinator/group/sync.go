package group

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
)

// syncGroup returns the assignment of a member. The members wait until the leader has sent the assignments of all, and
// until these are stored. syncGroup returns these errors, in this order:
//
//   - INVALID_GROUP_ID if the group id is empty
//   - the errors of checkMember
//   - ILLEGAL_GENERATION if the member is in another generation
//   - INCONSISTENT_GROUP_PROTOCOL if the protocol differs from the group's. From version 5, the request must have it.
//   - REBALANCE_IN_PROGRESS if the group waits for its members to join
func (d *decision) syncGroup(c machine.Call, req *kmsg.SyncGroupRequest) {
	e := d.edit(req.Group)
	defer e.save()
	refuse := func(err *kerr.Error) { e.answer(c.ID, syncResponse(req.Version, err.Code)) }
	known, err := e.checkMember(req.Group, req.MemberID, req.InstanceID)
	switch {
	case req.Group == "":
		refuse(kerr.InvalidGroupID)
		return
	case err != nil:
		refuse(err)
		return
	case !e.g.isCurrent(req.Generation):
		refuse(kerr.IllegalGeneration)
		return
	case !sameName(req.ProtocolType, e.g.protocolType, req.Version), !sameName(req.Protocol, e.g.protocol, req.Version):
		refuse(kerr.InconsistentGroupProtocol)
		return
	case e.g.state == preparingRebalance:
		refuse(kerr.RebalanceInProgress)
		return
	}
	m := *known
	e.refuseSync(&m, kerr.RebalanceInProgress)
	m.sync, m.syncPending, m.deadline = &parked{c.ID, req.Version}, false, time.Time{}
	switch {
	case e.g.state == stable:
		e.answerSync(&m)
	case m.id == e.g.leader:
		e.put(m)
		e.assign(req.GroupAssignment)
		return
	}
	e.renew(&m)
	e.put(m)
}

// sameName reports whether got, the protocol or protocol type in a request, is equal to want. Requests before version 5
// do not have these fields, so sameName returns true for them.
func sameName(got *string, want string, version int16) bool {
	if got == nil {
		return version < 5
	}
	return *got == want
}

// assign stores the assignments that the leader has sent and answers the waiting members. A member that the leader has
// left out gets an empty assignment.
//
// If the record is too large, the group rebalances with fewer members: see isFull.
func (e *classicEdit) assign(list []kmsg.SyncGroupRequestGroupAssignment) {
	assignments := map[string][]byte{}
	for _, a := range list {
		assignments[a.MemberID] = a.MemberAssignment
	}
	members := slices.Collect(e.membersOf(e.g.id))
	for i := range members {
		m := *members[i]
		m.assignment = bytes.Clone(assignments[m.id]) // the request's memory may be reused
		members[i] = &m
	}
	next := e.g
	next.state, next.sinceMs = stable, e.now.UnixMilli()
	record := next.record(members)
	if size := len(record.Key) + len(record.Value); e.bytesMax > 0 && size > e.bytesMax && len(members) > 1 {
		e.g.oversized = oversized{len(members), size}
		e.tooLarge(size)
		e.rebalance("", fmt.Sprintf("the record of the group would have %d bytes, so some members must leave: increase max.message.bytes of __consumer_offsets", size))
		return
	}
	e.g = next
	for _, m := range members {
		if m.sync != nil {
			e.answerSync(m)
			e.renew(m)
		}
		e.put(*m)
	}
	e.write(record)
}

func syncResponse(version, code int16) *kmsg.SyncGroupResponse {
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.Version, resp.ErrorCode = version, code
	return resp
}

// answerSync sends the assignment to a member with a parked SyncGroup request.
func (e *classicEdit) answerSync(m *member) {
	resp := syncResponse(m.sync.version, 0)
	resp.ProtocolType, resp.Protocol = kmsg.StringPtr(e.g.protocolType), kmsg.StringPtr(e.g.protocol)
	resp.MemberAssignment = m.assignment
	e.answer(m.sync.call, resp)
	m.sync = nil
}

// refuseSync sends an error as the response to a member's parked SyncGroup request. Without such a request, it does
// nothing.
func (e *classicEdit) refuseSync(m *member, err *kerr.Error) {
	if m.sync != nil {
		e.answer(m.sync.call, syncResponse(m.sync.version, err.Code))
		m.sync = nil
	}
}

// refuseJoin sends an error as the response to a member's parked JoinGroup request. Without such a request, it does
// nothing.
func (e *classicEdit) refuseJoin(m *member, err *kerr.Error) {
	if m.join != nil {
		e.answer(m.join.call, refuseJoin(m.join.version, m.id, err))
		m.join = nil
	}
}
