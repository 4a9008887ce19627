package controller

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// No partition has replicas in two pools, because of two rules. Replicas are placed only on the brokers of the topic's
// pool (checkReplicas, placeableBrokers). A broker id keeps its pool as long as it has replicas (checkBrokerPool).

// poolNameMax is the maximum length of the name of a pool.
const poolNameMax = 64

// poolText names a pool in a message.
func poolText(pool string) string {
	if pool == "" {
		return "the default pool"
	}
	return "pool " + pool
}

// checkPool returns an error with the code invalid if the name of a pool is invalid, and UNSUPPORTED_VERSION if the
// cluster cannot have pools yet.
func checkPool(im *image.Image, pool string, invalid controllerpb.ErrorCode) *controllerpb.Error {
	switch {
	case pool == "":
		return nil
	case pool == "default": // commands show the empty name in this way
		return controllerpb.NewError(invalid, `the pool name "default" is reserved: leave the name empty for the default pool, or choose another one`)
	case len(pool) > poolNameMax || !isPlainName(pool):
		return controllerpb.NewError(invalid, "the pool name %q is invalid: use 1 to %d of the characters A-Z, a-z, 0-9, '.', '_' and '-'", controllerpb.Echo(pool), poolNameMax)
	}
	return checkDurabilityVersion(im)
}

// checkDurabilityVersion returns UNSUPPORTED_VERSION below [image.DurabilityMetadataVersion].
func checkDurabilityVersion(im *image.Image) *controllerpb.Error {
	if level := im.Feature(image.FeatureMetadataVersion); level < image.DurabilityMetadataVersion {
		return levelNeeded(image.FeatureMetadataVersion, image.DurabilityMetadataVersion, level)
	}
	return nil
}

// isPlainName reports whether s has only the characters that a topic name can have.
func isPlainName(s string) bool {
	return !slices.ContainsFunc([]byte(s), func(c byte) bool {
		return !('a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9' || c == '.' || c == '_' || c == '-')
	})
}

// checkTopicPool checks the pool of a new topic.
func checkTopicPool(im *image.Image, t *controllerpb.CreatableTopic) *controllerpb.Error {
	if err := checkPool(im, t.GetPool(), codeInvalidRequest); err != nil || t.GetPool() == "" {
		return err
	}
	if image.IsInternalTopic(t.GetName()) {
		return controllerpb.NewError(codeInvalidRequest, "topic %s is internal and belongs to the default pool: omit the pool", t.GetName())
	}
	return nil
}

// checkBrokerPool checks the pool and the probe listener of a registration.
func checkBrokerPool(im *image.Image, req *controllerpb.RegisterBrokerRequest, r *registration) error {
	pool := req.GetPool()
	if err := checkPool(im, pool, codeInvalidRegistration); err != nil {
		return refusedBy(err)
	}
	if probe := req.GetProbeListener(); probe != "" && image.RecordAddress(req.GetListeners(), probe) == "" {
		return controllerpb.Refuse(codeInvalidRegistration, "the probe listener %q is not among the listeners of the registration: name one of them", controllerpb.Echo(probe))
	}
	// An id that was unregistered keeps its replicas. All replicas of an id are in one pool, so the first one decides.
	for id := range im.PartitionsOn(r.id) {
		if t, _ := im.TopicByID(id.Topic); t.Pool() != pool {
			return controllerpb.Refuse(codeInvalidRegistration,
				"broker %v cannot join %s, because it has %d replicas in %s, for example %s-%d: use another id, or first reassign these replicas or delete their topics",
				r.id, poolText(pool), im.ReplicaCount(r.id), poolText(t.Pool()), t.Name(), id.Partition)
		}
		break
	}
	if !r.known || r.old.Pool == pool {
		return nil
	}
	if r.old.IncarnationID == r.incarnation {
		return controllerpb.Refuse(codeInvalidRegistration, "incarnation %v registered in %s, not in %s: restart the broker", r.incarnation, poolText(r.old.Pool), poolText(pool))
	}
	for p := range im.PendingDeletions() {
		if _, waits := p.WaitsFor(r.id); waits {
			return controllerpb.Refuse(codeInvalidRegistration,
				"broker %v cannot join %s, because it still has data of the deleted topic %s: start it in %s until the data is removed, or unregister it",
				r.id, poolText(pool), p.Name, poolText(r.old.Pool))
		}
	}
	return nil
}

