package group

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/fsm/image"
)

// protocolsMax limits the protocols of a JoinGroup request, because the time to compare them grows quadratically. Clients
// send one for each of their assignors.
const protocolsMax = 32

// decision collects the output for one call, timer or event.
type decision struct {
	*State
	now time.Time
	out machine.Output
	// bytes is the size of the keys and values in out.Records.
	bytes int
	// mayDescribe is [machine.Call.MayDescribe].
	mayDescribe func(im *image.Image, topic string) bool
}

func (d *decision) write(records ...machine.Record) {
	d.out.Records = append(d.out.Records, records...)
	for _, r := range records {
		d.bytes += len(r.Key) + len(r.Value)
	}
}

func (d *decision) answer(c machine.CallID, resp kmsg.Response) {
	d.out.Answers = append(d.out.Answers, machine.Answer{Call: c, Response: resp})
}

// Handle implements [machine.Machine]. A request for several groups must contain only groups of this partition.
func (s *State) Handle(now time.Time, c machine.Call) machine.Output {
	if resp, ok := s.read(c, true); ok {
		return machine.Output{Answers: []machine.Answer{{Call: c.ID, Response: resp}}}
	}
	s.bytesMax = c.BatchBytesMax
	d := &decision{State: s, now: now, mayDescribe: c.MayDescribe}
	if req, ok := c.Request.(*kmsg.JoinGroupRequest); ok && len(req.Protocols) > protocolsMax {
		resp := req.ResponseKind().(*kmsg.JoinGroupResponse)
		resp.ErrorCode = kerr.InconsistentGroupProtocol.Code
		d.answer(c.ID, resp)
		return d.out
	}
	if d.classicRequest(c) {
		return d.out
	}
	creates := s.creates(c.Request)
	switch req := c.Request.(type) {
	case *kmsg.JoinGroupRequest:
		d.useClassicGroup(req.Group)
		d.joinGroup(c, req)
		d.dropUnused(req.Group) // if the request was refused after the group had changed its protocol
	case *kmsg.SyncGroupRequest:
		d.syncGroup(c, req)
	case *kmsg.HeartbeatRequest:
		d.answer(c.ID, d.heartbeat(req))
	case *kmsg.LeaveGroupRequest:
		d.answer(c.ID, d.leaveGroup(req))
	case *kmsg.OffsetCommitRequest:
		d.answer(c.ID, d.offsetCommit(req))
	case *kmsg.TxnOffsetCommitRequest:
		d.answer(c.ID, d.txnOffsetCommit(req))
	case *kmsg.OffsetDeleteRequest:
		d.answer(c.ID, d.offsetDelete(req))
		d.out.Separable = true
	case *kmsg.DeleteGroupsRequest:
		d.answer(c.ID, d.deleteGroups(req))
		d.out.Separable = true
	case *kmsg.ConsumerGroupHeartbeatRequest:
		d.consumerHeartbeat(c, req)
	default:
		panic(fmt.Sprintf("group: request %T does not belong to the group coordinator", req))
	}
	d.out.Creates = creates
	return d.out
}

// creates reports whether a request creates its group, unless it is refused.
func (s *State) creates(request any) bool {
	var id string
	switch req := request.(type) {
	case *kmsg.JoinGroupRequest:
		id = req.Group
	case *kmsg.ConsumerGroupHeartbeatRequest:
		id = req.Group
	case *kmsg.OffsetCommitRequest:
		id = req.Group
	case *kmsg.TxnOffsetCommitRequest:
		id = req.Group
	default:
		return false
	}
	return s.find(id) == nil
}

// Query implements [machine.Machine]. It answers requests that may see the last replicated state.
func (s *State) Query(_ time.Time, c machine.Call) (response any, ok bool) { return s.read(c, false) }

// read answers requests that do not change anything. newest reports whether s also has the records that are not
// replicated yet. An OffsetFetch request that requires stable offsets must see them.
func (s *State) read(c machine.Call, newest bool) (response any, ok bool) {
	switch req := c.Request.(type) {
	case *kmsg.OffsetFetchRequest:
		if req.RequireStable && !newest {
			return nil, false
		}
		return s.offsetFetch(req), true
	case *kmsg.ListGroupsRequest:
		return s.listGroups(req), true
	case *kmsg.DescribeGroupsRequest:
		return s.describeGroups(req), true
	case *kmsg.ConsumerGroupDescribeRequest:
		return s.describeConsumerGroups(req), true
	}
	return nil, false
}

// Start implements [machine.Machine]. The sessions of all members start again.
func (s *State) Start(now time.Time, leaderEpoch image.LeaderEpoch) machine.Output {
	s.leaderEpoch = leaderEpoch
	d := &decision{State: s, now: now}
	if len(s.unknownTypes) > 0 {
		d.out.Effects = append(d.out.Effects, SkippedRecords{Types: s.unknownTypes})
	}
	d.startSessions()
	d.startConsumers()
	d.cleanUpAt(now.Add(s.config.OffsetsRetentionCheckInterval))
	return d.out
}

// MetadataChanged implements [machine.Machine]. If topics were deleted, their offsets are deleted too. The first image
// after Start shows which topics were deleted or created again while no coordinator served the partition.
func (s *State) MetadataChanged(now time.Time, im *image.Image) machine.Output {
	d := &decision{State: s, now: now}
	if s.metadata == nil {
		d.cleanUpDeletedTopics(loadedCleanupDelay)
	} else if len(image.RemovedTopics(s.metadata, im)) > 0 {
		d.cleanUpDeletedTopics(cleanupDelay)
	}
	s.metadata = im
	return d.out
}

// SetBatchBytesMax implements [machine.Limited].
func (s *State) SetBatchBytesMax(bytes int) { s.bytesMax = bytes }

// Expire implements [machine.Machine].
func (s *State) Expire(now time.Time, key string) machine.Output {
	d := &decision{State: s, now: now}
	if id, ok := strings.CutPrefix(key, timerPrefix); ok {
		d.expireGroup(id)
	} else if key == cleanupTimer {
		d.cleanUp()
		d.out.Separable = true
	} else {
		d.expireConsumer(key)
	}
	return d.out
}

// SkippedRecords is the effect of [State.Start] if the log contains records with unknown types. The coordinator logs
// it. Such records are written by newer versions.
type SkippedRecords struct{ Types []int16 }
