package controller

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// damagedReplicasMax limits the replicas of one report, so that its records fit into one entry. Brokers have the same
// limit.
const damagedReplicasMax = 100

// ReportDamage records which offsets the replicas of a broker cannot read, in one atomic decision.
//
//	STALE_BROKER_EPOCH   the sender is not registered, or has another epoch
//	UNSUPPORTED_VERSION  metadata.version is below level 3
//	POLICY_VIOLATION     more replicas than one request may contain
//	INVALID_REQUEST      invalid ranges of offsets, or a partition occurs twice
//
// Partitions of which the sender has no replica are ignored, and unchanged damage is not written again. A damaged
// replica stays in the ISR, because it still has the newest records and receives new ones. But it leads only if no whole
// replica can, and a reassignment that removes other replicas waits for its repair. So the decision may also change the
// leader or complete a reassignment.
func ReportDamage(v View, req *controllerpb.ReportDamageRequest) (Decision[*controllerpb.ReportDamageResponse], error) {
	d := Decision[*controllerpb.ReportDamageResponse]{Atomic: true, Response: &controllerpb.ReportDamageResponse{}}
	changed, err := changedDamage(v, req)
	if err != nil {
		return Decision[*controllerpb.ReportDamageResponse]{}, err
	}
	delta := v.Image.Fork()
	for i, damage := range changed {
		d.Records = append(d.Records, damageRecord(damage))
		if err := delta.Replay(v.NextOffset+image.MetadataOffset(i), d.Records[i]); err != nil {
			return Decision[*controllerpb.ReportDamageResponse]{}, err
		}
	}
	v.Image = delta.Seal(v.Image.Offset(), v.Image.Chain())
	e := newElector(v)
	for _, damage := range changed {
		t, _ := v.Image.TopicByID(damage.Partition.Topic)
		p, _ := t.Partition(damage.Partition.Partition)
		d.because(fmt.Sprintf("partition %s-%d", t.Name(), damage.Partition.Partition), "%v", damage)
		if p.Leader == image.NoBroker {
			continue // no replica can lead, damaged or not
		}
		c := e.changePartition(damage.Partition, p, metadatapb.ChangeReason_CHANGE_REASON_DAMAGE)
		if record, _ := c.build(); record != nil {
			d.Records = append(d.Records, record)
		}
	}
	return d, nil
}

// changedDamage checks a report, and returns the damage in it that differs from the image.
func changedDamage(v View, req *controllerpb.ReportDamageRequest) (changed []image.Damage, err error) {
	b, err := checkBrokerEpoch(v.Image, req.GetBrokerId(), req.GetBrokerEpoch())
	if err != nil {
		return nil, err
	}
	if err := checkDamageLevel(v.Image); err != nil {
		return nil, err
	}
	if n := len(req.GetReplicas()); n > damagedReplicasMax {
		return nil, controllerpb.Refuse(codePolicyViolation, "the request has %d replicas, the limit is %d: split it", n, damagedReplicasMax)
	}
	seen := make(map[image.PartitionID]bool)
	for _, r := range req.GetReplicas() {
		damage, err := image.DamageFrom(&metadatapb.ReplicaDamage{
			TopicId: r.GetTopicId(), Partition: r.GetPartition(), BrokerId: int32(b.ID), Damaged: r.GetDamaged(), Lost: r.GetLost(),
		})
		if err != nil {
			return nil, controllerpb.Refuse(codeInvalidRequest, "the damage of partition %d is invalid: %v", r.GetPartition(), err)
		}
		if seen[damage.Partition] {
			return nil, refusedBy(partitionRepeated())
		}
		seen[damage.Partition] = true
		p, ok := v.Image.Partition(damage.Partition)
		old, _ := v.Image.Damage(damage.Partition, b.ID)
		if !ok || !image.Contains(p.Replicas, b.ID) || slices.Equal(old.Damaged, damage.Damaged) && slices.Equal(old.Lost, damage.Lost) {
			continue
		}
		damage.Skipped = old.Skipped.Intersect(damage.Damaged)
		damage.Skipped = damage.Skipped[:min(len(damage.Skipped), image.DamagedRangesMax)]
		changed = append(changed, damage)
	}
	return changed, nil
}

func checkDamageLevel(im *image.Image) error {
	if level := im.Feature(image.FeatureMetadataVersion); level < image.DurabilityMetadataVersion {
		return refusedBy(levelNeeded(image.FeatureMetadataVersion, image.DurabilityMetadataVersion, level))
	}
	return nil
}

func damageRecord(d image.Damage) *metadatapb.Record {
	return &metadatapb.Record{Kind: &metadatapb.Record_ReplicaDamage{ReplicaDamage: d.Record()}}
}

// awaitsRepair returns the damage that forbids removing all replicas but those in kept, because a removed replica may
// have the only good copy. The damage of replicas outside the ISR counts only if no kept replica is in the ISR.
func (e *elector) awaitsRepair(id image.PartitionID, kept, isr []image.BrokerID) (image.Damage, bool) {
	for _, d := range e.im.DamageOf(id) {
		counts := image.Contains(isr, d.Broker) || len(image.Intersect(isr, kept)) == 0
		if counts && image.Contains(kept, d.Broker) && d.MayBeRepaired() {
			return d, true
		}
	}
	return image.Damage{}, false
}

func (c *partitionChange) isWhole(replica image.BrokerID) bool {
	_, damaged := c.elector.im.Damage(c.id, replica)
	return !damaged
}
