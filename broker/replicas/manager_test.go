package replicas

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

func TestReplicasGetTheRoleInTheImage(t *testing.T) {
	h, w := newHosting(t, t.TempDir()), metadatatest.NewWorld(t)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.BrokerRecord(2, 1), metadatatest.BrokerRecord(3, 2)))
	h.apply(w.Put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1, 2), metadatatest.PartitionRecord(1, 1, 2, 2, 1), metadatatest.PartitionRecord(1, 2, 2, 2, 3), metadatatest.PartitionRecord(1, 3, -1, 1)))
	if d := cmp.Diff([]string{"a-0", "a-1", "a-3"}, logtest.Dirs(t, h.dir)); d != "" {
		t.Errorf("directories (-want +got):\n%s", d)
	}
	want := []string{"remove 1/0", "remove 1/1", "remove 1/3", "add 1/1 from 2 at b2:9 epoch 0"}
	got := h.fetched.taken()
	slices.Sort(got[1:3])
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("fetches (-want +got):\n%s", d)
	}
	if got := h.partition(t, 1, 0).state().String(); !strings.HasPrefix(got, "Leader leader=1 le=0 pe=0") {
		t.Error(got)
	}
	if _, err := h.Get(image.PartitionID{Topic: metadatatest.TopicID(1), Partition: 2}); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("not hosted: %v", err)
	}
	if _, err := h.Get(image.PartitionID{Topic: metadatatest.TopicID(9)}); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("unknown: %v", err)
	}

	// A leader becomes a follower and fetches from its successor. A change of only the ISR does not affect fetches.
	h.apply(w.Put(metadatatest.LeaderRecord(1, 0, 2, 2)))
	if d := cmp.Diff([]string{"remove 1/0", "add 1/0 from 2 at b2:9 epoch 1"}, h.fetched.taken()); d != "" {
		t.Errorf("fetches (-want +got):\n%s", d)
	}
	if _, err := h.partition(t, 1, 0).AppendAsLeader(nil, 1); err == nil {
		t.Error("a follower appended")
	}
	h.apply(w.Put(metadatatest.ISRRecord(1, 0, 2, 1)))
	if got := h.fetched.taken(); got != nil {
		t.Errorf("fetches after a change of the ISR: %q", got)
	}
	if h.applied.Image() != w.Image || h.failures != nil {
		t.Errorf("applied %d of %d, failures %q", h.applied.Image().Offset(), w.Image.Offset(), h.failures)
	}
}

// A replica that is removed from an existing topic is deleted, also if the change arrives as a complete image.
func TestRemovedReplicaOfASurvivingTopicIsDeleted(t *testing.T) {
	h, w := newHosting(t, t.TempDir()), metadatatest.NewWorld(t)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 2, 2, 1), metadatatest.PartitionRecord(1, 1, 2, 2, 1)))
	other := metadatatest.NewWorld(t)
	other.Put(metadatatest.BrokerRecord(1, 0), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 2, 2, 3), metadatatest.PartitionRecord(1, 1, 2, 2, 1))
	h.apply(other.Put(metadatatest.BrokerRecord(7, 9)))
	if d := cmp.Diff([]string{"a-0-delete", "a-1"}, logtest.Dirs(t, h.dir)); d != "" {
		t.Errorf("directories (-want +got):\n%s", d)
	}
}

// If metadata changes the role of a replica while a fetch writes to its log, the fetch ends without an error.
func TestOutdatedFetchChangesNothing(t *testing.T) {
	h, w := newHosting(t, t.TempDir()), metadatatest.NewWorld(t)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.BrokerRecord(2, 1), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 2, 2, 1)))
	r := h.partition(t, 1, 0)
	fetched := followedLog{r, 0}
	h.apply(w.Put(metadatatest.LeaderRecord(1, 0, 1, 1)))
	_, cut := fetched.TruncateTo(0)
	for what, err := range map[string]error{
		"append":            fetched.AppendAsFollower(logtest.Batch{Values: logtest.Records(1, 10)}.Bytes(), 0),
		"cut":               cut,
		"restart":           fetched.RestartAt(7),
		"advance the start": fetched.AdvanceLogStart(0),
	} {
		if !errors.Is(err, replica.ErrOvertaken) {
			t.Errorf("%s: %v", what, err)
		}
	}
	if start, _, end := r.partitionLog.Offsets(); start != 0 || end != 0 {
		t.Errorf("the log goes from %d to %d", start, end)
	}
}

