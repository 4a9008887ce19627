package group

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/assignor"
	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/fsm/image"
)

// Member epochs with a special meaning in ConsumerGroupHeartbeat requests. See also leftTemporarily.
const (
	joins  = 0
	leaves = -1
)

// refusal is an error response with a text for the operator of the client.
type refusal struct {
	*kerr.Error
	message string
}

func refuse(err *kerr.Error, format string, args ...any) *refusal {
	return &refusal{err, fmt.Sprintf(format, args...)}
}

// draft is a decision about a consumer group. It applies its own records to a fork of the state, so that each step sees
// the results of the steps before it.
type draft struct {
	decision
	// real is the state of the machine, which the draft does not change.
	real *State
}

func (d *decision) draft() *draft {
	return &draft{decision: decision{State: d.State, now: d.now, mayDescribe: d.mayDescribe}, real: d.State}
}

// apply writes records and applies them to the fork.
func (d *draft) apply(records ...machine.Record) {
	if d.State == d.real && len(records) > 0 {
		d.State = d.real.Fork()
	}
	for _, r := range records {
		if err := d.Replay(machine.Entry{Record: r, Producer: machine.NoProducer}); err != nil {
			panic(err) // the record was encoded by this package
		}
	}
	d.write(records...)
}

// change applies a change that is not in the log.
func (d *draft) change(apply func(*State)) {
	if apply(d.State); d.State != d.real {
		apply(d.real)
	}
}

// consumerHeartbeat handles a ConsumerGroupHeartbeat request. The errors of the request itself are checked first.
func (d *decision) consumerHeartbeat(c machine.Call, req *kmsg.ConsumerGroupHeartbeatRequest) {
	resp := req.ResponseKind().(*kmsg.ConsumerGroupHeartbeatResponse)
	r := checkHeartbeat(req)
	if r == nil && d.metadata == nil {
		r = refuse(kerr.CoordinatorLoadInProgress, "the coordinator has no metadata yet")
	}
	if r == nil {
		w := d.draft()
		if r = w.heartbeat(c, req, resp); r == nil {
			w.answer(c.ID, resp)
			d.out = w.out
			return
		}
	}
	resp.Default()
	resp.ErrorCode, resp.ErrorMessage = r.Code, &r.message
	d.answer(c.ID, resp)
}

// checkHeartbeat returns these errors:
//
//   - INVALID_REQUEST if a field is missing or has a value that is not allowed
//   - UNSUPPORTED_ASSIGNOR
//   - INVALID_REGULAR_EXPRESSION
func checkHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) *refusal {
	isEmpty := func(s *string) bool { return s != nil && *s == "" }
	switch {
	case req.Group == "":
		return refuse(kerr.InvalidRequest, "the group id is empty")
	case req.MemberID == "" && (req.Version > 0 || req.MemberEpoch != joins):
		return refuse(kerr.InvalidRequest, "the member id is empty")
	case isEmpty(req.InstanceID), isEmpty(req.RackID):
		return refuse(kerr.InvalidRequest, "the instance id or the rack is empty: leave it out instead")
	case req.MemberEpoch < leftTemporarily:
		return refuse(kerr.InvalidRequest, "member epoch %d: the lowest one is %d", req.MemberEpoch, leftTemporarily)
	case req.MemberEpoch == joins && req.RebalanceTimeoutMillis < 0:
		return refuse(kerr.InvalidRequest, "a joining member needs a rebalance timeout")
	case req.MemberEpoch == joins && (req.Topics == nil || len(req.Topics) > 0):
		return refuse(kerr.InvalidRequest, "a joining member must report that it owns no partitions")
	case req.MemberEpoch == joins && req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		return refuse(kerr.InvalidRequest, "a joining member needs a subscription")
	}
	if a := req.ServerAssignor; a != nil {
		if _, ok := assignor.ByName(*a); !ok {
			return refuse(kerr.UnsupportedAssignor, "assignor %q is not supported: use one of %s", *a, strings.Join(assignor.Names(), ", "))
		}
	}
	if req.SubscribedTopicRegex != nil {
		if _, err := machine.CompileRegex(*req.SubscribedTopicRegex); err != nil {
			return refuse(kerr.InvalidRegularExpression, "the subscription: %v", err)
		}
	}
	return nil
}

// heartbeat updates the member and the group, and fills in the response.
func (d *draft) heartbeat(c machine.Call, req *kmsg.ConsumerGroupHeartbeatRequest, resp *kmsg.ConsumerGroupHeartbeatResponse) *refusal {
	if req.MemberEpoch < joins {
		return d.leave(req, resp)
	}
	if r := d.useConsumerGroup(req); r != nil {
		return r
	}
	if req.MemberID == "" { // version 0: from version 1, clients choose their ids
		r := *req
		r.MemberID = d.newMemberID(req.Group, c)
		req = &r
	}
	m, r := d.findMember(req)
	if r != nil {
		return r
	}
	next := d.updateMember(m, c.Client, req)
	d.refreshGroup(req.Group, next.id != m.id || !next.hasSameSubscription(m))
	d.assign(req.Group)
	before := m.current
	m = d.reconcileMember(d.consumer(next.group, next.id), ownedPartitions(req))
	d.keepSession(m)

	resp.MemberID, resp.MemberEpoch = &m.id, m.current.epoch
	resp.HeartbeatIntervalMillis = int32(d.groupDuration(req.Group, "consumer.heartbeat.interval.ms", d.config.ConsumerHeartbeatInterval).Milliseconds())
	isComplete := req.RebalanceTimeoutMillis >= 0 && (req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil) && req.Topics != nil
	if isComplete || req.MemberEpoch == joins || !m.current.assigned.Equal(before.assigned) {
		resp.Assignment = &kmsg.ConsumerGroupHeartbeatResponseAssignment{}
		for _, t := range byTopic(m.current.assigned, nil) {
			resp.Assignment.Topics = append(resp.Assignment.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{
				TopicID: t.topic, Partitions: t.partitions,
			})
		}
	}
	return nil
}

