package group

import (
	"iter"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
)

// consumerProtocol is the protocol type of consumers. Other clients that use groups, such as Kafka Connect, have other
// types.
const consumerProtocol = "consumer"

// classicState is the state of a classic group.
type classicState uint8

const (
	// empty is the state of a group without members.
	empty classicState = iota
	// preparingRebalance is the state in which the group waits until all members have joined.
	preparingRebalance
	// completingRebalance is the state in which the group waits for the assignment of the leader.
	completingRebalance
	// stable is the state in which all members can get their assignments.
	stable
)

func (s classicState) String() string {
	return [...]string{"Empty", "PreparingRebalance", "CompletingRebalance", "Stable"}[s]
}

// classicGroup is a group of the classic protocol, or a group that has only committed offsets.
type classicGroup struct {
	id    string
	state classicState
	// stored reports whether the log contains a record of the group.
	stored bool
	// protocolType is empty if the group never had members.
	protocolType string
	generation   int32
	// protocol and leader are empty if there is no generation with members.
	protocol, leader string
	// sinceMs is the time at which the stored state began, or -1.
	sinceMs int64
	// members is the number of members, and joined the number of those whose JoinGroup request is parked.
	members, joined int
	oversized       oversized

	// deadline is the time limit of the current phase of a rebalance, or zero. In the state preparingRebalance, it
	// limits the wait for JoinGroup requests. In the states completingRebalance and stable, it limits the wait for
	// SyncGroup requests. The group removes members that have not sent one in time.
	deadline time.Time
	// first is set during the first rebalance of an empty group, which waits for more members. It contains the time at
	// which the rebalance began. extended reports whether a member has joined since the wait began.
	first    time.Time
	extended bool
	// wake is the time of the group's timer, or zero. It is not later than the next deadline of the group or a member.
	wake time.Time
}

// oversized describes the last record of a group that was too large to be stored. It is zero if there was none.
type oversized struct{ members, bytes int }

// member is a member of a classic group.
type member struct {
	group, id            string
	instanceID           *string
	clientID, clientHost string
	// rebalanceTimeout is how long a rebalance waits for this member.
	rebalanceTimeout, sessionTimeout time.Duration
	// protocols contains the protocols that the member supports, the preferred one first.
	protocols  []protocol
	assignment []byte

	// join and sync are the parked requests of the member, or nil.
	join, sync *parked
	// syncPending is set from the response to JoinGroup until the member sends SyncGroup.
	syncPending bool
	// deadline is the time at which the member is removed, or zero if a parked request shows that it is alive.
	deadline time.Time
}

// parked is a request that waits for the next phase of a rebalance.
type parked struct {
	call    machine.CallID
	version int16
}

// protocol is a way to assign partitions, with the data of one member for it.
type protocol struct {
	name     string
	metadata []byte
}

func (g *classicGroup) groupID() string { return g.id }
func (g *classicGroup) size() int       { return g.members }
func (g *classicGroup) isStored() bool  { return g.stored }

func (g *classicGroup) listing(*State) listing {
	return listing{protocolType: g.protocolType, state: g.state.String(), groupType: "classic"}
}

func (g *classicGroup) tombstones(*State) []machine.Record {
	if !g.stored {
		return nil
	}
	return []machine.Record{{Key: classicGroupKey(g.id)}}
}

// membersOf returns the members of a classic group by id.
func (s *State) membersOf(group string) iter.Seq[*member] {
	return from(s.members, &member{group: group}, func(m *member) bool { return m.group == group })
}

