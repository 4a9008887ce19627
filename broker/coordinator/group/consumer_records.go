package group

import (
	"github.com/quorate/quorate/broker/coordinator/assignor"
	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/fsm/image"
)

// The types of the records of groups with the consumer protocol (KIP-848).
const (
	typeConsumerGroup     = 3
	typePartitionMetadata = 4 // not written any more; deleted together with the group
	typeConsumerMember    = 5
	typeTargetEpoch       = 6
	typeTargetAssignment  = 7
	typeCurrentAssignment = 8
	typeResolvedRegex     = 16
)

// consumerKey is the key of a record of a consumer group.
type consumerKey struct {
	recordType int16
	group      string
	// item is the member id or the regular expression, for the record types that have one.
	item string
}

func (k *consumerKey) fields(c *codec) {
	c.keyString(&k.group)
	switch k.recordType {
	case typeConsumerMember, typeTargetAssignment, typeCurrentAssignment, typeResolvedRegex:
		c.keyString(&k.item)
	}
}

func decodeConsumerKey(recordType int16, src []byte) (consumerKey, error) {
	k := consumerKey{recordType: recordType}
	return k, decodeFields(src, recordType, k.fields)
}

// record returns the record that stores a value.
func (k consumerKey) record(value consumerValue) machine.Record {
	return machine.Record{Key: encodeFields(k.recordType, k.fields), Value: encodeFields(0, value.fields)}
}

// tombstone returns the record that deletes the key.
func (k consumerKey) tombstone() machine.Record {
	return machine.Record{Key: encodeFields(k.recordType, k.fields)}
}

// consumerValue is the value of a record of a consumer group. All of them have version 0.
type consumerValue interface{ fields(*codec) }

// groupValue is stored under typeConsumerGroup.
type groupValue struct {
	epoch        int32
	metadataHash int64
}

func (v *groupValue) fields(c *codec) {
	c.int32(&v.epoch)
	c.tags(tag{0, v.metadataHash != 0, func(c *codec) { c.int64(&v.metadataHash) }})
}

// memberValue is stored under typeConsumerMember. It contains what the member has requested.
type memberValue struct {
	instanceID, rackID   *string
	clientID, clientHost string
	// topics are the names of the subscribed topics, in order.
	topics []string
	// regex is a regular expression for names of more subscribed topics.
	regex              *string
	rebalanceTimeoutMs int32
	assignor           *string
	// classic is set if the member uses the classic protocol.
	classic *classicMemberValue
}

// classicMemberValue contains the JoinGroup request of a member.
type classicMemberValue struct {
	sessionTimeoutMs int32
	protocols        []protocolValue
}

type protocolValue struct {
	name     string
	metadata []byte
}

func (v *memberValue) fields(c *codec) {
	c.nullable(&v.instanceID)
	c.nullable(&v.rackID)
	c.string(&v.clientID)
	c.string(&v.clientHost)
	list(c, &v.topics, (*codec).string)
	c.nullable(&v.regex)
	c.int32(&v.rebalanceTimeoutMs)
	c.nullable(&v.assignor)
	c.tags(tag{0, v.classic != nil, func(c *codec) {
		present := int8(1)
		if c.int8(&present); present <= 0 { // Kafka writes null as 0 in a tagged field
			return
		}
		if c.reading {
			v.classic = &classicMemberValue{}
		}
		v.classic.fields(c)
	}})
}

func (v *classicMemberValue) fields(c *codec) {
	c.int32(&v.sessionTimeoutMs)
	list(c, &v.protocols, func(c *codec, p *protocolValue) {
		c.string(&p.name)
		c.blob(&p.metadata)
		c.tags()
	})
	c.tags()
}

// targetEpochValue is stored under typeTargetEpoch.
type targetEpochValue struct {
	epoch int32
	// computedMs is the time at which the target assignment was computed.
	computedMs int64
}

func (v *targetEpochValue) fields(c *codec) {
	c.int32(&v.epoch)
	c.tags(tag{0, v.computedMs != 0, func(c *codec) { c.int64(&v.computedMs) }})
}

// targetValue is stored under typeTargetAssignment.
type targetValue struct{ partitions assignor.Partitions }

func (v *targetValue) fields(c *codec) {
	partitionFields(c, &v.partitions, nil)
	c.tags()
}

// currentValue is stored under typeCurrentAssignment.
type currentValue struct{ current }

func (v *currentValue) fields(c *codec) {
	c.int32(&v.epoch)
	c.int32(&v.previousEpoch)
	state := int8(v.state)
	c.int8(&state)
	v.state = memberState(state)
	if c.reading {
		v.since = map[image.PartitionID]int32{}
	}
	partitionFields(c, &v.assigned, v.since)
	partitionFields(c, &v.revoking, v.since)
	c.tags()
	if c.reading {
		for _, id := range v.assigned.Union(v.revoking) {
			if _, ok := v.since[id]; !ok { // written by a version without epochs of partitions
				v.since[id] = v.epoch
			}
		}
	}
}

// topicPartitions contains the partitions of one topic in a record.
type topicPartitions struct {
	topic      image.TopicID
	partitions []int32
	epochs     []int32
}

// partitionFields encodes or decodes a set of partitions by topic. If since is not nil, the record also contains the
// epoch of each partition.
func partitionFields(c *codec, p *assignor.Partitions, since map[image.PartitionID]int32) {
	var topics []topicPartitions
	if !c.reading {
		topics = byTopic(*p, since)
	}
	list(c, &topics, func(c *codec, t *topicPartitions) {
		if c.reading {
			copy(t.topic[:], c.bytes(uint64(len(t.topic))))
		} else {
			c.buf = append(c.buf, t.topic[:]...)
		}
		list(c, &t.partitions, (*codec).int32)
		if since == nil {
			c.tags()
			return
		}
		c.tags(tag{0, len(t.epochs) > 0, func(c *codec) { list(c, &t.epochs, (*codec).int32) }})
	})
	if c.reading {
		var ids []image.PartitionID
		for _, t := range topics {
			for i, n := range t.partitions {
				id := image.PartitionID{Topic: t.topic, Partition: n}
				ids = append(ids, id)
				if i < len(t.epochs) {
					since[id] = t.epochs[i]
				}
			}
		}
		*p = assignor.Set(ids)
	}
}

func byTopic(p assignor.Partitions, since map[image.PartitionID]int32) []topicPartitions {
	var topics []topicPartitions
	for _, id := range p {
		if n := len(topics); n == 0 || topics[n-1].topic != id.Topic {
			topics = append(topics, topicPartitions{topic: id.Topic})
		}
		t := &topics[len(topics)-1]
		t.partitions = append(t.partitions, id.Partition)
		if since != nil {
			t.epochs = append(t.epochs, since[id])
		}
	}
	return topics
}

// regexValue is stored under typeResolvedRegex.
type regexValue struct {
	// topics are the names of the matching topics, in order.
	topics []string
	// offset is the metadata offset of the image in which the topics were searched.
	offset int64
	timeMs int64
}

func (v *regexValue) fields(c *codec) {
	list(c, &v.topics, (*codec).string)
	c.int64(&v.offset)
	c.int64(&v.timeMs)
	c.tags()
}
