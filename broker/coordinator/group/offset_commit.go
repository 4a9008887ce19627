package group

import (
	"cmp"
	"math"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/fsm/image"
)

// commit contains the fields of OffsetCommit and TxnOffsetCommit requests that identify the member.
type commit struct {
	group, memberID string
	instanceID      *string
	// generation is the generation of a classic group, or the member epoch of the new protocol. It is -1 if the client
	// is not a member.
	generation    int32
	transactional bool
	// version is the version of the request.
	version int16
	// member is set by checkCommit if the member uses the consumer protocol.
	member *consumerMember
}

// offsetCommit stores the offsets for the partitions that exist, in one batch. It returns these errors, in this order:
//
//   - UNKNOWN_TOPIC_ID or UNKNOWN_TOPIC_OR_PARTITION for partitions that do not exist
//   - the errors of checkCommit for all other partitions
//   - OFFSET_METADATA_TOO_LARGE for partitions with long metadata
func (d *decision) offsetCommit(req *kmsg.OffsetCommitRequest) kmsg.Response {
	c := commit{group: req.Group, memberID: req.MemberID, instanceID: req.InstanceID, generation: req.Generation, version: req.Version}
	refused := d.checkCommit(&c)
	expiresMs := int64(-1)
	if req.Version >= 2 && req.Version <= 4 && req.RetentionTimeMillis >= 0 {
		expiresMs = d.now.UnixMilli() + min(req.RetentionTimeMillis, math.MaxInt64-d.now.UnixMilli())
	}
	resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
	for _, t := range req.Topics {
		topic, err := d.topic(t.Topic, t.TopicID, req.Version >= 10)
		out := kmsg.NewOffsetCommitResponseTopic()
		out.Topic, out.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			o := d.newOffset(offsetKey{req.Group, topic.name, p.Partition}, p.Offset, p.LeaderEpoch, p.Metadata)
			o.topicID, o.expiresMs = topic.id, expiresMs
			part := kmsg.NewOffsetCommitResponseTopicPartition()
			part.Partition, part.ErrorCode = p.Partition, d.commit(o, topic, err, cmp.Or(refused, c.checkPartition(o.partitionID())))
			out.Partitions = append(out.Partitions, part)
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

// txnOffsetCommit is like offsetCommit. The offsets are pending until the producer's transaction ends.
func (d *decision) txnOffsetCommit(req *kmsg.TxnOffsetCommitRequest) kmsg.Response {
	c := commit{
		group: req.Group, memberID: req.MemberID, instanceID: req.InstanceID, generation: req.Generation, version: req.Version,
		transactional: true,
	}
	refused := d.checkCommit(&c)
	resp := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	for _, t := range req.Topics {
		topic, err := d.topic(t.Topic, t.TopicID, req.Version >= 6)
		out := kmsg.NewTxnOffsetCommitResponseTopic()
		out.Topic, out.TopicID = t.Topic, t.TopicID
		for _, p := range t.Partitions {
			o := d.newOffset(offsetKey{req.Group, topic.name, p.Partition}, p.Offset, p.LeaderEpoch, p.Metadata)
			o.topicID = topic.id
			part := kmsg.NewTxnOffsetCommitResponseTopicPartition()
			part.Partition, part.ErrorCode = p.Partition, d.commit(o, topic, err, cmp.Or(refused, c.checkPartition(o.partitionID())))
			out.Partitions = append(out.Partitions, part)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if len(d.out.Records) > 0 {
		d.out.Producer = &machine.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch}
	}
	return resp
}

// checkCommit returns the error for all partitions of a request, or nil. A commit of a member restarts its session.
func (d *decision) checkCommit(c *commit) *kerr.Error {
	if g := d.find(c.group); g != nil {
		err := g.checkCommit(d.State, c)
		if err == nil && c.memberID != "" {
			d.edit(c.group).renewSession(c.memberID)
		}
		return err
	}
	switch {
	case c.generation < 0:
		return nil // a client without a group protocol: the offsets create the group
	case c.version >= 9 || c.transactional && c.version >= 6:
		return kerr.GroupIDNotFound
	}
	return kerr.IllegalGeneration
}

// commit writes one offset, unless there is an error. topicErr is the error for the topic, and refused the error for the
// whole request.
func (d *decision) commit(o *offset, t topic, topicErr, refused *kerr.Error) int16 {
	switch {
	case topicErr != nil:
		return topicErr.Code
	case o.partition < 0 || int(o.partition) >= t.partitions:
		return kerr.UnknownTopicOrPartition.Code
	case refused != nil:
		return refused.Code
	case utf8.RuneCountInString(o.metadata) > d.config.OffsetMetadataMax:
		return kerr.OffsetMetadataTooLarge.Code
	}
	d.write(o.record())
	return 0
}

func (d *decision) newOffset(k offsetKey, at int64, leaderEpoch int32, metadata *string) *offset {
	o := &offset{offsetKey: k, offset: at, leaderEpoch: leaderEpoch, committedMs: d.now.UnixMilli(), expiresMs: -1}
	if metadata != nil {
		o.metadata = *metadata
	}
	return o
}

// topic is a topic in the metadata image.
type topic struct {
	name       string
	id         image.TopicID
	partitions int
}

// topic finds a topic by its id or by its name.
func (s *State) topic(name string, id image.TopicID, byID bool) (topic, *kerr.Error) {
	var t image.Topic
	var ok bool
	switch {
	case s.metadata == nil:
	case byID:
		t, ok = s.metadata.DefaultPool().TopicByID(id)
	default:
		t, ok = s.metadata.DefaultPool().TopicByName(name)
	}
	switch {
	case ok:
		return topic{t.Name(), t.ID(), t.Len()}, nil
	case byID:
		return topic{}, kerr.UnknownTopicID
	}
	return topic{name: name}, kerr.UnknownTopicOrPartition
}

// isCurrent reports whether an offset belongs to the topic that now has this name. If the topic was deleted, the offset
// must not be used any more, although its record may not be deleted yet.
func (s *State) isCurrent(o *offset) bool {
	t, err := s.topic(o.topic, image.TopicID{}, false)
	return s.metadata == nil || err == nil && (o.topicID.IsZero() || o.topicID == t.id)
}
