package engine

import "github.com/quorate/quorate/fsm/image"

// logDecision is what the broker does with a log on disk.
type logDecision uint8

const (
	// keepLog means that the metadata assigns the replica to this broker.
	keepLog logDecision = iota
	// deleteLog means that the topic was deleted, and that the metadata waits until this broker has removed its data.
	deleteLog
	// strayLog means that the metadata does not contain the topic or the replica. The directory is renamed, and removed
	// only after a delay (KAFKA-16814).
	strayLog
)

func (v logDecision) String() string { return [...]string{"keep", "delete", "stray"}[v] }

// decideLog returns what broker b does with a log on disk. It finds the topic in the metadata by its id, not by its
// name. known is false if the directory has no topic id.
//
// The metadata must be new enough to contain the registration of broker b. Older metadata may lack topics whose data is
// still needed.
func decideLog(im *image.Image, b image.BrokerID, id image.PartitionID, known bool) logDecision {
	if !known {
		return strayLog
	}
	if p, ok := im.Partition(id); ok {
		if image.Contains(p.Replicas, b) {
			return keepLog
		}
		return strayLog
	}
	if isPendingFor(im, id.Topic, b) {
		return deleteLog
	}
	return strayLog
}

// isPendingFor reports whether the topic was deleted and the metadata waits until broker b has removed its data.
func isPendingFor(im *image.Image, topic image.TopicID, b image.BrokerID) bool {
	_, ok := pendingReplica(im, topic, b)
	return ok
}

func pendingReplica(im *image.Image, topic image.TopicID, b image.BrokerID) (image.PendingReplica, bool) {
	pending, ok := im.PendingDeletion(topic)
	if !ok {
		return image.PendingReplica{}, false
	}
	return pending.WaitsFor(b)
}
