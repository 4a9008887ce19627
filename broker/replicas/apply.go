package replicas

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"weak"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
)

// fetches starts and stops copying the partitions that this broker follows.
type fetches interface {
	// remove stops fetching partitions. When it returns, no fetch uses the logs of these partitions any more.
	remove([]image.PartitionID)
	// add starts to fetch partitions, each from the end of its log.
	add([]fetchOrder)
	// failures returns the partitions whose fetches fail repeatedly, at most max of them.
	failures(max int) []replica.Failure
}

// fetchOrder describes a replica to copy and the leader from which to fetch its records.
type fetchOrder struct {
	replica *Replica
	leader  image.BrokerID
	address string // address of the leader's GRPC listener
	epoch   image.LeaderEpoch
}

// apply applies a newer metadata image to the replicas (Kafka: ReplicaManager.applyDelta), in this order:
//
//   - It deletes replicas. This is first, because there may be a new topic with the same name.
//   - It creates the logs of new replicas.
//   - It makes this broker the leader of partitions, and then a follower of others.
//   - It applies changes of configs and of broker registrations.
//
// An error affects only one partition. It is stored with the partition, and apply continues.
func (rs *Manager) apply(im *image.Image) {
	old := rs.taken.Swap(im)
	held := rs.holding.Load()
	rs.hold(im)
	rs.logManager.HoldCompactions(!im.CanCompact())
	local := image.LocalChanges(old, im, rs.self)
	rs.applyDeletes(old, im, local.Deletes)
	rs.at("broker.apply.deleted")
	rs.applyNew(im, rs.used.missing(local.Leaders, local.Followers))
	rs.settleDoubts(im, local)
	rs.applyLeaders(im, local.Leaders)
	rs.at("broker.apply.leading")
	rs.applyFollowers(im, local.Followers)
	rs.applyOtherChanges(old, im)
	rs.at("broker.apply.following")
	if held && !rs.holding.Load() {
		rs.release(im)
	}
	rs.applied.Set(im)
	rs.kept.Record(im)
	rs.metrics.acted.Set(float64(im.Offset()))
}

// applyDeletes removes replicas, including those whose log is offline. It renames their directories, so that a new
// topic with the same name starts empty. Before that, it writes the offset of the image to disk. After a restart, the
// broker then accepts no older metadata that still contains the replicas.
func (rs *Manager) applyDeletes(old, im *image.Image, ids []image.PartitionID) {
	if len(ids) == 0 {
		return
	}
	rs.fetches.remove(ids)
	err := rs.kept.Sync(im)
	if err != nil {
		rs.fail("write the metadata offset", err)
	}
	var deleted []log.Replica
	for _, id := range ids {
		if r := rs.forget(id); r != nil {
			r.remove()
		}
		if t, ok := old.TopicByID(id.Topic); ok {
			deleted = append(deleted, log.Replica{Name: log.Name{Topic: t.Name(), Partition: id.Partition}, TopicID: id.Topic})
		}
	}
	if err == nil && !rs.holding.Load() {
		rs.delete(deleted...)
	}
}

// forget removes a replica from the lists of hosted and offline replicas. It returns the replica if it was hosted.
func (rs *Manager) forget(id image.PartitionID) *Replica {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	r := rs.hosted[id]
	delete(rs.hosted, id)
	delete(rs.offline, id)
	return r
}

// applyNew creates the logs of new replicas and adds the logs to the list on disk that [usedLogs] manages. It must be
// called before the replicas become leader or follower. If a log in the list is missing later, it counts as lost.
func (rs *Manager) applyNew(im *image.Image, list []image.LocalPartition) {
	if len(list) == 0 {
		return
	}
	each(list, func(l image.LocalPartition) {
		if _, _, err := rs.host(im, l.ID); err != nil {
			rs.goOffline("make", l.ID, err)
		}
	})
	err := rs.used.add(list)
	if err == nil && rs.used.hasSlack(len(rs.Hosted())) {
		err = rs.used.begin(im.Lineage().Number, nil, rs.isAssigned(im))
	}
	if err == nil {
		return
	}
	rs.fail("record the logs in use", err)
	for _, l := range list {
		rs.forget(l.ID)
		rs.goOffline("record as used", l.ID, err)
	}
}

