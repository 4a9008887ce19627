package main

import (
	"fmt"
	"math"
	"strings"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/fsm/image"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
)

// comparedRangesMax is the number of ranges into which the offsets of a partition are divided for a comparison. Brokers
// accept no more.
const comparedRangesMax = 64

// partitionCheck is the plan and the result of `quorate topic verify` for one partition.
type partitionCheck struct {
	name     partitionName
	topicID  []byte
	replicas []*replicaCheck
	// compared contains adjacent ranges, so it is not a set. Each replica returns one digest for each range.
	compared image.OffsetRanges
}

type replicaCheck struct {
	partition *partitionCheck
	broker    int32
	bytes     int64
	result    *brokerpb.VerifiedReplica
	unchecked string // why there is no result
}

func (p *partitionCheck) key(broker int32) inspect.ReplicaKey {
	return inspect.ReplicaKey{TopicID: string(p.topicID), Partition: p.name.partition, Broker: broker}
}

// plan selects the ranges to compare. They end at the second highest high watermark, above which only one replica has
// committed records. A partition with one reachable replica has none.
func (p *partitionCheck) plan(find func(inspect.ReplicaKey) (*brokerpb.HeldReplica, string)) {
	start, end, highest := int64(math.MaxInt64), int64(0), int64(0)
	for _, r := range p.replicas {
		held, why := find(p.key(r.broker))
		if held == nil {
			r.unchecked = fmt.Sprintf("broker %d %s", r.broker, why)
			continue
		}
		r.bytes, start = held.GetSizeBytes(), min(start, max(held.GetLogStartOffset(), 0))
		end, highest = max(end, min(highest, held.GetHighWatermark())), max(highest, held.GetHighWatermark())
	}
	for step := (end-start-1)/comparedRangesMax + 1; start < end; start += min(step, end-start) {
		p.compared = append(p.compared, image.OffsetRange{Start: start, End: start + min(step, end-start)})
	}
}

// compare returns the offsets for which at least two replicas have returned a digest, and those whose digests differ.
func (p *partitionCheck) compare() (compared, different image.OffsetRanges) {
	for i, r := range p.compared {
		groups := p.brokersByDigest(i)
		if len(groups) > 1 {
			different = different.With(r)
		}
		if len(groups) > 1 || len(groups) == 1 && len(groups[0]) > 1 {
			compared = compared.With(r)
		}
	}
	return compared, different
}

// brokersByDigest returns the groups of brokers that have equal records in the compared range with index i.
func (p *partitionCheck) brokersByDigest(i int) (groups [][]int32) {
	groupOf := map[uint64]int{}
	for _, r := range p.replicas {
		digests := r.result.GetDigests()
		if i >= len(digests) || digests[i] == nil || digests[i].Digest == nil {
			continue
		}
		g, ok := groupOf[digests[i].GetDigest()]
		if !ok {
			g, groups = len(groups), append(groups, nil)
			groupOf[digests[i].GetDigest()] = g
		}
		groups[g] = append(groups[g], r.broker)
	}
	return groups
}

// differenceText names the offsets in which the replicas differ, and the brokers that agree in the first such range.
func (p *partitionCheck) differenceText(different image.OffsetRanges) string {
	var groups []string
	for i, r := range p.compared {
		if r.Start == different[0].Start {
			for _, g := range p.brokersByDigest(i) {
				groups = append(groups, "["+inspect.IDs(g)+"]")
			}
		}
	}
	return fmt.Sprintf("brokers %s have different records within offsets %v: remove the wrong replica with quorate partition reassign, and add it again",
		strings.Join(groups, " and "), different)
}

// text returns the result of a replica, or "" if it is whole.
func (r *replicaCheck) text() string {
	found, damaged := offsetsOf(r.result.GetFound()), offsetsOf(r.result.GetDamaged())
	switch {
	case r.unchecked != "":
		return "not checked: " + r.unchecked
	case len(damaged) > 0:
		return fmt.Sprintf("offsets %v are damaged", damaged)
	case len(found) > 0:
		return fmt.Sprintf("offsets %v were damaged, and are repaired", found)
	}
	return ""
}

func (p *partitionCheck) json(compared, different image.OffsetRanges) object {
	replicas := list{}
	for _, r := range p.replicas {
		replicas = append(replicas, object{
			{"broker", r.broker}, {"checked", r.unchecked == ""}, {"reason", r.unchecked},
			{"found", rangesJSON(offsetsOf(r.result.GetFound()))}, {"damaged", rangesJSON(offsetsOf(r.result.GetDamaged()))},
		})
	}
	return object{
		{"topic", p.name.topic}, {"partition", p.name.partition}, {"replicas", replicas},
		{"compared", rangesJSON(compared)}, {"different", rangesJSON(different)},
	}
}

// withNoun returns a number with a noun, for example "1 replica" or "3 replicas".
func withNoun(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}
