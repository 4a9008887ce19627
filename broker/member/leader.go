package member

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Leader is this member's leadership of one partition in one leader epoch.
type Leader struct {
	role
	// round counts the calls of WaitReadable. confirmed contains the newest round that each follower has sent back. r.mu
	// protects both.
	round     uint64
	confirmed map[image.BrokerID]uint64
}

// errorOf returns the error for a code of package partition.
func errorOf(code controllerpb.ErrorCode) error {
	switch code {
	case controllerpb.ErrorCode_ERROR_CODE_UNSPECIFIED:
		return nil
	case controllerpb.ErrorCode_ERROR_CODE_NOT_ENOUGH_REPLICAS, controllerpb.ErrorCode_ERROR_CODE_NOT_ENOUGH_REPLICAS_AFTER_APPEND:
		return ErrNotEnoughReplicas
	default:
		return ErrNotLeader
	}
}

// Append calls write, which appends records with the epoch of l to the Log. It returns the new end of the log. The records
// are not committed yet: see [Leader.WaitCommitted]. If they must survive a power loss of all replicas, write syncs them.
//
// Calls of write for one partition never overlap, and no other role begins during a call. After [ErrNotLeader] and
// [ErrNotEnoughReplicas], write was not called. An error of write is a failure of the Store and stops the member, so the
// caller must validate a request before.
func (l *Leader) Append(write func() error) (end int64, err error) {
	if end, err = l.appendLocal(write); err != nil {
		return 0, err
	}
	l.r.p.LogMoved()
	l.r.Changed()
	return end, nil
}

func (l *Leader) appendLocal(write func() error) (int64, error) {
	r := l.r
	r.p.Changing.Lock()
	defer r.p.Changing.Unlock()
	if _, code := r.p.Admit(true, l.epoch); errorOf(code) != nil {
		return 0, errorOf(code)
	}
	err := r.write(write, l.epoch, l.epoch)
	return r.end.Load(), err
}

// WaitCommitted waits until all in-sync replicas have the records below end, which is a result of l.Append. After an
// error, the records may or may not be committed: the error is [ErrNotLeader], [ErrNotEnoughReplicas], or the cause of ctx.
func (l *Leader) WaitCommitted(ctx context.Context, end int64) error {
	if logEnd := l.r.end.Load(); end > logEnd && l.r.p.Is(partition.RoleLeader, l.epoch) {
		return fmt.Errorf("member: WaitCommitted for offset %d, but the log ends at %d: pass the result of Append", end, logEnd)
	}
	var code controllerpb.ErrorCode
	if err := l.r.await(ctx, func() (decided bool) {
		code, decided = l.r.p.Verdict(end, l.epoch)
		return decided
	}); err != nil {
		return err
	}
	return errorOf(code)
}

// confirmWait is the time after which a follower that has not confirmed a read counts as lagging.
const confirmWait = 2 * fetchWaitMax

// WaitReadable returns a high watermark that includes every record that any leader had committed before the call. A read of
// the records below it is linearizable.
//
// It waits for one fetch of each in-sync follower, which proves that none of them had become the leader. Concurrent calls
// share these fetches. The error is [ErrNotLeader], [ErrNotEnoughReplicas], or the cause of ctx.
func (l *Leader) WaitReadable(ctx context.Context) (highWatermark int64, err error) {
	r := l.r
	r.mu.Lock()
	l.round++
	round := l.round
	r.wakeLocked()
	r.mu.Unlock()
	var missing []image.BrokerID
	done := func() bool {
		st := r.p.Current()
		if err = errorOf(st.AdmitAppend(true)); st.LeaderEpoch != l.epoch {
			err = ErrNotLeader
		}
		highWatermark, missing = st.HighWatermark, l.unconfirmed(st.ISR.Maximal, round)
		return err != nil || len(missing) == 0 && st.IsLatestOffsetKnown()
	}
	for {
		limited, cancel := context.WithTimeout(ctx, confirmWait)
		waited := r.await(limited, done)
		cancel()
		if waited == nil && err == nil {
			return highWatermark, nil
		}
		if waited == nil {
			return 0, err
		}
		r.forgetSilent(missing)
		if ctx.Err() != nil {
			return 0, context.Cause(ctx)
		}
	}
}

// forgetSilent lets those of the followers leave the ISR that have stopped fetching. Without new records they would stay
// in it, and no read would ever be confirmed.
func (r *replica) forgetSilent(followers []image.BrokerID) {
	now := r.s.cfg.Env.Now()
	for _, f := range r.p.Current().Followers {
		if image.Contains(followers, f.ID) && now.Sub(f.LastFetch.At) >= confirmWait {
			r.p.ForgetProgress(f.ID)
		}
	}
}