// isAssigned returns a function that reports whether a partition has a replica on this broker, according to the image.
func (rs *Manager) isAssigned(im *image.Image) func(image.PartitionID) bool {
	return func(id image.PartitionID) bool {
		p, ok := im.Partition(id)
		return ok && image.Contains(p.Replicas, rs.self)
	}
}

// applyLeaders makes this broker the leader of partitions. Before that, it stops fetching them from their previous
// leaders.
func (rs *Manager) applyLeaders(im *image.Image, list []image.LocalPartition) {
	if len(list) == 0 {
		return
	}
	rs.fetches.remove(idsOf(list))
	each(list, func(l image.LocalPartition) {
		topic, r, err := rs.host(im, l.ID)
		if err == nil {
			_, err = r.becomeLeader(l.Partition, im.MinInsyncReplicas(topic, len(l.Partition.Replicas)), im.Offset())
		}
		if err != nil {
			rs.goOffline("become leader", l.ID, err)
		}
	})
}

// applyFollowers makes this broker a follower of partitions, even if a partition has no leader. If the leader or the
// leader epoch has changed, it stops the old fetch and starts a new one.
func (rs *Manager) applyFollowers(im *image.Image, list []image.LocalPartition) {
	var mu sync.Mutex
	var stop []image.PartitionID
	var start []fetchOrder
	each(list, func(l image.LocalPartition) {
		_, r, err := rs.host(im, l.ID)
		var fx partition.Effects
		if err == nil {
			fx, err = r.becomeFollower(l.Partition, rs.stopping.Load())
		}
		if err != nil {
			rs.goOffline("become follower", l.ID, err)
			return
		}
		if fx.Fetch == partition.FetchKeep {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		stop = append(stop, l.ID)
		if fx.Fetch == partition.FetchRestart {
			if o, ok := orderFor(im, r, l.Partition); ok {
				start = append(start, o)
			}
		}
	})
	if len(stop) > 0 {
		rs.fetches.remove(stop)
	}
	for _, o := range start {
		o.replica.awaitChange() // a fetch starts at the log end, after the last append of a former leader
	}
	if len(start) > 0 {
		slices.SortFunc(start, func(a, b fetchOrder) int { return a.replica.id.Compare(b.replica.id) })
		rs.fetches.add(start)
	}
}

// orderFor returns the leader from which to fetch a partition, and its address. ok is false if the metadata has no
// address for the leader. The partition is then not fetched until its leader epoch changes.
func orderFor(im *image.Image, r *Replica, p image.Partition) (fetchOrder, bool) {
	b, ok := im.Broker(p.Leader)
	if !ok {
		return fetchOrder{}, false
	}
	address := b.Address("GRPC")
	return fetchOrder{replica: r, leader: p.Leader, address: address, epoch: p.LeaderEpoch}, address != ""
}

// applyOtherChanges applies metadata changes that are not in partition records: changes of configs, and of the
// registrations of other brokers. A change of a topic's configs is applied only to the replicas of this topic.
func (rs *Manager) applyOtherChanges(old, im *image.Image) {
	news := image.Diff(old, im)
	if !news.BrokerConfigs && len(news.Brokers) == 0 {
		for _, topic := range news.TopicConfigs {
			rs.configure(im, rs.ofTopic(im, topic))
		}
		return
	}
	if news.BrokerConfigs || len(news.TopicConfigs) > 0 {
		rs.configure(im, rs.Hosted())
		return
	}
	for _, r := range rs.Hosted() {
		st := r.state()
		if slices.ContainsFunc(news.Brokers, func(b image.BrokerID) bool { return image.Contains(st.Replicas, b) }) {
			r.metadataChanged(im.MinInsyncReplicas(r.partitionLog.Name().Topic, len(st.Replicas)), im.Offset())
		}
	}
}

// ofTopic returns this broker's replicas of a topic.
func (rs *Manager) ofTopic(im *image.Image, name string) (list []*Replica) {
	t, ok := im.TopicByName(name)
	if !ok {
		return nil
	}
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	for i := range int32(t.Len()) {
		if r := rs.hosted[image.PartitionID{Topic: t.ID(), Partition: i}]; r != nil {
			list = append(list, r)
		}
	}
	return list
}

// configure applies the topic configs in an image to the logs of replicas.
func (rs *Manager) configure(im *image.Image, list []*Replica) {
	for _, r := range list {
		topic := r.partitionLog.Name().Topic
		if c, old := rs.configOf(im, topic), r.partitionLog.Config(); c != old {
			if err := r.partitionLog.SetConfig(c); err != nil {
				rs.log.Error("the new settings of a log could not be applied; it keeps the previous ones", "partition", r.partitionLog.Name().String(), "error", err)
			}
			if c.FlushMessages != old.FlushMessages {
				r.synced()
			}
		}
		r.metadataChanged(im.MinInsyncReplicas(topic, len(r.state().Replicas)), im.Offset())
	}
}

// topicConfig is the settings of a topic's logs in one image.
type topicConfig struct {
	im     weak.Pointer[image.Image]
	topic  string
	config log.LogConfig
}

// configOf returns the settings of a topic's logs. Callers ask for one partition after the other, so it caches the last
// result.
func (rs *Manager) configOf(im *image.Image, topic string) log.LogConfig {
	if last := rs.lastConfig.Load(); last != nil && last.im.Value() == im && last.topic == topic {
		return last.config
	}
	c, err := logConfig(im, topic, rs.base, rs.settings)
	if err != nil {
		rs.log.Error("unreadable topic setting", "topic", topic, "error", err)
	}
	c.KeepDamagedEnd = im.Feature(image.FeatureMetadataVersion) >= image.DurabilityMetadataVersion
	rs.lastConfig.Store(&topicConfig{weak.Make(im), topic, c})
	return c
}

// host returns the replica of a partition on this broker. If the replica is not open yet, host opens its log, or
// creates it if there is none. The topic id identifies the log, because another topic may have had the same name.
func (rs *Manager) host(im *image.Image, id image.PartitionID) (topic string, r *Replica, err error) {
	t, ok := im.TopicByID(id.Topic)
	if !ok {
		return "", nil, fmt.Errorf("replicas: the image has partition %v but not its topic", id)
	}
	rs.mu.RLock()
	r, err = rs.hosted[id], rs.offline[id]
	rs.mu.RUnlock()
	if r != nil || err != nil {
		return t.Name(), r, err
	}
	replica, config := log.Replica{Name: log.Name{Topic: t.Name(), Partition: id.Partition}, TopicID: id.Topic}, rs.configOf(im, t.Name())
	lg, err := rs.logManager.Open(replica, config)
	if errors.Is(err, log.ErrInconsistentTopicID) && rs.holding.Load() {
		lg, err = rs.openHeld(replica, config)
	}
	if err != nil {
		return t.Name(), nil, err
	}
	r = newReplica(id, lg, rs.deps)
	rs.mu.Lock()
	defer rs.mu.Unlock()
	rs.hosted[id] = r
	delete(rs.offline, id)
	return t.Name(), r, nil
}

// goOffline records that this broker cannot serve a partition because of err. what describes the failed operation.
//
// If err is a disk failure, goOffline also calls rs.fail. This stops the broker, so that other brokers can lead its
// partitions. goOffline does not call rs.fail if the partition was already offline, for example because its log could
// not be loaded at startup.
func (rs *Manager) goOffline(what string, id image.PartitionID, err error) {
	rs.mu.Lock()
	_, known := rs.offline[id]
	if _, hosted := rs.hosted[id]; !hosted {
		rs.offline[id] = err
	}
	rs.mu.Unlock()
	rs.metrics.failed.WithLabelValues(what).Inc()
	rs.log.Error("a partition cannot be served here", "step", what, "partition", id.String(), "error", err)
	if !known && isStorage(err) {
		rs.fail(what+" of "+id.String(), err)
	}
}

// each calls work for every partition, at most applyWorkers at the same time, and waits until all calls have returned.
func each(list []image.LocalPartition, work func(image.LocalPartition)) {
	var g errgroup.Group
	g.SetLimit(applyWorkers)
	for _, l := range list {
		g.Go(func() error {
			work(l)
			return nil
		})
	}
	_ = g.Wait() // the work stores its own errors
}

func idsOf(list []image.LocalPartition) []image.PartitionID {
	ids := make([]image.PartitionID, len(list))
	for i, l := range list {
		ids[i] = l.ID
	}
	return ids
}
