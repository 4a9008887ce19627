package model

import (
	"time"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Bug is a fault that the model adds to a step on purpose. A test checks that the search finds each bug. The code under
// test is not changed: the model adds the fault outside of it, for example in the arguments or the result of a call.
type Bug uint8

// The known bugs. Each comment describes the wrong behavior.
const (
	NoBug Bug = iota
	// WatermarkByCommitted: the leader computes the high watermark without the replicas that it has proposed to add to
	// the ISR.
	WatermarkByCommitted
	// ShrinkWhenProposed: the leader removes a follower from the ISR before the controller has accepted the change.
	ShrinkWhenProposed
	// AdmissionByWatermark: a replica may join the ISR when it has reached the high watermark, even if it has not
	// reached the start of the current leader epoch.
	AdmissionByWatermark
	// NoBrokerEpoch: AlterPartition requests do not contain the broker epochs of the ISR members.
	NoBrokerEpoch
	// DivergingFetchNoted: the leader records the fetch offset of a follower whose log diverges.
	DivergingFetchNoted
	// CutToOwnWatermark: a follower truncates its log to its own high watermark.
	CutToOwnWatermark
	// EntryFenceDropped: the check that an entry comes from the active controller is missing. An entry of the previous
	// controller can be applied if its sequence number and offset fit.
	EntryFenceDropped
	// ElectionOutsideISR: if no candidate for a clean election is available, the controller elects another replica.
	ElectionOutsideISR
	// NoEpochRiseWithoutLeader: the leader epoch does not increase when a partition loses its leader.
	NoEpochRiseWithoutLeader
	// AnswerBeforeCommit: the controller responds to an AlterPartition request before the change is committed.
	AnswerBeforeCommit
	// LastMemberRemoved: the controller removes the last member of the ISR.
	LastMemberRemoved
	// ServingBeforeClaimApplied: a new active controller makes decisions before it has applied all entries of its
	// predecessor.
	ServingBeforeClaimApplied
	// NeverRepeated: a broker does not repeat an AlterPartition request without a response.
	NeverRepeated
	// MinISRNotReturned: the response to an AlterPartition request does not contain the value of min.insync.replicas
	// that the controller has used.
	MinISRNotReturned
	// CommitAnsweredEarly: the coordinator of a group answers a commit of offsets before its records are replicated.
	CommitAnsweredEarly
	// AssignmentAnsweredEarly: the coordinator of a group sends an assignment before its record is replicated.
	AssignmentAnsweredEarly
	// OffsetWrittenUnchecked: the coordinator of a group writes a committed offset before it checks the member.
	OffsetWrittenUnchecked
	// MarkersBeforePrepare: the coordinator writes the markers of a transaction before its decision is replicated.
	MarkersBeforePrepare
	// MarkersNotRepeated: a new coordinator does not write the markers that may be missing.
	MarkersNotRepeated
	// TransactionNotVerified: a broker appends records without adding the partition to the transaction.
	TransactionNotVerified
	// OutsidersNotAwaited: the unclean recovery waits only for the replicas in the last known ELR.
	OutsidersNotAwaited
	// HighestEpochWins: the unclean recovery elects the log with the highest last epoch, then the longest one.
	HighestEpochWins
	// DamagedEndCounts: a broker reports unreadable records at the end of its log as whole.
	DamagedEndCounts
	// OldDirectoryWins: a broker reports a log from an old copy of its data directory as its own.
	OldDirectoryWins
	// NewDirectoryUnnoticed: a broker with a new data directory registers as if its machine had only crashed.
	NewDirectoryUnnoticed
	// ShortLogLost: a broker reports a log that ends below its checkpointed high watermark as lost.
	ShortLogLost
	// WatermarkForgotten: a broker reports a high watermark that is at most the end of its log.
	WatermarkForgotten
	bugs
)

// Bugs returns all bugs, without NoBug.
func Bugs() []Bug {
	var list []Bug
	for b := NoBug + 1; b < bugs; b++ {
		list = append(list, b)
	}
	return list
}

// String returns the name of the bug.
func (g Bug) String() string {
	return [...]string{
		"NoBug", "WatermarkByCommitted", "ShrinkWhenProposed", "AdmissionByWatermark", "NoBrokerEpoch", "DivergingFetchNoted",
		"CutToOwnWatermark", "EntryFenceDropped", "ElectionOutsideISR", "NoEpochRiseWithoutLeader", "AnswerBeforeCommit",
		"LastMemberRemoved", "ServingBeforeClaimApplied", "NeverRepeated", "MinISRNotReturned",
		"CommitAnsweredEarly", "AssignmentAnsweredEarly", "OffsetWrittenUnchecked",
		"MarkersBeforePrepare", "MarkersNotRepeated", "TransactionNotVerified",
		"OutsidersNotAwaited", "HighestEpochWins", "DamagedEndCounts", "OldDirectoryWins", "NewDirectoryUnnoticed", "ShortLogLost", "WatermarkForgotten",
	}[g]
}

// step calls [partition.State.Step] and adds the bug.
func (g Bug) step(s partition.State, f partition.Facts, e partition.Event) (partition.State, partition.Effects) {
	switch g {
	case WatermarkByCommitted:
		s.ISR.Maximal = s.ISR.Committed
	case AdmissionByWatermark:
		if _, ok := e.(partition.FollowerFetched); ok && s.Role == partition.RoleLeader {
			start := s.EpochStartOffset
			s.EpochStartOffset = 0
			next, fx := s.Step(f, e)
			next.EpochStartOffset = start
			return next, fx
		}
	case ShrinkWhenProposed:
		next, fx := s.Step(f, e)
		if p := next.ISR.Pending; fx.Submit != nil && p.Kind == partition.Shrink {
			var isr []image.BrokerID
			for _, m := range p.ISR {
				isr = append(isr, m.ID)
			}
			next.ISR.Committed, next.ISR.Maximal = isr, isr
			moved := partition.Effects{}
			next, moved = next.Step(f, partition.MetadataChanged{MinISR: next.MinISR, Now: begin.Add(lagTimeMax + time.Millisecond)})
			fx.HighWatermarkMoved = fx.HighWatermarkMoved || moved.HighWatermarkMoved
		}
		return next, fx
	}
	return s.Step(f, e)
}

// decided adds the bug to d, a decision of the controller that is not in the log yet, and returns the changed decision.
// If the bug does not concern decisions, it returns d unchanged.
func (g Bug) decided(n *node, d decided) decided {
	if g != ElectionOutsideISR && g != LastMemberRemoved {
		return d
	}
	leaving := map[int32]bool{}
	for _, r := range d.records {
		if c := r.GetBrokerRegistrationChange(); c.GetFenced() {
			leaving[c.BrokerId] = true
		}
	}
	for _, r := range d.records {
		c := r.GetPartitionChange()
		if c == nil || c.Leader == nil || c.Leader.Leader != nil {
			continue
		}
		if g == LastMemberRemoved {
			c.Isr = &metadatapb.BrokerIds{}
			continue
		}
		p, _ := n.im.Partition(n.m.ids[c.Partition])
		for _, id := range p.Replicas {
			if b, ok := n.im.Broker(id); ok && b.IsActive() && !leaving[int32(id)] {
				other := int32(id)
				c.Leader.Leader, c.Isr = &other, &metadatapb.BrokerIds{Ids: []int32{other}}
				c.Elr, c.LastKnownElr = nil, nil
				break
			}
		}
	}
	return d
}

// base returns the log entry on which the active controller bases its next decision. Without a bug this is the newest
// entry.
func (g Bug) base(w *World) *node {
	if n := w.newest; g == ServingBeforeClaimApplied && n == w.tip && n.parent != nil && n.parent.parent != nil && n.claim > n.parent.claim {
		return n.parent.parent
	}
	if n := w.newest; n.stray {
		return n.parent // the controller has not applied the stray entry
	}
	return w.newest
}

// replay applies one record with package image, and adds the bug.
func (m *model) replay(im *image.Image, r *metadatapb.Record) (*image.Image, error) {
	d := im.Fork()
	offset := im.Offset() + 1
	if err := d.Replay(offset, r); err != nil {
		return nil, err
	}
	next := d.Seal(offset, 0)
	if c := r.GetPartitionChange(); m.bug == NoEpochRiseWithoutLeader && c != nil && c.Leader != nil && c.Leader.Leader == nil {
		return lowered(next, c.Partition)
	}
	return next, nil
}

// lowered returns a copy of im in which the leader epoch of one partition is lower by one.
func lowered(im *image.Image, part int32) (*image.Image, error) {
	d := image.Load()
	i := image.MetadataOffset(0)
	for r := range im.Records() {
		if p := r.GetPartition(); p != nil && p.Partition == part {
			p.LeaderEpoch--
		}
		if err := d.Replay(i, r); err != nil {
			return nil, err
		}
		i++
	}
	return d.Seal(im.Offset(), im.Chain()), nil
}
