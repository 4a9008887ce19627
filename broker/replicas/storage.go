package replicas

import (
	"context"
	"errors"
	"syscall"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
)

// storage implements [engine.Storage] with logs in Kafka's format.
type storage struct{ rs *Manager }

func logOf(s engine.Stored) log.Replica {
	return log.Replica{Name: log.Name{Topic: s.Topic, Partition: s.ID.Partition}, TopicID: s.ID.Topic}
}

func logsOf(list []engine.Stored) []log.Replica {
	logs := make([]log.Replica, len(list))
	for i, s := range list {
		logs[i] = logOf(s)
	}
	return logs
}

func (s storage) Scan(im *image.Image) (live []engine.Stored, err error) {
	list, err := s.rs.logManager.Scan()
	if err != nil {
		return nil, err
	}
	aside := 0
	for _, d := range list {
		switch {
		case d.State == log.DirStray:
			aside++
		case d.State == log.DirLive && !s.rs.isUnfinished(im, d):
			live = append(live, engine.Stored{ID: PartitionOf(d), Topic: d.Name.Topic})
		}
	}
	s.rs.metrics.logStrays.Set(float64(aside))
	return live, nil
}

func (s storage) Load(ctx context.Context, im *image.Image, list []engine.Stored) ([]engine.Loaded, error) {
	loaded := make([]engine.Loaded, len(list))
	config := func(r log.Replica) log.LogConfig { return s.rs.configOf(im, r.Name.Topic) }
	for i, p := range s.rs.logManager.Load(ctx, logsOf(list), config) {
		found := p.Recovered
		loaded[i] = engine.Loaded{
			Stored: list[i], Err: p.Err, End: found.LogEndOffset, Lost: found.Lost, Unsynced: found.Unsynced,
			Dropped: !found.Clean && (found.SegmentsRemoved > 0 || found.Dropped || errors.Is(p.Err, syscall.EIO)),
		}
	}
	return loaded, nil
}

func (s storage) FinishLoading()                       { s.rs.logManager.FinishLoading() }
func (s storage) WriteHighWatermarks() error           { return s.rs.logManager.WriteHighWatermarks() }
func (s storage) HoldRemovals(hold bool)               { s.rs.logManager.HoldRemovals(hold) }
func (s storage) StopFetching(ids []image.PartitionID) { s.rs.fetches.remove(ids) }
func (s storage) LagChecked(p *engine.Partition)       { replicaOf(p).warnAboutRemovals() }

// Applying also permits compaction in a cluster that has come from Kafka 3.9, although it lacks the usual features.
func (s storage) Applying(im *image.Image) {
	s.rs.logManager.HoldCompactions(!im.CanCompact() && !im.AdmitsKafka())
}

func (s storage) Open(im *image.Image, stored engine.Stored) (*engine.Partition, error) {
	rs := s.rs
	replica, config := logOf(stored), rs.configOf(im, stored.Topic)
	lg, err := rs.logManager.Open(replica, config)
	if errors.Is(err, log.ErrInconsistentTopicID) && rs.host.IsHolding() {
		lg, err = rs.openHeld(replica, config)
	}
	if err != nil {
		return nil, err
	}
	return &newReplica(rs.host, stored.ID, lg, rs.deps).p, nil
}

func (s storage) Configure(im *image.Image, p *engine.Partition) {
	r := replicaOf(p)
	c, old := s.rs.configOf(im, r.partitionLog.Name().Topic), r.partitionLog.Config()
	if c == old {
		return
	}
	if err := r.partitionLog.SetConfig(c); err != nil {
		s.rs.log.Error("the new settings of a log could not be applied; it keeps the previous ones", "partition", r.partitionLog.Name().String(), "error", err)
	}
	if c.FlushMessages != old.FlushMessages {
		r.synced()
	}
}

func (s storage) StartFetching(im *image.Image, list []engine.Fetch) {
	var orders []fetchOrder
	for _, f := range list {
		if o, ok := orderFor(im, f); ok {
			orders = append(orders, o)
		}
	}
	if len(orders) > 0 {
		s.rs.fetches.add(orders)
	}
}

func (s storage) Applied(_ context.Context, _ *image.Image, local *image.BrokerChanges) {
	for _, l := range local.Leaders {
		if p, _ := s.rs.host.Get(l.ID); p != nil {
			replicaOf(p).allowRemovals() // the assignment may have lost a replica
		}
	}
}

func (s storage) Held() (topics []image.TopicID) {
	for _, d := range s.rs.logManager.Inventory() {
		topics = append(topics, d.TopicID)
	}
	return topics
}

func (storage) IsDiskFailure(err error) bool {
	var s *log.StorageError
	return errors.As(err, &s)
}

func (s storage) SetAside(_ *image.Image, strays []engine.Stored) {
	s.rs.setAside(logsOf(strays))
	s.rs.metrics.logStrays.Add(float64(len(strays)))
}

// Delete renames the directories of deleted replicas, so that new topics can use the same names. The log manager
// removes the renamed directories in the background, also after a restart. Delete does not rename a directory that
// contains data of another topic with the same name.
func (s storage) Delete(list []engine.Stored) {
	rs := s.rs
	for _, f := range rs.logManager.Delete(logsOf(list)...) {
		rs.log.Error("a deleted replica could not be renamed", "replica", f.Replica.String(), "error", f.Err)
		if !errors.Is(f.Err, log.ErrInconsistentTopicID) {
			rs.host.NoteDeletion(f.Replica.TopicID, f.Err)
		}
	}
}

// removed records the result when the log manager has removed a renamed directory or failed to remove it.
func (rs *Manager) removed(r log.Removal) {
	if r.State != log.DirDeleting {
		return
	}
	rs.host.NoteDeletion(r.Replica.TopicID, r.Err)
}

func (rs *Manager) setAside(strays []log.Replica) {
	for _, r := range strays {
		rs.log.Warn("found data of a topic that is not in the metadata; renaming its directory", "replica", r.String())
	}
	for _, f := range rs.logManager.SetAside(strays...) {
		rs.log.Error("data of an unknown topic could not be renamed; it stays unchanged", "replica", f.Replica.String(), "error", f.Err)
	}
}

// PartitionOf returns the partition to which the directory of a log belongs.
func PartitionOf(d log.OnDisk) image.PartitionID {
	return image.PartitionID{Topic: d.TopicID, Partition: d.Name.Partition}
}

// isUnfinished reports whether a directory remains from the interrupted creation of a log that this broker still needs.
// Such a directory has no records and no topic id. It is used when the log is created again.
func (rs *Manager) isUnfinished(im *image.Image, d log.OnDisk) bool {
	if !d.Empty || !d.TopicID.IsZero() {
		return false
	}
	t, ok := im.TopicByName(d.Name.Topic)
	if !ok {
		return false
	}
	p, ok := t.Partition(d.Name.Partition)
	return ok && image.Contains(p.Replicas, rs.self)
}

// openHeld opens the log of a new topic when its directory still contains data of an earlier topic with the same name.
// This happens only while deletions are stopped. openHeld first renames the old directory and keeps its data.
func (rs *Manager) openHeld(r log.Replica, config log.LogConfig) (*log.Log, error) {
	list, err := rs.logManager.Scan()
	if err != nil {
		return nil, err
	}
	for _, d := range list {
		if d.State == log.DirLive && d.Name == r.Name && !rs.host.IsHosted(PartitionOf(d)) {
			rs.setAside([]log.Replica{{Name: d.Name, TopicID: d.TopicID}})
		}
	}
	return rs.logManager.Open(r, config)
}