// findMember returns the member that has sent a heartbeat. For a new member the result has no id. It returns these errors:
//
//   - UNKNOWN_MEMBER_ID
//   - FENCED_INSTANCE_ID if another member has taken over the instance id
//   - UNRELEASED_INSTANCE_ID if another member still uses the instance id
//   - GROUP_MAX_SIZE_REACHED
//   - FENCED_MEMBER_EPOCH if the member must revoke its partitions and join again
func (d *draft) findMember(req *kmsg.ConsumerGroupHeartbeatRequest) (*consumerMember, *refusal) {
	m := d.consumer(req.Group, req.MemberID)
	if req.InstanceID != nil {
		owner := d.consumerInstance(req.Group, *req.InstanceID)
		if owner != nil && owner.id != req.MemberID {
			switch {
			case req.MemberEpoch != joins:
				return nil, refuse(kerr.FencedInstanceID, "member %s now has the instance id %q", owner.id, *req.InstanceID)
			case owner.classic == nil && owner.current.epoch != leftTemporarily: // a classic member leaves silently
				return nil, refuse(kerr.UnreleasedInstanceID, "member %s still uses the instance id %q", owner.id, *req.InstanceID)
			}
			return d.replaceInstance(owner, req.MemberID), nil
		}
		m = owner
	}
	if m == nil {
		limit := d.config.MaxSize
		switch {
		case req.MemberEpoch != joins:
			return nil, refuse(kerr.UnknownMemberID, "member %q is not in the group", req.MemberID)
		case limit > 0 && d.consumerGroup(req.Group).members >= limit:
			return nil, refuse(kerr.GroupMaxSizeReached, "the group has %d members already", limit)
		}
		return &consumerMember{group: req.Group}, nil
	}
	if epoch := m.current.epoch; req.MemberEpoch != joins && req.MemberEpoch != epoch {
		// If the response with the newest epoch was lost, the member repeats the epoch before.
		owned := ownedPartitions(req)
		if req.MemberEpoch != m.current.previousEpoch || owned == nil || !m.current.assigned.ContainsAll(*owned) {
			return nil, refuse(kerr.FencedMemberEpoch, "the member has epoch %d, not %d", epoch, req.MemberEpoch)
		}
	}
	return m, nil
}

// replaceInstance gives the partitions of a static member to the next member with its instance id.
func (d *draft) replaceInstance(old *consumerMember, id string) *consumerMember {
	d.apply(old.tombstones()...)
	d.stopTimers(old)
	next := *old
	next.id = id
	d.applyMember(&next)
	return &next
}

// updateMember stores the fields of the request that have changed.
func (d *draft) updateMember(old *consumerMember, client machine.Client, req *kmsg.ConsumerGroupHeartbeatRequest) *consumerMember {
	m := *old
	m.id, m.clientID, m.clientHost, m.classic = req.MemberID, client.ID, "/"+client.Host, nil
	if req.InstanceID != nil {
		m.instanceID = req.InstanceID
	}
	if req.RackID != nil {
		m.rackID = req.RackID
	}
	if req.RebalanceTimeoutMillis >= 0 {
		m.rebalanceTimeoutMs = req.RebalanceTimeoutMillis
	}
	if req.SubscribedTopicNames != nil {
		m.topics = sortedNames(req.SubscribedTopicNames)
	}
	if req.SubscribedTopicRegex != nil {
		m.regex = req.SubscribedTopicRegex
	}
	if req.ServerAssignor != nil {
		m.assignor = req.ServerAssignor
	}
	if old.id != m.id || !m.memberValue.equal(&old.memberValue) {
		d.apply(consumerKey{typeConsumerMember, m.group, m.id}.record(&m.memberValue))
	}
	return &m
}

// hasSameSubscription reports whether the assignment can be the same for both states of a member.
func (m *consumerMember) hasSameSubscription(other *consumerMember) bool {
	return slices.Equal(m.topics, other.topics) && deref(m.regex) == deref(other.regex) && deref(m.assignor) == deref(other.assignor)
}

// ownedPartitions returns the partitions that the member reports, or nil.
func ownedPartitions(req *kmsg.ConsumerGroupHeartbeatRequest) *assignor.Partitions {
	if req.Topics == nil {
		return nil
	}
	var ids []image.PartitionID
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			ids = append(ids, image.PartitionID{Topic: t.TopicID, Partition: p})
		}
	}
	owned := assignor.Set(ids)
	return &owned
}
