package partition

import (
	"time"

	"github.com/quorate/quorate/fsm/image"
)

// advance moves the high watermark forward as far as possible and reports whether it moved. The high watermark does not
// move while the committed ISR is smaller than the effective min ISR (KIP-966).
//
// The high watermark waits for every member of the maximal ISR. It also waits for followers outside the ISR that have
// caught up and may join. A follower can join only after its log has reached the high watermark. Without the wait, the
// high watermark of a busy log could always be ahead of the follower.
func (s *State) advance(f *Facts, now time.Time) bool {
	if s.Role != RoleLeader || s.IsUnderMinISR() {
		return false
	}
	candidate := s.LogEndOffset - s.Unsynced
	for _, id := range s.ISR.Maximal {
		if id != f.Self && s.follower(id) < 0 {
			return false // a member without a known position has fetched nothing
		}
	}
	for i := range s.Followers {
		r := &s.Followers[i]
		if r.LogEndOffset >= candidate {
			continue
		}
		if image.Contains(s.ISR.Maximal, r.ID) || r.isCaughtUp(s.LogEndOffset, now, f.LagTimeMax) && r.canJoin(f) {
			candidate = r.LogEndOffset
		}
	}
	if candidate <= s.HighWatermark {
		return false
	}
	s.HighWatermark = candidate
	return true
}

// LowWatermark returns the smallest log start offset of the replicas that may be in the ISR. self is the leader, and
// logStartOffset is the start of its log. The result is 0 until all of them have fetched in this leader epoch.
func (s *State) LowWatermark(self image.BrokerID, logStartOffset int64) int64 {
	low := logStartOffset
	for _, id := range s.ISR.Maximal {
		switch i := s.follower(id); {
		case i >= 0:
			low = min(low, s.Followers[i].LogStartOffset)
		case id != self:
			return 0
		}
	}
	return max(low, 0)
}

// step applies the new log end offset of the leader, and tries to advance the high watermark.
func (e LocalAppend) step(f *Facts, s State) (State, Effects) {
	if s.Role != RoleLeader {
		return s, Effects{}
	}
	s.LogEndOffset, s.Unsynced = e.LogEndOffset, e.Unsynced
	moved := s.advance(f, e.Now)
	return s, Effects{HighWatermarkMoved: moved, CompleteWaiters: moved}
}

// FollowerHighWatermark returns a follower's new high watermark after a fetch: the leader's high watermark, limited to
// the range of the follower's log. It may be lower than before.
func FollowerHighWatermark(leaderHighWatermark, logStartOffset, logEndOffset int64) int64 {
	return max(min(leaderHighWatermark, logEndOffset), logStartOffset)
}

// IsLatestOffsetKnown reports whether this replica may return its high watermark to a client that asks for the latest
// offset. A new leader may not do so until its high watermark has reached the start of its leader epoch. Before that,
// the high watermark may be lower than the one that the previous leader has returned (KIP-207).
func (s *State) IsLatestOffsetKnown() bool {
	return s.Role != RoleLeader || s.HighWatermark >= s.EpochStartOffset
}
