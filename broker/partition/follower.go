package partition

import (
	"slices"
	"time"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// isCaughtUp reports whether the follower has all records of the leader, or had all of them at some time within the
// last lagTimeMax.
func (r *Follower) isCaughtUp(leaderLogEndOffset int64, now time.Time, lagTimeMax time.Duration) bool {
	if r.LogEndOffset == leaderLogEndOffset {
		return true
	}
	return !r.LastCaughtUp.IsZero() && now.Sub(r.LastCaughtUp) <= lagTimeMax
}

// canJoin reports whether the metadata allows the follower to join the ISR (KIP-841, KIP-903). Its broker must be
// registered, not fenced and not in controlled shutdown. The last fetch must come from the registered incarnation of
// the broker.
//
// If the controller has refused to add the follower, canJoin returns false until the broker's registration changes or
// the next [CheckLag] event arrives.
func (r *Follower) canJoin(f *Facts) bool {
	b, ok := f.Brokers.Broker(r.ID)
	if !ok || !b.IsActive() || r.LastFetch.BrokerEpoch == image.NoBrokerEpoch || r.LastFetch.BrokerEpoch != b.Epoch {
		return false
	}
	return r.refused == nil || *r.refused != registrationOf(b)
}

// fetched returns the follower's state after a fetch. The follower was caught up at the time of this fetch if it has
// all records of the leader. It was caught up at the time of the previous fetch if it has all records that the leader
// had then. Because of the second rule, a follower stays in the ISR although new records arrive between its fetches.
func (r Follower) fetched(e *FollowerFetched) Follower {
	switch {
	case e.FetchOffset >= e.LeaderLogEndOffset:
		r.LastCaughtUp = later(r.LastCaughtUp, e.At)
	case e.FetchOffset >= r.LastFetch.LeaderLogEndOffset && !r.LastFetch.At.IsZero():
		r.LastCaughtUp = later(r.LastCaughtUp, r.LastFetch.At)
	}
	r.LogEndOffset, r.LogStartOffset = e.FetchOffset, e.LogStartOffset
	r.CompactedOffset = min(e.CompactedOffset, e.FetchOffset)
	r.LastFetch = LastFetch{
		At: e.At, BrokerEpoch: e.BrokerEpoch,
		LeaderLogEndOffset: max(e.LeaderLogEndOffset, r.LastFetch.LeaderLogEndOffset),
	}
	return r
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// step records how far a follower has fetched. Then it tries to add the follower to the ISR and to advance the high
// watermark. It refuses a fetch with another leader epoch or from an earlier incarnation of the broker, and leaves the
// state unchanged. If this replica is no longer the leader, the event has no effect.
func (e FollowerFetched) step(f *Facts, s State) (State, Effects) {
	if s.Role != RoleLeader {
		return s, Effects{}
	}
	if code := s.CheckFollower(f, e.Follower, e.LeaderEpoch, e.BrokerEpoch); code != controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED {
		return s, Effects{Refused: code}
	}
	i := s.follower(e.Follower)
	before := s.Followers[i]
	s.Followers = slices.Clone(s.Followers)
	s.Followers[i] = s.Followers[i].fetched(&e)
	var fx Effects
	fx.Submit = s.tryExpand(f, &s.Followers[i])
	if e.FetchOffset != before.LogEndOffset {
		fx.HighWatermarkMoved = s.advance(f, e.At)
	}
	fx.CompleteWaiters = fx.HighWatermarkMoved || e.LogStartOffset > max(before.LogStartOffset, 0)
	return s, fx
}
