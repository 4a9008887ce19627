package engine

import (
	"errors"
	"fmt"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/fsm/image"
)

// checkLineage returns [metadata.ErrNewLineage] if there was an offline recovery of the metadata log since the broker
// registered. The image im then has another lineage than the metadata in which the broker has registered. The parameter
// lineage is the lineage of that metadata.
//
// Before checkLineage returns this error, it stops all deletions and writes the new lineage to disk. After a restart,
// the broker then refuses metadata of an older lineage.
func (h *Host) checkLineage(im *image.Image, lineage image.LineageNumber) error {
	if im.Lineage().Number == lineage {
		return nil
	}
	h.holding.Store(true)
	h.storage.HoldRemovals(true)
	err := fmt.Errorf("%w (lineage %d, registered in lineage %d)", metadata.ErrNewLineage, im.Lineage().Number, lineage)
	return errors.Join(err, h.cfg.Position.Sync(im))
}

// hold stops all deletions if no operator has confirmed the lineage of the metadata yet, and allows them otherwise.
// After an offline recovery, the metadata may be older than what this broker has applied before. It may then lack
// topics whose data is still needed.
func (h *Host) hold(im *image.Image) {
	hold := im.Lineage().IsUnconfirmed()
	h.holding.Store(hold)
	h.storage.HoldRemovals(hold)
}

// release carries out the deletions that were stopped until an operator confirmed the lineage of the metadata.
func (h *Host) release(im *image.Image) {
	if _, err := h.Compare(im); err != nil {
		h.log.Error("the disk could not be compared with the metadata", "error", err)
	}
}
