package coordinator_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/coordinator"
	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
)

// rig is a coordinator on broker 1, which leads partition 0 of the internal topic in leader epoch 0.
type rig struct {
	t       *testing.T
	world   *metadatatest.World
	disk    *disk
	c       *coordinator.Coordinator[*names]
	effects []any
	log     bytes.Buffer
	logger  *slog.Logger
	memory  *coordinator.Memory
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, world: metadatatest.NewWorld(t), disk: &disk{}, memory: coordinator.NewMemory(1 << 20)}
	r.logger = slog.New(slog.NewTextHandler(&r.log, &slog.HandlerOptions{Level: slog.LevelWarn}))
	r.c = r.coordinator(1)
	t.Cleanup(func() { r.c.Close() })
	r.disk.moved = func() { r.c.Notify(image.PartitionID{Topic: metadatatest.TopicID(1)}) }
	r.world.Put(metadatatest.TopicRecord("names", 1), metadatatest.PartitionRecord(1, 0, 1, 1, 2))
	return r
}

func (r *rig) coordinator(id image.BrokerID) *coordinator.Coordinator[*names] {
	return coordinator.New(coordinator.Config[*names]{
		Topic: "names", Self: id, New: newNames, Open: r.disk.open, Effect: func(_ int32, e any) { r.effects = append(r.effects, e) },
		ReplicationMax: 5 * time.Second, Now: time.Now, Logger: r.logger, Memory: r.memory,
	})
}

// start applies the newest image and waits until the partition is loaded.
func (r *rig) start() {
	r.c.Apply(r.world.Image)
	synctest.Wait()
}

// result is what a call has returned: "" while it waits, "ok", "false", or an error.
type result struct{ answer atomic.Pointer[string] }

func (r *result) set(response any, err error) {
	answer := "ok"
	switch {
	case err != nil:
		answer = err.Error()
		if ke := (*kerr.Error)(nil); errors.As(err, &ke) {
			answer = ke.Message
		}
	case response != nil && response != true:
		answer = fmt.Sprint(response)
	}
	if !r.answer.CompareAndSwap(nil, &answer) {
		panic("a call was answered twice")
	}
}

func (r *result) text() string {
	if answer := r.answer.Load(); answer != nil {
		return *answer
	}
	return ""
}

// call sends a request without waiting for the response.
func (r *rig) call(request any) *result {
	out := &result{}
	r.c.Call(0, machine.Call{Request: request}, out.set)
	return out
}

// settled sends a request, waits until the coordinator has nothing to do, and returns the result.
func (r *rig) settled(request any) string {
	out := r.call(request)
	synctest.Wait()
	return out.text()
}

func (r *rig) expect(what string, got, want string) {
	r.t.Helper()
	if got != want {
		r.t.Errorf("%s: %q, want %q", what, got, want)
	}
}

func TestAnswersWaitForReplication(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.expect("before the election", r.settled(put{"a"}), "NOT_COORDINATOR")
		r.start()
		r.expect("put a", r.settled(put{"a"}), "ok")
		r.disk.pause(true)
		b, a, now, read := r.call(put{"b"}), r.call(hasNow("a")), r.call(hasNow("b")), r.call(has("b"))
		synctest.Wait()
		r.expect("put b", b.text(), "")
		r.expect("decided on b", now.text(), "")
		r.expect("decided after b", a.text(), "")
		r.expect("read b", read.text(), "false")
		r.disk.pause(false)
		synctest.Wait()
		for _, c := range []*result{b, a, now} {
			r.expect("after the replication", c.text(), "ok")
		}
		r.expect("read b", r.settled(has("b")), "ok")
	})
}

func TestAnswersTimeOutAndRecordsStay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		r.disk.pause(true)
		parked := r.call(park{})
		late, e := r.call(put{"a"}), r.call(effect("e"))
		time.Sleep(5*time.Second - time.Millisecond)
		synctest.Wait()
		r.expect("after less than 5 s", late.text(), "")
		time.Sleep(time.Millisecond)
		synctest.Wait()
		r.expect("after 5 s", late.text(), "COORDINATOR_NOT_AVAILABLE")
		r.expect("after 5 s", e.text(), "COORDINATOR_NOT_AVAILABLE")
		r.expect("parked", parked.text(), "")
		if len(r.effects) > 0 {
			t.Errorf("effects %v before the replication", r.effects)
		}
		r.disk.pause(false)
		synctest.Wait()
		r.expect("the record is replicated later", r.settled(has("a")), "ok")
		if d := cmp.Diff([]any{"e"}, r.effects); d != "" {
			t.Errorf("effects (-want +got):\n%s", d)
		}
		r.expect("open", r.settled(open{}), "ok")
		r.expect("parked", parked.text(), "ok")
	})
}

