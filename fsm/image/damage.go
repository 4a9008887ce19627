package image

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// DamagedRangesMax limits the ranges in each set of a [Damage]. A replica with more damage reports the lowest offsets,
// and the others when these are repaired or skipped.
const DamagedRangesMax = 100

// Damage contains the offsets that one replica cannot read. The replica copies them from the other replicas.
type Damage struct {
	Partition PartitionID
	Broker    BrokerID
	Damaged   OffsetRanges
	// Lost contains the damaged offsets for which every other replica has answered that it has no good copy.
	Lost OffsetRanges
	// Skipped contains the damaged offsets that the replica turns into a gap if they are lost.
	Skipped OffsetRanges
}

// DamageFrom returns the content of a record. It returns an error if the record is invalid.
func DamageFrom(r *metadatapb.ReplicaDamage) (Damage, error) {
	topic, err0 := UUIDFrom(r.GetTopicId())
	damaged, err1 := OffsetRangesFrom(r.GetDamaged())
	lost, err2 := OffsetRangesFrom(r.GetLost())
	skipped, err3 := OffsetRangesFrom(r.GetSkipped())
	if err := cmp.Or(err0, err1, err2, err3); err != nil {
		return Damage{}, err
	}
	if n := max(len(damaged), len(lost), len(skipped)); n > DamagedRangesMax {
		return Damage{}, fmt.Errorf("a list has %d ranges of offsets, the limit is %d", n, DamagedRangesMax)
	}
	if len(lost.Without(damaged))+len(skipped.Without(damaged)) > 0 {
		return Damage{}, errors.New("lost and skipped offsets must be damaged too")
	}
	return Damage{PartitionID{topic, r.GetPartition()}, BrokerID(r.GetBrokerId()), damaged, lost, skipped}, nil
}

// Record returns the record that sets this damage in an image.
func (d Damage) Record() *metadatapb.ReplicaDamage {
	return &metadatapb.ReplicaDamage{
		TopicId: d.Partition.Topic.Bytes(), Partition: d.Partition.Partition, BrokerId: int32(d.Broker),
		Damaged: d.Damaged.Records(), Lost: d.Lost.Records(), Skipped: d.Skipped.Records(),
	}
}

// MayBeRepaired reports whether another replica may still have a good copy of a damaged offset.
func (d Damage) MayBeRepaired() bool {
	return !slices.Equal(d.Damaged, d.Lost) || len(d.Damaged) == DamagedRangesMax
}

// String returns the state of the repair as a sentence for operators.
func (d Damage) String() string {
	switch open := d.Damaged.Without(d.Lost); {
	case len(d.Damaged) == 0:
		return fmt.Sprintf("broker %v has no damage", d.Broker)
	case len(d.Lost) == 0:
		return fmt.Sprintf("broker %v cannot read offsets %v", d.Broker, open)
	case len(open) == 0:
		return fmt.Sprintf("broker %v cannot read offsets %v, and no replica has a good copy", d.Broker, d.Lost)
	default:
		return fmt.Sprintf("broker %v cannot read offsets %v, and no replica has a good copy of %v", d.Broker, d.Damaged, d.Lost)
	}
}

type damageKey struct {
	partition PartitionID
	broker    BrokerID
}

func (k damageKey) compare(o damageKey) int {
	return cmp.Or(k.partition.Compare(o.partition), cmp.Compare(k.broker, o.broker))
}

// Damage returns the known damage of one replica. For a whole replica, ok is false and the sets are empty.
func (im *Image) Damage(id PartitionID, broker BrokerID) (d Damage, ok bool) {
	if found, ok := im.damage.get(damageKey{id, broker}); ok {
		return *found, true
	}
	return Damage{Partition: id, Broker: broker}, false
}

// DamageOf returns the damaged replicas of a partition, ascending by broker.
func (im *Image) DamageOf(id PartitionID) (list []Damage) {
	if im.damage.n == 0 {
		return nil
	}
	for k, d := range im.damage.from(damageKey{id, NoBroker}) {
		if k.partition != id {
			break
		}
		list = append(list, *d)
	}
	return list
}

// AllDamage returns all damaged replicas, ordered by topic id, partition and broker.
func (im *Image) AllDamage() iter.Seq[Damage] { return values(&im.damage) }

func (d *Delta) setDamage(r *metadatapb.ReplicaDamage) error {
	damage, err := DamageFrom(r)
	if err != nil {
		return fmt.Errorf("ReplicaDamage: %w", err)
	}
	e, err := d.findTopic(r.TopicId)
	if err != nil {
		return fmt.Errorf("ReplicaDamage: %w", err)
	}
	ordinal, ok := e.partitionOrdinal(r.Partition)
	if ok {
		d.load(ordinal, &d.before, d.room1[:])
	}
	if !ok || !Contains(d.before.Replicas, damage.Broker) {
		return fmt.Errorf("ReplicaDamage %s-%d: broker %d has no such replica", e.name, r.Partition, r.BrokerId)
	}
	key := damageKey{damage.Partition, damage.Broker}
	d.removeDamage(key)
	if len(damage.Damaged) > 0 {
		d.damage.set(d.gen, key, &damage)
		d.sum += hashDamage(&damage)
	}
	return nil
}

func (d *Delta) removeDamage(key damageKey) {
	if old, ok := d.damage.get(key); ok {
		d.sum -= hashDamage(old)
		d.damage.delete(d.gen, key)
	}
}

// keepDamageOf removes the damage of a partition's former replicas. replicas is nil if the partition was deleted.
func (d *Delta) keepDamageOf(id PartitionID, replicas []BrokerID) {
	if d.damage.n == 0 {
		return
	}
	var former []damageKey
	for k := range d.damage.from(damageKey{id, NoBroker}) {
		if k.partition != id {
			break
		}
		if !Contains(replicas, k.broker) {
			former = append(former, k)
		}
	}
	for _, k := range former {
		d.removeDamage(k)
	}
}

func hashDamage(d *Damage) uint64 {
	h := hash(kindDamage).uuid(d.Partition.Topic).word(uint64(d.Partition.Partition)).word(uint64(d.Broker))
	for _, set := range []OffsetRanges{d.Damaged, d.Lost, d.Skipped} {
		h = h.word(uint64(len(set)))
		for _, r := range set {
			h = h.word(uint64(r.Start)).word(uint64(r.End))
		}
	}
	return h.sum()
}

func (im *Image) damageRecords(yield func(*metadatapb.Record) bool) bool {
	for d := range im.AllDamage() {
		if !yield(&metadatapb.Record{Kind: &metadatapb.Record_ReplicaDamage{ReplicaDamage: d.Record()}}) {
			return false
		}
	}
	return true
}

func (im *Image) writeDamage(j *jsonWriter) {
	ranges := func(key string, set OffsetRanges) {
		j.text(key).open('[')
		for _, r := range set {
			j.item().text(`{"start":`).int(r.Start).text(`,"end":`).int(r.End).text(`}`)
		}
		j.close(']')
	}
	j.text(`,"damagedReplicas":`).open('[')
	for d := range im.AllDamage() {
		j.item().text(`{"topicId":`).string(d.Partition.Topic.String()).text(`,"partition":`).int(int64(d.Partition.Partition))
		j.text(`,"broker":`).int(int64(d.Broker))
		ranges(`,"damaged":`, d.Damaged)
		ranges(`,"lost":`, d.Lost)
		ranges(`,"skipped":`, d.Skipped)
		j.text(`}`)
	}
	j.close(']')
}