// probeListener returns the probe listener that a registration stores. Older releases cannot read the field. Without it,
// a dead broker is only fenced later, so the registration is not refused.
func probeListener(im *image.Image, req *controllerpb.RegisterBrokerRequest) string {
	if checkDurabilityVersion(im) != nil {
		return ""
	}
	return req.GetProbeListener()
}

// needsPools reports whether only releases with pools can handle a record.
func needsPools(r *metadatapb.Record) bool {
	b := r.GetRegisterBroker()
	return cmp.Or(b.GetPool(), b.GetProbeListener(), r.GetTopic().GetPool()) != "" || isAppConfig(r.GetConfig())
}

// poolRequest is a request that can be limited to the default pool.
type poolRequest interface{ GetDefaultPoolOnly() bool }

// topicFor returns a topic, unless it is in a pool that the request excludes.
func topicFor(req poolRequest, im *image.Image, name string) (image.Topic, bool) {
	if req.GetDefaultPoolOnly() {
		return im.DefaultPool().TopicByName(name)
	}
	return im.TopicByName(name)
}

// partitionFor is like findPartition, but excludes the same topics as topicFor.
func partitionFor(req poolRequest, im *image.Image, topic string, partition int32) (image.PartitionID, image.Partition, *controllerpb.Error) {
	if _, ok := topicFor(req, im, topic); !ok {
		return image.PartitionID{}, image.Partition{}, noTopicNamed(topic)
	}
	return findPartition(im, topic, partition)
}

// brokerFor returns a registration, unless it is in a pool that the request excludes.
func brokerFor(req poolRequest, im *image.Image, id image.BrokerID) (image.Broker, bool) {
	if req.GetDefaultPoolOnly() {
		return im.DefaultPool().Broker(id)
	}
	return im.Broker(id)
}

// place returns the replicas for count new partitions of a topic in a pool. brokers are the usable brokers of the pool.
func (v View) place(pool string, brokers []placeable, count int32, factor int) ([][]image.BrokerID, *controllerpb.Error) {
	lists, err := newPlacer(brokers, v.Rand).place(count, factor)
	if err == nil {
		return lists, nil
	}
	if pool != "" && factor > 0 && brokerCount(v.Image.Pool(pool)) == 0 {
		err = errors.New("no broker is registered: correct the name of the pool, or start a broker in it; `quorate broker list` shows the pools")
	}
	if pool != "" || brokerCount(v.Image.DefaultPool()) < v.Image.BrokerCount() {
		err = fmt.Errorf("in %s, %w", poolText(pool), err)
	}
	return nil, controllerpb.NewError(codeInvalidReplicationFactor, "%v", err)
}

func brokerCount(pool image.Pool) (n int) {
	for range pool.Brokers() {
		n++
	}
	return n
}

// UnfencedBrokersOf returns the ids of the unfenced brokers that a change of the given topics concerns, in order. These
// are the brokers in the pools of the topics, so a slow broker delays no command for another pool. If none of the topics
// exists, it returns all unfenced brokers.
func UnfencedBrokersOf(im *image.Image, topics []string) []int32 {
	pools := make(map[string]bool)
	for _, name := range topics {
		if t, ok := im.TopicByName(name); ok {
			pools[t.Pool()] = true
		}
	}
	var ids []int32
	for b := range im.Brokers() {
		if !b.Fenced && (len(pools) == 0 || pools[b.Pool]) {
			ids = append(ids, int32(b.ID))
		}
	}
	return ids
}
