package controller

import (
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// ElectLeaders elects leaders that an operator has requested. An error for one partition does not affect the others.
// The config unclean.leader.election.enable has no effect on these elections.
//
//	UNKNOWN_TOPIC_OR_PARTITION        the topic or partition does not exist
//	INVALID_REQUEST                   the partition occurs a second time in the request
//	ELECTION_NOT_NEEDED               preferred: the first replica leads; unclean: there is a leader
//	PREFERRED_LEADER_NOT_AVAILABLE    preferred: the first replica cannot lead, and no other replica was elected
//	ELIGIBLE_LEADERS_NOT_AVAILABLE    unclean: no replica can lead, or the named candidate cannot, or the topic is
//	                                  internal and metadata.version is below level 3
//
// Errors for the whole request:
//
//	INVALID_REQUEST                   no election type, or single partitions together with "all partitions"
//	POLICY_VIOLATION                  more partitions than the record limit of a batch
//
// If the first replica cannot lead and the partition has no leader, a preferred election chooses another replica from
// the ISR or the ELR. A request for all partitions returns only those that changed (KAFKA-13162).
//
// An unclean election without a named candidate chooses the most complete of the logs that brokers have reported (see
// [ReportLogEnds]). If these logs show a loss, a Loss record precedes the election.
func ElectLeaders(v View, req *controllerpb.ElectLeadersRequest) (Decision[*controllerpb.ElectLeadersResponse], error) {
	d := Decision[*controllerpb.ElectLeadersResponse]{Response: &controllerpb.ElectLeadersResponse{}}
	switch t := req.GetType(); {
	case t != electionPreferred && t != electionUnclean:
		return Decision[*controllerpb.ElectLeadersResponse]{}, controllerpb.Refuse(codeInvalidRequest, "election type %d is unknown: request a preferred or an unclean election", t)
	case req.GetAllPartitions() && len(req.GetPartitions()) > 0:
		return Decision[*controllerpb.ElectLeadersResponse]{}, controllerpb.Refuse(codeInvalidRequest, "the request has %d partitions and also selects all partitions: use one of the two", len(req.GetPartitions()))
	}
	if err := v.Limits.CheckAtomic(len(req.GetPartitions()), 0); err != nil {
		return Decision[*controllerpb.ElectLeadersResponse]{}, err
	}
	e := newElector(v)
	seen := make(map[image.PartitionID]bool)
	var records []*metadatapb.Record
	for _, t := range electables(req, v.Image) {
		id, p, err := partitionFor(req, v.Image, t.GetTopic(), t.GetPartition())
		result := &controllerpb.ElectLeadersResult{Topic: t.GetTopic(), Partition: t.GetPartition()}
		var record *metadatapb.Record
		switch {
		case err != nil:
		case seen[id]:
			err = partitionRepeated()
		default:
			seen[id] = true
			var after image.Partition
			record, after, err = e.electByRequest(req.GetType(), id, p, t.Candidate)
			if record != nil {
				records = append(records, e.lostBy(id, p, after)...)
				leader := int32(after.Leader)
				result.Leader = &leader
				result.RecordsMayBeLost = !image.Contains(p.ISR, after.Leader) && !image.Contains(p.ELR, after.Leader)
			}
		}
		if record != nil {
			records = append(records, record)
		}
		if err == nil || !req.GetAllPartitions() {
			result.Error = err
			d.Response.Results = append(d.Response.Results, result)
		}
	}
	if req.GetValidateOnly() {
		d.Response.Records = records
	} else {
		d.Records = records
	}
	return d, nil
}

const (
	electionPreferred = controllerpb.ElectionType_ELECTION_TYPE_PREFERRED
	electionUnclean   = controllerpb.ElectionType_ELECTION_TYPE_UNCLEAN
)

// electables returns the requested partitions. For a request for all partitions it returns only those that may need an
// election.
func electables(req *controllerpb.ElectLeadersRequest, im *image.Image) []*controllerpb.ElectablePartition {
	if !req.GetAllPartitions() {
		return req.GetPartitions()
	}
	var list []*controllerpb.ElectablePartition
	seen := make(map[image.PartitionID]bool)
	add := func(id image.PartitionID) {
		if t, ok := im.TopicByID(id.Topic); ok && !seen[id] {
			seen[id] = true
			list = append(list, &controllerpb.ElectablePartition{Topic: t.Name(), Partition: id.Partition})
		}
	}
	if req.GetType() == electionPreferred {
		for id := range im.NotPreferred() {
			add(id)
		}
	}
	for id := range im.Leaderless() {
		add(id)
	}
	return list
}

func findPartition(im *image.Image, topic string, partition int32) (image.PartitionID, image.Partition, *controllerpb.Error) {
	t, ok := im.TopicByName(topic)
	if !ok {
		return image.PartitionID{}, image.Partition{}, noTopicNamed(topic)
	}
	p, ok := t.Partition(partition)
	if !ok {
		return image.PartitionID{}, p, noSuchPartition(t, partition)
	}
	return image.PartitionID{Topic: t.ID(), Partition: partition}, p, nil
}

// electByRequest elects a leader as an operator has requested. It returns the record of the election and the new state
// of the partition.
func (e *elector) electByRequest(kind controllerpb.ElectionType, id image.PartitionID, p image.Partition, candidate *int32) (*metadatapb.Record, image.Partition, *controllerpb.Error) {
	if kind == electionPreferred {
		if p.Leader == p.Replicas[0] {
			return nil, p, controllerpb.NewError(codeElectionNotNeeded, "the preferred replica %v is already the leader: no election is needed", p.Leader)
		}
		if record, after := e.electPreferred(id, p); record != nil {
			return record, after, nil
		}
		if damage, ok := e.im.Damage(id, p.Replicas[0]); ok {
			return nil, p, controllerpb.NewError(codePreferredLeaderNotAvailable, "the preferred replica is damaged, %v: try again when it is repaired", damage)
		}
		return nil, p, controllerpb.NewError(codePreferredLeaderNotAvailable, "the preferred replica %v is fenced, shutting down or not in the ISR %s: bring it back into the ISR, or reassign the partition with another first replica",
			p.Replicas[0], image.FormatReplicas(p.ISR))
	}
	if p.Leader != image.NoBroker {
		return nil, p, controllerpb.NewError(codeElectionNotNeeded, "broker %v leads: an unclean election is for a partition without a leader; a preferred election or a reassignment moves a leader", p.Leader)
	}
	if topic := e.rulesOf(id.Topic).name; image.IsInternalTopic(topic) && e.im.Feature(image.FeatureMetadataVersion) < image.DurabilityMetadataVersion {
		return nil, p, controllerpb.NewError(codeEligibleLeadersNotAvailable, "topic %s is internal, and an unclean election in it needs level %d of metadata.version: start one of the brokers %s, or upgrade the feature",
			topic, image.DurabilityMetadataVersion, image.FormatReplicas(p.Replicas))
	}
	c := e.changePartition(id, p, metadatapb.ChangeReason_CHANGE_REASON_UNCLEAN_ELECTION)
	c.mode, c.candidate = electUnclean, e.bestAvailable(id, p)
	if candidate != nil {
		c.candidate = image.BrokerID(*candidate)
	}
	record, after := c.build()
	if record == nil || after.Leader == image.NoBroker {
		return nil, p, controllerpb.NewError(codeEligibleLeadersNotAvailable, "none of the replicas %s can lead: start one of their brokers", image.FormatReplicas(p.Replicas))
	}
	return record, after, nil
}

// electPreferred returns the record of a preferred election and the new state of the partition. The record is nil if no
// replica in the ISR or the ELR becomes the new leader.
func (e *elector) electPreferred(id image.PartitionID, p image.Partition) (*metadatapb.Record, image.Partition) {
	c := e.changePartition(id, p, metadatapb.ChangeReason_CHANGE_REASON_PREFERRED_ELECTION)
	c.mode = electPreferred
	record, after := c.build()
	if record == nil || after.Leader == p.Leader || after.Leader == image.NoBroker || after.Recovering && !p.Recovering {
		return nil, p
	}
	return record, after
}
