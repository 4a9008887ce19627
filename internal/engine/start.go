package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// Begin applies the first metadata image after the start of the broker (Kafka: the first publish). It sets unknown
// logs aside, deletes the data of deleted topics, and loads the other logs. Then it makes this broker leader or follower of
// its partitions. The image must contain the broker's own registration, and must not be older than metadata that the
// broker has applied before.
//
// If a log cannot be loaded, or ends below its high watermark, it has lost acknowledged records. Begin reports such
// replicas to the controller as lost before this broker leads or follows any partition. A log that has lost only
// unsynced records is not lost, if an unclean recovery can compare it with the other replicas.
func (h *Host) Begin(ctx context.Context, im *image.Image) error {
	h.hold(im)
	keep, err := h.Compare(im)
	if err != nil {
		return err
	}
	began := h.now()
	reports, err := h.storage.Load(ctx, im, keep)
	if err != nil {
		return err
	}
	dropped, err := h.noteDoubts(im, reports)
	if err != nil {
		return err
	}
	failed := 0
	damaged := make(map[image.PartitionID]bool)
	for _, p := range reports {
		id := p.ID
		if errors.Is(p.Err, env.ErrNoSpace) {
			return fmt.Errorf("load %s: %w", p.Stored, p.Err) // the log is not damaged
		}
		if p.Err != nil || p.Lost > 0 && !isShort(im, p) {
			damaged[id] = true
		}
		if p.Err != nil {
			failed++
			h.mu.Lock()
			h.offline[id] = p.Err
			h.mu.Unlock()
			h.log.Error("a log could not be loaded; its partition is offline", "replica", p.Stored.String(), "error", p.Err)
		}
	}
	if ctx.Err() != nil {
		return fmt.Errorf("%w while loading logs", metadata.ErrStopped)
	}
	h.cfg.Env.At("broker.begin.loaded")
	h.storage.FinishLoading()
	h.log.Info("logs loaded", "logs", len(reports)-failed, "failed", failed, "took", h.now().Sub(began))
	if len(damaged) > 0 {
		if err := h.cfg.ReportLost(ctx, damaged); err != nil {
			return err
		}
	}
	if dropped && IsTrusted(im, h.cfg.ID) {
		if err := h.cfg.ReportUnsynced(ctx); err != nil {
			return err
		}
	}
	if dropped {
		// The doubts now contain the old high watermarks. In the checkpoint, they would show the same loss again after a crash.
		if err := h.storage.WriteHighWatermarks(); err != nil {
			return err
		}
	}
	onDisk := make([]image.PartitionID, len(keep))
	for i, r := range keep {
		onDisk[i] = r.ID
	}
	if err := h.used.begin(im.Lineage().Number, onDisk, h.IsAssigned(im)); err != nil {
		return err
	}
	h.Apply(ctx, im)
	return nil
}

// Compare finds the logs on disk that are not open, and returns those that the metadata assigns to this broker. It
// deletes the data of deleted topics. It sets a log aside if the metadata does not contain its topic or
// replica (KAFKA-16814). While deletions are stopped, Compare neither deletes anything nor sets it aside.
func (h *Host) Compare(im *image.Image) (keep []Stored, err error) {
	list, err := h.storage.Scan(im)
	if err != nil {
		return nil, err
	}
	var strays, deleted []Stored
	for _, r := range list {
		if h.IsHosted(r.ID) {
			continue
		}
		switch decideLog(im, h.cfg.ID, r.ID, !r.ID.Topic.IsZero()) {
		case keepLog:
			keep = append(keep, r)
		case deleteLog:
			deleted = append(deleted, r)
		case strayLog:
			strays = append(strays, r)
		}
	}
	h.cfg.Env.At("broker.compare.judged")
	if h.holding.Load() {
		if n := len(strays) + len(deleted); n > 0 {
			h.log.Warn("data of deleted or unknown topics stays until the lineage is confirmed", "logs", n)
		}
		return keep, nil
	}
	h.storage.SetAside(im, strays)
	if len(deleted) == 0 {
		return keep, nil
	}
	if err := h.cfg.Position.Sync(im); err != nil {
		return nil, err
	}
	for _, r := range deleted {
		h.log.Info("data of a deleted topic found; removing it", "replica", r.String())
	}
	h.storage.Delete(deleted)
	return keep, nil
}

// IsHosted reports whether a replica is open or offline.
func (h *Host) IsHosted(id image.PartitionID) bool {
	p, err := h.Get(id)
	return p != nil || err != nil
}
