package inspect

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// damagedNamedMax limits the problems about damaged partitions that a status lists.
const damagedNamedMax = 20

// findDamage adds a problem for each partition with lost offsets, and then for each replica that waits for a repair.
func (s *Status) findDamage(topics []*controllerpb.TopicDescription) {
	var lost, waiting []Problem
	fenced := s.Fenced()
	for _, t := range topics {
		for _, p := range t.GetPartitions() {
			name := fmt.Sprintf("%s-%d", t.GetName(), p.GetState().GetPartition())
			var gone image.OffsetRanges
			for _, r := range p.GetDamage() {
				d, _ := image.DamageFrom(r)
				gone = gone.With(d.Lost...)
			}
			for _, r := range p.GetDamage() {
				if d, err := image.DamageFrom(r); err != nil || len(d.Damaged.Without(gone)) > 0 {
					waiting = append(waiting, Problem{name + ": " + d.String() + repairText(r.GetBrokerId(), p.GetState().GetReplicas(), fenced), describeUnhealthy})
				}
			}
			if len(gone) > 0 {
				lost = append(lost, Problem{fmt.Sprintf("%s: offsets %v are lost: no replica has a good copy", name, gone), "quorate partition skip-lost " + name})
			}
		}
	}
	all := append(lost, waiting...)
	if more := len(all) - damagedNamedMax; more > 0 {
		all = append(all[:damagedNamedMax], Problem{fmt.Sprintf("more damaged replicas: %d", more), describeUnhealthy})
	}
	s.Attention = append(s.Attention, all...)
}

// repairText returns what the repair of a replica waits for.
func repairText(damaged int32, replicas, fenced []int32) string {
	away := slices.DeleteFunc(slices.Clone(replicas), func(id int32) bool { return !slices.Contains(fenced, id) })
	switch {
	case slices.Contains(away, damaged):
		return "; the repair continues when it returns"
	case len(away) == 1:
		return "; the repair may need the copy of broker " + IDs(away) + ", which is fenced"
	case len(away) > 1:
		return "; the repair may need the copies of brokers " + IDs(away) + ", which are fenced"
	}
	return "; it copies them from the other replicas"
}
