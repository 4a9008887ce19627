package partition

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/fsm/image"
)

// step makes this broker the leader, as the partition record requires (Kafka: Partition.makeLeader). It skips a record
// with a lower partition epoch than the current one. If the leader epoch has increased, or if this broker did not lead
// before, step also starts a new leader epoch in the log.
func (e BecomeLeader) step(f *Facts, s State) (State, Effects) {
	p := &e.Partition
	if p.Leader != f.Self {
		panic(fmt.Sprintf("partition: replica %v cannot lead with a record that has leader %v", f.Self, p.Leader))
	}
	if p.PartitionEpoch < s.PartitionEpoch {
		return s, Effects{Skipped: true}
	}
	fx := Effects{NewLeader: s.Role != RoleLeader, NewLeaderEpoch: p.LeaderEpoch > s.LeaderEpoch}
	newEpoch := fx.NewLeader || fx.NewLeaderEpoch
	if fx.NewLeader {
		s.HighWatermark = e.HighWatermark
	}
	s.ISR = s.installISR(p, newEpoch)
	s.assign(f, p)
	s.Role, s.Leader, s.LogEndOffset, s.Unsynced = RoleLeader, p.Leader, e.LogEndOffset, e.Unsynced
	s.learnMinISR(e.MinISR, e.MetadataOffset)
	s.PartitionEpoch = p.PartitionEpoch
	if newEpoch {
		s.LeaderEpoch, s.EpochStartOffset = p.LeaderEpoch, e.LogEndOffset
		fx.StartEpoch = &EpochStart{p.LeaderEpoch, e.LogEndOffset}
		s.resetFollowers(e.Now)
	}
	fx.HighWatermarkMoved = s.advance(f, e.Now)
	fx.CompleteWaiters = true
	if newEpoch {
		fx.Fetch = FetchStop
	}
	return s, fx
}

// installISR returns the leader's ISR after the partition record p. newEpoch is set if this replica has just become the
// leader, or if p has a new leader epoch.
//
// If newEpoch is set or p has a new partition epoch, the result is the ISR in p. A pending AlterPartition request is
// dropped, because its response cannot contain anything newer than p.
//
// Otherwise a pending request stays pending, because the controller may still accept it. The ISR is then unchanged, and
// the high watermark still waits for a replica that the request adds.
func (s *State) installISR(p *image.Partition, newEpoch bool) ISR {
	if q := s.ISR.Pending; !newEpoch && q != nil && q.PartitionEpoch == p.PartitionEpoch {
		return s.ISR
	}
	return committed(p.ISR)
}

// assign installs the replicas of a partition record. A new follower starts without a known log end offset. The state
// of the other followers is kept.
func (s *State) assign(f *Facts, p *image.Partition) {
	followers := make([]Follower, 0, max(0, len(p.Replicas)-1))
	for _, id := range p.Replicas {
		if id == f.Self {
			continue
		}
		if i := s.follower(id); i >= 0 {
			followers = append(followers, s.Followers[i])
		} else {
			followers = append(followers, newFollower(id))
		}
	}
	s.Followers = followers
	s.Replicas, s.AddingReplicas, s.RemovingReplicas = p.Replicas, p.AddingReplicas, p.RemovingReplicas
}

// resetFollowers deletes what this leader knew about its followers in an earlier leader epoch. Their log end offsets
// may be wrong, because another leader may have truncated their logs since. Each ISR member has the full
// replica.lag.time.max.ms from now on to catch up.
func (s *State) resetFollowers(now time.Time) {
	for i := range s.Followers {
		s.Followers[i] = newFollower(s.Followers[i].ID)
		if image.Contains(s.ISR.Committed, s.Followers[i].ID) {
			s.Followers[i].LastCaughtUp = now
		}
	}
}

// step makes this broker a follower, as the partition record requires (Kafka: Partition.makeFollower). The record has
// another leader or none. step does not truncate the log and keeps the high watermark. A follower truncates its log
// only when a leader reports that the two logs diverge (KIP-101).
func (e BecomeFollower) step(f *Facts, s State) (State, Effects) {
	p := &e.Partition
	if p.Leader == f.Self {
		panic(fmt.Sprintf("partition: replica %v cannot follow with a record that makes it the leader", f.Self))
	}
	if p.PartitionEpoch < s.PartitionEpoch {
		return s, Effects{Skipped: true}
	}
	fx := Effects{NewLeaderEpoch: p.LeaderEpoch > s.LeaderEpoch}
	switch {
	case p.Leader == image.NoBroker, e.InControlledShutdown && !image.Contains(p.ISR, f.Self):
		fx.Fetch = FetchStop
	case fx.NewLeaderEpoch || s.Role != RoleFollower:
		fx.Fetch = FetchRestart
	}
	fx.CompleteWaiters = s.Role == RoleLeader || fx.NewLeaderEpoch
	return State{
		Role: RoleFollower, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch,
		Replicas: p.Replicas, AddingReplicas: p.AddingReplicas, RemovingReplicas: p.RemovingReplicas,
		EpochStartOffset: UnknownOffset, Proposals: s.Proposals,
	}, fx
}

// step resets the state to the result of [New]. It keeps only the counter State.Proposals, so that later AlterPartition
// requests get new numbers.
func (e Deleted) step(_ *Facts, s State) (State, Effects) {
	next := New()
	next.Proposals = s.Proposals
	return next, Effects{Fetch: FetchStop, CompleteWaiters: true}
}

// step applies min.insync.replicas from the metadata and tries to advance the high watermark. The high watermark may
// have waited for a replica that was about to join the ISR. If the metadata no longer allows this replica to join, the
// high watermark can advance without it.
func (e MetadataChanged) step(f *Facts, s State) (State, Effects) {
	if s.Role != RoleLeader {
		return s, Effects{}
	}
	before := s.EffectiveMinISR()
	s.learnMinISR(e.MinISR, e.MetadataOffset)
	changed := s.EffectiveMinISR() != before
	moved := s.advance(f, e.Now)
	return s, Effects{HighWatermarkMoved: moved, CompleteWaiters: moved || changed}
}
