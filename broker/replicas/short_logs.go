package replicas

import (
	"errors"
	"syscall"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
)

// isShort reports whether a log has lost only unsynced records, and stays a candidate of the unclean recovery.
func isShort(im *image.Image, p log.LoadReport) bool {
	state, ok := im.Partition(image.PartitionID{Topic: p.Replica.TopicID, Partition: p.Replica.Name.Partition})
	return ok && p.Err == nil && p.Recovered.Unsynced && im.ComparesLogs(state)
}

// noteDoubts records on disk which of the loaded logs are short or foreign. It must be called before the checkpoint of the
// high watermarks is written again.
//
// dropped reports whether the kernel has dropped unsynced data of a log. Other logs may then have lost records too, even
// if nothing shows it.
func (rs *Manager) noteDoubts(im *image.Image, reports []log.LoadReport) (dropped bool, err error) {
	d := &rs.deps.doubts
	if err := d.load(); err != nil {
		rs.log.Warn("the list of unconfirmed logs is not usable: a loss of records may remain unreported", "file", d.path, "error", err)
	}
	isAssigned := rs.isAssigned(im)
	for id := range d.all() {
		if !isAssigned(id) {
			d.remove(id)
		}
	}
	self, _ := im.Broker(rs.self)
	for _, p := range reports {
		id, found := image.PartitionID{Topic: p.Replica.TopicID, Partition: p.Replica.Name.Partition}, p.Recovered
		switch {
		case self.ForeignLogs:
			d.add(id, doubt{Foreign: true})
		case isShort(im, p):
			d.add(id, doubt{High: found.LogEndOffset + found.Lost})
		}
		dropped = dropped || p.Err == nil && found.LogEndOffset < d.get(id).High ||
			!found.Clean && (found.SegmentsRemoved > 0 || found.Dropped || errors.Is(p.Err, syscall.EIO))
	}
	return dropped, d.store()
}

// IsTrusted reports whether broker b is in the ISR or the ELR of a partition for which an unclean recovery is possible.
func IsTrusted(im *image.Image, b image.BrokerID) bool {
	for _, p := range im.PartitionsWithISR(b) {
		if im.ComparesLogs(p) {
			return true
		}
	}
	for _, p := range im.PartitionsWithELR(b) {
		if image.Contains(p.ELR, b) && im.ComparesLogs(p) {
			return true
		}
	}
	return false
}