// A topic that is deleted and created again within one image starts empty with its new id. The metadata offset of the
// deletion is stored on disk first.
func TestRecreatedTopicStartsEmpty(t *testing.T) {
	h, w := newHosting(t, t.TempDir()), metadatatest.NewWorld(t)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1)))
	old := h.partition(t, 1, 0)
	if a := appendOne(t, old, acksAll); a.LastOffset != 0 {
		t.Fatalf("appended at %d", a.LastOffset)
	}
	h.apply(w.Put(metadatatest.RemoveTopicRecord(1), metadatatest.TopicRecord("a", 2), metadatatest.PartitionRecord(2, 0, 1, 1)))
	if d := cmp.Diff([]string{"a-0", "a-0-delete"}, logtest.Dirs(t, h.dir)); d != "" {
		t.Errorf("directories (-want +got):\n%s", d)
	}
	if _, high, end := h.partition(t, 2, 0).partitionLog.Offsets(); high != 0 || end != 0 {
		t.Errorf("new log has watermark %d and end %d", high, end)
	}
	if _, err := h.Get(image.PartitionID{Topic: metadatatest.TopicID(1)}); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("the old id: %v", err)
	}
	if err := old.CanAppend(1); !errors.Is(err, kerr.NotLeaderForPartition) {
		t.Errorf("a request with the old replica: %v", err)
	}
	if p, err := metadata.NewAppliedPosition(env.OS(""), h.dir, h.log).Load(); err != nil || p.Offset != w.Image.Offset() {
		t.Errorf("stored offset %d, but the deletion is based on %d (%v)", p.Offset, w.Image.Offset(), err)
	}
	if !h.holds(1) {
		t.Error("data of the deleted topic exists, but is not reported as existing")
	}
	h.logManager.RemoveRenamed(context.Background())
	if deleted, failed := h.report(h.applied.Image()); deleted != 1 || failed != 0 {
		t.Errorf("report: deleted %v, failed %v", deleted, failed)
	}
}

// KAFKA-16814: logs are matched by topic id. A log that belongs to this broker stays. Logs that the metadata does not
// contain, or that have no topic id, are renamed. Only logs with a pending deletion are deleted.
func TestStartComparesTheDiskByTopicID(t *testing.T) {
	dir := t.TempDir()
	h, w := newHosting(t, dir), metadatatest.NewWorld(t)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 0),
		metadatatest.TopicRecord("t", 1), metadatatest.PartitionRecord(1, 0, 1, 1), metadatatest.TopicRecord("u", 2), metadatatest.PartitionRecord(2, 0, 1, 1),
		metadatatest.TopicRecord("w", 3), metadatatest.PartitionRecord(3, 0, 1, 1), metadatatest.TopicRecord("deletedTopics", 4), metadatatest.PartitionRecord(4, 0, 1, 1),
		metadatatest.TopicRecord("moved", 5), metadatatest.PartitionRecord(5, 0, 1, 1)))
	for n := byte(1); n <= 5; n++ {
		appendOne(t, h.partition(t, n, 0), 1)
	}
	if err := h.logManager.Shutdown(5); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"partition.metadata", "partition.checksums"} { // both contain the topic id
		if err := os.Remove(filepath.Join(dir, "w-0", name)); err != nil {
			t.Fatal(err)
		}
	}
	now := metadatatest.NewWorld(t)
	now.Put(metadatatest.BrokerRecord(1, 0), metadatatest.TopicRecord("t", 1), metadatatest.PartitionRecord(1, 0, 1, 1), metadatatest.TopicRecord("u", 22), metadatatest.PartitionRecord(22, 0, 1, 1),
		metadatatest.TopicRecord("w", 3), metadatatest.PartitionRecord(3, 0, 1, 1), metadatatest.TopicRecord("deletedTopics", 4), metadatatest.PartitionRecord(4, 0, 1, 1),
		metadatatest.TopicRecord("moved", 5), metadatatest.PartitionRecord(5, 0, 2, 2))
	h = newHosting(t, dir)
	h.start(t, now.Put(metadatatest.RemoveTopicRecord(4)))
	want := []string{"deletedTopics-0-delete", "moved-0-stray", "t-0", "u-0", "u-0-stray", "w-0", "w-0-stray"}
	if d := cmp.Diff(want, logtest.Dirs(t, dir)); d != "" {
		t.Errorf("directories (-want +got):\n%s", d)
	}
	if end := h.partition(t, 1, 0).partitionLog.LogEndOffset(); end != 1 {
		t.Errorf("the good log ends at %d", end)
	}
	if end := h.partition(t, 22, 0).partitionLog.LogEndOffset(); end != 0 {
		t.Errorf("the recreated topic's log ends at %d", end)
	}
}

