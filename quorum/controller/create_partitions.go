package controller

import (
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// CreatePartitions adds partitions to topics, in one atomic decision. Existing partitions do not change.
//
//	INVALID_REQUEST              the topic occurs twice in the request: neither is executed, and there is one answer
//	UNKNOWN_TOPIC_OR_PARTITION   the topic does not exist
//	INVALID_REQUEST              the topic is internal: its number of partitions never changes
//	INVALID_PARTITIONS           the count is not larger than the current one
//	INVALID_REPLICA_ASSIGNMENT   the number of assignments is not the number of new partitions
//	INVALID_REPLICA_ASSIGNMENT   a replica list is invalid, its length is not the topic's replication factor, or it
//	                             contains no active broker
//	INVALID_REPLICATION_FACTOR   too few brokers for automatic placement
//	POLICY_VIOLATION             the whole request: the partitions exceed the record limit or byte limit of a batch
//
// New partitions get the replication factor of partition 0. If partition 0 is being reassigned, its replication factor
// after the reassignment is used.
func CreatePartitions(v View, req *controllerpb.CreatePartitionsRequest) (Decision[*controllerpb.CreatePartitionsResponse], error) {
	d := Decision[*controllerpb.CreatePartitionsResponse]{Atomic: true, Response: &controllerpb.CreatePartitionsResponse{}}
	if err := v.Limits.checkPartitions(countGrowth(v.Image, req)); err != nil {
		return Decision[*controllerpb.CreatePartitionsResponse]{}, err
	}
	copies := make(map[string]int)
	for _, t := range req.GetTopics() {
		copies[t.GetName()]++
	}
	e := newElector(v)
	var records []*metadatapb.Record
	for _, t := range req.GetTopics() {
		n := copies[t.GetName()]
		if n < 0 {
			continue
		}
		copies[t.GetName()] = -1
		var added []*metadatapb.Record
		err := topicRepeated(t.GetName(), n)
		if n == 1 {
			added, err = e.grow(v, req, t)
		}
		records = append(records, added...)
		d.Response.Topics = append(d.Response.Topics, &controllerpb.CreatePartitionsTopicResult{Name: t.GetName(), Error: err})
	}
	if err := v.Limits.CheckAtomic(0, sizeOf(records)); err != nil {
		return Decision[*controllerpb.CreatePartitionsResponse]{}, err
	}
	if req.GetValidateOnly() {
		d.Response.Records = records
	} else {
		d.Records = records
	}
	return d, nil
}

// countGrowth returns the number of partitions that a request would add if no topic was refused. It is at least the
// number of topics in the request.
func countGrowth(im *image.Image, req *controllerpb.CreatePartitionsRequest) int {
	n := 0
	for _, t := range req.GetTopics() {
		if topic, ok := im.TopicByName(t.GetName()); ok {
			n += max(int(t.GetCount())-topic.Len(), 0)
		}
	}
	return max(n, len(req.GetTopics()))
}

func (e *elector) grow(v View, req poolRequest, t *controllerpb.CreatePartitionsTopic) ([]*metadatapb.Record, *controllerpb.Error) {
	topic, ok := topicFor(req, v.Image, t.GetName())
	if !ok {
		return nil, noTopicNamed(t.GetName())
	}
	if image.IsInternalTopic(topic.Name()) {
		return nil, controllerpb.NewError(codeInvalidRequest, "topic %s is internal: its number of partitions cannot change, because it determines the partition of each group and transaction", topic.Name())
	}
	if t.GetCount() <= int32(topic.Len()) { // compare instead of subtracting, because the count may be any number
		return nil, controllerpb.NewError(codeInvalidPartitions, "topic %s has %d partitions, but %d were requested: partitions can only be added, so request %d or more",
			topic.Name(), topic.Len(), t.GetCount(), topic.Len()+1)
	}
	added := t.GetCount() - int32(topic.Len())
	if len(t.GetAssignments()) > 0 && len(t.GetAssignments()) != int(added) {
		return nil, controllerpb.NewError(codeInvalidReplicaAssignment, "%d partitions are added, but %d have assignments: assign each new partition, and no other", added, len(t.GetAssignments()))
	}
	lists, err := e.placeMore(v, t, topic, added)
	if err != nil {
		return nil, err
	}
	var records []*metadatapb.Record
	for i, list := range lists {
		p, ok := e.newPartition(list)
		if !ok {
			code := codeInvalidReplicationFactor
			if len(t.GetAssignments()) > 0 {
				code = codeInvalidReplicaAssignment
			}
			return nil, noneActive(code, topic.Len()+i, list)
		}
		records = append(records, partitionRecord(topic.ID().Bytes(), int32(topic.Len()+i), p))
	}
	return records, nil
}

func (e *elector) placeMore(v View, t *controllerpb.CreatePartitionsTopic, topic image.Topic, added int32) ([][]image.BrokerID, *controllerpb.Error) {
	first, _ := topic.Partition(0)
	factor := len(image.Without(first.Replicas, first.RemovingReplicas...))
	if len(t.GetAssignments()) == 0 {
		return v.place(topic.Pool(), placeableBrokers(v.Image.Pool(topic.Pool())), added, factor)
	}
	assignments := make([]*controllerpb.ReplicaAssignment, len(t.GetAssignments()))
	for i, list := range t.GetAssignments() {
		assignments[i] = &controllerpb.ReplicaAssignment{Partition: int32(topic.Len() + i), BrokerIds: list.GetIds()}
	}
	return checkAssignments(v.Image, topic.Pool(), assignments, int32(topic.Len()), factor)
}
