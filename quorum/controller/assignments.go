package controller

import (
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// checkAssignments returns the replicas of new partitions that are assigned manually. first is the number of the first
// new partition. Each partition must have factor replicas. If factor is 0, each must have as many as the first one in
// the request. Errors are always INVALID_REPLICA_ASSIGNMENT. They are checked in this order for each partition: it
// occurs twice, its replicas are invalid (see checkReplicas), it has another number of replicas, its number leaves a
// gap.
func checkAssignments(im *image.Image, pool string, assignments []*controllerpb.ReplicaAssignment, first int32, factor int) ([][]image.BrokerID, *controllerpb.Error) {
	lists := make([][]image.BrokerID, len(assignments))
	for _, a := range assignments {
		at := int64(a.GetPartition()) - int64(first)
		inRange := at >= 0 && at < int64(len(lists))
		if inRange && lists[at] != nil {
			return nil, controllerpb.NewError(codeInvalidReplicaAssignment, "partition %d is assigned twice: assign it once", a.GetPartition())
		}
		list, err := checkReplicas(im, pool, a.GetPartition(), a.GetBrokerIds())
		if err != nil {
			return nil, err
		}
		if factor == 0 {
			factor = len(list)
		}
		if len(list) != factor {
			return nil, controllerpb.NewError(codeInvalidReplicaAssignment, "partition %d has %d replicas, others have %d: give all the same number", a.GetPartition(), len(list), factor)
		}
		if !inRange {
			return nil, controllerpb.NewError(codeInvalidReplicaAssignment,
				"partition %d is assigned, the numbers must be %d to %d without a gap", a.GetPartition(), first, int64(first)+int64(len(lists))-1)
		}
		lists[at] = list
	}
	return lists, nil
}

// checkReplicas returns an error for a list of replicas that is empty, contains a broker that is not registered in the
// pool, or contains a broker twice. Fenced brokers are allowed.
func checkReplicas(im *image.Image, pool string, partition int32, brokers []int32) ([]image.BrokerID, *controllerpb.Error) {
	if len(brokers) == 0 {
		return nil, controllerpb.NewError(codeInvalidReplicaAssignment, "partition %d has no replicas: name at least one broker", partition)
	}
	list := image.BrokerIDs(brokers)
	for i, id := range list {
		b, ok := im.Broker(id)
		if !ok {
			return nil, controllerpb.NewError(codeInvalidReplicaAssignment, "partition %d names broker %v, which is not registered: name registered brokers; `quorate broker list` shows them", partition, id)
		}
		if b.Pool != pool {
			return nil, controllerpb.NewError(codeInvalidReplicaAssignment, "partition %d names broker %v, which is in %s, but the topic is in %s: name brokers of the topic's pool; `quorate broker list` shows them",
				partition, id, poolText(b.Pool), poolText(pool))
		}
		if image.Contains(list[:i], id) {
			return nil, controllerpb.NewError(codeInvalidReplicaAssignment, "partition %d names broker %v twice: name it once", partition, id)
		}
	}
	return list, nil
}
