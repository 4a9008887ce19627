package broker

import (
	"strings"

	"github.com/quorate/quorate/broker/coordinator"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// coordinatorProblemsMax limits the problems of one internal topic in the status of a broker.
const coordinatorProblemsMax = 100

// coordinatorProblems returns the reasons why the coordinators on this broker refuse requests.
func (b *Broker) coordinatorProblems() (out []*controllerpb.CoordinatorProblem) {
	add := func(topic string, problems []coordinator.Problem) {
		for _, p := range problems[:min(len(problems), coordinatorProblemsMax)] {
			// A reason can contain bytes from a damaged record, and a string in a message must be UTF-8.
			out = append(out, &controllerpb.CoordinatorProblem{Topic: topic, Partition: p.Partition, Reason: strings.ToValidUTF8(p.Reason, "?")})
		}
	}
	add(image.ConsumerOffsetsTopic, b.groups.Problems())
	add(image.TransactionStateTopic, b.transactions.Coordinator().Problems())
	return out
}
