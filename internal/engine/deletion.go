package engine

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// deletions contains the deleted topics whose data could not be removed, and the error for each of them. Its methods
// may be called from any goroutine.
type deletions struct {
	mu      sync.Mutex
	failed  map[image.TopicID]string
	changed chan struct{} // has room for one element
}

func newDeletions() *deletions {
	return &deletions{failed: make(map[image.TopicID]string), changed: make(chan struct{}, 1)}
}

// note records whether the data of a deleted topic was removed. err is nil after a success.
func (de *deletions) note(topic image.TopicID, err error) {
	de.mu.Lock()
	if err != nil {
		de.failed[topic] = err.Error()
	} else {
		delete(de.failed, topic)
	}
	de.mu.Unlock()
	select {
	case de.changed <- struct{}{}:
	default:
	}
}

func (de *deletions) all() map[image.TopicID]string {
	de.mu.Lock()
	defer de.mu.Unlock()
	m := make(map[image.TopicID]string, len(de.failed))
	for t, why := range de.failed {
		m[t] = why
	}
	return m
}

// held returns the topics of which this broker still has data. It does not read the disk. It combines the data of
// the storage, the offline replicas and the failed deletions.
func (h *Host) held() map[image.TopicID]holding {
	held := make(map[image.TopicID]holding)
	for _, topic := range h.storage.Held() {
		held[topic] = holding{held: true}
	}
	h.mu.RLock()
	for id := range h.offline {
		held[id.Topic] = holding{held: true}
	}
	h.mu.RUnlock()
	for topic, why := range h.deletions.all() {
		held[topic] = holding{held: true, failure: why}
	}
	return held
}

// heldNow caches the last result of held until the applied metadata changes or data is removed.
type heldNow struct {
	mu sync.Mutex
	// changed is the channel that the caller passed when topics was read. It is closed at the next change, and topics
	// is then no longer valid.
	changed <-chan struct{}
	topics  map[image.TopicID]holding
}

// HoldsAny reports whether the broker still has data of at least one of these deleted topics.
//
// changed is the channel that the caller has received together with the newest applied image. It is closed at the next
// change. Until then, HoldsAny uses a cached list of the topics that have data on this broker.
func (h *Host) HoldsAny(topics []image.TopicID, changed <-chan struct{}) bool {
	if len(topics) == 0 {
		return false
	}
	if im, _ := h.cfg.Applied.Watch(); h.holdsBack(im) {
		return true // deletions are stopped, so the answer cannot change
	}
	c := &h.heldNow
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.changed != changed {
		c.topics, c.changed = h.held(), changed
	}
	return slices.ContainsFunc(topics, func(t image.TopicID) bool { return c.topics[t].held })
}

// NoteDeletion records whether the data of a deleted topic was removed. err is nil after a success.
func (h *Host) NoteDeletion(topic image.TopicID, err error) {
	h.deletions.note(topic, err)
	h.cfg.Applied.Wake()
}

// SendDeletions sends one request to the active controller.
type SendDeletions = func(context.Context, *controllerpb.ReportDeletionsRequest) (*controllerpb.ReportDeletionsResponse, error)

// ReportDeletions reports the results of deletions to the active controller: the deleted topics whose data this broker
// has removed, and those whose data it could not remove. It repeats a report until the metadata contains the reported
// results. It sends at most one report a second and returns when ctx ends.
func (h *Host) ReportDeletions(ctx context.Context, send SendDeletions) {
	for {
		im, changed := h.cfg.Applied.Watch()
		if again := h.ReportDeletionsOnce(ctx, im, send); again {
			if !env.Sleep(ctx, ReportInterval) {
				return
			}
			continue
		}
		select {
		case <-changed:
		case <-h.deletions.changed:
		case <-ctx.Done():
			return
		}
		if !env.Sleep(ctx, ReportInterval) {
			return
		}
	}
}

// ReportInterval is the minimum time between two reports.
const ReportInterval = time.Second

