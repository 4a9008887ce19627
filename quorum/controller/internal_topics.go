package controller

import (
	"cmp"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// InternalTopic contains the settings with which the controller creates an internal topic.
type InternalTopic struct {
	// Partitions never changes after the topic was created, because it determines the partition of each group and
	// transactional id. Default 50.
	Partitions int32
	// ReplicationFactor is reduced while fewer brokers are registered. Default 3.
	ReplicationFactor int32
	// SegmentBytes is the segment.bytes of the topic. Default 100 MiB.
	SegmentBytes int64
}

// defaultInternalTopic returns the default values.
func defaultInternalTopic() InternalTopic {
	return InternalTopic{Partitions: 50, ReplicationFactor: 3, SegmentBytes: 100 << 20}
}

func (t InternalTopic) validate() error {
	if t.Partitions < 1 || t.ReplicationFactor < 1 || t.SegmentBytes < 1 {
		return errors.New("the fields Partitions, ReplicationFactor and SegmentBytes must be at least 1")
	}
	return nil
}

const (
	// internalMinInsyncReplicas is the min.insync.replicas of an internal topic with internalSafeFactor or more
	// replicas. With fewer replicas it is 1, so that one stopped broker does not block groups and transactions.
	internalMinInsyncReplicas = 2
	internalSafeFactor        = 3
	// internalMovesMax is the largest number of partitions of internal topics that get new replicas at the same time.
	internalMovesMax = 10
)

// internal returns the settings of an internal topic.
func (d Defaults) internal(topic string) InternalTopic {
	if topic == image.TransactionStateTopic {
		return d.TransactionState
	}
	return d.ConsumerOffsets
}

// requested returns the topic that a request creates. For an internal topic it replaces everything except the name and
// the topic id: partitions, replication factor and configs are those of [Defaults]. The replication factor is at most
// the number of brokers in the default pool, fenced ones included.
func (v View) requested(t *controllerpb.CreatableTopic) *controllerpb.CreatableTopic {
	if !image.IsInternalTopic(t.GetName()) {
		return t
	}
	s := v.Defaults.internal(t.GetName())
	if v.Image.ExpectsKafka() && t.GetPartitions() > 0 { // Kafka's coordinators already use the number in their broker's file
		s.Partitions = t.GetPartitions()
	}
	factor := max(1, min(s.ReplicationFactor, int32(brokerCount(v.Image.DefaultPool()))))
	minimum := 1
	if factor >= internalSafeFactor {
		minimum = internalMinInsyncReplicas
	}
	compression := "producer"
	if t.GetName() == image.TransactionStateTopic {
		compression = "uncompressed"
	}
	config := func(name, value string) *controllerpb.ConfigEntry {
		return &controllerpb.ConfigEntry{Name: name, Value: &value}
	}
	return &controllerpb.CreatableTopic{
		Name: t.GetName(), TopicId: t.GetTopicId(), Pool: t.GetPool(), Partitions: &s.Partitions, ReplicationFactor: &factor,
		Configs: []*controllerpb.ConfigEntry{
			config(configCleanupPolicy, "compact"), config("compression.type", compression),
			config(configMinInsyncReplicas, strconv.Itoa(minimum)), config("segment.bytes", strconv.FormatInt(s.SegmentBytes, 10)),
			config(configUncleanLeaderElection, "false"),
		},
	}
}

// checkReleases returns UNSUPPORTED_VERSION if a registered broker runs a release without consumer groups. Such a broker
// could not coordinate groups, nor follow a compacted log. So groups and transactions work when all brokers are upgraded.
func checkReleases(im *image.Image, topic string) *controllerpb.Error {
	for b := range im.DefaultPool().Brokers() {
		if image.RangeOf(b.Features, image.FeatureGroupVersion).Max == 0 {
			return controllerpb.NewError(codeUnsupportedVersion, "topic %s cannot be created yet, because broker %v runs a release without consumer groups: upgrade it, or unregister it", topic, b.ID)
		}
	}
	return nil
}

// isFixedConfig reports whether the config of a topic cannot be changed. Groups and transactions would be lost if an
// internal topic deleted old segments or elected leaders uncleanly.
func isFixedConfig(r *controllerpb.AlterableResource, key string) bool {
	return r.GetType() == metadatapb.ResourceType_RESOURCE_TYPE_TOPIC && image.IsInternalTopic(r.GetName()) &&
		(key == configCleanupPolicy || key == configUncleanLeaderElection)
}

// ExtendInternalTopics adds replicas to internal topics that were created when the cluster had fewer brokers. It starts
// reassignments of at most 10 partitions at the same time, and the caller must call it again until all are complete.
// New replicas are placed on active brokers with few replicas of the topic, in other racks if possible. Some of them
// become preferred leaders, so that all brokers coordinate groups. If the replicas of a partition share a rack although an
// active broker in another rack could take one, that replica is moved.
//
// When all partitions have at least 3 replicas, and at least 2 of them in sync, min.insync.replicas is raised to 2. If
// an operator has reduced it because too few brokers are running, it is raised again when enough replicas are in sync.
func ExtendInternalTopics(v View) (Decision[Done], error) {
	var d Decision[Done]
	moves := internalMovesMax
	var topics []image.Topic
	for _, name := range []string{image.ConsumerOffsetsTopic, image.TransactionStateTopic} {
		t, ok := v.Image.TopicByName(name)
		if !ok {
			continue
		}
		topics = append(topics, t)
		for _, p := range t.Partitions() {
			if p.IsReassigning() {
				moves--
			}
		}
	}
	e := newElector(v)
	for _, t := range topics {
		x := newExtension(e, t, int(v.Defaults.internal(t.Name()).ReplicationFactor))
		for i, p := range t.Partitions() {
			target := x.target(p)
			if target == nil || moves <= 0 {
				continue
			}
			record, err := e.startReassignment(image.PartitionID{Topic: t.ID(), Partition: i}, p, image.Int32s(target), false)
			if err != nil || record == nil {
				continue
			}
			moves--
			d.Records = append(d.Records, record)
		}
		if x.isSafe() && v.Image.MinInsyncReplicas(t.Name(), math.MaxInt32) < internalMinInsyncReplicas {
			value := strconv.Itoa(internalMinInsyncReplicas)
			d.Records = append(d.Records, &metadatapb.Record{Kind: &metadatapb.Record_Config{Config: &metadatapb.Config{
				ResourceType: metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, ResourceName: t.Name(), Key: configMinInsyncReplicas, Value: &value,
			}}})
			d.because("topic "+t.Name(), "each partition has %d or more replicas: min.insync.replicas is %s", internalSafeFactor, value)
		}
	}
	return d, nil
}

// extension chooses the new replicas for the partitions of one internal topic.
type extension struct {
	elector *elector
	topic   image.Topic
	factor  int
	racks   map[image.BrokerID]string
	// replicas and preferred contain, for each active broker, how many partitions of the topic have a replica there,
	// and how many have their preferred leader there.
	replicas, preferred map[image.BrokerID]int
}

func newExtension(e *elector, t image.Topic, factor int) *extension {
	x := &extension{
		elector: e, topic: t, factor: factor, racks: map[image.BrokerID]string{},
		replicas: map[image.BrokerID]int{}, preferred: map[image.BrokerID]int{},
	}
	for _, b := range placeableBrokers(e.im.DefaultPool()) {
		x.racks[b.id] = b.rack
		if !b.fenced {
			x.replicas[b.id] = 0
		}
	}
	for _, p := range t.Partitions() {
		for _, id := range image.Without(p.Replicas, p.RemovingReplicas...) {
			if _, ok := x.replicas[id]; ok {
				x.replicas[id]++
			}
		}
		x.preferred[p.Replicas[0]]++
	}
	return x
}

// target returns the new replicas of a partition, or nil if it gets none now.
func (x *extension) target(p image.Partition) []image.BrokerID {
	if p.IsReassigning() || p.Leader == image.NoBroker {
		return nil
	}
	if len(p.Replicas) >= x.factor {
		return x.spread(p)
	}
	target := slices.Clone(p.Replicas)
	for len(target) < x.factor {
		id := x.next(target)
		if id == image.NoBroker {
			break
		}
		x.replicas[id]++
		target = append(target, id)
	}
	if len(target) == len(p.Replicas) {
		return nil
	}
	first := target[0]
	for _, id := range target {
		if _, active := x.replicas[id]; active && x.preferred[id] < x.preferred[first] {
			first = id
		}
	}
	if old := target[0]; x.preferred[first]+1 < x.preferred[old] {
		x.preferred[old]--
		x.preferred[first]++
		target = append([]image.BrokerID{first}, image.Without(target, first)...)
	}
	return target
}

// spread returns the replicas of a partition with one of them in another rack, or nil if this would not make the racks
// more even. It moves nothing while a replica is out of sync, or while brokers without a rack are involved.
func (x *extension) spread(p image.Partition) []image.BrokerID {
	to := x.next(p.Replicas)
	noRack := func(id image.BrokerID) bool { return x.racks[id] == "" }
	if noRack(to) || len(p.ISR) < len(p.Replicas) || slices.ContainsFunc(p.Replicas, noRack) {
		return nil
	}
	from := slices.MaxFunc(p.Replicas, func(a, b image.BrokerID) int {
		return cmp.Or(cmp.Compare(x.inRack(p.Replicas, a), x.inRack(p.Replicas, b)), cmp.Compare(x.replicas[a], x.replicas[b]))
	})
	if x.inRack(p.Replicas, from) < x.inRack(p.Replicas, to)+2 {
		return nil
	}
	if _, active := x.replicas[from]; active {
		x.replicas[from]--
	}
	x.replicas[to]++
	target := slices.Clone(p.Replicas)
	target[slices.Index(target, from)] = to
	return target
}

// inRack returns how many of the replicas are in the rack of a broker.
func (x *extension) inRack(replicas []image.BrokerID, broker image.BrokerID) (n int) {
	for _, id := range replicas {
		if x.racks[id] == x.racks[broker] {
			n++
		}
	}
	return n
}

// next returns the best active broker for another replica of a partition, or [image.NoBroker] if there is none.
func (x *extension) next(target []image.BrokerID) image.BrokerID {
	best := image.NoBroker
	for _, id := range slices.Sorted(maps.Keys(x.replicas)) {
		if image.Contains(target, id) {
			continue
		}
		if best == image.NoBroker || cmp.Or(cmp.Compare(x.inRack(target, id), x.inRack(target, best)), cmp.Compare(x.replicas[id], x.replicas[best])) < 0 {
			best = id
		}
	}
	return best
}

// isSafe reports whether the topic's min.insync.replicas can be set to internalMinInsyncReplicas. Each partition must
// already have enough replicas and in-sync replicas, because the change must not block writes.
func (x *extension) isSafe() bool {
	if x.factor < internalSafeFactor {
		return false
	}
	for _, p := range x.topic.Partitions() {
		if len(p.Replicas) < internalSafeFactor || p.IsReassigning() || len(p.ISR) < internalMinInsyncReplicas {
			return false
		}
	}
	return true
}
