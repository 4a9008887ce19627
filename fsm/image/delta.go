package image

import (
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/fsm/record"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// ErrReplay is wrapped by errors about a record that cannot be applied to the current state. Either the log is damaged,
// or the decision that created the record was wrong. The caller must not use the delta any more. A process that finds
// such a record in the committed log stops.
var ErrReplay = errors.New("image: record does not fit")

// Delta is a copy of an image that can be changed. It accepts records until Seal is called. A Delta may be used by one
// goroutine only.
type Delta struct {
	state
	sealed bool
	// snapshot is set while the records come from a snapshot and not from the log. Records in a snapshot contain the
	// log offsets that the image needs, for example a broker's registration offset. In a record from the log, such a
	// field can be missing. The offset is then the offset of the record itself.
	snapshot bool
	offset   MetadataOffset // offset of the record that is being replayed

	// The following lists contain what was changed. They stay empty while a snapshot is loaded.
	partitionsChanged []PartitionID
	brokersChanged    []BrokerID
	created, removed  []TopicRef

	// The following memory is reused for each record.
	before, after Partition
	room1, room2  [8 * maxSlots]BrokerID
	recent        []recentIndex
	decoder       *record.Decoder
	short         record.ShortPartition
	// The following fields are caches for the next record, which often changes the same topic or page as the previous
	// one.
	lastTopic      *topicEntry
	lastPage       *partitionPage
	lastPageNumber uint32
	// pageSlab and bitSlab allocate pages in groups while a snapshot is loaded. Otherwise they are nil.
	pageSlab    *slab[partitionPage]
	bitSlab     *slab[bitPage]
	hashedTopic *topicEntry
	topicHash   hash
}

// TopicRef is the id and the name of a topic.
type TopicRef struct {
	ID   TopicID
	Name string
}

// Fork returns a Delta that starts with the content of the image. It takes constant time. The image does not change.
func (im *Image) Fork() *Delta {
	d := &Delta{state: im.state, offset: im.offset}
	d.gen++
	return d
}

// Load returns an empty Delta for the records of a snapshot. These records differ from the records of the log: they
// also contain the offsets at which the original records were written, as far as the image needs them. The Delta does
// not list what was changed.
func Load() *Delta {
	d := Empty().Fork()
	d.snapshot = true
	d.pageSlab, d.bitSlab = &slab[partitionPage]{size: partitionSlab}, &slab[bitPage]{size: bitSlab}
	return d
}

// Seal returns the new image. The Delta cannot be used afterwards. offset is the metadata offset of the last replayed
// record, and chain is the running checksum of the log there.
func (d *Delta) Seal(offset MetadataOffset, chain Chain) *Image {
	d.mustBeOpen()
	d.sealed = true
	return &Image{state: d.state, offset: offset, chain: chain}
}

func (d *Delta) mustBeOpen() {
	if d.sealed {
		panic("image: delta used after Seal")
	}
}

// Replay applies a record with the given metadata offset. An error wraps [ErrReplay] and names the offset.
func (d *Delta) Replay(offset MetadataOffset, r *metadatapb.Record) error {
	d.mustBeOpen()
	d.offset = offset
	if err := d.replay(r); err != nil {
		return fmt.Errorf("%w: offset %d: %w", ErrReplay, offset, err)
	}
	return nil
}

// ReplayEncoded is like [Delta.Replay] for an encoded record. It allocates no memory for the most frequent kinds of
// records. Decoding errors wrap the errors of package record.
func (d *Delta) ReplayEncoded(offset MetadataOffset, raw []byte) error {
	d.mustBeOpen()
	if d.decoder == nil {
		d.decoder = new(record.Decoder)
	}
	r, err := d.decoder.DecodeAt(offset, raw)
	if err != nil {
		return err
	}
	return d.Replay(offset, r)
}

// ReplayEntry replays all records of an entry.
func (d *Delta) ReplayEntry(e *record.RawEntry) error {
	for i, raw := range e.Records() {
		if err := d.ReplayEncoded(e.BaseOffset+MetadataOffset(i), raw); err != nil {
			return err
		}
	}
	return nil
}

func (d *Delta) replay(r *metadatapb.Record) error {
	switch k := r.GetKind().(type) {
	case *metadatapb.Record_PartitionChange:
		return d.changePartition(k.PartitionChange)
	case *metadatapb.Record_Partition:
		return d.addPartition(k.Partition)
	case *metadatapb.Record_Topic:
		return d.addTopic(k.Topic)
	case *metadatapb.Record_RemoveTopic:
		return d.removeTopic(k.RemoveTopic)
	case *metadatapb.Record_Config:
		return d.setConfig(k.Config)
	case *metadatapb.Record_RegisterBroker:
		return d.registerBroker(k.RegisterBroker)
	case *metadatapb.Record_BrokerRegistrationChange:
		return d.changeBroker(k.BrokerRegistrationChange)
	case *metadatapb.Record_UnregisterBroker:
		return d.unregisterBroker(k.UnregisterBroker)
	case *metadatapb.Record_RegisterController:
		return d.registerController(k.RegisterController)
	case *metadatapb.Record_RemovedController:
		return d.removeController(k.RemovedController)
	case *metadatapb.Record_PendingDeletion:
		return d.addPending(k.PendingDeletion)
	case *metadatapb.Record_ReplicasDeleted:
		return d.replicasDeleted(k.ReplicasDeleted)
	case *metadatapb.Record_ReplicaDeletionFailed:
		return d.replicaDeletionFailed(k.ReplicaDeletionFailed)
	case *metadatapb.Record_ReplicaDamage:
		return d.setDamage(k.ReplicaDamage)
	case *metadatapb.Record_FeatureLevel:
		return d.setFeature(k.FeatureLevel)
	case *metadatapb.Record_ProducerIds:
		return d.setProducerIDs(k.ProducerIds)
	case *metadatapb.Record_Lineage:
		return d.beginLineage(k.Lineage)
	case *metadatapb.Record_LineageConfirmed:
		return d.confirmLineage(k.LineageConfirmed)
	case *metadatapb.Record_Loss:
		return d.addLoss(k.Loss)
	case *metadatapb.Record_LossesConfirmed:
		return d.confirmLosses(k.LossesConfirmed)
	case *metadatapb.Record_Acl:
		return d.addACL(k.Acl)
	case *metadatapb.Record_RemoveAcl:
		return d.removeACL(k.RemoveAcl)
	case *metadatapb.Record_ScramCredential:
		return d.setCredential(k.ScramCredential)
	case *metadatapb.Record_RemoveScramCredential:
		return d.removeCredential(k.RemoveScramCredential)
	case *metadatapb.Record_ClusterSecret:
		return d.setClusterSecret(k.ClusterSecret)
	case *metadatapb.Record_ClientQuota:
		return d.setQuota(k.ClientQuota)
	}
	return fmt.Errorf("unknown kind of record (%T)", r.GetKind())
}

// Partitions returns the partitions that were created or changed and still exist, ordered by topic id and number.
func (d *Delta) Partitions() []PartitionID {
	slices.SortFunc(d.partitionsChanged, PartitionID.Compare)
	d.partitionsChanged = slices.Compact(d.partitionsChanged)
	d.partitionsChanged = slices.DeleteFunc(d.partitionsChanged, func(id PartitionID) bool { return !d.topicByID.has(id.Topic) })
	return d.partitionsChanged
}

// Brokers returns the brokers whose registration was added, changed or removed, in ascending order.
func (d *Delta) Brokers() []BrokerID {
	slices.Sort(d.brokersChanged)
	d.brokersChanged = slices.Compact(d.brokersChanged)
	return d.brokersChanged
}

// CreatedTopics returns the topics that were created, in the order of the log. It includes topics that were removed
// afterwards.
func (d *Delta) CreatedTopics() []TopicRef { return d.created }

// RemovedTopics returns the topics that were removed, in the order of the log.
func (d *Delta) RemovedTopics() []TopicRef { return d.removed }

func (d *Delta) noteBroker(id BrokerID) {
	if !d.snapshot {
		d.brokersChanged = append(d.brokersChanged, id)
	}
}