// unconfirmed returns the followers in isr that have not fetched since a round began.
func (l *Leader) unconfirmed(isr []image.BrokerID, round uint64) (missing []image.BrokerID) {
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	for _, id := range isr {
		if id != l.r.s.cfg.ID && l.confirmed[id] < round {
			missing = append(missing, id)
		}
	}
	return missing
}

// fetchWaitMax limits WaitFetch, so that an idle follower reports its position regularly.
const fetchWaitMax = 500 * time.Millisecond

// WaitFetch records the progress of a follower, and waits until [Leader.Fetch] has anything new for it, or an error. It
// returns after half a second at the latest, or when ctx ends.
func (l *Leader) WaitFetch(ctx context.Context, p Position) {
	if reply, err := l.Fetch(p, func(_, _ int64) error { return nil }); err != nil || reply.Diverging {
		return
	}
	r := l.r
	ctx, cancel := context.WithTimeout(ctx, min(fetchWaitMax, r.s.cfg.LagTimeMax/4))
	defer cancel()
	_ = r.await(ctx, func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return l.ended != nil || l.round > p.Round || r.end.Load() > p.End || r.high.Load() > p.HighWatermark
	})
}

// Fetch answers a follower without waiting. It compares the two logs and records the progress of the follower. This can
// advance the high watermark and add the follower to the ISR.
//
// If the follower lacks records, Fetch calls read with their offsets. The program sends these records, or the first of
// them, with their leader epochs and the Reply. If the Store has replaced them by a snapshot, it sends the snapshot. The
// log is not truncated during read, and an error of read is only returned.
//
// The error is [ErrNotLeader] or [ErrStale] if p does not belong to this leadership or to the follower's current process.
func (l *Leader) Fetch(p Position, read func(from, to int64) error) (Reply, error) {
	r := l.r
	r.reading.RLock()
	defer r.reading.RUnlock()
	if err := l.checkPosition(p); err != nil {
		return Reply{}, err
	}
	log := r.epochs()
	reply := Reply{Partition: p.Partition, LeaderEpoch: l.epoch, From: p.End, To: p.End}
	if agreement, end := partition.JudgePosition(log, p.LastEpoch, p.End, 0); agreement != partition.Agreed {
		reply.Diverging, reply.Epoch, reply.EpochEnd = true, end.Epoch, end.EndOffset
		return reply, nil // the fetch does not count (KAFKA-13141)
	}
	fx, err := r.p.Step(partition.FollowerFetched{
		Follower: p.Broker, LeaderEpoch: p.LeaderEpoch, BrokerEpoch: p.BrokerEpoch,
		FetchOffset: p.End, LeaderLogEndOffset: log.end, At: r.s.cfg.Env.Now(),
	})
	if err != nil || errorOf(fx.Refused) != nil {
		return Reply{}, errors.Join(ErrStale, err)
	}
	reply.To, reply.HighWatermark, reply.Round = log.end, r.high.Load(), l.confirm(p)
	if reply.From < reply.To {
		if err := read(reply.From, reply.To); err != nil {
			return Reply{}, err
		}
	}
	return reply, nil
}

func (l *Leader) checkPosition(p Position) error {
	r := &l.r.p
	facts := r.Facts()
	switch st := r.Current(); {
	case st.Role != partition.RoleLeader || st.LeaderEpoch != l.epoch:
		return ErrNotLeader
	case p.Partition != r.ID || p.LeaderEpoch != l.epoch:
		return fmt.Errorf("%w: it is for %v in leader epoch %d, but this leader has %v in epoch %d", ErrStale, p.Partition, p.LeaderEpoch, r.ID, l.epoch)
	case p.BrokerEpoch < 0 || p.End < 0 || p.LastEpoch < partition.NoLeaderEpoch || (p.End == 0) != (p.LastEpoch == partition.NoLeaderEpoch):
		return fmt.Errorf("member: invalid position %+v: pass the result of Follower.Position unchanged", p)
	case errorOf(st.CheckFollower(&facts, p.Broker, p.LeaderEpoch, p.BrokerEpoch)) != nil:
		return fmt.Errorf("%w: broker %v with broker epoch %d has no replica of %v, or has registered again", ErrStale, p.Broker, p.BrokerEpoch, r.ID)
	}
	return nil
}

// confirm records the round in a follower's position, and returns the current round.
func (l *Leader) confirm(p Position) uint64 {
	l.r.mu.Lock()
	defer l.r.mu.Unlock()
	if p.Round > l.confirmed[p.Broker] && p.Round <= l.round {
		if l.confirmed == nil {
			l.confirmed = make(map[image.BrokerID]uint64)
		}
		l.confirmed[p.Broker] = p.Round
		l.r.wakeLocked()
	}
	return l.round
}
