package image

import (
	"slices"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Changes contains the differences between two images. Lists are ordered by id.
type Changes struct {
	// Partitions contains the partitions that exist in only one of the images, or have different states.
	Partitions []PartitionDiff
	// CreatedTopics and RemovedTopics are compared by topic id. A topic that was deleted and created again is in both
	// lists.
	CreatedTopics, RemovedTopics []TopicRef
	// Brokers and Controllers contain the nodes that are registered in only one of the images, or have different
	// registrations.
	Brokers, Controllers []BrokerID
	// TopicConfigs contains the names of the topics whose own configs differ, in order. A changed default for all
	// topics is not included.
	TopicConfigs []string
	// BrokerConfigs, Features and PendingDeletions report whether there is a difference of this kind. BrokerConfigs
	// includes the defaults for all brokers and topics. Configs of groups are not compared.
	BrokerConfigs, Features, PendingDeletions bool
	// ACLs, Credentials and Quotas report whether there is a difference of this kind.
	ACLs, Credentials, Quotas bool
}

// PartitionDiff contains the state of a partition in two images. Old or New is nil if the partition does not exist in
// that image.
type PartitionDiff struct {
	ID       PartitionID
	Old, New *Partition
}

// LocalPartition is a partition with its state in the newer image.
type LocalPartition struct {
	ID        PartitionID
	Partition Partition
}

// BrokerChanges contains the differences between two images that concern one broker. Lists are ordered by topic id and
// partition number.
type BrokerChanges struct {
	// Deletes contains the partitions of which the broker is no longer a replica. Either they were reassigned, or their
	// topic was deleted.
	Deletes []PartitionID
	// Leaders contains the changed partitions that the broker leads, including those that are new on the broker.
	Leaders []LocalPartition
	// ElectedLeaders contains those of Leaders that have a new leader epoch or are new on the broker.
	ElectedLeaders []LocalPartition
	// Followers contains the changed partitions of which the broker is a follower, including those that are new on the
	// broker.
	Followers []LocalPartition
}

// IsEmpty reports whether nothing changed for the broker.
func (c *BrokerChanges) IsEmpty() bool { return len(c.Deletes)+len(c.Leaders)+len(c.Followers) == 0 }

// LocalChanges returns the differences between two images that concern one broker. It skips the parts that both images
// share, so after a few records it reads only a few pages. If one image was loaded from a snapshot, the images share
// nothing and are compared completely.
//
// If a topic was deleted and created again under the same name, it has a new topic id. The partitions with the old id
// are in Deletes, and the partitions with the new id are in Leaders or Followers.
//
// If the broker lost the leadership of a partition and became its leader again between the images, the partition is in
// ElectedLeaders, because its leader epoch is higher.
func LocalChanges(old, new *Image, b BrokerID) *BrokerChanges {
	c := &BrokerChanges{}
	eachPartitionDiff(old, new, func(p *Partition) bool { return Contains(p.Replicas, b) }, func(d PartitionDiff) {
		switch {
		case d.New == nil || !Contains(d.New.Replicas, b):
			c.Deletes = append(c.Deletes, d.ID)
		case d.New.Leader == b:
			l := LocalPartition{d.ID, *d.New}
			c.Leaders = append(c.Leaders, l)
			if d.Old == nil || !Contains(d.Old.Replicas, b) || d.Old.LeaderEpoch != d.New.LeaderEpoch {
				c.ElectedLeaders = append(c.ElectedLeaders, l)
			}
		default:
			c.Followers = append(c.Followers, LocalPartition{d.ID, *d.New})
		}
	})
	slices.SortFunc(c.Deletes, PartitionID.Compare)
	for _, l := range [][]LocalPartition{c.Leaders, c.ElectedLeaders, c.Followers} {
		slices.SortFunc(l, func(a, b LocalPartition) int { return a.ID.Compare(b.ID) })
	}
	return c
}

// Diff returns all differences between two images. Like [LocalChanges], it skips the parts that both images share.
func Diff(old, new *Image) *Changes {
	c := &Changes{
		Brokers:          treeDiff(&old.brokers, &new.brokers, func(a, b *Broker) bool { return a == b || hashBroker(a) == hashBroker(b) }),
		Controllers:      treeDiff(&old.controllers, &new.controllers, func(a, b *Controller) bool { return a == b || hashController(a) == hashController(b) }),
		Features:         len(treeDiff(&old.features, &new.features, equal[int32])) > 0,
		PendingDeletions: len(treeDiff(&old.pending, &new.pending, func(a, b *PendingDeletion) bool { return a == b || hashPending(a) == hashPending(b) })) > 0,
		ACLs:             !old.acls.Equal(new.acls),
		Credentials:      len(treeDiff(&old.credentials, &new.credentials, func(a, b *ScramCredential) bool { return a == b || hashCredential(a) == hashCredential(b) })) > 0,
		Quotas:           len(treeDiff(&old.quotas, &new.quotas, equal[float64])) > 0,
	}
	for _, k := range treeDiff(&old.configs, &new.configs, equal[string]) {
		if k.resourceType == metadatapb.ResourceType_RESOURCE_TYPE_BROKER {
			c.BrokerConfigs = true
		} else if n := len(c.TopicConfigs); k.resourceType == metadatapb.ResourceType_RESOURCE_TYPE_TOPIC && (n == 0 || c.TopicConfigs[n-1] != k.resource) {
			c.TopicConfigs = append(c.TopicConfigs, k.resource)
		}
	}
	eachPartitionDiff(old, new, func(*Partition) bool { return true }, func(d PartitionDiff) { c.Partitions = append(c.Partitions, d) })
	slices.SortFunc(c.Partitions, func(a, b PartitionDiff) int { return a.ID.Compare(b.ID) })
	c.RemovedTopics, c.CreatedTopics = RemovedTopics(old, new), RemovedTopics(new, old)
	return c
}

// RemovedTopics returns the topics of old whose ids do not exist in new, ordered by id. It skips the parts that both
// images share.
func RemovedTopics(old, new *Image) []TopicRef {
	var out []TopicRef
	eachDifference(&old.topics, &new.topics, func(_ uint32, po, _ *topicPage) { out = appendMissing(out, po, new) })
	slices.SortFunc(out, func(a, b TopicRef) int { return compareUUID(a.ID, b.ID) })
	return out
}

func equal[T comparable](a, b T) bool { return a == b }

// appendMissing appends to a list the topics of a page that do not exist in im. It returns the extended list.
func appendMissing(to []TopicRef, page *topicPage, im *Image) []TopicRef {
	if page == nil {
		return to
	}
	for _, e := range page {
		if e != nil && !im.topicByID.has(e.id) {
			to = append(to, TopicRef{e.id, e.name})
		}
	}
	return to
}

// eachPartitionDiff calls fn once for each partition with different states in the two images. It skips a partition if
// wanted returns false for both states.
func eachPartitionDiff(old, new *Image, wanted func(*Partition) bool, fn func(PartitionDiff)) {
	var p, q Partition
	var room1, room2 [unpackRoom]BrokerID
	eachDifference(&old.partitions, &new.partitions, func(page uint32, po, pn *partitionPage) {
		for i := range pageLen {
			ordinal := page*pageLen + uint32(i)
			if pn != nil && pn[i].present() && !sameRecord(old, new, po, pn, i, ordinal) {
				id := new.partitionID(&pn[i])
				new.load(ordinal, &p, room1[:])
				existed := old.find(id, &q, room2[:])
				if (wanted(&p) || existed && wanted(&q)) && !(existed && p.Equal(q)) {
					d := PartitionDiff{ID: id, New: p.clone()}
					if existed {
						d.Old = q.clone()
					}
					fn(d)
				}
			}
			if po != nil && po[i].present() && !sameRecord(old, new, po, pn, i, ordinal) {
				id := old.partitionID(&po[i])
				old.load(ordinal, &p, room1[:])
				if wanted(&p) && !new.find(id, &q, room2[:]) {
					fn(PartitionDiff{ID: id, Old: p.clone()})
				}
			}
		}
	})
}

// sameRecord reports whether the same partition with the same state is stored under this ordinal in both images. po and
// pn are the pages that contain the ordinal, and i is the index in the page.
func sameRecord(old, new *Image, po, pn *partitionPage, i int, ordinal uint32) bool {
	if po == nil || pn == nil || po[i] != pn[i] || old.topic(po[i].topic).id != new.topic(pn[i].topic).id {
		return false
	}
	if !po[i].spilled() {
		return true
	}
	a, _ := old.spill.get(ordinal)
	b, _ := new.spill.get(ordinal)
	return a == b || a.Equal(*b)
}

// find writes the state of a partition to p. It returns false if the partition does not exist. The lists of p may use
// the memory of room.
func (s *state) find(id PartitionID, p *Partition, room []BrokerID) bool {
	t, ok := s.topicByID.get(id.Topic)
	if !ok {
		return false
	}
	ordinal, ok := s.topic(t).partitionOrdinal(id.Partition)
	if ok {
		s.load(ordinal, p, room)
	}
	return ok
}
