package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
)

// useClassicGroup changes the protocol of a consumer group without members, before a classic member joins it.
func (d *decision) useClassicGroup(id string) {
	g := d.consumerGroup(id)
	if g == nil {
		return
	}
	d.write(g.tombstones(d.State)...)
	// The records are applied after this decision. The member joins now.
	d.groups.ReplaceOrInsert(&classicGroup{id: id, sinceMs: g.computedMs})
}

// useConsumerGroup creates the group if it does not exist. If a classic group with this id exists, a joining member
// changes its protocol. Its members keep their partitions, and continue with the classic protocol in the new group.
func (d *draft) useConsumerGroup(req *kmsg.ConsumerGroupHeartbeatRequest) *refusal {
	g := d.find(req.Group)
	if _, ok := g.(*consumerGroup); ok {
		return nil
	}
	old, _ := g.(*classicGroup)
	switch {
	case req.MemberEpoch != joins && old == nil:
		return refuse(kerr.GroupIDNotFound, "group %q does not exist", req.Group)
	case req.MemberEpoch != joins:
		return refuse(kerr.GroupIDNotFound, "group %q uses the classic protocol", req.Group)
	case old == nil:
		old = &classicGroup{id: req.Group}
	case old.members > 0 && old.protocolType != consumerProtocol:
		return refuse(kerr.GroupIDNotFound, "group %q has members with the protocol type %q", req.Group, old.protocolType)
	}
	var members []consumerMember
	for m := range d.membersOf(req.Group) {
		c, ok := d.upgradeMember(m, old)
		if !ok {
			return refuse(kerr.GroupIDNotFound, "group %q has a member with a custom assignor", req.Group)
		}
		members = append(members, c)
	}
	e := d.edit(req.Group)
	for m := range d.membersOf(req.Group) {
		parked := *m
		if m.join != nil && m.join.version >= 4 {
			e.refuseJoin(&parked, kerr.MemberIDRequired) // all clients join again at once, with the member id in the response
		}
		e.refuseJoin(&parked, kerr.RebalanceInProgress)
		e.refuseSync(&parked, kerr.RebalanceInProgress)
	}
	if old.stored || old.members > 0 {
		d.apply(machine.Record{Key: classicGroupKey(old.id)})
	}
	epoch := max(1, old.generation)
	d.apply(consumerKey{typeConsumerGroup, old.id, ""}.record(&groupValue{epoch: epoch}))
	for _, m := range members {
		d.applyMember(&m)
		d.keepSession(&m)
	}
	return nil
}

// applyMember writes all records of a member.
func (d *draft) applyMember(m *consumerMember) {
	d.apply(
		consumerKey{typeConsumerMember, m.group, m.id}.record(&m.memberValue),
		consumerKey{typeTargetAssignment, m.group, m.id}.record(&targetValue{m.target}),
		consumerKey{typeCurrentAssignment, m.group, m.id}.record(&currentValue{m.current}),
	)
}

// upgradeMember returns the state of a classic member in a group with the consumer protocol. This is not possible if its
// assignment contains the data of a custom assignor, which would be lost. With the sticky assignors, this data contains
// only earlier assignments: librdkafka adds them.
func (s *State) upgradeMember(m *member, g *classicGroup) (consumerMember, bool) {
	isSticky := g.protocol == "sticky" || g.protocol == "cooperative-sticky"
	sub, assignment := kmsg.NewConsumerMemberMetadata(), kmsg.ConsumerMemberAssignment{}
	if sub.ReadFrom(m.protocols[0].metadata) != nil {
		return consumerMember{}, false
	}
	if len(m.assignment) > 0 && (assignment.ReadFrom(m.assignment) != nil || len(assignment.UserData) > 0 && !isSticky) {
		return consumerMember{}, false
	}
	out := consumerMember{group: m.group, id: m.id, memberValue: memberValue{
		instanceID: m.instanceID, rackID: sub.Rack, clientID: m.clientID, clientHost: m.clientHost, topics: sortedNames(sub.Topics),
		rebalanceTimeoutMs: int32(m.rebalanceTimeout.Milliseconds()),
		classic:            &classicMemberValue{sessionTimeoutMs: int32(m.sessionTimeout.Milliseconds())},
	}}
	for _, p := range m.protocols {
		out.classic.protocols = append(out.classic.protocols, protocolValue(p))
	}
	var owned kmsg.ConsumerMemberMetadata
	for _, t := range assignment.Topics {
		owned.OwnedPartitions = append(owned.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition(t))
	}
	out.target = s.ownedByName(&owned)
	out.current = current{epoch: g.generation, previousEpoch: g.generation, assigned: out.target}.withSince(nil)
	return out, true
}

// downgrade changes the protocol of a group after the last member with the consumer protocol has left. The other members
// keep their assignments until the rebalance that follows. If the record of a classic group could not contain all members,
// the group keeps its protocol, and the coordinator continues to compute the assignments.
func (d *draft) downgrade(g *consumerGroup) {
	// No member has an epoch after assignmentEpoch, and members that have reached it can still commit offsets.
	next := classicGroup{id: g.id, protocolType: consumerProtocol, generation: g.assignmentEpoch, sinceMs: d.now.UnixMilli()}
	var members []*member
	for c := range d.consumersOf(g.id) {
		m := &member{
			group: c.group, id: c.id, instanceID: c.instanceID, clientID: c.clientID, clientHost: c.clientHost,
			rebalanceTimeout: milliseconds(c.rebalanceTimeoutMs), sessionTimeout: milliseconds(c.classic.sessionTimeoutMs),
			assignment: d.classicAssignment(c),
		}
		for _, p := range c.classic.protocols {
			m.protocols = append(m.protocols, protocol(p))
		}
		members = append(members, m)
	}
	next.protocol = selectProtocol(members)
	record := next.record(members)
	if d.bytesMax > 0 && len(record.Key)+len(record.Value) > d.bytesMax {
		return
	}
	for c := range d.consumersOf(g.id) {
		d.stopTimers(c)
	}
	d.apply(g.tombstones(d.State)...)
	// The group has no leader, so this coordinator or the next one starts a rebalance: see [classicEdit.resume].
	d.apply(record)
	d.setTimer(timerPrefix+g.id, d.now)
}

// sortedNames returns a copy of a list in order and without duplicates.
func sortedNames(names []string) []string {
	out := slices.Clone(names)
	slices.Sort(out)
	return slices.Compact(out)
}
