package engine

import (
	"context"
	"time"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// amendTimeout limits a further registration and the wait for its records. amendPause is the pause after a failure.
	amendTimeout = 5 * time.Second
	amendPause   = time.Second
)

// reportLost reports to the controller that logs have lost acknowledged records. These logs were found to be damaged
// when they were loaded. The controller removes the replicas from the ISR, the ELR and the last known ELR, and
// reportLost returns when the broker's metadata contains this change. Until then the broker stays fenced, so no damaged
// replica can become leader (KIP-966).
//
// To report the logs, reportLost registers the same incarnation again. It repeats the registration until the metadata
// contains the change or ctx ends.
func (m *Member) reportLost(ctx context.Context, damaged map[image.PartitionID]bool) error {
	isWhole := func(id image.PartitionID) bool { return !damaged[id] }
	isSettled := func(im *image.Image) bool { return len(Lost(im, m.cfg.ID, isWhole)) == 0 }
	return m.amendUntil(ctx, isSettled, func(im *image.Image) *controllerpb.RegisterBrokerRequest { return m.registrationBy(im, isWhole) })
}

// reportUnsynced reports to the controller that the logs may have lost unsynced records, although the first registration
// did not say so. The replicas leave the ISR and the ELR, and stay candidates of an unclean recovery.
func (m *Member) reportUnsynced(ctx context.Context) error {
	isSettled := func(im *image.Image) bool { return !IsTrusted(im, m.cfg.ID) }
	return m.amendUntil(ctx, isSettled, func(im *image.Image) *controllerpb.RegisterBrokerRequest {
		r := m.registrationBy(im, func(image.PartitionID) bool { return true })
		r.UnsyncedLost = true
		return r
	})
}

// amendUntil registers this incarnation again with the result of request, until isSettled is true for the newest image.
func (m *Member) amendUntil(ctx context.Context, isSettled func(*image.Image) bool, request func(*image.Image) *controllerpb.RegisterBrokerRequest) error {
	for {
		im := m.Newest.Image()
		if int32(im.Lineage().Number) != m.registeredLineage.Load() {
			return metadata.ErrNewLineage
		}
		if isSettled(im) {
			return nil
		}
		// If another incarnation of this broker has registered, no request is sent, because it would replace that
		// registration.
		if reg, ok := im.Broker(m.cfg.ID); ok && reg.IncarnationID == m.Incarnation {
			err := m.amend(ctx, request(im), isSettled)
			if err == nil {
				continue
			}
			if ctx.Err() == nil {
				m.log.Warn("lost replicas could not be reported; trying again", "error", err)
			}
		}
		if !env.Sleep(ctx, amendPause) {
			return metadata.ErrStopped
		}
	}
}

// amend sends another registration of this incarnation. It returns when isSettled is true for the newest image.
func (m *Member) amend(ctx context.Context, r *controllerpb.RegisterBrokerRequest, isSettled func(*image.Image) bool) error {
	ctx, cancel := context.WithTimeout(ctx, amendTimeout)
	defer cancel()
	a, err := m.api.RegisterBroker(ctx, r)
	if err != nil {
		return err
	}
	for _, l := range r.LostReplicas {
		id, _ := image.UUIDFrom(l.TopicId)
		m.log.Warn("some logs lack acknowledged records; they were removed from the ISR and are fetched again",
			"topicId", id.String(), "partitions", l.Partitions, "registrationOffset", a.RegistrationOffset)
	}
	_, err = m.Newest.Wait(ctx, isSettled)
	return err
}
