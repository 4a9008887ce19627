//go:build simulation

package simulation

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

const (
	// statusPause is the pause between two reads of the status.
	statusPause = time.Second
	// statusGrace is the time for which the status may be healthy while a client cannot work. It covers the session of a
	// broker, and the time in which a client finds the new leader.
	statusGrace = 6 * time.Second
)

// healthy returns the problems that `quorate status` shows.
func (o *operator) healthy(ctx context.Context) error {
	answers := o.client.Statuses(ctx)
	quorum, ok := inspect.NewQuorum(answers)
	if !ok {
		return errors.New("no controller answers")
	}
	status, err := inspect.ReadStatus(ctx, o.client, quorum, answers)
	if err == nil && len(status.Attention) > 0 {
		err = fmt.Errorf("the status shows %q", status.Attention)
	}
	return err
}

// awaitHealth waits until the status is healthy. After faults that must lose nothing, it may also report no loss.
func (o *operator) awaitHealth(ctx context.Context) error {
	return until(ctx, func() error { return o.healthy(ctx) })
}

// statusWatch checks that the status is never healthy while a partition or a coordinator cannot do its work.
type statusWatch struct {
	repeater
	broken error
}

func (s *storage) watchStatus() *statusWatch {
	w, since := &statusWatch{}, time.Now() // the status has been healthy since then
	w.start(statusPause, func(ctx context.Context, _ int) {
		now := time.Now()
		if s.healthy(ctx) != nil {
			since = time.Now()
		}
		if now.Sub(since) < statusGrace || w.broken != nil {
			return
		}
		for topic, p := range s.producers {
			if p.LongestGap(now.Add(-statusGrace), now) >= statusGrace {
				w.broken = fmt.Errorf("the status was healthy for %v, but %s-0 acknowledged no record", statusGrace, topic)
			}
		}
		if now.Sub(s.commits.newest()) >= statusGrace {
			w.broken = fmt.Errorf("the status was healthy for %v, but the coordinator acknowledged no commit", statusGrace)
		}
	}, func() {})
	return w
}

func (w *statusWatch) err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.broken
}

// acceptLosses does what the status advises for the offsets that it reports as lost.
func (s *storage) acceptLosses(ctx context.Context) error {
	unhealthy, err := inspect.ReadTopics(ctx, inspect.Current(s.client), &controllerpb.DescribeTopicsRequest{Unhealthy: true})
	if err != nil {
		return err
	}
	for _, t := range unhealthy.Topics {
		name, p := t.GetName(), t.GetPartitions()[0]
		var lost []*metadatapb.OffsetRange
		for _, d := range p.GetDamage() {
			lost = append(lost, d.GetLost()...)
		}
		if len(lost)+len(p.GetLosses()) > 0 && !s.mayReportLoss(name) {
			s.falseLoss = fmt.Errorf("%s-0 cannot have lost an acknowledged record, but the status reports %v %v", name, lost, p.GetLosses())
		}
		for _, r := range lost {
			for offset := r.GetStart(); offset < r.GetEnd(); offset++ {
				s.skipped[record{topic: name, offset: offset}] = true
			}
		}
		if len(lost) > 0 {
			_, err = s.api.SkipLostOffsets(ctx, &controllerpb.SkipLostOffsetsRequest{Partitions: []*controllerpb.SkippablePartition{{Topic: name}}})
		} else if len(p.GetLosses()) > 0 {
			_, err = s.api.ConfirmLosses(ctx, &controllerpb.ConfirmLossesRequest{Partitions: []*controllerpb.LossPartition{{Topic: name}}})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// mayReportLoss reports whether a fault may have destroyed the last copy of an acknowledged record of a topic.
func (s *storage) mayReportLoss(topic string) bool {
	if !slices.Contains(ledgerTopics, topic) {
		return topic != tableTopic && !s.plan.syncsInternalTopics()
	}
	for r := range s.copies.gone {
		if r.topic == topic && s.copies.mayBeLost(r) {
			return true
		}
	}
	return false
}
