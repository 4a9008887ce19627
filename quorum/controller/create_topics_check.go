package controller

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// creation is the state of one CreateTopics request.
type creation struct {
	view View
	// copies contains how often each name occurs in the request. It is -1 when the response already has a result for
	// the name.
	copies map[string]int
	// collisions and ids contain the names of the topics that this request has created so far. The keys of collisions
	// are the collisionKeys of the names. The keys of ids are the topic ids.
	collisions map[string]string
	ids        map[image.TopicID]string
	// brokers contains the results of placeableBrokers by pool.
	brokers map[string][]placeable
	elector *elector
}

// create checks one topic in the order that CreateTopics documents, and returns its records.
func (c *creation) create(t *controllerpb.CreatableTopic) ([]*metadatapb.Record, *controllerpb.CreatableTopicResult) {
	name := t.GetName()
	result := &controllerpb.CreatableTopicResult{Name: name, TopicId: t.GetTopicId()}
	copies := c.copies[name]
	c.copies[name] = -1
	if copies > 1 {
		result.Error = topicRepeated(name, copies)
		return nil, result
	}
	if repeated := c.repeated(t); repeated != nil {
		return nil, repeated
	}
	t = c.view.requested(t)
	id, err := c.checkNames(t)
	if err == nil {
		err = checkTopicPool(c.view.Image, t)
	}
	switch {
	case err != nil:
	case image.IsInternalTopic(name):
		err = checkReleases(c.view.Image, name)
	default:
		err = checkCreationConfigs(c.view.Image, t.GetConfigs())
	}
	var partitions []image.Partition
	if err == nil {
		partitions, err = c.partitions(t)
	}
	if err != nil {
		result.Error = err
		return nil, result
	}
	c.collisions[collisionKey(name)] = name
	c.ids[id] = name
	configs := slices.Clone(t.GetConfigs())
	slices.SortFunc(configs, func(a, b *controllerpb.ConfigEntry) int { return cmp.Compare(a.GetName(), b.GetName()) })
	result.TopicId, result.Configs, result.Pool = id.Bytes(), configs, t.GetPool()
	result.Partitions, result.ReplicationFactor = int32(len(partitions)), int32(len(partitions[0].Replicas))
	return topicRecords(name, t.GetPool(), id, configs, partitions), result
}

// repeated handles a request that the client has sent again after the topic was created. It returns the current values
// of the topic. If no topic has both the name and the topic id in the request, it returns nil.
func (c *creation) repeated(t *controllerpb.CreatableTopic) *controllerpb.CreatableTopicResult {
	topic, ok := c.view.Image.TopicByName(t.GetName())
	if !ok || len(t.GetTopicId()) == 0 {
		return nil
	}
	if id, err := image.UUIDFrom(t.GetTopicId()); err != nil || id != topic.ID() {
		return nil
	}
	result := &controllerpb.CreatableTopicResult{Name: t.GetName(), TopicId: t.GetTopicId(), Partitions: int32(topic.Len()), Pool: topic.Pool()}
	if p, ok := topic.Partition(0); ok {
		result.ReplicationFactor = int32(len(p.Replicas))
	}
	for key, value := range c.view.Image.Configs(metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, t.GetName()) {
		result.Configs = append(result.Configs, &controllerpb.ConfigEntry{Name: key, Value: &value})
	}
	return result
}

// checkNames checks name and id. It generates an id if none is given.
func (c *creation) checkNames(t *controllerpb.CreatableTopic) (image.TopicID, *controllerpb.Error) {
	name, im := t.GetName(), c.view.Image
	if name == metadataTopic {
		return image.TopicID{}, controllerpb.NewError(codeInvalidRequest, "the name %s is reserved for the metadata log: choose another one", name)
	}
	if err := checkTopicName(name); err != nil {
		return image.TopicID{}, err
	}
	if existing, ok := im.TopicByName(name); ok {
		return image.TopicID{}, controllerpb.NewError(codeTopicAlreadyExists, "topic %s exists, with id %v: choose another name, or delete it first", name, existing.ID())
	}
	existing, collides := im.CollidingTopic(name)
	if !collides {
		existing, collides = c.collisions[collisionKey(name)]
	}
	if collides {
		return image.TopicID{}, controllerpb.NewError(codeInvalidTopic, "the names %s and %s differ only in '.' and '_': metrics could not distinguish them; choose another name", name, existing)
	}
	return c.topicID(t)
}

