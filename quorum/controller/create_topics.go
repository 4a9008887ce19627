package controller

import (
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// CreateTopics creates topics with their configuration and all partitions, in one atomic decision. Invalid topics do
// not prevent the creation of the others.
//
// Errors for one topic, in this order:
//
//	INVALID_REQUEST               the name occurs more than once in the request; the response contains it only once
//	INVALID_REQUEST               the name is __cluster_metadata
//	INVALID_TOPIC_EXCEPTION       empty, ".", "..", over 249 characters, or a character outside [A-Za-z0-9._-]
//	TOPIC_ALREADY_EXISTS          a topic with that name exists, and does not have the topic id in the request (see below)
//	INVALID_TOPIC_EXCEPTION       the name differs only in '.' and '_' from an existing topic, or from one earlier in the
//	                              request (KAFKA-2337)
//	INVALID_REQUEST               the topic id is malformed, or belongs to another topic, existing or deleted
//	INVALID_REQUEST               the name of the pool is invalid, or the topic is internal and names a pool
//	UNSUPPORTED_VERSION           a pool, or a config with the prefix "app.", while metadata.version is below 3
//	UNSUPPORTED_VERSION           the topic is internal, and a registered broker runs a release without consumer groups
//	INVALID_CONFIG                a key without value, given twice, unknown, or with a value out of range; too many
//	                              keys with the prefix "app."
//	INVALID_REQUEST               assignments together with a partition count or replication factor
//	INVALID_REPLICA_ASSIGNMENT    the n assignments are not for the partitions 0 to n-1, their numbers of replicas
//	                              differ, or one of them contains an unregistered broker, contains the same broker
//	                              twice, or contains no active broker
//	INVALID_REPLICATION_FACTOR    below 1, other than -1
//	INVALID_PARTITIONS            below 1, other than -1
//	INVALID_REPLICATION_FACTOR    larger than the number of registered brokers that are not shutting down, or all of
//	                              these brokers are fenced
//
// Errors for the whole request:
//
//	POLICY_VIOLATION              the partitions exceed the record limit or byte limit of a batch; nothing is created
//
// Only the brokers of the topic's pool count, and an assignment to another broker is invalid.
//
// If a count or factor is absent or -1, the controller's default applies (KIP-464). The sender may choose the topic id,
// so that a repeated request finds its own topic and gets the same answer.
//
// For an internal topic, the controller ignores everything in the request except the name and the topic id, and uses its
// own settings (see [Defaults]).
//
// The ISR consists of the active replicas in replica order. The first of them leads. The leader epoch and the partition
// epoch start at 0.
func CreateTopics(v View, req *controllerpb.CreateTopicsRequest) (Decision[*controllerpb.CreateTopicsResponse], error) {
	d := Decision[*controllerpb.CreateTopicsResponse]{Atomic: true}
	if err := v.Limits.checkPartitions(CountCreated(v, req)); err != nil {
		return d, err
	}
	c := creation{
		view: v, copies: make(map[string]int, len(req.GetTopics())), collisions: make(map[string]string),
		ids: make(map[image.TopicID]string), brokers: make(map[string][]placeable), elector: newElector(v),
	}
	for _, t := range req.GetTopics() {
		c.copies[t.GetName()]++
	}
	resp := &controllerpb.CreateTopicsResponse{}
	var records []*metadatapb.Record
	for _, t := range req.GetTopics() {
		if c.copies[t.GetName()] < 0 {
			continue // another copy of a name that was already answered
		}
		written, result := c.create(t)
		records = append(records, written...)
		resp.Topics = append(resp.Topics, result)
		if result.GetError().GetCode() == codeInvalidConfig && v.Image.ExpectsKafka() && len(d.Reasons) == 0 { // only one for each request
			d.because("topic "+t.GetName(), "not created: %s", result.GetError().GetMessage())
		}
	}
	if err := v.Limits.CheckAtomic(0, sizeOf(records)); err != nil {
		return Decision[*controllerpb.CreateTopicsResponse]{}, err
	}
	resp.MetadataOffset, resp.UnfencedBrokers = int64(v.lastOffset()), UnfencedBrokers(v.Image)
	if req.GetValidateOnly() {
		resp.Records = records
	} else {
		d.Records = records
		resp.MetadataOffset += int64(len(records))
	}
	d.Response = resp
	return d, nil
}

// CountCreated returns the number of partitions that a request would create if no topic was refused. Each topic counts
// as at least one.
func CountCreated(v View, req *controllerpb.CreateTopicsRequest) int {
	n := 0
	for _, t := range req.GetTopics() {
		t = v.requested(t)
		partitions := int64(len(t.GetAssignments()))
		if partitions == 0 {
			partitions = int64(orDefault(t.Partitions, v.Defaults.Partitions))
		}
		n += int(max(partitions, 1))
	}
	return n
}

// orDefault returns a number from a request. If the number is absent or -1, orDefault returns the given default, as in
// Kafka.
func orDefault(value *int32, otherwise int32) int32 {
	if value == nil || *value == -1 {
		return otherwise
	}
	return *value
}

func sizeOf(records []*metadatapb.Record) int {
	size := 0
	for _, r := range records {
		size += proto.Size(r)
	}
	return size
}

// UnfencedBrokers returns the ids of the unfenced brokers, in order.
func UnfencedBrokers(im *image.Image) []int32 { return UnfencedBrokersOf(im, nil) }

// topicRecords returns the records of a new topic: the topic, its configs, its partitions.
func topicRecords(name, pool string, id image.TopicID, configs []*controllerpb.ConfigEntry, partitions []image.Partition) []*metadatapb.Record {
	idBytes := id.Bytes()
	records := make([]*metadatapb.Record, 0, 1+len(configs)+len(partitions))
	records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_Topic{Topic: &metadatapb.Topic{Name: name, TopicId: idBytes, Pool: pool}}})
	for _, c := range configs {
		records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_Config{Config: &metadatapb.Config{
			ResourceType: metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, ResourceName: name, Key: c.GetName(), Value: c.Value,
		}}})
	}
	for i, p := range partitions {
		records = append(records, partitionRecord(idBytes, int32(i), p))
	}
	return records
}

func partitionRecord(topic []byte, number int32, p image.Partition) *metadatapb.Record {
	leader := int32(p.Leader)
	return &metadatapb.Record{Kind: &metadatapb.Record_Partition{Partition: &metadatapb.Partition{
		TopicId: topic, Partition: number, Replicas: image.Int32s(p.Replicas), Isr: image.Int32s(p.ISR), Leader: &leader,
		LeaderRecoveryState: metadatapb.LeaderRecoveryState_LEADER_RECOVERY_STATE_RECOVERED,
	}}}
}
