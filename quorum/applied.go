package quorum

import (
	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Applied returns the image at a metadata offset and at most max entries that follow it, from memory. The image is nil
// if the offset is not the end of one of the newest entries. It is for a server that translates the log (see
// [Node.Share]).
func (n *Node) Applied(offset image.MetadataOffset, max int) (*image.Image, []*fsm.Entry) {
	im, _, known := n.fsm.imageAt(offset)
	entries, complete := n.fsm.After(offset, max)
	if !known || !complete {
		return nil, nil
	}
	return im, entries
}

// Claim returns the controller that became active last according to the applied log, or nil if it is not known. Unlike
// [Node.ActiveController], it never returns two controllers for one epoch, not even during an election. isOwn reports
// whether this node is that controller and still active. changed is closed when the log grows.
func (n *Node) Claim() (last *controllerpb.ActiveController, isOwn bool, changed <-chan struct{}) {
	n.fsm.mu.Lock() // the claim is stored after the change is signalled
	changed, term, claim := n.fsm.Changed(), n.fsm.State().ClaimTerm, n.fsm.claim.Load()
	n.fsm.mu.Unlock()
	if !n.open.Load() || n.raft.Superseded() != nil {
		return nil, false, changed
	}
	if claim == nil || claim.Term != term { // a snapshot contains only the term of the claim
		if last = n.ActiveController(); last.GetControllerEpoch() != term || n.raft.CurrentTerm() != term || last.GetAddress() == "" {
			last = nil
		}
		return last, false, changed
	}
	active := n.loop.Active()
	last = &controllerpb.ActiveController{NodeId: int32(claim.NodeID), ControllerEpoch: term, Address: image.RecordAddress(claim.Listeners, "GRPC")}
	return last, active != nil && uint64(active.Epoch) == term, changed
}
