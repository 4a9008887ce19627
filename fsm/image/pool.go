package image

import "iter"

// Pool is the part of an image that belongs to one pool. Each broker and each topic is in exactly one pool, and a topic
// has replicas only on the brokers of its pool. All pools share the names of topics and the ids of brokers.
//
// The brokers of the default pool serve Kafka clients, which see no other pool. Its name is empty. Other pools need
// [DurabilityMetadataVersion].
type Pool struct {
	im   *Image
	name string
}

// Pool returns the brokers and topics of the pool with this name. An unknown pool has none.
func (im *Image) Pool(name string) Pool { return Pool{im, name} }

// DefaultPool returns the brokers and topics that Kafka clients see.
func (im *Image) DefaultPool() Pool { return Pool{im: im} }

// Broker returns the registration of a broker of the pool.
func (p Pool) Broker(id BrokerID) (Broker, bool) {
	if b, ok := p.im.brokers.get(id); ok && b.Pool == p.name {
		return *b, true
	}
	return Broker{}, false
}

// Brokers returns the registered brokers of the pool, ascending by id.
func (p Pool) Brokers() iter.Seq[Broker] {
	return func(yield func(Broker) bool) {
		for _, b := range p.im.brokers.all() {
			if b.Pool == p.name && !yield(*b) {
				return
			}
		}
	}
}

// TopicByID returns a topic of the pool.
func (p Pool) TopicByID(id TopicID) (Topic, bool) { return p.own(p.im.TopicByID(id)) }

// TopicByName returns a topic of the pool.
func (p Pool) TopicByName(name string) (Topic, bool) { return p.own(p.im.TopicByName(name)) }

func (p Pool) own(t Topic, exists bool) (Topic, bool) {
	if !exists || t.Pool() != p.name {
		return Topic{}, false
	}
	return t, true
}

// Topics returns the topics of the pool, ordered by name.
func (p Pool) Topics() iter.Seq[Topic] {
	return func(yield func(Topic) bool) {
		for t := range p.im.Topics() {
			if t.Pool() == p.name && !yield(t) {
				return
			}
		}
	}
}
