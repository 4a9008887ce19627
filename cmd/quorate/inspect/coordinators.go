package inspect

import (
	"fmt"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// coordinatorProblemsMax limits the lines about the coordinators of one broker.
const coordinatorProblemsMax = 5

// coordinatorProblems returns the reasons why the coordinators of groups and transactions on a node refuse requests.
func coordinatorProblems(n *controllerpb.NodeStatusResponse) (out []Problem) {
	all := n.GetCoordinatorProblems()
	for i, p := range all {
		command := "quorate topic describe " + p.GetTopic()
		if i == coordinatorProblemsMax {
			return append(out, Problem{fmt.Sprintf("further problems of the coordinators on broker %d: %d", n.GetNodeId(), len(all)-i), command})
		}
		out = append(out, Problem{fmt.Sprintf("coordinator of %s-%d on broker %d: %s", p.GetTopic(), p.GetPartition(), n.GetNodeId(), p.GetReason()), command})
	}
	return out
}
