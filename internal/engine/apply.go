package engine

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
)

// Apply applies a newer metadata image to the replicas (Kafka: ReplicaManager.applyDelta), in this order:
//
//   - It deletes replicas. This is first, because there may be a new topic with the same name.
//   - It creates the logs of new replicas.
//   - It makes this broker the leader of partitions, and then a follower of others.
//   - It applies changes of configs and of broker registrations.
//
// An error affects only one partition. It is stored with the partition, and Apply continues.
func (h *Host) Apply(ctx context.Context, im *image.Image) {
	old := h.taken.Swap(im)
	held := h.holding.Load()
	h.hold(im)
	h.storage.Applying(im)
	local := image.LocalChanges(old, im, h.cfg.ID)
	h.applyDeletes(old, im, local.Deletes)
	h.cfg.Env.At("broker.apply.deleted")
	h.applyNew(im, h.used.missing(local.Leaders, local.Followers))
	h.settleDoubts(im, local)
	h.applyLeaders(im, local.Leaders)
	h.cfg.Env.At("broker.apply.leading")
	h.applyFollowers(im, local.Followers)
	h.applyOtherChanges(old, im)
	h.cfg.Env.At("broker.apply.following")
	if held && !h.holding.Load() {
		h.release(im)
	}
	h.storage.Applied(ctx, im, local)
	h.cfg.Applied.Set(im)
	h.cfg.Position.Record(im)
	h.cfg.Metrics.acted.Set(float64(im.Offset()))
}

// applyDeletes removes replicas, including those whose log is offline. A new topic with the same name
// then starts empty. Before that, it writes the offset of the image to disk. After a restart, the
// broker then accepts no older metadata that still contains the replicas.
func (h *Host) applyDeletes(old, im *image.Image, ids []image.PartitionID) {
	if len(ids) == 0 {
		return
	}
	h.storage.StopFetching(ids)
	err := h.cfg.Position.Sync(im)
	if err != nil {
		h.cfg.Fail("write the metadata offset", err)
	}
	var deleted []Stored
	for _, id := range ids {
		if r := h.forget(id); r != nil {
			r.remove()
		}
		if t, ok := old.TopicByID(id.Topic); ok {
			deleted = append(deleted, Stored{id, t.Name()})
		}
	}
	if err == nil && !h.holding.Load() {
		h.storage.Delete(deleted)
	}
}

// forget removes a replica from the lists of hosted and offline replicas. It returns the replica if it was hosted.
func (h *Host) forget(id image.PartitionID) *Partition {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.hosted[id]
	delete(h.hosted, id)
	delete(h.offline, id)
	return r
}

// applyNew creates the logs of new replicas and adds the logs to the list on disk that [usedLogs] manages. It must be
// called before the replicas become leader or follower. If a log in the list is missing later, it counts as lost.
func (h *Host) applyNew(im *image.Image, list []image.LocalPartition) {
	if len(list) == 0 {
		return
	}
	h.each(list, func(l image.LocalPartition) {
		if _, err := h.host(im, l.ID); err != nil {
			h.goOffline("make", l.ID, err)
		}
	})
	err := h.used.add(list)
	if err == nil && h.used.hasSlack(len(h.Hosted())) {
		err = h.used.begin(im.Lineage().Number, nil, h.IsAssigned(im))
	}
	if err == nil {
		return
	}
	h.cfg.Fail("record the logs in use", err)
	for _, l := range list {
		h.forget(l.ID)
		h.goOffline("record as used", l.ID, err)
	}
}

// IsAssigned returns a function that reports whether a partition has a replica on this broker, according to the image.
func (h *Host) IsAssigned(im *image.Image) func(image.PartitionID) bool {
	return func(id image.PartitionID) bool {
		p, ok := im.Partition(id)
		return ok && image.Contains(p.Replicas, h.cfg.ID)
	}
}

// applyLeaders makes this broker the leader of partitions. Before that, it stops fetching them from their previous
// leaders.
func (h *Host) applyLeaders(im *image.Image, list []image.LocalPartition) {
	if len(list) == 0 {
		return
	}
	h.storage.StopFetching(idsOf(list))
	h.each(list, func(l image.LocalPartition) {
		r, err := h.host(im, l.ID)
		if err == nil {
			err = r.becomeLeader(l.Partition, minISR(im, l.ID, len(l.Partition.Replicas)), im.Offset())
		}
		if err != nil {
			h.goOffline("become leader", l.ID, err)
		}
	})
}

