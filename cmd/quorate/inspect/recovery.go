package inspect

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Limits of the problems about the unclean recovery that a status lists.
const (
	// lossesNamedMax limits the problems of each kind.
	lossesNamedMax = 20
	// waitingNamedMax limits the partitions that are named in one problem.
	waitingNamedMax = 3
)

// LostPartition is a partition with losses that no operator has confirmed.
type LostPartition struct {
	Topic     string
	Partition int32
	Losses    []*metadatapb.Loss
	Pool      string
}

// String returns the name of the partition.
func (p LostPartition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Partition) }

// LostOffsets returns the offsets of losses as text, for example "offsets 751 to 777".
func LostOffsets(losses []*metadatapb.Loss) string {
	var ranges []string
	for _, l := range losses {
		ranges = append(ranges, image.Loss{First: l.GetFirstOffset(), End: l.GetEndOffset()}.String())
	}
	return strings.Join(ranges, ", ")
}

// findWaiting adds a problem for each set of brokers that partitions without a leader wait for, and one for the partitions
// that only an operator can give a leader.
func (s *Status) findWaiting(topics []*controllerpb.TopicDescription) {
	var causes []string
	names := make(map[string][]string)
	for _, t := range topics {
		for _, p := range t.GetPartitions() {
			cause := waitingCause(p)
			if cause == "" {
				continue
			}
			if names[cause] == nil {
				causes = append(causes, cause)
			}
			names[cause] = append(names[cause], fmt.Sprintf("%s-%d", t.GetName(), p.GetState().GetPartition()))
		}
	}
	for _, cause := range causes[:min(len(causes), lossesNamedMax)] {
		list := names[cause]
		which, arguments := strings.Join(list, ", "), strings.Join(list, " ")
		if more := len(list) - waitingNamedMax; more > 0 {
			which, arguments = fmt.Sprintf("%s and %d more", strings.Join(list[:waitingNamedMax], ", "), more), "--all"
		}
		s.Attention = append(s.Attention, Problem{which + ": " + cause, "quorate partition elect --unclean " + arguments})
	}
}

// waitingCause returns why a partition has no leader, or "" if it has one or is about to get one.
func waitingCause(p *controllerpb.PartitionDescription) string {
	state, awaited := p.GetState(), slices.Sorted(slices.Values(p.GetAwaitedBrokers()))
	const stop = "; the command stops waiting, and may lose records"
	switch clean := len(state.GetIsr())+len(state.GetElr()) > 0; {
	case state.Leader != nil:
		return ""
	case len(awaited) == 0 && !clean && len(state.GetLastKnownElr()) == 0:
		return "the last in-sync replica has lost its log; the command elects the most complete of the others"
	case len(awaited) == 0:
		return ""
	case len(awaited) == 1:
		return "the election waits for broker " + IDs(awaited) + stop
	case clean:
		return "the election waits for one of the brokers " + IDs(awaited) + stop
	}
	return "the election waits for brokers " + IDs(awaited) + stop
}

// findLosses sets s.Lost, and adds a problem for each partition that has lost acknowledged records.
func (s *Status) findLosses(topics []*controllerpb.TopicDescription) {
	for _, t := range topics {
		for _, p := range t.GetPartitions() {
			if len(p.GetLosses()) > 0 {
				s.Lost = append(s.Lost, LostPartition{t.GetName(), p.GetState().GetPartition(), p.GetLosses(), t.GetPool()})
			}
		}
	}
	for _, p := range s.Lost[:min(len(s.Lost), lossesNamedMax)] {
		s.Attention = append(s.Attention, Problem{
			fmt.Sprintf("%v has lost acknowledged records: %s", p, LostOffsets(p.Losses)), "quorate partition confirm-loss " + p.String(),
		})
	}
	if more := len(s.Lost) - lossesNamedMax; more > 0 {
		s.Attention = append(s.Attention, Problem{fmt.Sprintf("more partitions that have lost acknowledged records: %d", more), describeUnhealthy})
	}
}
