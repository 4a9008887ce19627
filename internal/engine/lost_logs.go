package engine

import (
	"iter"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Lost returns the replicas of broker b whose log is missing, although the broker is in the ISR, the ELR or the last
// known ELR of the partition. The broker must report them as lost. Otherwise their new, empty logs would be treated as
// complete (KIP-966). onDisk reports whether the broker has a log for a partition.
func Lost(im *image.Image, b image.BrokerID, onDisk func(image.PartitionID) bool) []*controllerpb.LostReplica {
	lost := make(map[image.TopicID][]int32)
	for _, member := range []iter.Seq2[image.PartitionID, image.Partition]{im.PartitionsWithISR(b), im.PartitionsWithELR(b)} {
		for id := range member {
			if !onDisk(id) {
				lost[id.Topic] = append(lost[id.Topic], id.Partition)
			}
		}
	}
	out := make([]*controllerpb.LostReplica, 0, len(lost))
	for topic, partitions := range lost {
		slices.Sort(partitions)
		out = append(out, &controllerpb.LostReplica{TopicId: topic.Bytes(), Partitions: slices.Compact(partitions)})
	}
	slices.SortFunc(out, func(a, b *controllerpb.LostReplica) int { return slices.Compare(a.TopicId, b.TopicId) })
	return out
}

// IsTrusted reports whether broker b is in the ISR or the ELR of a partition for which an unclean recovery is possible.
func IsTrusted(im *image.Image, b image.BrokerID) bool {
	for _, p := range im.PartitionsWithISR(b) {
		if im.ComparesLogs(p) {
			return true
		}
	}
	for _, p := range im.PartitionsWithELR(b) {
		if image.Contains(p.ELR, b) && im.ComparesLogs(p) {
			return true
		}
	}
	return false
}