// applyFollowers makes this broker a follower of partitions, even if a partition has no leader. If the leader or the
// leader epoch has changed, it stops the old fetch and starts a new one.
func (h *Host) applyFollowers(im *image.Image, list []image.LocalPartition) {
	var mu sync.Mutex
	var stop []image.PartitionID
	var start []Fetch
	h.each(list, func(l image.LocalPartition) {
		r, err := h.host(im, l.ID)
		var fx partition.Effects
		if err == nil {
			fx, err = r.Step(partition.BecomeFollower{Partition: l.Partition, InControlledShutdown: h.stopping.Load()})
		}
		if err != nil {
			h.goOffline("become follower", l.ID, err)
			return
		}
		if fx.Fetch == partition.FetchKeep {
			return
		}
		mu.Lock()
		defer mu.Unlock()
		stop = append(stop, l.ID)
		if fx.Fetch == partition.FetchRestart {
			start = append(start, Fetch{r, l.Partition.Leader, l.Partition.LeaderEpoch})
		}
	})
	if len(stop) > 0 {
		h.storage.StopFetching(stop)
	}
	for _, o := range start {
		o.Partition.AwaitChange() // a fetch starts at the log end, after the last append of a former leader
	}
	if len(start) > 0 {
		slices.SortFunc(start, func(a, b Fetch) int { return a.Partition.ID.Compare(b.Partition.ID) })
		h.storage.StartFetching(im, start)
	}
}

// applyOtherChanges applies metadata changes that are not in partition records: changes of configs, and of the
// registrations of other brokers. A change of a topic's configs is applied only to the replicas of this topic.
func (h *Host) applyOtherChanges(old, im *image.Image) {
	news := image.Diff(old, im)
	if !news.BrokerConfigs && len(news.Brokers) == 0 {
		for _, topic := range news.TopicConfigs {
			h.configure(im, h.ofTopic(im, topic))
		}
		return
	}
	if news.BrokerConfigs || len(news.TopicConfigs) > 0 {
		h.configure(im, h.Hosted())
		return
	}
	for _, r := range h.Hosted() {
		st := r.Current()
		if slices.ContainsFunc(news.Brokers, func(b image.BrokerID) bool { return image.Contains(st.Replicas, b) }) {
			r.metadataChanged(im)
		}
	}
}

// ofTopic returns this broker's replicas of a topic.
func (h *Host) ofTopic(im *image.Image, name string) (list []*Partition) {
	t, ok := im.TopicByName(name)
	if !ok {
		return nil
	}
	h.mu.RLock()
	defer h.mu.RUnlock()
	for i := range int32(t.Len()) {
		if r := h.hosted[image.PartitionID{Topic: t.ID(), Partition: i}]; r != nil {
			list = append(list, r)
		}
	}
	return list
}

// configure applies the topic configs in an image to the logs of replicas.
func (h *Host) configure(im *image.Image, list []*Partition) {
	for _, r := range list {
		h.storage.Configure(im, r)
		r.metadataChanged(im)
	}
}

// minISR returns min.insync.replicas of a partition with this number of replicas.
func minISR(im *image.Image, id image.PartitionID, replicas int) int {
	name := ""
	if t, ok := im.TopicByID(id.Topic); ok {
		name = t.Name()
	}
	return im.MinInsyncReplicas(name, replicas)
}

// host returns the replica of a partition on this broker. If the replica is not open yet, host opens its log, or
// creates it if there is none. The topic id identifies the log, because another topic may have had the same name.
func (h *Host) host(im *image.Image, id image.PartitionID) (*Partition, error) {
	t, ok := im.TopicByID(id.Topic)
	if !ok {
		return nil, fmt.Errorf("the image has partition %v but not its topic", id)
	}
	if p, err := h.Get(id); p != nil || err != nil {
		return p, err
	}
	p, err := h.storage.Open(im, Stored{id, t.Name()})
	if err != nil {
		return nil, err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.hosted[id] = p
	delete(h.offline, id)
	return p, nil
}

// goOffline records that this broker cannot serve a partition because of err. what describes the failed operation.
//
// If err is a disk failure, goOffline also calls Fail. This stops the broker, so that other brokers can lead its
// partitions. goOffline does not call Fail if the partition was already offline, for example because its log could
// not be loaded at startup.
func (h *Host) goOffline(what string, id image.PartitionID, err error) {
	h.mu.Lock()
	_, known := h.offline[id]
	if _, hosted := h.hosted[id]; !hosted {
		h.offline[id] = err
	}
	h.mu.Unlock()
	h.cfg.Metrics.failed.WithLabelValues(what).Inc()
	h.log.Error("a partition cannot be served here", "step", what, "partition", id.String(), "error", err)
	if !known && h.storage.IsDiskFailure(err) {
		h.cfg.Fail(what+" of "+id.String(), err)
	}
}

// each calls work for every partition, at most Workers at the same time, and waits until all calls have returned.
func (h *Host) each(list []image.LocalPartition, work func(image.LocalPartition)) {
	var g errgroup.Group
	g.SetLimit(h.cfg.Workers)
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
