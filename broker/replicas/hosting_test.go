package replicas

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/alterpartition"
	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// fakeFetches records the orders of the manager.
type fakeFetches struct{ orders []string }

func (f *fakeFetches) remove(ids []image.PartitionID) {
	for _, id := range ids {
		f.orders = append(f.orders, fmt.Sprintf("remove %d/%d", id.Topic[15], id.Partition))
	}
}

func (f *fakeFetches) add(orders []fetchOrder) {
	for _, o := range orders {
		f.orders = append(f.orders, fmt.Sprintf("add %d/%d from %v at %s epoch %d", o.replica.id.Topic[15], o.replica.id.Partition, o.leader, o.address, o.epoch))
	}
}

func (f *fakeFetches) failures(int) []replica.Failure { return nil }

func (f *fakeFetches) taken() []string {
	o := f.orders
	f.orders = nil
	return o
}

// hosting is a replica manager of broker 1 with real logs.
type hosting struct {
	*Manager
	fetched      *fakeFetches
	submitMu     sync.Mutex
	submitted    []alterpartition.Item
	failures     []string
	reportedLost []image.PartitionID
	dir          string
}

func newHosting(t *testing.T, dir string) *hosting { return newHostingIn(t, env.OS(""), dir) }

func newHostingIn(t *testing.T, e *env.Env, dir string) *hosting {
	t.Helper()
	h := &hosting{fetched: &fakeFetches{}, dir: dir}
	logger := slog.New(slog.DiscardHandler)
	h.Manager = &Manager{
		self: 1, base: log.DefaultLogConfig(), kept: metadata.NewAppliedPosition(e, dir, logger), used: newUsedLogs(e, dir, image.UUID{7}, logger), applied: metadata.NewCell(),
		metrics: newMetrics(), log: logger, deletions: newDeletions(), damaged: newDamagedLogs(), fetches: h.fetched, at: e.At,
		fail:   func(what string, err error) { h.failures = append(h.failures, what+": "+err.Error()) },
		hosted: make(map[image.PartitionID]*Replica), offline: make(map[image.PartitionID]error),
	}
	h.reportLost = func(_ context.Context, damaged map[image.PartitionID]bool) error {
		for id := range damaged {
			h.reportedLost = append(h.reportedLost, id)
		}
		return nil
	}
	h.taken.Store(image.Empty())
	cfg := log.DefaultConfig(dir)
	cfg.OnRemoved, cfg.OnDamage = h.removed, h.damaged.changed
	logs, err := log.NewManager(e, logger, cfg)
	if err != nil {
		t.Fatal(err)
	}
	h.logManager = logs
	h.deps = &deps{
		self: 1, lagTimeMax: 30 * time.Second, epoch: func() image.BrokerEpoch { return 5 },
		brokers: h.applied.Image, now: e.Now,
		submit:  h.submit,
		changed: func(image.PartitionID) {}, appended: func(image.PartitionID) {}, refresh: func(image.PartitionID) {},
		metrics: h.metrics, slog: logger,
	}
	h.deps.doubts.files, h.deps.doubts.path = e.FS, dir+"/"+doubtsFile
	if _, err := logs.Start(image.UUID{1}); err != nil {
		t.Fatal(err)
	}
	return h
}

func (h *hosting) submit(i alterpartition.Item) error {
	h.submitMu.Lock()
	defer h.submitMu.Unlock()
	h.submitted = append(h.submitted, i)
	return nil
}

// proposals returns the number of submitted ISR changes.
func (h *hosting) proposals() int {
	h.submitMu.Lock()
	defer h.submitMu.Unlock()
	return len(h.submitted)
}

func (h *hosting) start(t *testing.T, im *image.Image) {
	t.Helper()
	if err := h.begin(t.Context(), im); err != nil {
		t.Fatal(err)
	}
}

func (h *hosting) partition(t *testing.T, n byte, partition int32) *Replica {
	t.Helper()
	r, err := h.Get(image.PartitionID{Topic: metadatatest.TopicID(n), Partition: partition})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func appendOne(t *testing.T, r *Replica, acks int16) kafka.AppendResult {
	t.Helper()
	a, err := r.AppendAsLeader(logtest.Batch{Values: logtest.Records(1, 10)}.Bytes(), acks)
	if err != nil {
		t.Fatal(err)
	}
	return a
}