// Of several calls in one batch, only the one fails whose records cannot be appended.
func TestFailedAppendRestoresTheState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		r.disk.failWith(func(b recordbatch.Batch) error {
			if bytes.Contains(b, []byte("bad")) {
				return kerr.NotEnoughReplicas
			}
			return nil
		})
		parked := r.call(park{})
		calls := []*result{r.call(put{"a"}), r.call(put{"b", "bad"}), r.call(hasNow("bad")), r.call(put{"c"}), r.call(put{strings.Repeat("x", 2000)})}
		synctest.Wait()
		var got []string
		for _, c := range calls {
			got = append(got, c.text())
		}
		if d := cmp.Diff([]string{"ok", "COORDINATOR_NOT_AVAILABLE", "false", "ok", "UNKNOWN_SERVER_ERROR"}, got); d != "" {
			t.Errorf("answers (-want +got):\n%s", d)
		}
		if n := strings.Count(r.log.String(), "increase max.message.bytes"); n != 1 {
			t.Errorf("%d warnings about the large record, want 1:\n%s", n, &r.log)
		}
		view, err := r.c.View(0)
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(map[string]int64{"a": 0, "c": 1}, view.stored); d != "" {
			t.Errorf("state (-want +got):\n%s", d)
		}
		r.disk.failWith(func(recordbatch.Batch) error { return kerr.NotEnoughReplicas })
		r.expect("open", r.settled(open{}), "COORDINATOR_NOT_AVAILABLE")
		r.expect("still parked", parked.text(), "")
		r.disk.failWith(nil)
		r.expect("open again", r.settled(open{}), "ok")
		r.expect("parked", parked.text(), "ok")
	})
}

// A deletion that is too large for one batch is appended in several. If one of them fails, the client repeats the request.
func TestDeletionInSeveralBatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		var all remove
		for i := range 30 {
			all = append(all, fmt.Sprint(i, strings.Repeat("x", 100)))
			r.expect("put", r.settled(put{all[i]}), "ok")
		}
		appends := 0
		r.disk.failWith(func(recordbatch.Batch) error {
			if appends++; appends == 3 {
				return kerr.NotEnoughReplicas
			}
			return nil
		})
		r.disk.pause(true)
		first, failed, last := r.call(put{"a"}), r.call(all), r.call(put{"b"})
		r.disk.pause(false)
		synctest.Wait()
		r.expect("a request before", first.text(), "ok")
		r.expect("the third batch fails", failed.text(), "COORDINATOR_NOT_AVAILABLE")
		r.expect("a request after", last.text(), "ok")
		r.expect("deleted by the first batch", r.settled(has(all[0])), "false")
		r.expect("not deleted yet", r.settled(has(all[29])), "ok")
		r.expect("repeated", r.settled(all), "ok")
		r.world.Put(metadatatest.LeaderRecord(1, 0, 1, 1, 2))
		r.start()
		if view, err := r.c.View(0); err != nil || len(view.stored) != 2 {
			t.Errorf("after a failover: %d names, error %v; want 2 names", len(view.stored), err)
		}
	})
}

func TestTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		now := time.Now()
		for _, l := range []later{{"a", now.Add(time.Second)}, {"b", now.Add(2 * time.Second)}, {"c", now.Add(3 * time.Second)}, {"d", now.Add(4 * time.Second)}} {
			r.expect("set", r.settled(l), "ok")
		}
		r.settled(later{name: "b"})
		r.settled(later{"c", now.Add(10 * time.Second)})
		r.settled(later{"d", now.Add(time.Second)})
		time.Sleep(5 * time.Second)
		synctest.Wait()
		for name, want := range map[has]string{"a": "ok", "b": "false", "c": "false", "d": "ok"} {
			r.expect("after 5 s: "+string(name), r.settled(name), want)
		}
		r.disk.failWith(func(recordbatch.Batch) error { return kerr.NotEnoughReplicas })
		time.Sleep(5 * time.Second)
		r.expect("append fails", r.settled(has("c")), "false")
		r.disk.failWith(nil)
		time.Sleep(time.Second)
		r.expect("repeated", r.settled(has("c")), "ok")
	})
}

