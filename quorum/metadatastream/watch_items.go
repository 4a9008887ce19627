package metadatastream

import (
	"iter"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// item is a WatchedBroker, a WatchedTopic or a WatchedPartition. Streams share items, so they must not be changed.
type item = proto.Message

// isSelected reports whether a watch with a filter receives an item.
func isSelected(it item, f filter) bool {
	switch it := it.(type) {
	case *controllerpb.WatchedTopic:
		return f.selects(it.GetName())
	case *controllerpb.WatchedPartition:
		return f.selects(it.GetTopic())
	}
	return true
}

func addItem(to *controllerpb.WatchResponse, it item) {
	switch it := it.(type) {
	case *controllerpb.WatchedBroker:
		to.Brokers = append(to.Brokers, it)
	case *controllerpb.WatchedTopic:
		to.Topics = append(to.Topics, it)
	case *controllerpb.WatchedPartition:
		to.Partitions = append(to.Partitions, it)
	}
}

// stateItems returns the brokers of an image, and then each selected topic followed by its partitions.
func stateItems(im *image.Image, f filter) iter.Seq[item] {
	return func(yield func(item) bool) {
		for b := range im.Brokers() {
			if !yield(&controllerpb.WatchedBroker{Registration: b.Record()}) {
				return
			}
		}
		for t := range im.Topics() {
			if !f.selects(t.Name()) {
				continue
			}
			if !yield(topicItem(im, t, nil)) {
				return
			}
			for i, p := range t.Partitions() {
				if !yield(partitionItem(t, i, &p, origin{})) {
					return
				}
			}
		}
	}
}

func topicItem(im *image.Image, t image.Topic, cause *metadatapb.Cause) *controllerpb.WatchedTopic {
	return &controllerpb.WatchedTopic{
		Name: t.Name(), TopicId: t.ID().Bytes(), Partitions: int32(t.Len()), Pool: t.Pool(), Cause: cause,
		Configs: maps.Collect(im.Configs(metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, t.Name())),
	}
}

func partitionItem(t image.Topic, i int32, p *image.Partition, o origin) *controllerpb.WatchedPartition {
	return &controllerpb.WatchedPartition{
		Topic: t.Name(), Partition: i, Leader: int32(p.Leader), State: p.Record(image.PartitionID{Topic: t.ID(), Partition: i}),
		Cause: o.cause, Reason: o.reason,
	}
}

// changeItems returns what an entry has changed between two images: brokers, removed topics, other topics, partitions.
// Every controller returns the same order, because tokens count items.
func changeItems(before, after *image.Image, entry *metadatapb.Entry) (items []item) {
	diff, origins := image.Diff(before, after), originsOf(entry, after)
	for _, id := range diff.Brokers {
		b, exists := after.Broker(id)
		if !exists {
			b, _ = before.Broker(id)
		}
		items = append(items, &controllerpb.WatchedBroker{Registration: b.Record(), Removed: !exists, Cause: origins[id].cause, Reason: origins[id].reason})
	}
	for _, ref := range diff.RemovedTopics {
		t, _ := before.TopicByID(ref.ID)
		removed := topicItem(before, t, origins[ref.ID].cause)
		removed.Removed = true
		items = append(items, removed)
	}
	topics, partitions := diff.TopicConfigs, []item(nil)
	for _, d := range diff.Partitions {
		t, exists := after.TopicByID(d.ID.Topic)
		if !exists {
			continue
		}
		if d.Old == nil { // the topic is new or has more partitions
			topics = append(topics, t.Name())
		}
		partitions = append(partitions, partitionItem(t, d.ID.Partition, d.New, origins[d.ID]))
	}
	slices.Sort(topics)
	for _, name := range slices.Compact(topics) {
		if t, exists := after.TopicByName(name); exists {
			items = append(items, topicItem(after, t, origins[t.ID()].cause))
		}
	}
	return append(items, partitions...)
}

// origin is the decision that has changed an item, and the reason in its record.
type origin struct {
	cause  *metadatapb.Cause
	reason metadatapb.ChangeReason
}

// originsOf returns the last change of each item in an entry, by BrokerID, TopicID or PartitionID. after is the image
// after the entry.
func originsOf(entry *metadatapb.Entry, after *image.Image) map[any]origin {
	origins := map[any]origin{}
	topic := func(id []byte) image.TopicID { t, _ := image.UUIDFrom(id); return t } // the image has accepted the id
	for _, d := range entry.GetDecisions() {
		plain := origin{cause: d.GetCause()}
		for _, r := range d.GetRecords() {
			switch k := r.GetKind().(type) {
			case *metadatapb.Record_RegisterBroker:
				origins[image.BrokerID(k.RegisterBroker.GetBrokerId())] = plain
			case *metadatapb.Record_BrokerRegistrationChange:
				origins[image.BrokerID(k.BrokerRegistrationChange.GetBrokerId())] = origin{d.GetCause(), k.BrokerRegistrationChange.GetReason()}
			case *metadatapb.Record_UnregisterBroker:
				origins[image.BrokerID(k.UnregisterBroker.GetBrokerId())] = origin{d.GetCause(), metadatapb.ChangeReason_CHANGE_REASON_UNREGISTER}
			case *metadatapb.Record_RemoveTopic:
				origins[topic(k.RemoveTopic.GetTopicId())] = plain
			case *metadatapb.Record_Config:
				if t, ok := after.TopicByName(k.Config.GetResourceName()); ok && k.Config.GetResourceType() == metadatapb.ResourceType_RESOURCE_TYPE_TOPIC {
					origins[t.ID()] = plain
				}
			case *metadatapb.Record_Partition:
				id := image.PartitionID{Topic: topic(k.Partition.GetTopicId()), Partition: k.Partition.GetPartition()}
				origins[id], origins[id.Topic] = origin{d.GetCause(), metadatapb.ChangeReason_CHANGE_REASON_CREATED}, plain
			case *metadatapb.Record_PartitionChange:
				id := image.PartitionID{Topic: topic(k.PartitionChange.GetTopicId()), Partition: k.PartitionChange.GetPartition()}
				origins[id] = origin{d.GetCause(), k.PartitionChange.GetReason()}
			}
		}
	}
	return origins
}
