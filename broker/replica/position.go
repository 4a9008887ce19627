package replica

import "github.com/quorate/quorate/fsm/image"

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

// Refresh sends the position of a partition if it was withheld until a sync. It ignores a partition that is not
// fetched. It may wait for a write to the disk.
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
	if p == nil || p.status != StatusFetching || p.sent {
		return false
	}
	f.resend(p)
	return true
}