func TestOnlyReplicasThatMetadataReliesOnAreReportedLost(t *testing.T) {
	w := metadatatest.NewWorld(t)
	elr := metadatatest.PartitionRecord(1, 2, 2, 1, 2)
	elr.GetPartition().Isr, elr.GetPartition().Elr = []int32{2}, []int32{1}
	known := metadatatest.PartitionRecord(1, 3, -1, 1, 2)
	known.GetPartition().Isr, known.GetPartition().LastKnownElr = nil, []int32{1}
	out := metadatatest.PartitionRecord(1, 4, 2, 1, 2)
	out.GetPartition().Isr = []int32{2}
	im := w.Put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1, 2), metadatatest.PartitionRecord(1, 1, 1, 1, 2), elr, known, out, metadatatest.PartitionRecord(1, 5, 2, 2))
	lost := Lost(im, 1, func(id image.PartitionID) bool { return id.Partition == 1 })
	if len(lost) != 1 || !slices.Equal(lost[0].Partitions, []int32{0, 2, 3}) || !slices.Equal(lost[0].TopicId, metadatatest.TopicID(1).Bytes()) {
		t.Errorf("got %v", lost)
	}
	if lost := Lost(im, 3, func(image.PartitionID) bool { return false }); len(lost) != 0 {
		t.Errorf("a broker without replicas lost %v", lost)
	}
}

// A late lag check means that this process was paused, not that the followers lag.
func TestLateLagCheckIsSkipped(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		e, clock := env.OS(""), faultenv.NewClock()
		e.Clock = clock
		h, w := newHostingIn(t, e, dir), metadatatest.NewWorld(t)
		h.start(t, w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.BrokerRecord(2, 1), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1, 2)))
		appendOne(t, h.partition(t, 1, 0), 1)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go h.CheckLags(ctx)
		time.Sleep(10 * time.Second)
		clock.Jump(time.Minute) // the process is paused
		time.Sleep(6 * time.Second)
		synctest.Wait()
		if n := h.proposals(); n != 0 {
			t.Fatalf("%d proposals after the pause", n)
		}
		time.Sleep(15 * time.Second)
		synctest.Wait()
		if n := h.proposals(); n != 1 {
			t.Fatalf("%d proposals after the follower did not fetch", n)
		}
		cancel()
		synctest.Wait()
	})
}

// Data that cannot be removed is reported once, with the reason. Its later removal is reported too.
func TestFailedDeletionIsReportedWithItsReason(t *testing.T) {
	h, w := newHosting(t, t.TempDir()), metadatatest.NewWorld(t)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1)))
	h.apply(w.Put(metadatatest.RemoveTopicRecord(1)))
	name := log.Replica{Name: log.Name{Topic: "a"}, TopicID: metadatatest.TopicID(1)}
	h.removed(log.Removal{Replica: name, State: log.DirDeleting, Err: errors.New("permission denied")})
	if d, f := h.report(w.Image); d != 0 || f != 1 {
		t.Errorf("%d deleted, %d failed", d, f)
	}
	reported := w.Put(&metadatapb.Record{Kind: &metadatapb.Record_ReplicaDeletionFailed{ReplicaDeletionFailed: &metadatapb.ReplicaDeletionFailed{
		BrokerId: 1, TopicId: metadatatest.TopicID(1).Bytes(), Failure: "permission denied", FailureSinceMs: 1,
	}}})
	if d, f := h.report(reported); d != 0 || f != 0 {
		t.Errorf("already reported: %d deleted, %d failed", d, f)
	}
	for _, r := range h.logManager.RemoveRenamed(t.Context()) {
		h.removed(r)
	}
	if d, f := h.report(reported); d != 1 || f != 0 {
		t.Errorf("removed: %d deleted, %d failed", d, f)
	}
}

