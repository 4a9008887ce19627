package migrate

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/kraft"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// sealInterval is the number of records after which a replay starts a new delta. A delta lists all its changes.
const sealInterval = 1 << 16

// kafkaState is the result of Kafka's metadata records. Brokers, topics and partitions are in an image. All else is in
// maps, because an image refuses some of Kafka's values, and only those that remain at the end matter.
type kafkaState struct {
	delta   *image.Delta
	changes int
	names   map[image.TopicID]string
	// next contains the number of the next partition of each topic. An image needs partitions in their order, and early
	// contains those that a snapshot has listed before.
	next  map[image.TopicID]int32
	early map[image.PartitionID]*metadatapb.Record

	features map[string]int32
	configs  map[resource]map[string]string
	acls     map[image.UUID]*metadatapb.Acl
	// keyed contains credentials and quotas, by a text that identifies them.
	keyed          map[string]*metadatapb.Record
	tokens         map[string]bool
	directories    map[int32][]image.UUID
	nextProducerID int64
	migrating      bool

	// open contains the records of the current metadata transaction (KIP-868), or is nil. If the log ends before the
	// transaction, Kafka's next controller would abort it.
	open []positioned
}

type resource struct {
	kind metadatapb.ResourceType
	name string
}

func (r resource) compare(o resource) int {
	return cmp.Or(cmp.Compare(r.kind, o.kind), strings.Compare(r.name, o.name))
}

type positioned struct {
	offset image.MetadataOffset
	kraft.Record
}

func newKafkaState() *kafkaState {
	return &kafkaState{
		delta: image.Load(), names: map[image.TopicID]string{}, next: map[image.TopicID]int32{}, early: map[image.PartitionID]*metadatapb.Record{},
		features: map[string]int32{}, configs: map[resource]map[string]string{}, acls: map[image.UUID]*metadatapb.Acl{},
		keyed: map[string]*metadatapb.Record{}, tokens: map[string]bool{}, directories: map[int32][]image.UUID{},
	}
}

// image returns the brokers, topics and partitions.
func (s *kafkaState) image() *image.Image {
	im := s.delta.Seal(0, 0)
	s.delta = im.Fork()
	return im
}

// replay applies the value of a metadata record.
func (s *kafkaState) replay(offset int64, value []byte) error {
	decoded, err := kraft.Decode(value)
	r := positioned{image.MetadataOffset(offset), decoded}
	switch ends := r.Type == kraft.TypeEndTransaction || r.Type == kraft.TypeAbortTransaction; {
	case err != nil:
		return err
	case ends && s.open == nil, r.Type == kraft.TypeBeginTransaction && s.open != nil:
		return errors.New("the beginnings and the ends of metadata transactions do not match")
	case r.Type == kraft.TypeEndTransaction:
		for _, r := range s.open {
			if err := s.apply(r); err != nil {
				return err
			}
		}
		s.open = nil
	case ends:
		s.open = nil
	case s.open != nil, r.Type == kraft.TypeBeginTransaction:
		s.open = append(s.open, r)
	default:
		return s.apply(r)
	}
	return nil
}

func (s *kafkaState) apply(r positioned) error {
	switch r.Type {
	case kraft.TypeACL:
		s.acls[r.ID] = r.Ours.GetAcl()
	case kraft.TypeRemoveACL:
		delete(s.acls, r.ID)
	case kraft.TypeDelegationToken:
		s.tokens[r.Name] = true
	case kraft.TypeRemoveDelegationToken:
		delete(s.tokens, r.Name)
	case kraft.TypeMigrationState:
		s.migrating = r.Migrating
	case kraft.TypeFeatureLevel:
		s.features[r.Ours.GetFeatureLevel().Name] = r.Ours.GetFeatureLevel().Level
	case kraft.TypeProducerIDs:
		s.nextProducerID = max(s.nextProducerID, r.Ours.GetProducerIds().NextProducerId)
	case kraft.TypeConfig:
		s.setConfig(r.Ours.GetConfig())
	case kraft.TypeScramCredential:
		c := r.Ours.GetScramCredential()
		s.keyed[fmt.Sprintf("user %q %d", c.User, c.Mechanism)] = r.Ours
	case kraft.TypeRemoveScramCredential:
		c := r.Ours.GetRemoveScramCredential()
		delete(s.keyed, fmt.Sprintf("user %q %d", c.User, c.Mechanism))
	case kraft.TypeClientQuota:
		q := r.Ours.GetClientQuota()
		if s.keyed[quotaKey(q)] = r.Ours; q.Value == nil {
			delete(s.keyed, quotaKey(q))
		}
	case kraft.TypeClearELR:
		return s.clearELR(r)
	case kraft.TypePartition:
		return s.addPartition(r)
	default:
		return s.change(r)
	}
	return nil
}

