package kafkabrokers

import (
	"cmp"
	"io"
	"slices"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/record"
	"github.com/quorate/quorate/internal/kraft"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// batchBytesMax limits the records of one batch, counted in the encoding of the metadata log. Kafka's encoding needs at most
// 24 times as much, for a partition with many replicas, and Kafka reads batches of up to 8 MiB.
const batchBytesMax = 256 << 10

// defaultListener is the name under which brokers can always find a controller among the voters.
const defaultListener = "CONTROLLER"

// translation contains Kafka's batches for the records from first to last.
type translation struct {
	first, last image.MetadataOffset
	// chain is the checksum of the log before first.
	chain   image.Chain
	batches []byte
}

// translate returns the batches for the entries that follow an image. It stops after the entry that reaches bytesMax.
func translate(before *image.Image, entries []*fsm.Entry, bytesMax int) (*translation, error) {
	t := translator{view: newView(before), level: before.Feature(image.FeatureKafkaMetadataVersion)}
	result := &translation{first: before.Offset() + 1, chain: before.Chain()}
	for _, e := range entries {
		if err := t.entry(e); err != nil {
			return nil, err
		}
		if result.last, result.batches = e.LastOffset, t.out; len(t.out) >= bytesMax {
			break
		}
	}
	return result, nil
}

type translator struct {
	view  *view
	level int32 // of Kafka's metadata.version, before the pending records
	out   []byte
	// pending contains the records of the next batch. header is its position, and pendingBytes its size in the log.
	pending      []*metadatapb.Record
	header       kraft.Header
	pendingBytes int
}

func (t *translator) entry(e *fsm.Entry) error {
	raw, err := record.ScanEntry(e.Bytes)
	if err != nil {
		return err
	}
	t.header = kraft.Header{Offset: int64(e.BaseOffset), Epoch: int32(e.Term), TimeMs: e.TimeMs}
	for _, encoded := range raw.Records() {
		r, err := record.Decode(encoded)
		if err != nil {
			return err
		}
		changesVoters := t.view.changeVoters(r)
		if changesVoters || t.pendingBytes >= batchBytesMax {
			if err := t.flush(); err != nil {
				return err
			}
		}
		if changesVoters {
			t.out = append(t.out, kraft.VotersBatch(t.header, t.view.voters)...)
			t.header.Offset++
			continue
		}
		t.pending, t.pendingBytes = append(t.pending, t.view.filter(r)), t.pendingBytes+len(encoded)
	}
	return t.flush()
}

// flush writes the pending records as one batch.
func (t *translator) flush() error {
	if len(t.pending) == 0 {
		return nil
	}
	batch, err := kraft.Batch(t.header, t.level, t.pending)
	for _, r := range t.pending {
		if f := r.GetFeatureLevel(); f.GetName() == image.FeatureKafkaMetadataVersion {
			t.level = f.GetLevel()
		}
	}
	t.header.Offset += int64(len(t.pending))
	t.out, t.pending, t.pendingBytes = append(t.out, batch...), t.pending[:0], 0
	return err
}

// writeSnapshot writes the part of an image that Kafka's brokers see.
func writeSnapshot(w io.Writer, h kraft.Header, im *image.Image) error {
	v := newView(im)
	return kraft.WriteSnapshot(w, h, im.Feature(image.FeatureKafkaMetadataVersion), v.voters, func(yield func(*metadatapb.Record) bool) {
		for r := range im.Records() {
			if r = v.filter(r); r != nil && !yield(r) {
				return
			}
		}
	})
}

// view follows the log as far as the translation needs it: the voters, and the brokers and topics of the default pool.
type view struct {
	base   image.Pool
	voters []kraft.Voter // ascending by id
	// The maps contain what has changed since the base: the epochs of the brokers, with NoBrokerEpoch outside the default
	// pool, and whether a topic is in the default pool.
	brokers    map[int32]image.BrokerEpoch
	topicIDs   map[image.TopicID]bool
	topicNames map[string]bool
}

func newView(im *image.Image) *view {
	v := &view{base: im.DefaultPool(), brokers: map[int32]image.BrokerEpoch{}, topicIDs: map[image.TopicID]bool{}, topicNames: map[string]bool{}}
	for c := range im.Controllers() {
		v.voters = append(v.voters, voterOf(c.Record()))
	}
	return v
}

// voterOf returns a controller with an endpoint for each name of its GRPC listener. A broker looks for the first name in its
// controller.listener.names.
func voterOf(c *metadatapb.RegisterController) kraft.Voter {
	v := kraft.Voter{ID: c.GetControllerId(), Directory: uuid(c.GetDirectoryId())}
	shared := image.RecordAddress(c.GetListeners(), "GRPC")
	for _, l := range c.GetListeners() {
		names := []string{l.GetName()}
		if l.GetName() == "GRPC" {
			names = append(names, defaultListener)
		} else if l.GetName() == defaultListener || image.RecordAddress(c.GetListeners(), l.GetName()) != shared {
			continue
		}
		for _, name := range names {
			v.Endpoints = append(v.Endpoints, image.Listener{Name: name, Host: l.GetHost(), Port: uint16(l.GetPort())})
		}
	}
	return v
}

// changeVoters applies the registration or the removal of a controller. It reports whether r is such a record.
func (v *view) changeVoters(r *metadatapb.Record) bool {
	if c := r.GetRegisterController(); c != nil {
		v.voters = append(slices.DeleteFunc(v.voters, func(old kraft.Voter) bool { return old.ID == c.GetControllerId() }), voterOf(c))
		slices.SortFunc(v.voters, func(a, b kraft.Voter) int { return cmp.Compare(a.ID, b.ID) })
		return true
	}
	c := r.GetRemovedController()
	if c != nil {
		v.voters = slices.DeleteFunc(v.voters, func(old kraft.Voter) bool {
			return old.ID == c.GetControllerId() && old.Directory == uuid(c.GetDirectoryId())
		})
	}
	return c != nil
}

// filter returns what Kafka's brokers see of the next record. It returns nil for a record of another pool.
func (v *view) filter(r *metadatapb.Record) *metadatapb.Record {
	visible := true
	switch k := r.GetKind().(type) {
	case *metadatapb.Record_RegisterBroker:
		return v.register(r, k.RegisterBroker)
	case *metadatapb.Record_BrokerRegistrationChange:
		visible = v.epochOf(k.BrokerRegistrationChange.GetBrokerId()) != image.NoBrokerEpoch
	case *metadatapb.Record_UnregisterBroker:
		id := k.UnregisterBroker.GetBrokerId()
		visible = v.epochOf(id) != image.NoBrokerEpoch
		v.brokers[id] = image.NoBrokerEpoch
	case *metadatapb.Record_Topic:
		visible = k.Topic.GetPool() == ""
		if id, name := uuid(k.Topic.GetTopicId()), k.Topic.GetName(); v.hasID(id[:]) != visible || v.hasName(name) != visible {
			v.topicIDs[id], v.topicNames[name] = visible, visible
		}
	case *metadatapb.Record_Partition:
		visible = v.hasID(k.Partition.GetTopicId())
	case *metadatapb.Record_PartitionChange:
		visible = v.hasID(k.PartitionChange.GetTopicId())
	case *metadatapb.Record_RemoveTopic:
		visible = v.hasID(k.RemoveTopic.GetTopicId())
	case *metadatapb.Record_Config:
		visible = k.Config.GetResourceType() != metadatapb.ResourceType_RESOURCE_TYPE_TOPIC || v.hasName(k.Config.GetResourceName())
	}
	if !visible {
		return nil
	}
	return r
}

// register is filter for a registration. An id that moves to another pool is unregistered for Kafka.
func (v *view) register(r *metadatapb.Record, b *metadatapb.RegisterBroker) *metadatapb.Record {
	id, old := b.GetBrokerId(), v.epochOf(b.GetBrokerId())
	if b.GetPool() == "" {
		v.brokers[id] = image.BrokerEpoch(b.GetBrokerEpoch())
		return r
	}
	if v.brokers[id] = image.NoBrokerEpoch; old == image.NoBrokerEpoch {
		return nil
	}
	return &metadatapb.Record{Kind: &metadatapb.Record_UnregisterBroker{UnregisterBroker: &metadatapb.UnregisterBroker{BrokerId: id, BrokerEpoch: int64(old)}}}
}

func (v *view) epochOf(broker int32) image.BrokerEpoch {
	if epoch, changed := v.brokers[broker]; changed {
		return epoch
	}
	if b, ok := v.base.Broker(image.BrokerID(broker)); ok {
		return b.Epoch
	}
	return image.NoBrokerEpoch
}

func (v *view) hasID(topic []byte) bool {
	visible, changed := v.topicIDs[uuid(topic)]
	if !changed {
		_, visible = v.base.TopicByID(uuid(topic))
	}
	return visible
}

func (v *view) hasName(topic string) bool {
	visible, changed := v.topicNames[topic]
	if !changed {
		_, visible = v.base.TopicByName(topic)
	}
	return visible
}

// uuid converts an id of an applied record, which always has the right length.
func uuid(b []byte) image.UUID {
	id, _ := image.UUIDFrom(b)
	return id
}
