package controller

import (
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// DeleteTopics removes topics with their partitions, configuration and reassignments. Their names can be used again at
// once. The metadata contains a pending deletion of each topic until the brokers have removed its data. A topic can be
// deleted even if some of its brokers have stopped or its partitions are being reassigned.
//
// Errors for one topic, in this order:
//
//	INVALID_REQUEST             neither a name nor an id is given, or both
//	INVALID_REQUEST             the topic occurs twice in the request, by name or id: none is deleted
//	UNKNOWN_TOPIC_OR_PARTITION  no topic has the name
//	UNKNOWN_TOPIC_ID            no topic has the id
//	TOPIC_DELETION_DISABLED     the topic has the state of transactions, and all its partitions have a leader
//
// Errors for the whole request:
//
//	POLICY_VIOLATION            more records or bytes than one batch may have; nothing is deleted
func DeleteTopics(v View, req *controllerpb.DeleteTopicsRequest) (Decision[*controllerpb.DeleteTopicsResponse], error) {
	d := Decision[*controllerpb.DeleteTopicsResponse]{Atomic: true}
	if err := v.Limits.CheckAtomic(len(req.GetTopics()), 0); err != nil {
		return d, err
	}
	resp := &controllerpb.DeleteTopicsResponse{}
	copies := countDeletions(v.Image, req)
	var names []string
	var records []*metadatapb.Record
	for _, t := range req.GetTopics() {
		topic, err := findDeletable(v.Image, req, t)
		if err == nil && copies[topic.ID()] > 1 {
			err = topicRepeated(topic.Name(), copies[topic.ID()])
		}
		if err == nil {
			err = checkTransactionState(topic)
		}
		result := &controllerpb.DeletableTopicResult{Name: t.Name, TopicId: t.GetTopicId(), Error: err}
		if err == nil {
			name := topic.Name()
			names = append(names, name)
			result.Name, result.TopicId = &name, topic.ID().Bytes()
			records = append(records, &metadatapb.Record{Kind: &metadatapb.Record_RemoveTopic{RemoveTopic: &metadatapb.RemoveTopic{TopicId: topic.ID().Bytes()}}})
		}
		resp.Topics = append(resp.Topics, result)
	}
	if err := v.Limits.CheckAtomic(len(records), sizeOf(records)); err != nil {
		return Decision[*controllerpb.DeleteTopicsResponse]{}, err
	}
	resp.MetadataOffset, resp.UnfencedBrokers = int64(v.lastOffset()), UnfencedBrokersOf(v.Image, names)
	if req.GetValidateOnly() {
		resp.Records = records
	} else {
		d.Records = records
		resp.MetadataOffset += int64(len(records))
	}
	d.Response = resp
	return d, nil
}

// checkTransactionState refuses to delete __transaction_state while it is in use. Open transactions would have no
// coordinator any more that ends them, and would block consumers with read_committed. If a partition has no leader, its
// transactions may be lost already, and the deletion makes the topic usable again.
func checkTransactionState(t image.Topic) *controllerpb.Error {
	if t.Name() != image.TransactionStateTopic {
		return nil
	}
	for _, p := range t.Partitions() {
		if p.Leader == image.NoBroker {
			return nil
		}
	}
	return controllerpb.NewError(codeTopicDeletionDisabled, "topic %s is in use: without it, nothing ends open transactions, and they block consumers. It can be deleted only if a partition has lost its leader", t.Name())
}

func findDeletable(im *image.Image, req poolRequest, t *controllerpb.DeletableTopic) (image.Topic, *controllerpb.Error) {
	var none image.Topic
	switch {
	case t.Name == nil && len(t.GetTopicId()) == 0:
		return none, controllerpb.NewError(codeInvalidRequest, "neither a topic name nor a topic id is given: give one")
	case t.Name != nil && len(t.GetTopicId()) != 0:
		return none, controllerpb.NewError(codeInvalidRequest, "both a topic name and a topic id are given: omit one of them")
	case t.Name != nil:
		if topic, ok := topicFor(req, im, t.GetName()); ok {
			return topic, nil
		}
		return none, noTopicNamed(t.GetName())
	}
	id, err := image.UUIDFrom(t.GetTopicId())
	if err != nil {
		return none, controllerpb.NewError(codeUnknownTopicID, "%v", err)
	}
	if topic, ok := im.TopicByID(id); ok && (topic.Pool() == "" || !req.GetDefaultPoolOnly()) {
		return topic, nil
	}
	return none, controllerpb.NewError(codeUnknownTopicID, "no topic has the id %v: `quorate topic list` shows all", id)
}

func countDeletions(im *image.Image, req *controllerpb.DeleteTopicsRequest) map[image.TopicID]int {
	copies := make(map[image.TopicID]int, len(req.GetTopics()))
	for _, t := range req.GetTopics() {
		if topic, err := findDeletable(im, req, t); err == nil {
			copies[topic.ID()]++
		}
	}
	return copies
}
