package replicas

import (
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
)

// compactionProgressed is called when the log's progress of compaction may have changed.
func (r *Replica) compactionProgressed() {
	if r.Leads() {
		r.allowRemovals()
	} else {
		r.deps.refresh(r.id)
	}
}

// allowRemovals lets the replicas remove the tombstones and markers that all of them have compacted, if this replica is
// the leader. Followers receive the offset with the next response.
func (r *Replica) allowRemovals() {
	own := r.partitionLog.CompactionProgress()
	if own == 0 {
		return
	}
	r.p.Mu.Lock()
	var removable int64
	r.removal, removable = r.removal.Step(&r.p.State, own, r.deps.now())
	raised := r.partitionLog.RaiseRemovable(removable)
	r.p.Mu.Unlock()
	if raised {
		r.deps.appended(r.id)
	}
}

// removalWaitsFor returns the followers outside the ISR that delay the removal of expired tombstones or markers.
func (r *Replica) removalWaitsFor(st *partition.State) (brokers []image.BrokerID) {
	offset, waits := r.partitionLog.RemovalWaits()
	for _, f := range st.Followers {
		if waits && f.CompactedOffset < offset && !image.Contains(st.ISR.Committed, f.ID) {
			brokers = append(brokers, f.ID)
		}
	}
	return brokers
}

// warnAboutRemovals logs when the removal of tombstones and markers starts to wait for absent replicas.
func (r *Replica) warnAboutRemovals() {
	st := r.state()
	brokers := r.removalWaitsFor(&st)
	if warned := r.removalWarned.Swap(len(brokers) > 0); len(brokers) > 0 && !warned {
		r.deps.slog.Warn("expired tombstones and transaction markers stay until all replicas have compacted them: start the brokers, or move their replicas",
			"partition", r.partitionLog.Name().String(), "brokers", image.FormatReplicas(brokers))
	}
}

// CompactionProgress returns the value of [log.Log.CompactionProgress] for the follower's next fetch.
func (fl followedLog) CompactionProgress() int64 { return fl.r.partitionLog.CompactionProgress() }

// FollowRemovable applies the leader's [log.Log.Removable]. If this log has missed tombstones or markers that the leader
// may have removed, it discards all records and starts again at the leader's log start.
func (fl followedLog) FollowRemovable(removable, leaderStart int64) (discarded bool, err error) {
	if removable == fl.r.partitionLog.Removable() {
		return false, nil
	}
	err = fl.change(func(l *log.Log) error {
		if discarded = l.MissesRemoved(removable); discarded {
			fl.r.deps.slog.Warn("the log is older than tombstones that the leader has removed; copying it again",
				"partition", l.Name().String(), "logEnd", l.LogEndOffset(), "removedBelow", removable)
			if err := l.TruncateFullyAndStartAt(leaderStart); err != nil {
				return err
			}
		}
		l.FollowRemovable(removable)
		return nil
	})
	return discarded, err
}
