package replicas

import (
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func confirmRecord(number int32) *metadatapb.Record {
	return &metadatapb.Record{Kind: &metadatapb.Record_LineageConfirmed{LineageConfirmed: &metadatapb.LineageConfirmed{Number: number, TimeMs: 2}}}
}

// While a lineage is unconfirmed, nothing is deleted: no topic, no unknown log, and no segment by retention. After the
// confirmation all of them are deleted as usual.
func TestNothingIsDeletedInAnUnconfirmedLineage(t *testing.T) {
	dir := t.TempDir()
	w := metadatatest.NewWorld(t)
	h := newHosting(t, dir)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 5), metadatatest.TopicRecord("gone", 1), metadatatest.PartitionRecord(1, 0, 1, 1), metadatatest.TopicRecord("unknown", 2), metadatatest.PartitionRecord(2, 0, 1, 1),
		metadatatest.TopicRecord("kept", 3), metadatatest.PartitionRecord(3, 0, 1, 1)))
	appendOne(t, h.partition(t, 1, 0), 1)
	appendOne(t, h.partition(t, 2, 0), 1)

	// One topic does not exist in the recovered metadata, and another one is deleted there.
	past := metadatatest.NewWorld(t)
	past.Put(metadatatest.BrokerRecord(1, 5), metadatatest.TopicRecord("gone", 1), metadatatest.PartitionRecord(1, 0, 1, 1), metadatatest.TopicRecord("kept", 3), metadatatest.PartitionRecord(3, 0, 1, 1), metadatatest.LineageRecord(1))
	h.apply(past.Image)
	h.apply(past.Put(metadatatest.RemoveTopicRecord(1)))
	if _, err := h.host.Compare(past.Image); err != nil {
		t.Fatal(err)
	}
	if removed := h.logManager.RemoveRenamed(t.Context()); len(removed) > 0 {
		t.Errorf("removed %v", removed)
	}
	for _, want := range []string{"gone-0", "unknown-0", "kept-0"} {
		if !slices.Contains(logtest.Dirs(t, dir), want) {
			t.Errorf("%s does not exist: %v", want, logtest.Dirs(t, dir))
		}
	}
	// A new topic may use the same name: the retained data is renamed.
	h.apply(past.Put(metadatatest.TopicRecord("unknown", 9), metadatatest.PartitionRecord(9, 0, 1, 1)))
	appendOne(t, h.partition(t, 9, 0), 1)
	if !slices.Contains(logtest.Dirs(t, dir), "unknown-0-stray") {
		t.Errorf("retained data was not renamed: %v", logtest.Dirs(t, dir))
	}
	if len(h.failures) > 0 {
		t.Errorf("failures %v", h.failures)
	}

	h.apply(past.Put(confirmRecord(1)))
	h.logManager.RemoveRenamed(t.Context())
	if got := logtest.Dirs(t, dir); slices.ContainsFunc(got, func(d string) bool { return strings.HasPrefix(d, "gone") }) || !slices.Contains(got, "kept-0") {
		t.Errorf("after the confirmation: %v", got)
	}
}

// Retained data is not reported as deleted, because the controller would then remove the pending deletion, and the data
// would become a stray log. Callers that wait for the deletion continue to wait.
func TestDeferredDeletionsAreNotReported(t *testing.T) {
	dir := t.TempDir()
	h, w := newHosting(t, dir), metadatatest.NewWorld(t)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 5), metadatatest.TopicRecord("gone", 1), metadatatest.PartitionRecord(1, 0, 1, 1)))
	appendOne(t, h.partition(t, 1, 0), 1)
	if err := h.logManager.Shutdown(5); err != nil {
		t.Fatal(err)
	}

	past := metadatatest.NewWorld(t)
	past.Put(metadatatest.BrokerRecord(1, 5), metadatatest.TopicRecord("gone", 1), metadatatest.PartitionRecord(1, 0, 1, 1), metadatatest.LineageRecord(1))
	h = newHosting(t, dir)
	h.start(t, past.Put(metadatatest.RemoveTopicRecord(1)))
	hasData := func() bool {
		_, changed := h.applied.Watch()
		return h.HoldsAny([]image.TopicID{metadatatest.TopicID(1)}, changed)
	}
	if n, _ := h.report(h.applied.Image()); n > 0 || !hasData() {
		t.Errorf("unconfirmed: %d reported, data exists %v", n, hasData())
	}

	h.apply(past.Put(confirmRecord(1)))
	for _, r := range h.logManager.RemoveRenamed(t.Context()) {
		h.removed(r)
	}
	if n, _ := h.report(h.applied.Image()); n != 1 || hasData() || len(logtest.Dirs(t, dir)) > 0 {
		t.Errorf("confirmed: %d reported, data exists %v, %v", n, hasData(), logtest.Dirs(t, dir))
	}
}
