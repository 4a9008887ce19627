package image

import (
	"encoding/binary"
	"math/bits"
)

// Fingerprint is the sum of a hash of each element: each partition with its state, each topic, registration, config and
// so on. Every change subtracts the hash of the old element and adds the hash of the new one. So reading the
// fingerprint costs nothing, and the order of the elements does not matter. It detects mistakes, not manipulation.

const (
	mixer1 = 0xa0761d6478bd642f
	mixer2 = 0xe7037ed1a0b428db
)

// The kind of an element is part of its hash. So elements of different kinds have different hashes, even if their
// content is equal.
const (
	kindPartition = iota + 1
	kindSpilled
	kindTopic
	kindBroker
	kindController
	kindPending
	kindConfig
	kindFeature
	kindProducerIDs
	kindRemovedController
	kindLineage
	kindACL
	kindCredential
	kindClusterSecret
	kindQuota
	kindDamage
	kindLoss
)

// Fingerprint returns a 64-bit hash of the image without its offset and chain. Two images with equal fingerprints have
// the same content, except for an unlikely hash collision. Another release may use another algorithm, so the value must
// not be stored.
func (im *Image) Fingerprint() uint64 {
	return im.sum + hash(kindProducerIDs).word(uint64(im.nextProducerID)).sum() + hashLineage(im.lineage)
}

type hash uint64

func fold(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}

func (h hash) word(w uint64) hash {
	return hash(fold(uint64(h)^w^mixer1, mixer2))
}

func (h hash) words2(a, b uint64) hash {
	return hash(fold(a^mixer1, b^uint64(h)^mixer2)).word(a + b)
}

func (h hash) uuid(id UUID) hash {
	return h.words2(binary.LittleEndian.Uint64(id[:8]), binary.LittleEndian.Uint64(id[8:]))
}

func (h hash) text(s string) hash {
	h = h.word(uint64(len(s)))
	for len(s) >= 8 {
		h = h.word(binary.LittleEndian.Uint64([]byte(s[:8])))
		s = s[8:]
	}
	var w uint64
	for i := range len(s) {
		w |= uint64(s[i]) << (8 * i)
	}
	return h.word(w)
}

func (h hash) ids(list []BrokerID) hash {
	h = h.word(uint64(len(list)))
	for _, id := range list {
		h = h.word(uint64(id))
	}
	return h
}

func (h hash) flag(b bool) hash {
	if b {
		return h.word(1)
	}
	return h.word(0)
}

func (h hash) sum() uint64 { return uint64(h.word(mixer2)) }

func hashPacked(topic TopicID, r *packed) uint64 { return hash(kindPartition).uuid(topic).packed(r) }

// packed returns the hash of a partition. The hash h already contains the kind and the topic id.
func (h hash) packed(r *packed) uint64 {
	epochs := uint64(uint32(r.leaderEpoch)) | uint64(uint32(r.partitionEpoch))<<32
	// The first two products can be computed in parallel. Their factors are almost never 0.
	a := fold(r.lanes^uint64(h)^mixer1, r.bits^mixer2)
	b := fold(epochs^mixer1, uint64(uint32(r.partition))^mixer2)
	return fold(a^mixer1, b^uint64(h)^mixer2)
}

func hashSpilled(topic TopicID, partition int32, p *Partition) uint64 {
	h := hash(kindSpilled).uuid(topic).word(uint64(partition))
	h = h.ids(p.Replicas).ids(p.ISR).ids(p.ELR).ids(p.LastKnownELR)
	h = h.ids(p.AddingReplicas).ids(p.RemovingReplicas).ids(p.OriginalReplicas)
	h = h.word(uint64(p.Leader)).word(uint64(p.LeaderEpoch)).word(uint64(p.PartitionEpoch))
	return h.flag(p.Recovering).sum()
}

func hashTopic(e *topicEntry) uint64 {
	h := hash(kindTopic).uuid(e.id).text(e.name)
	if e.pool != nil {
		h = h.text(*e.pool)
	}
	return h.sum()
}

func hashConfig(k configKey, v string) uint64 {
	return hash(kindConfig).word(uint64(k.resourceType)).text(k.resource).text(k.key).text(v).sum()
}

func hashFeature(name string, level int32) uint64 {
	return hash(kindFeature).text(name).word(uint64(level)).sum()
}

func (h hash) node(listeners []Listener, features []FeatureRange) hash {
	h = h.word(uint64(len(listeners)))
	for _, l := range listeners {
		h = h.text(l.Name).text(l.Host).word(uint64(l.Port)).text(l.SecurityProtocol)
	}
	h = h.word(uint64(len(features)))
	for _, f := range features {
		h = h.text(f.Name).word(uint64(f.Min)).word(uint64(f.Max))
	}
	return h
}

func hashBroker(b *Broker) uint64 {
	h := hash(kindBroker).word(uint64(b.ID)).uuid(b.IncarnationID).uuid(b.DirectoryID)
	h = h.word(uint64(b.Epoch)).word(uint64(b.RegistrationOffset)).node(b.Listeners, b.Features)
	h = h.flag(b.Rack != nil)
	if b.Rack != nil {
		h = h.text(*b.Rack)
	}
	h = h.flag(b.Fenced).flag(b.InControlledShutdown).word(uint64(b.ControlledShutdownOffset))
	h = h.word(uint64(b.StopKind)).word(uint64(b.PreviousEpoch)).word(uint64(b.LostReplicas))
	if b.ForeignLogs {
		h = h.flag(true)
	}
	if b.Pool != "" || b.ProbeListener != "" {
		h = h.text(b.Pool).text(b.ProbeListener)
	}
	return h.word(uint64(b.StateSinceMs)).sum()
}

func hashController(c *Controller) uint64 {
	h := hash(kindController).word(uint64(c.ID)).uuid(c.IncarnationID).uuid(c.DirectoryID)
	return h.node(c.Listeners, c.Features).sum()
}

func hashRemoved(c *RemovedController) uint64 {
	return hash(kindRemovedController).word(uint64(c.ID)).uuid(c.DirectoryID).word(uint64(c.RemovedAtMs)).sum()
}

func hashPending(p *PendingDeletion) uint64 {
	h := hash(kindPending).uuid(p.TopicID).text(p.Name).word(uint64(p.Partitions)).word(uint64(len(p.Replicas)))
	for _, r := range p.Replicas {
		h = h.word(uint64(r.Broker)).word(uint64(r.Partitions)).flag(r.Deleted).text(r.Failure).word(uint64(r.FailureSinceMs))
	}
	return h.sum()
}
