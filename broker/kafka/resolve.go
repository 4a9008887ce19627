package kafka

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
)

// findTopic finds a topic by its id if byID is true, otherwise by its name. Kafka clients see only the default pool.
func findTopic(im *image.Image, byID bool, name string, id [16]byte) (image.Topic, error) {
	if byID {
		if t, ok := im.DefaultPool().TopicByID(image.TopicID(id)); ok {
			return t, nil
		}
		return image.Topic{}, kerr.UnknownTopicID
	}
	if t, ok := im.DefaultPool().TopicByName(name); ok {
		return t, nil
	}
	return image.Topic{}, kerr.UnknownTopicOrPartition
}

// findPartition returns the replica of a partition that this broker hosts. The error is UNKNOWN_TOPIC_OR_PARTITION only
// if the partition does not exist in the image.
func (s *Server) findPartition(t image.Topic, index int32) (Partition, error) {
	if _, ok := t.Partition(index); !ok {
		return nil, kerr.UnknownTopicOrPartition
	}
	return s.backend.Partitions.Lookup(image.PartitionID{Topic: t.ID(), Partition: index})
}

// node is a broker with its address for clients.
type node struct {
	id     image.BrokerID
	host   string
	port   int32
	rack   *string
	fenced bool
}

// nodeOf returns a broker with the address that it advertises for a listener. It returns false if the broker has no
// such address.
func nodeOf(b image.Broker, listener string) (node, bool) {
	l, ok := b.Listener(listener)
	if !ok || l.Host == "" {
		return node{}, false
	}
	return node{id: b.ID, host: l.Host, port: int32(l.Port), rack: b.Rack, fenced: b.Fenced}, true
}

// nodesOf returns the brokers to which the clients of a listener can connect, ordered by id. It returns fenced brokers only if fencedToo is
// true, because a fenced broker is often unreachable, and a client would wait for its connection timeout.
func nodesOf(im *image.Image, listener string, fencedToo bool) []node {
	var out []node
	for b := range im.DefaultPool().Brokers() {
		if n, ok := nodeOf(b, listener); ok && (!b.Fenced || fencedToo) {
			out = append(out, n)
		}
	}
	return out
}

// controllerOf returns the broker to which clients send changes, such as new topics. Every live broker forwards them to
// the active controller. So the result is this broker if it is live, otherwise another live broker, and -1 if there is
// none. Controllers do not serve clients.
func (s *Server) controllerOf(nodes []node) int32 {
	id := int32(image.NoBroker)
	for _, n := range nodes {
		if n.fenced {
			continue
		}
		if n.id == s.backend.Metadata.BrokerID() {
			return int32(n.id)
		}
		if id < 0 {
			id = int32(n.id)
		}
	}
	return id
}

// hint is the current leader of a partition, which a response can contain after an error (KIP-951).
type hint struct {
	leader image.BrokerID
	epoch  image.LeaderEpoch
}

// hints finds the current leaders of partitions, and collects the addresses of these leaders for the response.
type hints struct {
	s        *Server
	im       *image.Image
	listener string // of the client
	nodes    []node
}

// find returns the current leader of a partition if code is an error after which the client needs another broker. It
// returns false if there is no leader with an address, or if the image still contains this broker as the leader.
func (h *hints) find(id image.PartitionID, code int16) (hint, bool) {
	if code != kerr.NotLeaderForPartition.Code && code != kerr.FencedLeaderEpoch.Code {
		return hint{}, false
	}
	p, ok := h.im.Partition(id)
	if !ok || p.Leader == image.NoBroker || p.Leader == h.s.backend.Metadata.BrokerID() {
		return hint{}, false
	}
	for _, n := range h.nodes {
		if n.id == p.Leader {
			return hint{p.Leader, p.LeaderEpoch}, true
		}
	}
	b, ok := h.im.Broker(p.Leader)
	if !ok || b.Fenced {
		return hint{}, false
	}
	n, ok := nodeOf(b, h.listener)
	if !ok {
		return hint{}, false
	}
	h.nodes = append(h.nodes, n)
	return hint{p.Leader, p.LeaderEpoch}, true
}

func (h *hints) produceBrokers() []kmsg.ProduceResponseBroker {
	var out []kmsg.ProduceResponseBroker
	for _, n := range h.nodes {
		b := kmsg.NewProduceResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack = int32(n.id), n.host, n.port, n.rack
		out = append(out, b)
	}
	return out
}

func (h *hints) fetchBrokers() []kmsg.FetchResponseBroker {
	var out []kmsg.FetchResponseBroker
	for _, n := range h.nodes {
		b := kmsg.NewFetchResponseBroker()
		b.NodeID, b.Host, b.Port, b.Rack = int32(n.id), n.host, n.port, n.rack
		out = append(out, b)
	}
	return out
}