func (s *kafkaState) setConfig(c *metadatapb.Config) {
	of := resource{c.ResourceType, c.ResourceName}
	if c.Value == nil {
		delete(s.configs[of], c.Key)
		return
	}
	if s.configs[of] == nil {
		s.configs[of] = map[string]string{}
	}
	s.configs[of][c.Key] = *c.Value
}

func quotaKey(q *metadatapb.ClientQuota) string {
	var parts []string
	for _, p := range q.Entity {
		if p.Name == nil {
			parts = append(parts, p.Type+"=default")
		} else {
			parts = append(parts, fmt.Sprintf("%s=%q", p.Type, *p.Name))
		}
	}
	slices.Sort(parts)
	return fmt.Sprintf("quota %s of %s", q.Key, strings.Join(parts, " "))
}

// change applies a record about brokers, topics or partitions.
func (s *kafkaState) change(r positioned) error {
	switch k := r.Ours.GetKind().(type) {
	case nil:
		return nil
	case *metadatapb.Record_Topic:
		s.names[image.UUID(k.Topic.TopicId)] = k.Topic.Name
	case *metadatapb.Record_RemoveTopic:
		id := image.UUID(k.RemoveTopic.TopicId)
		delete(s.configs, resource{metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, s.names[id]})
		delete(s.names, id)
		delete(s.next, id)
	case *metadatapb.Record_RegisterBroker:
		s.directories[k.RegisterBroker.BrokerId] = r.Directories
		k.RegisterBroker.RegistrationOffset = k.RegisterBroker.BrokerEpoch
	case *metadatapb.Record_BrokerRegistrationChange:
		if len(r.Directories) > 0 {
			s.directories[k.BrokerRegistrationChange.BrokerId] = r.Directories
		}
	}
	if s.changes++; s.changes%sealInterval == 0 {
		s.image()
	}
	return s.delta.Replay(r.offset, r.Ours)
}

func (s *kafkaState) addPartition(r positioned) error {
	p := r.Ours.GetPartition()
	id := image.PartitionID{Topic: image.UUID(p.TopicId), Partition: p.Partition}
	if _, known := s.names[id.Topic]; known && id.Partition > s.next[id.Topic] {
		s.early[id] = r.Ours
		return nil
	}
	for ; r.Ours != nil; r.Ours = s.early[id] {
		if err := s.change(r); err != nil {
			return err
		}
		delete(s.early, id)
		id.Partition++
		s.next[id.Topic] = id.Partition
	}
	return nil
}

// clearELR applies Kafka's rule: each partition with an ELR or a last known ELR loses both, and gets a new epoch.
func (s *kafkaState) clearELR(r positioned) error {
	im := s.image()
	topics := im.Topics()
	if t, ok := im.TopicByName(r.Name); ok {
		topics = slices.Values([]image.Topic{t})
	} else if r.Name != "" {
		return fmt.Errorf("a record clears the ELRs of the unknown topic %q", r.Name)
	}
	for t := range topics {
		for i, p := range t.Partitions() {
			if len(p.ELR)+len(p.LastKnownELR) == 0 {
				continue
			}
			c := &metadatapb.PartitionChange{TopicId: t.ID().Bytes(), Partition: i, Elr: &metadatapb.BrokerIds{}, LastKnownElr: &metadatapb.BrokerIds{}}
			if err := s.delta.Replay(r.offset, &metadatapb.Record{Kind: &metadatapb.Record_PartitionChange{PartitionChange: c}}); err != nil {
				return err
			}
		}
	}
	return nil
}
