package replica

import (
	"github.com/quorate/quorate/fsm/image"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
)

// syncedReplica is a [Replica] whose records may have to be synced before the leader counts them.
type syncedReplica interface {
	// AwaitsSync reports whether the log end must not be sent yet. If all is set, no record may be unsynced. After the
	// result true, the replica syncs in the background and then calls [Manager.Refresh].
	AwaitsSync(all bool) bool
}

// awaitsSync reports whether the position of the partition must be withheld. The leader counts every position that it
// receives, for the high watermark and for the admission to the ISR.
func (p *follow) awaitsSync() bool {
	r, ok := p.Replica.(syncedReplica)
	return ok && r.AwaitsSync(p.leaderSyncs)
}

// compactedReplica is a [Replica] that removes tombstones and transaction markers in agreement with the other replicas.
type compactedReplica interface {
	// CompactionProgress returns the offset below which the replica needs no tombstone and no marker. The replica calls
	// [Manager.Refresh] when it has changed.
	CompactionProgress() int64
	// FollowRemovable applies the offset below which tombstones and markers may be removed. discarded reports that the
	// log has missed some of them, and is now empty and starts at leaderStart.
	FollowRemovable(removable, leaderStart int64) (discarded bool, err error)
}

func (p *follow) compactionProgress() int64 {
	if r, ok := p.Replica.(compactedReplica); ok {
		return r.CompactionProgress()
	}
	return 0
}

// followRemovable applies the removable offset of a response. It reports whether the rest of the response can be used.
func (f *fetcher) followRemovable(p *follow, e *brokerpb.FetchedPartition) bool {
	r, ok := p.Replica.(compactedReplica)
	if !ok {
		return true
	}
	discarded, err := r.FollowRemovable(e.GetRemovableOffset(), e.GetLogStartOffset())
	if discarded || err != nil {
		f.moved(p, "discard an outdated log", err)
	}
	return !discarded && err == nil
}

// Refresh sends the position of a partition if it was withheld until a sync, or if the progress of compaction has
// changed. It ignores a partition that is not fetched. It may wait for a write to the disk.
func (m *Manager) Refresh(id image.PartitionID) {
	m.mu.Lock()
	f := m.where[id]
	m.mu.Unlock()
	if f != nil && f.refresh(id) {
		f.notify()
	}
}

// refresh reports whether the next request must contain the position of the partition.
func (f *fetcher) refresh(id image.PartitionID) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	p := f.partitions[id]
	if p == nil || p.status != StatusFetching || p.sent && p.compacted == p.compactionProgress() {
		return false
	}
	f.resend(p)
	return true
}
