package inspect

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Quorum is the state of the quorum, combined from the status responses of all controllers.
type Quorum struct {
	ClusterID string
	Active    int32 // id of the active controller, or -1
	Epoch     uint64
	Offset    int64
	Chain     uint64
	Lineage   int32
	// Unconfirmed is set after an offline recovery until the operator confirms it.
	Unconfirmed bool
	Nodes       []Controller
	Removed     []*metadatapb.RemovedController
	Changes     []*controllerpb.QuorumChange
	// Outsider is -1 if a member of the quorum has answered. Otherwise it is the id of the controller whose status is
	// shown, although it is not part of the quorum.
	Outsider int32
	// Problems are those of the controllers' own files, and controllers of another quorum. Repairs describes the damage
	// that controllers have repaired since their start.
	Problems, Repairs []string
}

// Controller is the state of one controller. Unknown numbers are -1.
type Controller struct {
	ID int32
	// Address is the address of the GRPC listener. It is empty if the controller has not answered.
	Address       string
	Member, Voter bool
	State         string // "unreachable" if the controller has not answered
	Index, Offset int64  // the applied Raft index and metadata offset
	Chain         uint64
	ContactMs     int64 // time since the last message of the Raft leader
	DirectoryID   []byte
	Lineage       int32
	// Reason explains why the controller is not part of the quorum. It is empty for all other controllers.
	Reason string
	// Listeners describes how the listeners are protected.
	Listeners []*controllerpb.ListenerStatus
}

// Lag returns how many metadata records a node is behind the active controller, or -1 if this is unknown. Without an
// active controller, it compares the node with the newest status response.
func (v *Quorum) Lag(n Controller) int64 {
	if n.Index < 0 || n.Lineage != v.Lineage {
		return -1
	}
	return max(0, v.Offset-n.Offset)
}

// Answers reports whether the controller has answered.
func (n Controller) Answers() bool { return n.State != unreachable }

const unreachable = "unreachable"

// NewQuorum combines the status responses of the controllers. The active controller and the list of members come from a
// single response: the one with the highest lineage, then controller epoch, then applied index. The response of a
// controller outside the quorum is used for this only if no member has answered. ok is false if no controller has
// answered.
func NewQuorum(answers []client.Answer) (v Quorum, ok bool) {
	var statuses []client.Answer
	for _, s := range answers {
		if s.Err == nil && !slices.ContainsFunc(statuses, func(other client.Answer) bool {
			return other.Status.GetNodeId() == s.Status.GetNodeId() && bytes.Equal(other.Status.GetDirectoryId(), s.Status.GetDirectoryId())
		}) {
			statuses = append(statuses, s)
		}
	}
	if len(statuses) == 0 {
		return v, false
	}
	best := slices.MaxFunc(statuses, func(a, b client.Answer) int {
		x, y := a.Status, b.Status
		return cmp.Or(cmp.Compare(rank(x), rank(y)), cmp.Compare(x.GetLineage(), y.GetLineage()), cmp.Compare(x.GetActiveController().GetControllerEpoch(), y.GetActiveController().GetControllerEpoch()),
			cmp.Compare(x.GetAppliedIndex(), y.GetAppliedIndex()))
	}).Status
	v = Quorum{ClusterID: best.GetClusterId(), Active: -1, Offset: best.GetMetadataOffset(), Chain: best.GetChain(), Lineage: best.GetLineage(), Unconfirmed: best.GetLineageUnconfirmed(), Outsider: -1}
	if isExcluded(best) {
		v.Outsider = best.GetNodeId()
	}
	if named := best.GetActiveController(); named != nil {
		v.Active, v.Epoch = named.GetNodeId(), named.GetControllerEpoch()
	}
	v.Problems, v.Repairs = controllerProblems(answers)
	v.Removed, v.Changes = best.GetRemoved(), best.GetChanges()
	for _, m := range best.GetMembers() {
		v.Nodes = append(v.Nodes, Controller{ID: m.GetNodeId(), Member: true, Voter: m.GetVoter(), State: unreachable, Index: -1, Offset: -1, ContactMs: -1, DirectoryID: m.GetDirectoryId()})
	}
	for _, s := range statuses {
		v.add(s)
	}
	slices.SortFunc(v.Nodes, func(x, y Controller) int { return cmp.Compare(x.ID, y.ID) })
	return v, true
}

// Newest returns the active controller if it has answered, or else a controller with the newest metadata.
func (v *Quorum) Newest() Controller {
	newest := v.Nodes[0]
	for _, n := range v.Nodes {
		if n.Answers() && (!newest.Answers() || n.ID == v.Active || newest.ID != v.Active && n.Offset > newest.Offset && n.Lineage >= newest.Lineage) {
			newest = n
		}
	}
	return newest
}

// isExcluded reports whether the controller that returned s is not part of the quorum. The reason is one of these:
//   - The controller was removed.
//   - An offline recovery excluded the controller.
//   - The controller's data directory is empty or was replaced by an older copy.
//   - The controller was formatted as a second quorum.
func isExcluded(s *controllerpb.NodeStatusResponse) bool {
	return slices.Contains([]string{"removed", "superseded", "stale", "foreign"}, s.GetState())
}

// rank returns 1 for the status of a quorum member, and 0 for the status of a controller outside the quorum.
func rank(s *controllerpb.NodeStatusResponse) int {
	if isExcluded(s) {
		return 0
	}
	return 1
}

// add adds the status of a node to v. If the node has the id of a quorum member but another directory id, its
// data directory was formatted again. The node is then not a member and gets its own row.
func (v *Quorum) add(answer client.Answer) {
	s := answer.Status
	i := slices.IndexFunc(v.Nodes, func(n Controller) bool {
		return n.ID == s.GetNodeId() && bytes.Equal(n.DirectoryID, s.GetDirectoryId())
	})
	if i < 0 {
		v.Nodes = append(v.Nodes, Controller{ID: s.GetNodeId(), DirectoryID: s.GetDirectoryId()})
		i = len(v.Nodes) - 1
	}
	n := &v.Nodes[i]
	n.Address, n.Listeners = answer.Address, s.GetListeners()
	n.State, n.Index, n.Offset, n.Chain = s.GetState(), int64(s.GetAppliedIndex()), s.GetMetadataOffset(), s.GetChain()
	n.ContactMs, n.Lineage, n.Reason = s.GetLastContactMs(), s.GetLineage(), s.GetStateReason()
	if n.ID == v.Active && n.Member {
		v.Offset, v.Chain = n.Offset, n.Chain
	}
}

// Alarms returns a message for each pair of nodes whose metadata logs differ. Their logs differ if they have the same
// metadata offset but different chains (checksums of the log).
func (v *Quorum) Alarms() []string {
	var out []string
	for i, x := range v.Nodes {
		for _, y := range v.Nodes[:i] {
			if x.Offset >= 0 && x.State != "foreign" && y.State != "foreign" && x.Lineage == y.Lineage && x.Offset == y.Offset && x.Chain != y.Chain {
				out = append(out, fmt.Sprintf("nodes %d and %d have different chains at metadata offset %d: their logs differ; stop one and compare metadata dumps", y.ID, x.ID, x.Offset))
			}
		}
	}
	return out
}

// Role returns "voter", "joining" for a member without a vote, or "observer" for a node that is not a member.
func (n Controller) Role() string {
	switch {
	case n.Voter:
		return "voter"
	case n.Member:
		return "joining"
	}
	return "observer"
}
