package replicas

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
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
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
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
	logger, applied := slog.New(slog.DiscardHandler), metadata.NewCell()
	var err error
	h.Manager, err = New(Config{
		ID: 1, DirectoryID: image.UUID{7}, LogDir: dir, Log: log.DefaultLogConfig(), Logs: log.DefaultConfig(dir), StrayDelay: log.DefaultConfig(dir).StrayDelay,
		LagTimeMax: 30 * time.Second, Env: e, Logger: logger, Received: applied, Applied: applied, Position: metadata.NewAppliedPosition(e, dir, logger),
		Epoch: func() image.BrokerEpoch { return 5 }, Submit: h.submit, Changed: func(image.PartitionID) {},
		Fail: func(what string, err error) { h.failures = append(h.failures, what+": "+err.Error()) },
		ReportLost: func(_ context.Context, damaged map[image.PartitionID]bool) error {
			h.reportedLost = slices.AppendSeq(h.reportedLost, maps.Keys(damaged))
			return nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	h.fetches, h.deps.refresh = h.fetched, func(image.PartitionID) {}
	if _, err := h.logManager.Start(image.UUID{1}); err != nil {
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
	if err := h.host.Begin(t.Context(), im); err != nil {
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

func (h *hosting) apply(im *image.Image) { h.host.Apply(context.Background(), im) }

// holds reports whether the broker has data of topic n.
func (h *hosting) holds(n byte) bool {
	return h.HoldsAny([]image.TopicID{metadatatest.TopicID(n)}, make(chan struct{}))
}

// report returns the numbers of deleted and failed topics that the broker reports if the metadata is im.
func (h *hosting) report(im *image.Image) (deleted, failed int) {
	h.host.ReportDeletionsOnce(context.Background(), im, func(_ context.Context, r *controllerpb.ReportDeletionsRequest) (*controllerpb.ReportDeletionsResponse, error) {
		deleted, failed = len(r.GetDeleted()), len(r.GetFailed())
		return &controllerpb.ReportDeletionsResponse{}, nil
	})
	return deleted, failed
}
