package replicas

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/fsm/image"
)

// synced is called when fewer records wait for a sync than before. A leader can then acknowledge them, and a follower
// can send its position.
func (r *Replica) synced() {
	if !r.Leads() {
		r.deps.refresh(r.id)
		return
	}
	r.p.LogMoved()
	r.deps.changed(r.id) // requests with acks=1 do not wait for the high watermark
}

// IsSynced reports whether the records below offset are as durable on the leader as flush.messages requires, so that an
// append with acks=1 is complete. epoch is the leader epoch of the append. The error means that the append has failed.
func (r *Replica) IsSynced(offset int64, epoch image.LeaderEpoch) (bool, error) {
	if r.partitionLog.Config().FlushMessages == 0 {
		return true, nil
	}
	r.p.Mu.RLock()
	defer r.p.Mu.RUnlock()
	if !r.p.LeadsSince(epoch) {
		return false, kerr.NotLeaderForPartition
	}
	return offset <= r.p.State.LogEndOffset-r.p.State.Unsynced, nil
}

// AwaitsSync reports whether the log end must be synced before the leader may count it. If all is set, this applies to
// every unsynced record, whatever flush.messages is on this broker.
func (fl followedLog) AwaitsSync(all bool) bool {
	if all {
		return fl.r.partitionLog.FlushSoon()
	}
	_, waiting := fl.r.partitionLog.AwaitingSync()
	return waiting > 0
}
