package image

import (
	"cmp"
	"fmt"
	"iter"
	"math"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Loss is a range of offsets whose acknowledged records a partition no longer has. It stays in the image until an
// operator confirms it or deletes the topic.
type Loss struct {
	Partition PartitionID
	// First is the first lost offset, and End is the offset after the last one. New records may have these offsets.
	First, End int64
	// LeaderEpoch is a leader epoch in which the partition no longer had the records.
	LeaderEpoch LeaderEpoch
	// TimeMs is the time of the report by the active controller's clock, in milliseconds since the Unix epoch.
	TimeMs int64
}

// String returns the first and the last lost offset, for example "offsets 751 to 777".
func (l Loss) String() string {
	if l.End == l.First+1 {
		return fmt.Sprintf("offset %d", l.First)
	}
	return fmt.Sprintf("offsets %d to %d", l.First, l.End-1)
}

// Record returns the record that adds this loss to an image.
func (l Loss) Record() *metadatapb.Loss {
	return &metadatapb.Loss{
		TopicId: l.Partition.Topic.Bytes(), Partition: l.Partition.Partition, FirstOffset: l.First, EndOffset: l.End,
		LeaderEpoch: int32(l.LeaderEpoch), TimeMs: l.TimeMs,
	}
}

type lossKey struct {
	partition PartitionID
	first     int64
}

func (k lossKey) compare(o lossKey) int {
	return cmp.Or(k.partition.Compare(o.partition), cmp.Compare(k.first, o.first))
}

// Losses returns the losses that no operator has confirmed, ordered by topic id, partition and offset.
func (im *Image) Losses() iter.Seq[Loss] { return values(&im.losses) }

// LossesOf returns the losses of one partition that no operator has confirmed, ordered by offset.
func (im *Image) LossesOf(id PartitionID) []Loss { return im.lossesIn(id, id) }

// lossesIn returns the losses of the partitions from first to last.
func (s *state) lossesIn(first, last PartitionID) (list []Loss) {
	if s.losses.n == 0 {
		return nil
	}
	for k, l := range s.losses.from(lossKey{partition: first}) {
		if k.partition.Compare(last) > 0 {
			break
		}
		list = append(list, *l)
	}
	return list
}

func (d *Delta) addLoss(r *metadatapb.Loss) error {
	e, err := d.findTopic(r.TopicId)
	if err != nil {
		return fmt.Errorf("Loss: %w", err)
	}
	if r.Partition < 0 || r.Partition >= e.count || r.FirstOffset < 0 || r.EndOffset <= r.FirstOffset {
		return fmt.Errorf("Loss %s-%d: the partition is unknown, or %d to %d is no range of offsets", e.name, r.Partition, r.FirstOffset, r.EndOffset)
	}
	l := &Loss{PartitionID{e.id, r.Partition}, r.FirstOffset, r.EndOffset, LeaderEpoch(r.LeaderEpoch), r.TimeMs}
	key := lossKey{l.Partition, l.First}
	if old, ok := d.losses.get(key); ok {
		d.sum -= hashLoss(*old)
	}
	d.losses.set(d.gen, key, l)
	d.sum += hashLoss(*l)
	return nil
}

func (d *Delta) confirmLosses(r *metadatapb.LossesConfirmed) error {
	e, err := d.findTopic(r.TopicId)
	if err != nil {
		return fmt.Errorf("LossesConfirmed: %w", err)
	}
	id := PartitionID{e.id, r.Partition}
	d.removeLosses(d.lossesIn(id, id))
	return nil
}

func (d *Delta) removeLossesOf(topic TopicID) {
	d.removeLosses(d.lossesIn(PartitionID{topic, 0}, PartitionID{topic, math.MaxInt32}))
}

func (d *Delta) removeLosses(list []Loss) {
	for _, l := range list {
		d.losses.delete(d.gen, lossKey{l.Partition, l.First})
		d.sum -= hashLoss(l)
	}
}

func hashLoss(l Loss) uint64 {
	h := hash(kindLoss).uuid(l.Partition.Topic).word(uint64(l.Partition.Partition))
	return h.word(uint64(l.First)).word(uint64(l.End)).word(uint64(l.LeaderEpoch)).word(uint64(l.TimeMs)).sum()
}

// writeLosses writes nothing if there are no losses, so that nodes of different releases write the same bytes.
func (im *Image) writeLosses(j *jsonWriter) {
	if im.losses.n == 0 {
		return
	}
	j.text(`,"losses":`).open('[')
	for l := range im.Losses() {
		j.item().text(`{"topicId":`).string(l.Partition.Topic.String()).text(`,"partition":`).int(int64(l.Partition.Partition))
		j.text(`,"firstOffset":`).int(l.First).text(`,"endOffset":`).int(l.End)
		j.text(`,"leaderEpoch":`).int(int64(l.LeaderEpoch)).text(`,"timeMs":`).int(l.TimeMs).text(`}`)
	}
	j.close(']')
}
