package controller

import (
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// AlterPartitionReassignments starts, changes or cancels reassignments, in one atomic decision.
//
//	UNKNOWN_TOPIC_OR_PARTITION      the topic or partition does not exist
//	INVALID_REQUEST                 the partition occurs a second time in the request
//	NO_REASSIGNMENT_IN_PROGRESS     cancel: the partition is not being reassigned
//	INVALID_REPLICA_ASSIGNMENT      cancel: all candidates for a clean election are replicas that the cancellation
//	                                removes, and no original replica can be elected uncleanly
//	INVALID_REPLICA_ASSIGNMENT      cancel: an original replica waits for a repair
//	INVALID_REPLICA_ASSIGNMENT      start: no replicas, one that is not registered in the topic's pool, or one twice
//	INVALID_REPLICATION_FACTOR      start: the number of replicas would change, but the request forbids it (KIP-860)
//	POLICY_VIOLATION                the whole request: more records or bytes than one batch may have
//
// The new replica list consists of the target replicas, followed by the replicas that will be removed. AddingReplicas
// are the target replicas that were not replicas before the reassignment started. RemovingReplicas are the current
// replicas that are not in the target. The ISR does not change. If all target replicas are in sync, the reassignment
// completes at once. The target may contain fenced brokers. A reassignment never causes an unclean election.
//
// Cancelling restores the replicas from before the reassignment, in their original order. This also applies if the
// target was changed in between. Kafka only reverts the last change.
func AlterPartitionReassignments(v View, req *controllerpb.AlterPartitionReassignmentsRequest) (Decision[*controllerpb.AlterPartitionReassignmentsResponse], error) {
	d := Decision[*controllerpb.AlterPartitionReassignmentsResponse]{Atomic: true, Response: &controllerpb.AlterPartitionReassignmentsResponse{}}
	if err := v.Limits.CheckAtomic(len(req.GetPartitions()), 0); err != nil {
		return Decision[*controllerpb.AlterPartitionReassignmentsResponse]{}, err
	}
	e := newElector(v)
	seen := make(map[image.PartitionID]bool)
	var records []*metadatapb.Record
	for _, r := range req.GetPartitions() {
		id, p, err := partitionFor(req, v.Image, r.GetTopic(), r.GetPartition())
		var record *metadatapb.Record
		switch {
		case err != nil:
		case seen[id]:
			err = partitionRepeated()
		case r.Replicas == nil:
			seen[id] = true
			record, err = e.cancelReassignment(id, p)
		default:
			seen[id] = true
			record, err = e.startReassignment(id, p, r.GetReplicas().GetIds(), req.GetKeepReplicationFactor())
		}
		if record != nil {
			records = append(records, record)
		}
		d.Response.Results = append(d.Response.Results, &controllerpb.ReassignmentResult{Topic: r.GetTopic(), Partition: r.GetPartition(), Error: err})
	}
	if err := v.Limits.CheckAtomic(len(records), sizeOf(records)); err != nil {
		return Decision[*controllerpb.AlterPartitionReassignmentsResponse]{}, err
	}
	if req.GetValidateOnly() {
		d.Response.Records = records
	} else {
		d.Records = records
	}
	return d, nil
}

func (e *elector) startReassignment(id image.PartitionID, p image.Partition, replicas []int32, keepFactor bool) (*metadatapb.Record, *controllerpb.Error) {
	topic, _ := e.im.TopicByID(id.Topic)
	target, err := checkReplicas(e.im, topic.Pool(), id.Partition, replicas)
	if err != nil {
		return nil, err
	}
	if factor := len(image.Without(p.Replicas, p.RemovingReplicas...)); keepFactor && len(target) != factor {
		return nil, controllerpb.NewError(codeInvalidReplicationFactor,
			"the target %s has %d replicas, but the partition has %[3]d and the request does not permit another number: name %[3]d replicas", image.FormatReplicas(target), len(target), factor)
	}
	original := p.OriginalReplicas
	if !p.IsReassigning() {
		original = p.Replicas
	}
	c := e.changePartition(id, p, metadatapb.ChangeReason_CHANGE_REASON_REASSIGNMENT_STARTED)
	c.mode = electOnline
	removing := image.Without(p.Replicas, target...)
	slices.Sort(removing)
	adding := image.Without(target, original...)
	slices.Sort(adding)
	c.replicas, c.removing, c.adding = image.With(target, removing...), removing, adding
	c.original = nil
	if len(removing) > 0 || len(adding) > 0 {
		c.original = original
	}
	record, _ := c.build()
	return record, nil
}

func (e *elector) cancelReassignment(id image.PartitionID, p image.Partition) (*metadatapb.Record, *controllerpb.Error) {
	if !p.IsReassigning() {
		return nil, controllerpb.NewError(codeNoReassignmentInProgress, "the partition has no reassignment in progress: `quorate partition reassignments` lists all")
	}
	original := p.OriginalReplicas
	if len(original) == 0 {
		original = image.Without(p.Replicas, p.AddingReplicas...)
	}
	c := e.changePartition(id, p, metadatapb.ChangeReason_CHANGE_REASON_REASSIGNMENT_CANCELLED)
	where, candidates := candidatesOf(p)
	lost := len(candidates) > 0 && len(image.Intersect(candidates, original)) == 0
	if lost && c.mode != electUnclean {
		return nil, controllerpb.NewError(codeInvalidReplicaAssignment,
			"none of the original replicas %s is in the %s %s, and unclean.leader.election.enable is off: let the reassignment end",
			image.FormatReplicas(original), where, image.FormatReplicas(candidates))
	}
	if damage, waits := e.awaitsRepair(id, original, p.ISR); waits && !image.ContainsAll(original, p.Replicas) {
		return nil, controllerpb.NewError(codeInvalidReplicaAssignment,
			"%v, and a new replica may have the only good copy: cancel the reassignment when `quorate status` no longer shows the damage", damage)
	}
	c.isr = image.Intersect(p.ISR, original)
	c.replicas, c.adding, c.removing, c.original = original, nil, nil, nil
	record, after := c.build()
	if lost && len(after.ISR) == 0 {
		return nil, controllerpb.NewError(codeInvalidReplicaAssignment, "none of the original replicas %s can lead: let the reassignment end", image.FormatReplicas(original))
	}
	return record, nil
}

// candidatesOf returns the replicas from which the next election first tries to choose a leader (KIP-966), and the name
// of the list that contains them. No other replica is known to have more records.
func candidatesOf(p image.Partition) (list string, ids []image.BrokerID) {
	switch {
	case len(p.ISR) > 0:
		return "ISR", p.ISR
	case len(p.ELR) > 0:
		return "ELR", p.ELR
	default:
		return "last known ELR", p.LastKnownELR
	}
}
