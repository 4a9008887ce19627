package image

import (
	"cmp"
	"iter"
	"strings"

	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/secret"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Image contains the metadata of the cluster at one offset of the metadata log. It never changes, and any number of
// goroutines may read it.
type Image struct {
	state
	offset MetadataOffset
	chain  Chain
}

// state is the content that images and deltas have in common. Copying the struct creates an independent fork in
// constant time (see table).
type state struct {
	gen uint64

	// partitions contains the partitions in packed form, by ordinal. An ordinal is the number under which a partition
	// or a topic is stored. spill contains the partitions that do not fit into the packed form.
	partitions     table[partitionPage]
	spill          tree[uint32, *Partition]
	ordinals       arena
	partitionCount int
	damage         tree[damageKey, *Damage]

	// topics contains the topics by ordinal.
	topics        table[topicPage]
	topicOrdinals arena
	topicByName   tree[string, uint32]
	topicByID     tree[UUID, uint32]
	// colliding contains the topic names that have a period or an underscore. Kafka's metrics do not distinguish these
	// two characters, so two such names can collide (see collidingName).
	colliding tree[collidingName, struct{}]

	brokers            tree[BrokerID, *Broker]
	controllers        tree[BrokerID, *Controller]
	removedControllers tree[removedKey, *RemovedController]
	pending            tree[UUID, *PendingDeletion]
	// deletingPartitions is the number of partitions of deleted topics whose data is not removed yet.
	deletingPartitions int
	configs            tree[configKey, string]
	features           tree[string, int32]

	acls          acl.Set
	credentials   tree[credentialKey, *ScramCredential]
	users         int // number of different users in credentials
	clusterSecret secret.Secret
	quotas        tree[QuotaID, float64]

	losses tree[lossKey, *Loss]

	nextProducerID int64
	lineage        Lineage

	indexes indexes
	// sum is the sum of the hashes of all elements, from which the fingerprint is computed (see fingerprint.go).
	sum uint64
}

var empty = &Image{state: newState(), offset: NoOffset}

func newState() state {
	return state{
		spill:              tree[uint32, *Partition]{compare: cmp.Compare[uint32]},
		ordinals:           newArena(),
		damage:             tree[damageKey, *Damage]{compare: damageKey.compare},
		topicOrdinals:      newArena(),
		topicByName:        tree[string, uint32]{compare: strings.Compare},
		topicByID:          tree[UUID, uint32]{compare: compareUUID},
		colliding:          tree[collidingName, struct{}]{compare: collidingName.compare},
		brokers:            tree[BrokerID, *Broker]{compare: cmp.Compare[BrokerID]},
		controllers:        tree[BrokerID, *Controller]{compare: cmp.Compare[BrokerID]},
		removedControllers: tree[removedKey, *RemovedController]{compare: removedKey.compare},
		pending:            tree[UUID, *PendingDeletion]{compare: compareUUID},
		configs:            tree[configKey, string]{compare: configKey.compare},
		features:           tree[string, int32]{compare: strings.Compare},
		credentials:        tree[credentialKey, *ScramCredential]{compare: credentialKey.compare},
		quotas:             tree[QuotaID, float64]{compare: QuotaID.compare},
		losses:             tree[lossKey, *Loss]{compare: lossKey.compare},
		indexes:            indexes{brokers: tree[BrokerID, *brokerIndex]{compare: cmp.Compare[BrokerID]}},
	}
}

// Empty returns the image before the first record.
func Empty() *Image { return empty }

// Offset returns the metadata offset of the last record in the image, or [NoOffset].
func (im *Image) Offset() MetadataOffset { return im.offset }

// Chain returns the running checksum of the log after the last entry in the image. It is 0 before the first entry.
func (im *Image) Chain() Chain { return im.chain }

// Broker returns the registration of a broker.
func (im *Image) Broker(id BrokerID) (Broker, bool) {
	b, ok := im.brokers.get(id)
	if !ok {
		return Broker{}, false
	}
	return *b, true
}

// Brokers returns all registered brokers, ascending by id.
func (im *Image) Brokers() iter.Seq[Broker] { return values(&im.brokers) }

// BrokerCount returns the number of registered brokers.
func (im *Image) BrokerCount() int { return im.brokers.n }

// Controller returns the registration of a controller.
func (im *Image) Controller(id BrokerID) (Controller, bool) {
	c, ok := im.controllers.get(id)
	if !ok {
		return Controller{}, false
	}
	return *c, true
}

// Controllers returns all registered controllers, ascending by id.
func (im *Image) Controllers() iter.Seq[Controller] { return values(&im.controllers) }

// PendingDeletion returns a deleted topic that still has data on at least one broker.
func (im *Image) PendingDeletion(id TopicID) (PendingDeletion, bool) {
	p, ok := im.pending.get(id)
	if !ok {
		return PendingDeletion{}, false
	}
	return *p, true
}

// PendingDeletions returns all deleted topics that still have data on at least one broker, ordered by topic id.
func (im *Image) PendingDeletions() iter.Seq[PendingDeletion] { return values(&im.pending) }

// Feature returns the finalized level of a feature, or 0.
func (im *Image) Feature(name string) int32 {
	level, _ := im.features.get(name)
	return level
}

// Features returns all finalized features by name.
func (im *Image) Features() iter.Seq2[string, int32] { return im.features.all() }

// NextProducerID returns the lowest producer id that was not allocated.
func (im *Image) NextProducerID() int64 { return im.nextProducerID }

// Config returns the value set for one key of one resource.
func (im *Image) Config(t metadatapb.ResourceType, resource, key string) (string, bool) {
	return im.configs.get(configKey{t, resource, key})
}

// Configs returns the values that are set for a resource, by key.
func (im *Image) Configs(t metadatapb.ResourceType, resource string) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for k, v := range im.configs.from(configKey{t, resource, ""}) {
			if k.resourceType != t || k.resource != resource || !yield(k.key, v) {
				return
			}
		}
	}
}

// ConfiguredGroups returns the names of the groups that have configs, in order.
func (im *Image) ConfiguredGroups() iter.Seq[string] {
	return func(yield func(string) bool) {
		last := ""
		for k := range im.configs.from(configKey{resourceType: metadatapb.ResourceType_RESOURCE_TYPE_GROUP}) {
			if k.resourceType != metadatapb.ResourceType_RESOURCE_TYPE_GROUP {
				return
			}
			if k.resource != last && !yield(k.resource) {
				return
			}
			last = k.resource
		}
	}
}

// values returns the values of a tree of pointers in key order.
func values[K, V any](t *tree[K, *V]) iter.Seq[V] {
	return func(yield func(V) bool) {
		for _, v := range t.all() {
			if !yield(*v) {
				return
			}
		}
	}
}
