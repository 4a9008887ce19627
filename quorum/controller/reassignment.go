package controller

import (
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// completeReassignment completes the partition's reassignment if all final replicas are in the ISR (KIP-455). build
// calls it for every change of a partition. It need not check min.insync.replicas (KAFKA-15665), because the new ISR
// contains all replicas. But it removes no replica while a final one waits for a repair.
func (c *partitionChange) completeReassignment() {
	if len(c.adding) == 0 && len(c.removing) == 0 {
		return
	}
	isr, replicas := c.isr, c.replicas
	if len(c.removing) > 0 {
		isr, replicas = image.Without(c.isr, c.removing...), image.Without(c.replicas, c.removing...)
	}
	if len(isr) == 0 || len(replicas) == 0 || !image.ContainsAll(isr, replicas) {
		return
	}
	if _, waits := c.elector.awaitsRepair(c.id, replicas, isr); waits && len(c.removing) > 0 {
		return
	}
	c.isr, c.replicas = isr, replicas
	c.adding, c.removing, c.original = nil, nil, nil
	c.reason = metadatapb.ChangeReason_CHANGE_REASON_REASSIGNMENT_COMPLETED
}
