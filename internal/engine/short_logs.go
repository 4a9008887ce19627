package engine

import "github.com/quorate/quorate/fsm/image"

// isShort reports whether a log has lost only unsynced records, and stays a candidate of the unclean recovery.
func isShort(im *image.Image, p Loaded) bool {
	state, ok := im.Partition(p.ID)
	return ok && p.Err == nil && p.Unsynced && im.ComparesLogs(state)
}

// noteDoubts records on disk which of the loaded logs are short or foreign. It must be called before the checkpoint of the
// high watermarks is written again.
//
// dropped reports whether the kernel has dropped unsynced data of a log. Other logs may then have lost records too, even
// if nothing shows it.
func (h *Host) noteDoubts(im *image.Image, reports []Loaded) (dropped bool, err error) {
	d := &h.doubts
	if err := d.load(); err != nil {
		h.log.Warn("the list of unconfirmed logs is not usable: a loss of records may remain unreported", "file", d.path, "error", err)
	}
	isAssigned := h.IsAssigned(im)
	for id := range d.all() {
		if !isAssigned(id) {
			d.remove(id)
		}
	}
	self, _ := im.Broker(h.cfg.ID)
	for _, p := range reports {
		id := p.ID
		switch {
		case self.ForeignLogs:
			d.add(id, doubt{Foreign: true})
		case isShort(im, p):
			d.add(id, doubt{High: p.End + p.Lost})
		}
		dropped = dropped || p.Err == nil && p.End < d.get(id).High || p.Dropped
	}
	return dropped, d.store()
}