// A call that is received before a timer is due also takes effect before it, even if the call and the timer are in
// different batches.
func TestQueuedCallChangesADueTimer(t *testing.T) {
	for name, at := range map[string]time.Duration{"later": time.Minute, "cancelled": -1} {
		for _, batches := range []int{1, 3} {
			synctest.Test(t, func(t *testing.T) {
				r := newRig(t)
				r.start()
				r.settled(later{"a", time.Now().Add(time.Second)})
				blocked := make(chan struct{})
				r.disk.failWith(func(recordbatch.Batch) error { <-blocked; return nil })
				r.call(put{"b"})
				synctest.Wait() // the partition's goroutine is in the append
				change := later{name: "a"}
				if at > 0 {
					change.at = time.Now().Add(at)
				}
				r.call(change)
				for i := range batches {
					r.call(put{fmt.Sprint(i, strings.Repeat("x", 700))})
				}
				time.Sleep(2 * time.Second)
				close(blocked)
				synctest.Wait()
				r.expect(fmt.Sprintf("%s, %d batches: a", name, batches), r.settled(has("a")), "false")
			})
		}
	}
}

func TestTransactionsArePendingUntilTheirMarkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		p, q := machine.Producer{ID: 7}, machine.Producer{ID: 8, Epoch: 3}
		r.call(put{"a"})
		r.call(putIn{p, "b"})
		r.call(putIn{q, "c"})
		r.expect("put in a transaction", r.settled(putIn{p, "d"}), "ok")
		for i, want := range []machine.Producer{machine.NoProducer, p, q, p} {
			if b := r.disk.batches[i]; b.ProducerID() != want.ID || b.ProducerEpoch() != want.Epoch || b.IsTransactional() != (want != machine.NoProducer) {
				t.Errorf("batch %d: producer %d, epoch %d, transactional %v; want %+v", i, b.ProducerID(), b.ProducerEpoch(), b.IsTransactional(), want)
			}
		}
		r.expect("before the marker", r.settled(has("b")), "false")
		var marked result
		r.c.WriteMarker(0, log.Marker{ProducerID: p.ID, ProducerEpoch: p.Epoch, Commit: true}, func(err error) { marked.set(nil, err) })
		r.c.WriteMarker(0, log.Marker{ProducerID: q.ID, ProducerEpoch: q.Epoch}, func(error) {})
		synctest.Wait()
		r.expect("marker", marked.text(), "ok")
		want := map[string]int64{"a": 0, "b": 4, "d": 4}
		for _, where := range []string{"before a failover", "after a failover"} {
			view, err := r.c.View(0)
			if err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(want, view.stored); d != "" {
				t.Errorf("%s (-want +got):\n%s", where, d)
			}
			r.world.Put(metadatatest.LeaderRecord(1, 0, 1, 1, 2))
			r.start()
		}
	})
}

// A broker crashes at any point. Every name that it has acknowledged exists at the next coordinator.
func TestFailoverKeepsAcknowledgedRecords(t *testing.T) {
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			r := newRig(t)
			r.start()
			calls := map[string]*result{}
			for round := range 5 {
				r.disk.pause(true)
				for i := range random.IntN(20) {
					name := fmt.Sprintf("%d-%d", round, i)
					calls[name] = r.call(put{name})
					if random.IntN(3) == 0 {
						synctest.Wait()
					}
					for range random.IntN(3) {
						r.disk.replicate()
					}
				}
				synctest.Wait()
				r.disk.lose(r.disk.high + random.Int64N(r.disk.end-r.disk.high+1))
				leader := int32(round%2 + 1)
				r.world.Put(metadatatest.LeaderRecord(1, 0, 3-leader, 1, 2))
				next := r.coordinator(image.BrokerID(3 - leader))
				next.Apply(r.world.Image)
				r.c.Close()
				r.c = next
				r.disk.pause(false)
				synctest.Wait()
			}
			defer r.c.Close()
			for name, c := range calls {
				if c.text() == "" {
					t.Errorf("seed %d: %s has no answer", seed, name)
				}
				if c.text() == "ok" && r.settled(has(name)) != "ok" {
					t.Errorf("seed %d: %s was acknowledged and is lost", seed, name)
				}
			}
		})
	}
}

func TestLeadershipChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		old := r.world.Image
		r.start()
		r.settled(put{"a"})
		parked := r.call(park{})
		r.disk.pause(true)
		waiting := r.call(put{"b"})
		synctest.Wait()
		lost := r.world.Put(metadatatest.LeaderRecord(1, 0, 2, 1, 2))
		r.start()
		r.expect("parked", parked.text(), "NOT_COORDINATOR")
		r.expect("waiting", waiting.text(), "NOT_COORDINATOR")
		r.c.Apply(old)
		r.expect("an older image", r.settled(put{"c"}), "NOT_COORDINATOR")

		r.world.Put(metadatatest.LeaderRecord(1, 0, 1, 1, 2))
		r.start()
		r.c.Apply(lost)
		// The previous coordinator may have answered what is above the high watermark, so nothing is read before it is
		// replicated.
		r.expect("read while the log is not replicated", r.settled(has("a")), "COORDINATOR_LOAD_IN_PROGRESS")
		r.disk.pause(false)
		synctest.Wait()
		r.expect("read", r.settled(has("b")), "ok")
		view, _ := r.c.View(0)
		if view.epoch != 2 || view.topics != 1 {
			t.Errorf("leader epoch %d, %d topics; want 2 and 1", view.epoch, view.topics)
		}
		r.world.Put(metadatatest.TopicRecord("other", 2))
		r.start()
		if view, _ = r.c.View(0); view.topics != 2 {
			t.Errorf("%d topics after a change of the metadata, want 2", view.topics)
		}
		if d := cmp.Diff([]int32{0}, r.c.Led()); d != "" {
			t.Errorf("led partitions (-want +got):\n%s", d)
		}
		r.world.Put(metadatatest.RemoveTopicRecord(1))
		r.start()
		r.expect("after the topic was deleted", r.settled(has("a")), "NOT_COORDINATOR")
	})
}

// The log is compacted: its start, a batch and records inside of a batch are missing, and also its last record.
func TestLoadAcceptsGaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		for _, offsets := range [][]int64{{1000, 1004}, {1010}} {
			var records []recordbatch.Record
			for _, o := range offsets {
				records = append(records, recordbatch.Record{Offset: o, Key: fmt.Append(nil, o), Value: []byte{1}})
			}
			b, err := recordbatch.Build(recordbatch.Header{ProducerID: -1}, records)
			if err != nil {
				t.Fatal(err)
			}
			r.disk.batches = append(r.disk.batches, b)
		}
		r.disk.start, r.disk.end, r.disk.high = 990, 1020, 1020
		r.start()
		r.expect("put", r.settled(put{"a"}), "ok")
		view, err := r.c.View(0)
		if err != nil {
			t.Fatal(err)
		}
		if d := cmp.Diff(map[string]int64{"1000": 1000, "1004": 1004, "1010": 1010, "a": 1020}, view.stored); d != "" {
			t.Errorf("state (-want +got):\n%s", d)
		}
		if r.disk.reads != 3 {
			t.Errorf("the log was read %d times, want 3", r.disk.reads)
		}
	})
}

// If the log contains a record that the coordinator has not written, the state is loaded again.
func TestUnexpectedOffsetLoadsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		parked := r.call(park{})
		r.settled(put{"a"})
		log, _ := r.disk.open(image.PartitionID{}, 0)
		b, err := recordbatch.Build(recordbatch.Header{ProducerID: -1}, []recordbatch.Record{{Offset: 1, Key: []byte("foreign"), Value: []byte{1}}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := log.Append(b); err != nil {
			t.Fatal(err)
		}
		r.expect("put", r.settled(put{"b"}), "NOT_COORDINATOR")
		r.expect("parked", parked.text(), "NOT_COORDINATOR")
		for _, name := range []has{"a", "foreign", "b"} {
			r.expect(string(name), r.settled(name), "ok")
		}
	})
}

// A partition whose log is damaged is not served. An election starts another load.
func TestFailedLoad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		r.settled(put{damaged})
		for _, want := range []string{"NOT_COORDINATOR", "ok"} {
			r.world.Put(metadatatest.LeaderRecord(1, 0, 1, 1, 2))
			r.start()
			r.expect("after an election", r.settled(put{"a"}), want)
			r.expect("after an election", r.settled(has("a")), want)
			if _, failed := r.c.Unavailable(); failed > 0 != (want != "ok") {
				t.Errorf("%d failed partitions, a request returns %s", failed, want)
			}
			r.disk.batches = nil
		}
	})
}

func TestPartitionOf(t *testing.T) {
	var got []int32
	keys := []string{"", "g1", "orders", "billing", "test-group", "polygenelubricants", "gruppe-é", "😀"}
	for _, key := range keys {
		got = append(got, coordinator.PartitionOf(key, 50))
	}
	if want := []int32{0, 42, 31, 9, 12, 0, 3, 49}; !slices.Equal(got, want) {
		t.Errorf("partitions of %q: %v, want %v", keys, got, want)
	}
}
