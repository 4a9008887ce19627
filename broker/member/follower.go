package member

import (
	"fmt"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
)

// Position is the request of a follower. The program carries it unchanged from [Follower.Position] to [Leader.Fetch], for
// example as JSON. The member does not authenticate it, so the program's transport must.
type Position struct {
	Partition   image.PartitionID
	LeaderEpoch image.LeaderEpoch
	// Broker and BrokerEpoch identify the process of the follower.
	Broker      image.BrokerID
	BrokerEpoch image.BrokerEpoch
	// End is the end of the follower's log. LastEpoch is the leader epoch of its last record, or -1.
	End       int64
	LastEpoch image.LeaderEpoch
	// HighWatermark and Round show what the follower has learned from earlier replies.
	HighWatermark int64
	Round         uint64
}

// Reply is the answer of a leader. The program carries it unchanged from [Leader.Fetch] to [Follower.Append], together with
// the records.
type Reply struct {
	Partition   image.PartitionID
	LeaderEpoch image.LeaderEpoch
	// From and To are the offsets of the records that the follower lacks. They are equal if it lacks none.
	From, To      int64
	HighWatermark int64
	// Round lets the follower confirm the leadership for [Leader.WaitReadable].
	Round uint64
	// Diverging is set if the follower has records that the leader does not have. EpochEnd is then the end of Epoch in the
	// leader's log.
	Diverging bool
	Epoch     image.LeaderEpoch
	EpochEnd  int64
}

// Follower is this member's task to copy one partition from its leader, in one leader epoch.
type Follower struct {
	role
	leader image.BrokerID

	// r.p.Changing protects the following fields.
	round uint64 // of the last reply
	// agreed is set when the leader has accepted the log. Within its epoch, the logs cannot diverge again.
	agreed bool
}

// Leader returns the registration of the leader, which contains its listeners.
func (f *Follower) Leader() image.Broker {
	b, _ := f.r.s.core.Newest.Image().Broker(f.leader)
	b.ID = f.leader // also if the operator has just unregistered it
	return b
}

// follows reports whether the role has not ended.
func (f *Follower) follows() bool {
	f.r.mu.Lock()
	defer f.r.mu.Unlock()
	return f.ended == nil && f.r.p.Is(partition.RoleFollower, f.epoch)
}

// Position returns the next request for the leader, or [ErrNotFollower]. The leader counts all records of the log as
// replicated.
func (f *Follower) Position() (Position, error) {
	r := f.r
	r.p.Changing.Lock()
	defer r.p.Changing.Unlock()
	if !f.follows() {
		return Position{}, ErrNotFollower
	}
	if err := r.s.failed(); err != nil {
		return Position{}, err
	}
	log := r.epochs()
	return Position{
		Partition: r.p.ID, LeaderEpoch: f.epoch, Broker: r.s.cfg.ID, BrokerEpoch: r.s.core.Epoch(),
		End: log.end, LastEpoch: log.before(log.end), HighWatermark: r.high.Load(), Round: f.round,
	}, nil
}

// Append applies the answer of the leader. If the logs diverge, it calls [Log.Truncate]. If the leader has sent records, it
// calls write, which appends them to the Log with their own leader epochs. If they must survive a power loss of all
// replicas, write syncs them.
//
// No other role begins during write. After [ErrNotFollower] and [ErrStale], nothing has changed. An error of write is a
// failure of the Store and stops the member, so the caller must receive and decode the records before.
func (f *Follower) Append(reply Reply, write func() error) error {
	r := f.r
	r.p.Changing.Lock()
	defer r.p.Changing.Unlock()
	r.reading.Lock()
	defer r.reading.Unlock()
	log := r.epochs()
	switch {
	case !f.follows():
		return ErrNotFollower
	case reply.Partition != r.p.ID || reply.LeaderEpoch != f.epoch || reply.From != log.end:
		return fmt.Errorf("%w: the reply is for %v at offset %d in leader epoch %d, but this follower has %v at offset %d in epoch %d",
			ErrStale, reply.Partition, reply.From, reply.LeaderEpoch, r.p.ID, log.end, f.epoch)
	case reply.Diverging:
		return f.diverged(log, reply)
	case reply.From < reply.To:
		if err := r.write(write, max(0, log.before(log.end)), f.epoch); err != nil {
			return err
		}
	}
	r.RaiseHighWatermark(partition.FollowerHighWatermark(reply.HighWatermark, 0, r.end.Load()))
	f.round, f.agreed = reply.Round, true
	return nil
}

// diverged removes the records that the leader does not have, as far as one reply shows them.
func (f *Follower) diverged(log epochs, reply Reply) error {
	r := f.r
	to := partition.TruncationOffset(log, partition.EpochEnd{Epoch: reply.Epoch, EndOffset: reply.EpochEnd}, reply.From, log.end)
	if f.agreed || to < 0 || to >= log.end { // a repeated reply, after the log has grown to the same offset again
		return fmt.Errorf("%w: leader epoch %d ends at offset %d, which does not contradict the log", ErrStale, reply.Epoch, reply.EpochEnd)
	}
	loss, committed := r.p.LossFrom(to, f.epoch), to < r.high.Load()
	r.s.cfg.Logger.Info("replica log truncated", "partition", r.p.ID.String(), "leaderEpoch", f.epoch, "logEnd", log.end, "to", to)
	if err := r.truncate(to); err != nil {
		return err
	}
	if committed {
		r.s.cfg.Logger.Error("the leader lacks committed records of this replica", "partition", r.p.ID.String(), "from", to, "highWatermark", loss.End)
		r.p.ReportLoss(loss)
	}
	return nil
}
