package replicas

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/partition"
)

// DeleteRecords deletes the records below offset from the log of the leader. The offset -1 means the high watermark.
// DeleteRecords returns the offset that [Replica.LowWatermark] reaches when all in-sync replicas have deleted the
// records. The records stay deleted after a restart only if [Manager.SaveLogStarts] is called afterwards.
func (r *Replica) DeleteRecords(offset int64) (int64, error) {
	r.p.Changing.Lock()
	defer r.p.Changing.Unlock()
	if !r.Leads() {
		return 0, kerr.NotLeaderForPartition
	}
	if offset == -1 {
		offset = r.partitionLog.HighWatermark()
	}
	if offset < 0 {
		return 0, kerr.OffsetOutOfRange
	}
	if err := r.partitionLog.AdvanceLogStart(offset); err != nil {
		return 0, logError(err)
	}
	r.deps.changed(r.id) // followers receive the new log start
	return offset, nil
}

// LowWatermark returns the smallest log start offset of the in-sync replicas. Only the leader knows it.
func (r *Replica) LowWatermark() (int64, error) {
	r.p.Mu.RLock()
	defer r.p.Mu.RUnlock()
	if r.p.State.Role != partition.RoleLeader {
		return 0, kerr.NotLeaderForPartition
	}
	return r.p.State.LowWatermark(r.deps.self, r.partitionLog.Bounds().Start), nil
}

// SaveLogStarts writes the log start offsets of all logs to the disk.
func (rs *Manager) SaveLogStarts() error { return logError(rs.logManager.WriteLogStarts()) }
