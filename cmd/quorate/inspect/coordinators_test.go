package inspect

import (
	"testing"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func TestStatusShowsProblemsOfCoordinators(t *testing.T) {
	n := &controllerpb.NodeStatusResponse{NodeId: 2}
	for i := range int32(7) {
		n.CoordinatorProblems = append(n.CoordinatorProblems, &controllerpb.CoordinatorProblem{Topic: "__consumer_offsets", Partition: i, Reason: "the reason"})
	}
	got := NewStatus(Quorum{}, nil, nil, 0, []*controllerpb.NodeStatusResponse{n}).Attention
	first := Problem{"coordinator of __consumer_offsets-0 on broker 2: the reason", "quorate topic describe __consumer_offsets"}
	if len(got) != 6 || got[0] != first || got[5].Problem != "further problems of the coordinators on broker 2: 2" {
		t.Errorf("problems: %q", got)
	}
}
