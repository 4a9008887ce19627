package replicas

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// begin applies the first metadata image after the start of the broker (Kafka: the first publish). It renames unknown
// logs, deletes the data of deleted topics, and loads the other logs. Then it makes this broker leader or follower of
// its partitions. The image must contain the broker's own registration, and must not be older than metadata that the
// broker has applied before.
//
// If a log cannot be loaded, or ends below its high watermark, it has lost acknowledged records. begin reports such
// replicas to the controller as lost before this broker leads or follows any partition. A log that has lost only
// unsynced records is not lost, if an unclean recovery can compare it with the other replicas.
func (rs *Manager) begin(ctx context.Context, im *image.Image) error {
	rs.hold(im)
	keep, err := rs.compare(im)
	if err != nil {
		return err
	}
	began := rs.deps.now()
	reports := rs.logManager.Load(ctx, keep, func(r log.Replica) log.LogConfig { return rs.configOf(im, r.Name.Topic) })
	dropped, err := rs.noteDoubts(im, reports)
	if err != nil {
		return err
	}
	failed := 0
	damaged := make(map[image.PartitionID]bool)
	for _, p := range reports {
		id := image.PartitionID{Topic: p.Replica.TopicID, Partition: p.Replica.Name.Partition}
		if errors.Is(p.Err, env.ErrNoSpace) {
			return fmt.Errorf("replicas: load %s: %w", p.Replica, p.Err) // the log is not damaged
		}
		if p.Err != nil || p.Recovered.Lost > 0 && !isShort(im, p) {
			damaged[id] = true
		}
		if p.Err != nil {
			failed++
			rs.mu.Lock()
			rs.offline[id] = p.Err
			rs.mu.Unlock()
			rs.log.Error("a log could not be loaded; its partition is offline", "replica", p.Replica.String(), "error", p.Err)
		}
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%w while loading logs", metadata.ErrStopped)
	}
	rs.at("broker.begin.loaded")
	rs.logManager.FinishLoading()
	rs.log.Info("logs loaded", "logs", len(reports)-failed, "failed", failed, "took", rs.deps.now().Sub(began))
	if len(damaged) > 0 {
		if err := rs.reportLost(ctx, damaged); err != nil {
			return err
		}
	}
	if dropped && IsTrusted(im, rs.self) {
		if err := rs.reportUnsynced(ctx); err != nil {
			return err
		}
	}
	if dropped {
		// The doubts now contain the old high watermarks. In the checkpoint, they would show the same loss again after a crash.
		if err := rs.logManager.WriteHighWatermarks(); err != nil {
			return err
		}
	}
	onDisk := make([]image.PartitionID, len(keep))
	for i, r := range keep {
		onDisk[i] = image.PartitionID{Topic: r.TopicID, Partition: r.Name.Partition}
	}
	if err := rs.used.begin(im.Lineage().Number, onDisk, rs.isAssigned(im)); err != nil {
		return err
	}
	rs.apply(im)
	return nil
}

// compare finds the logs on disk that are not open, and returns those that the metadata assigns to this broker. It
// deletes the data of deleted topics. It renames the directory of a log if the metadata does not contain its topic or
// replica (KAFKA-16814). While deletions are stopped, compare neither deletes nor renames anything.
func (rs *Manager) compare(im *image.Image) (keep []log.Replica, err error) {
	list, err := rs.logManager.Scan()
	if err != nil {
		return nil, err
	}
	var strays, deleted []log.Replica
	aside := 0
	for _, d := range list {
		if d.State == log.DirStray {
			aside++
		}
		if d.State != log.DirLive || rs.isHosted(d) || rs.isUnfinished(im, d) {
			continue
		}
		r := log.Replica{Name: d.Name, TopicID: d.TopicID}
		switch decideLog(im, rs.self, PartitionOf(d), !d.TopicID.IsZero()) {
		case keepLog:
			keep = append(keep, r)
		case deleteLog:
			deleted = append(deleted, r)
		case strayLog:
			strays = append(strays, r)
		}
	}
	rs.at("broker.compare.judged")
	if rs.holding.Load() {
		if n := len(strays) + len(deleted); n > 0 {
			rs.log.Warn("data of deleted or unknown topics stays until the lineage is confirmed", "logs", n)
		}
		rs.metrics.logStrays.Set(float64(aside))
		return keep, nil
	}
	rs.setAside(strays)
	rs.metrics.logStrays.Set(float64(aside + len(strays)))
	if len(deleted) == 0 {
		return keep, nil
	}
	if err := rs.kept.Sync(im); err != nil {
		return nil, err
	}
	for _, r := range deleted {
		rs.log.Info("data of a deleted topic found; removing it", "replica", r.String())
	}
	rs.delete(deleted...)
	return keep, nil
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

func (rs *Manager) isHosted(d log.OnDisk) bool {
	rs.mu.RLock()
	defer rs.mu.RUnlock()
	_, hosted := rs.hosted[PartitionOf(d)]
	_, offline := rs.offline[PartitionOf(d)]
	return hosted || offline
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