// ReportDeletionsOnce sends one report if the metadata does not yet contain the result of a deletion on this broker.
// It returns true if the caller must call it again after ReportInterval.
func (h *Host) ReportDeletionsOnce(ctx context.Context, im *image.Image, send SendDeletions) bool {
	if !waitsFor(im, h.cfg.ID) {
		h.countDeletions(im, nil)
		return false
	}
	if h.holdsBack(im) {
		return false
	}
	held := h.held()
	h.countDeletions(im, held)
	deleted, failed := deletionReport(im, h.cfg.ID, func(t image.TopicID) holding { return held[t] })
	if len(deleted)+len(failed) == 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, ReportTimeout)
	defer cancel()
	answer, err := send(ctx, &controllerpb.ReportDeletionsRequest{
		BrokerId: int32(h.cfg.ID), BrokerEpoch: int64(h.cfg.Epoch()), Deleted: deleted, Failed: failed,
	})
	if err != nil {
		h.log.Warn("deletions could not be reported; trying again", "deleted", len(deleted), "failed", len(failed), "error", err)
		return true
	}
	h.log.Info("deletions reported", "deleted", len(deleted), "failed", len(failed), "metadataOffset", answer.MetadataOffset)
	// Until the metadata contains the report, the next call would send it again.
	_, _ = h.cfg.Applied.WaitOffset(ctx, image.MetadataOffset(answer.MetadataOffset))
	return true
}

// holdsBack reports whether deletions are stopped after an offline recovery of the metadata log. The result of
// [Host.held] is then incomplete, and callers must not use it: the disk may contain logs of deleted topics that are
// neither open nor renamed, and held does not find them.
func (h *Host) holdsBack(im *image.Image) bool {
	return h.holding.Load() || im.Lineage().IsUnconfirmed()
}

// waitsFor reports whether the deletion of at least one topic waits for broker b.
func waitsFor(im *image.Image, b image.BrokerID) bool {
	for p := range im.PendingDeletions() {
		if _, ok := p.WaitsFor(b); ok {
			return true
		}
	}
	return false
}

// ReportTimeout limits the time for sending a report and then waiting until the metadata contains it.
const ReportTimeout = 5 * time.Second

func (h *Host) countDeletions(im *image.Image, held map[image.TopicID]holding) {
	pending, failed := 0, 0
	for p := range im.PendingDeletions() {
		if _, ok := p.WaitsFor(h.cfg.ID); !ok || !held[p.TopicID].held {
			continue
		}
		pending++
		if held[p.TopicID].failure != "" {
			failed++
		}
	}
	h.cfg.Metrics.deletionsPending.Set(float64(pending))
	h.cfg.Metrics.deletionsFailed.Set(float64(failed))
}

// holding describes the data that this broker still has of a deleted topic. held is false if there is none.
type holding struct {
	held    bool
	failure string // why the last attempt failed
}

// deletionReport returns what the broker must report about deleted topics. deleted contains the topics whose data was
// removed. failed contains the topics whose data could not be removed, unless the metadata already contains the same
// failure.
func deletionReport(im *image.Image, b image.BrokerID, holds func(image.TopicID) holding) (deleted [][]byte, failed []*controllerpb.FailedDeletion) {
	for pending := range im.PendingDeletions() {
		replica, ok := pending.WaitsFor(b)
		if !ok {
			continue
		}
		switch h := holds(pending.TopicID); {
		case !h.held:
			deleted = append(deleted, pending.TopicID.Bytes())
		case h.failure != "" && h.failure != replica.Failure:
			failed = append(failed, &controllerpb.FailedDeletion{TopicId: pending.TopicID.Bytes(), Failure: h.failure})
		}
		if len(deleted)+len(failed) == reportTopicsMax {
			return deleted, failed
		}
	}
	return deleted, failed
}

// reportTopicsMax limits the number of topics in one report. The other topics follow in the next report.
const reportTopicsMax = 1000