// A replica whose log could not be loaded is deleted with its topic. Its data counts as existing until it is removed.
// The log of a new topic with the same name is kept.
func TestOfflineReplicaIsDeletedWithItsTopic(t *testing.T) {
	dir := t.TempDir()
	h, w := newHosting(t, dir), metadatatest.NewWorld(t)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1)))
	appendOne(t, h.partition(t, 1, 0), 1)
	if err := h.logManager.Shutdown(5); err != nil {
		t.Fatal(err)
	}
	segment := filepath.Join(dir, "a-0", "00000000000000000000.log")
	if err := errors.Join(os.Remove(segment), os.Mkdir(segment, 0o755)); err != nil {
		t.Fatal(err)
	}
	h = newHosting(t, dir)
	h.start(t, w.Image)
	if _, offline := h.host.Offline()[image.PartitionID{Topic: metadatatest.TopicID(1)}]; !offline {
		t.Fatal("the log was loaded")
	}
	h.apply(w.Put(metadatatest.RemoveTopicRecord(1), metadatatest.TopicRecord("a", 2), metadatatest.PartitionRecord(2, 0, 1, 1)))
	if d := cmp.Diff([]string{"a-0", "a-0-delete"}, logtest.Dirs(t, dir)); d != "" {
		t.Errorf("directories (-want +got):\n%s", d)
	}
	h.partition(t, 2, 0)
	if !h.holds(1) {
		t.Error("data of the deleted topic exists, but is not reported as existing")
	}
	deletedTopics := []image.TopicID{metadatatest.TopicID(1)}
	_, before := h.applied.Watch()
	if !h.HoldsAny(deletedTopics, before) {
		t.Error("a caller that waits for the deletion gets an answer before the data is removed")
	}
	for _, r := range h.logManager.RemoveRenamed(t.Context()) {
		h.removed(r)
	}
	<-before
	if _, changed := h.applied.Watch(); h.holds(1) || h.HoldsAny(deletedTopics, changed) {
		t.Error("removed data is reported as existing")
	}
	storage{h.Manager}.Delete([]engine.Stored{{ID: image.PartitionID{Topic: metadatatest.TopicID(3)}, Topic: "a"}})
	if h.holds(3) {
		t.Error("the directory of topic 2 counts as data of topic 3")
	}
	h.partition(t, 2, 0)
}

// A disk error in a running log stops the broker. A log that cannot be loaded at the start only goes offline.
func TestDiskFailures(t *testing.T) {
	dir := t.TempDir()
	h, w := newHosting(t, dir), metadatatest.NewWorld(t)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 0), metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1), metadatatest.TopicRecord("b", 2), metadatatest.PartitionRecord(2, 0, 1, 1)))
	appendOne(t, h.partition(t, 1, 0), 1)
	if err := h.logManager.Shutdown(5); err != nil {
		t.Fatal(err)
	}
	// A directory has the name of the segment file.
	segment := filepath.Join(dir, "a-0", "00000000000000000000.log")
	if err := errors.Join(os.Remove(segment), os.Mkdir(segment, 0o755)); err != nil {
		t.Fatal(err)
	}
	h = newHosting(t, dir)
	h.start(t, w.Image)
	if len(h.failures) != 0 {
		t.Errorf("the start failed: %q", h.failures)
	}
	if want := []image.PartitionID{{Topic: metadatatest.TopicID(1)}}; !slices.Equal(h.reportedLost, want) {
		t.Errorf("reported as lost: %v, want %v", h.reportedLost, want)
	}
	if _, err := h.Get(image.PartitionID{Topic: metadatatest.TopicID(1)}); !errors.Is(err, kerr.KafkaStorageError) {
		t.Errorf("offline partition: %v", err)
	}
	h.damaged.ids[image.PartitionID{Topic: metadatatest.TopicID(1)}] = struct{}{} // as if the load had reported damage first
	if pause, _ := (&repairer{rs: h.Manager}).round(t.Context()); pause < repairPauseMin {
		t.Errorf("the repair looks for the offline log again after %v", pause)
	}
	h.partition(t, 2, 0)
	if err := os.WriteFile(filepath.Join(dir, "c-0"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	h.apply(w.Put(metadatatest.TopicRecord("c", 3), metadatatest.PartitionRecord(3, 0, 1, 1)))
	if len(h.failures) != 1 || !strings.Contains(h.failures[0], "c-0") {
		t.Errorf("failures: %q", h.failures)
	}
}

// A replica gets no role before its entry in the list has been written. If writing fails, the broker stops.
func TestNoRoleBeforeTheLogIsListed(t *testing.T) {
	h, w := newHosting(t, t.TempDir()), metadatatest.NewWorld(t)
	h.start(t, w.Put(metadatatest.BrokerRecord(1, 0)))
	if err := os.Remove(filepath.Join(h.dir, "used-logs-checkpoint")); err != nil {
		t.Fatal(err)
	}
	h.apply(w.Put(metadatatest.TopicRecord("a", 1), metadatatest.PartitionRecord(1, 0, 1, 1)))
	if _, err := h.Get(image.PartitionID{Topic: metadatatest.TopicID(1)}); err == nil || len(h.failures) == 0 {
		t.Errorf("the replica has a role: %v, failures %q", err, h.failures)
	}
}