func (c *creation) topicID(t *controllerpb.CreatableTopic) (image.TopicID, *controllerpb.Error) {
	if len(t.GetTopicId()) == 0 {
		return c.view.NewID(), nil
	}
	id, err := image.UUIDFrom(t.GetTopicId())
	if err != nil || id.IsZero() {
		return id, controllerpb.NewError(codeInvalidRequest, "the topic id must be 16 bytes, not all zero")
	}
	// The errors do not name the other topic, because the caller may have no right to describe it.
	if _, ok := c.view.Image.TopicByID(id); ok {
		return id, controllerpb.NewError(codeInvalidRequest, "the topic id %v belongs to another topic: generate a new id", id)
	}
	if _, ok := c.view.Image.PendingDeletion(id); ok {
		return id, controllerpb.NewError(codeInvalidRequest, "the topic id %v belonged to a deleted topic: generate a new id", id)
	}
	if other, ok := c.ids[id]; ok {
		return id, controllerpb.NewError(codeInvalidRequest, "the topic id %v is also used for topic %s in this request: generate another one", id, other)
	}
	return id, nil
}

func checkCreationConfigs(im *image.Image, configs []*controllerpb.ConfigEntry) *controllerpb.Error {
	seen, appKeys := make(map[string]bool, len(configs)), 0
	for _, c := range configs {
		if c.Value == nil {
			return controllerpb.NewError(codeInvalidConfig, "topic config %q has no value: give one, or omit the config", c.GetName())
		}
		if seen[c.GetName()] {
			return controllerpb.NewError(codeInvalidConfig, "topic config %q is given twice: give it once", c.GetName())
		}
		seen[c.GetName()] = true
		setting, err := findConfigIn(im, settings.Topic, c.GetName())
		if err == nil {
			err = checkConfig(settings.Topic, setting, c.GetValue())
		}
		if err != nil {
			return controllerpb.NewError(codeInvalidConfig, "%v", err)
		}
		if err := checkConfigLevel(im, setting, c.GetValue()); err != nil {
			return err
		}
		if settings.IsApp(c.GetName()) {
			appKeys++
		}
	}
	return checkAppKeys(appKeys)
}

// partitions returns the partitions of a new topic. Their replicas come from the request, or else from automatic
// placement.
func (c *creation) partitions(t *controllerpb.CreatableTopic) ([]image.Partition, *controllerpb.Error) {
	var replicas [][]image.BrokerID
	code := codeInvalidReplicationFactor
	if len(t.GetAssignments()) > 0 {
		var err *controllerpb.Error
		if replicas, err = c.assigned(t); err != nil {
			return nil, err
		}
		code = codeInvalidReplicaAssignment
	} else {
		factor, count := orDefault(t.ReplicationFactor, c.view.Defaults.ReplicationFactor), orDefault(t.Partitions, c.view.Defaults.Partitions)
		if factor < 1 {
			return nil, controllerpb.NewError(codeInvalidReplicationFactor, "replication factor is %d, must be at least 1", factor)
		}
		if count < 1 {
			return nil, controllerpb.NewError(codeInvalidPartitions, "number of partitions is %d, must be at least 1", count)
		}
		var err *controllerpb.Error
		if replicas, err = c.view.place(t.GetPool(), c.brokersFor(t), count, int(factor)); err != nil {
			return nil, err
		}
	}
	partitions := make([]image.Partition, len(replicas))
	for i, list := range replicas {
		p, ok := c.elector.newPartition(list)
		if !ok {
			return nil, noneActive(code, i, list)
		}
		partitions[i] = p
	}
	return partitions, nil
}

// brokersFor returns the brokers on which a new topic may have replicas. An internal topic must have its full
// replication factor, so it may also have replicas on brokers that are shutting down. Like fenced brokers, they join the
// ISR when they return.
func (c *creation) brokersFor(t *controllerpb.CreatableTopic) []placeable {
	pool := c.view.Image.Pool(t.GetPool())
	if !image.IsInternalTopic(t.GetName()) {
		if c.brokers[t.GetPool()] == nil {
			c.brokers[t.GetPool()] = placeableBrokers(pool)
		}
		return c.brokers[t.GetPool()]
	}
	var list []placeable
	for b := range pool.Brokers() {
		list = append(list, placeableBroker(b))
	}
	return list
}

func (c *creation) assigned(t *controllerpb.CreatableTopic) ([][]image.BrokerID, *controllerpb.Error) {
	if orDefault(t.ReplicationFactor, -1) != -1 || orDefault(t.Partitions, -1) != -1 {
		return nil, controllerpb.NewError(codeInvalidRequest, "assignments cannot be combined with a partition count or a replication factor: omit these two")
	}
	return checkAssignments(c.view.Image, t.GetPool(), t.GetAssignments(), 0, 0)
}

// newPartition returns the initial state of a partition. ok is false if no replica is active.
func (e *elector) newPartition(replicas []image.BrokerID) (p image.Partition, ok bool) {
	p = image.Partition{Replicas: replicas, Leader: image.NoBroker}
	for _, id := range replicas {
		if e.eligibility(id) == eligible {
			p.ISR = append(p.ISR, id)
		}
	}
	if len(p.ISR) == 0 {
		return p, false
	}
	p.Leader = p.ISR[0]
	return p, true
}
