package reader

import (
	"strings"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// addDamage adds the damaged replicas of a partition to its description and to the reason why it is not healthy.
func addDamage(damaged []image.Damage, pd *controllerpb.PartitionDescription) {
	for _, d := range damaged {
		pd.Damage = append(pd.Damage, d.Record())
		pd.Reason = strings.TrimPrefix(pd.Reason+"; damaged: "+d.String(), "; ")
	}
}

// lastCopy returns the offsets that no replica in service could read if a broker stopped, and that this broker may have.
// Only members of the ISR are known to have all offsets that are not damaged.
func lastCopy(im *image.Image, id image.PartitionID, p image.Partition, stopped image.BrokerID) image.OffsetRanges {
	var needed image.OffsetRanges
	for _, d := range im.DamageOf(id) {
		if image.Contains(p.ISR, d.Broker) {
			needed = needed.With(d.Damaged.Without(d.Lost)...)
		}
	}
	own, _ := im.Damage(id, stopped)
	needed = needed.Without(own.Damaged)
	for _, member := range p.ISR {
		if b, ok := im.Broker(member); ok && member != stopped && b.IsActive() {
			d, _ := im.Damage(id, member)
			needed = needed.Intersect(d.Damaged)
		}
	}
	return needed
}

// addLastCopies adds the partitions of which the stopped broker may have the last good copy to harms. The broker need
// not be in their ISR.
func addLastCopies(im *image.Image, stopped image.BrokerID, harms []*controllerpb.StopHarm) []*controllerpb.StopHarm {
	type name struct {
		topic     string
		partition int32
	}
	listed := make(map[name]*controllerpb.StopHarm, len(harms))
	for _, h := range harms {
		listed[name{h.GetTopic(), h.GetPartition()}] = h
	}
	for d := range im.AllDamage() {
		t, _ := im.TopicByID(d.Partition.Topic)
		p, _ := t.Partition(d.Partition.Partition)
		offsets := lastCopy(im, d.Partition, p, stopped)
		if len(offsets) == 0 || !image.Contains(p.Replicas, stopped) {
			continue
		}
		key := name{t.Name(), d.Partition.Partition}
		if listed[key] == nil {
			listed[key] = &controllerpb.StopHarm{
				Topic: key.topic, Partition: key.partition,
				InSync: int32(len(image.Without(p.ISR, stopped))), Wanted: int32(im.MinInsyncReplicas(key.topic, len(p.Replicas))),
			}
			harms = append(harms, listed[key])
		}
		listed[key].LastCopy = offsets.Records()
	}
	return harms
}