// checkCommit returns these errors:
//
//   - the errors of checkMember if the request contains a member
//   - ILLEGAL_GENERATION if the member is in another generation
//   - UNKNOWN_MEMBER_ID if the group has members, but the request contains none. In a transaction this is allowed, because
//     older versions of the request have no member.
//   - REBALANCE_IN_PROGRESS if the member does not have its assignment of this generation yet, except in a transaction
func (g *classicGroup) checkCommit(s *State, c *commit) *kerr.Error {
	switch fromMember := c.generation >= 0 || c.memberID != "" || c.instanceID != nil; {
	case g.state == empty && c.generation < 0:
		return nil
	case fromMember:
		if _, err := s.checkMember(g.id, c.memberID, c.instanceID); err != nil {
			return err
		}
		if !g.isCurrent(c.generation) {
			return kerr.IllegalGeneration
		}
	case !c.transactional:
		return kerr.UnknownMemberID
	}
	if g.state == completingRebalance && !c.transactional {
		return kerr.RebalanceInProgress
	}
	return nil
}

// isCurrent reports whether the generation in a member's request is the current one. After the last member with the consumer
// protocol has left, the other members can be in earlier epochs. They continue with these until the group has a leader
// again, so that they can commit their offsets before they join.
func (g *classicGroup) isCurrent(generation int32) bool {
	return generation == g.generation || g.members > 0 && g.leader == "" && 0 <= generation && generation < g.generation
}

// checkMember returns a member of a classic group. It returns these errors:
//
//   - UNKNOWN_MEMBER_ID if the member or the instance does not exist
//   - FENCED_INSTANCE_ID if another member has the instance id
func (s *State) checkMember(group, id string, instance *string) (*member, *kerr.Error) {
	m, ok := s.members.Get(&member{group: group, id: id})
	if ok && (instance == nil || m.instanceID != nil && *m.instanceID == *instance) {
		return m, nil
	}
	if instance != nil && s.instance(group, *instance) != nil {
		return nil, kerr.FencedInstanceID
	}
	return nil, kerr.UnknownMemberID
}

// instance returns the static member with an instance id, or nil.
func (s *State) instance(group, instance string) *member {
	for m := range s.membersOf(group) {
		if m.instanceID != nil && *m.instanceID == instance {
			return m
		}
	}
	return nil
}

// subscription reads the topics from the metadata of the members. This is possible only for consumers.
func (g *classicGroup) subscription(s *State) subscription {
	sub := subscription{topics: map[string]bool{}, all: g.members > 0 && g.protocolType != consumerProtocol}
	for m := range s.membersOf(g.id) {
		v := kmsg.NewConsumerMemberMetadata()
		if err := v.ReadFrom(m.metadata(g.protocol)); err != nil {
			sub.all = true
		}
		for _, t := range v.Topics {
			sub.topics[t] = true
		}
	}
	return sub
}

// topicsOf returns the topics to which a consumer is subscribed, in order. It returns nil for other members. The rest of
// the metadata, such as the owned partitions, differs after each restart of a member.
func (g *classicGroup) topicsOf(m *member) []string {
	v := kmsg.NewConsumerMemberMetadata()
	if g.protocolType != consumerProtocol || v.ReadFrom(m.metadata(g.protocol)) != nil {
		return nil
	}
	return sortedNames(v.Topics)
}

// protocolIndex returns the position of a protocol in the member's list, or -1.
func (m *member) protocolIndex(name string) int {
	return slices.IndexFunc(m.protocols, func(p protocol) bool { return p.name == name })
}

// metadata returns the member's data for a protocol.
func (m *member) metadata(name string) []byte {
	if i := m.protocolIndex(name); i >= 0 {
		return m.protocols[i].metadata
	}
	return nil
}

// describe adds the state and the members to a DescribeGroups response. Only a stable group has assignments.
func (g *classicGroup) describe(s *State, out *kmsg.DescribeGroupsResponseGroup) {
	out.State, out.ProtocolType = g.state.String(), g.protocolType
	if g.state == stable {
		out.Protocol = g.protocol
	}
	for m := range s.membersOf(g.id) {
		d := kmsg.NewDescribeGroupsResponseGroupMember()
		d.MemberID, d.InstanceID, d.ClientID, d.ClientHost = m.id, m.instanceID, m.clientID, m.clientHost
		if g.state == stable {
			d.ProtocolMetadata, d.MemberAssignment = m.metadata(g.protocol), m.assignment
		}
		out.Members = append(out.Members, d)
	}
}
