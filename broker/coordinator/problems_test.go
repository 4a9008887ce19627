package coordinator_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/coordinator"
	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/broker/recordbatch"
)

// expectProblem checks that the coordinator has one problem whose reason contains want, or none if want is empty.
func (r *rig) expectProblem(when, want string) {
	r.t.Helper()
	synctest.Wait()
	got := r.c.Problems()
	if want == "" && len(got) > 0 || want != "" && (len(got) != 1 || !strings.Contains(got[0].Reason, want)) {
		r.t.Errorf("%s: problems %v, want %q", when, got, want)
	}
}

// While the second batch is damaged, not even the first one is served. After the repair, no election is needed.
func TestLoadIsRetriedUntilTheLogIsRepaired(t *testing.T) {
	for want, toggle := range map[string]func(*disk){
		"offsets 1 to 1 are damaged": func(d *disk) {
			if d.unreadable == nil {
				d.unreadable = errors.New("offsets 1 to 1 are damaged")
			} else {
				d.unreadable = nil
			}
		},
		"checksum":           func(d *disk) { d.batches[1][len(d.batches[1])-2] ^= 1 },
		"offsets 513 to 513": func(d *disk) { d.batches[1].SetBaseOffset(d.batches[1].BaseOffset() ^ 512) },
	} {
		synctest.Test(t, func(t *testing.T) {
			r := newRig(t)
			r.start()
			for _, name := range []string{"a", "b", "c"} {
				r.settled(put{name})
			}
			r.disk.change(func() { toggle(r.disk); r.disk.reads = 0 })
			r.world.Put(metadatatest.LeaderRecord(1, 0, 1, 1, 2))
			r.start()
			r.expectProblem("after the first load", want)
			time.Sleep(10 * time.Minute)
			r.expectProblem("later", want)
			r.expect("read", r.settled(has("a")), "NOT_COORDINATOR")
			r.expect("write", r.settled(put{"d"}), "NOT_COORDINATOR")
			if loads, lines := r.disk.reads/2, strings.Count(r.log.String(), "cannot be loaded"); loads != 125 || lines != 1 {
				t.Errorf("%d loads and %d log lines in 10 minutes, want 125 and 1", loads, lines)
			}
			r.disk.change(func() { toggle(r.disk) })
			time.Sleep(5 * time.Second)
			r.expectProblem("after the repair", "")
			for _, name := range []has{"a", "b", "c"} {
				r.expect("after the repair", r.settled(name), "ok")
			}
		})
	}
}

func TestFailedWritesAreProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		refuse := func(err error) {
			r.disk.failWith(func(recordbatch.Batch) error { return err })
			r.settled(put{"a"})
			r.disk.failWith(nil)
		}
		refuse(kerr.InvalidProducerEpoch)
		r.expectProblem("a fenced producer", "")
		refuse(kerr.KafkaStorageError)
		r.expectProblem("a disk error", "records cannot be written: KAFKA_STORAGE_ERROR")
		r.settled(put{"a"})
		r.expectProblem("after a write", "")
		refuse(kerr.NotEnoughReplicas)
		time.Sleep(4 * time.Minute)
		r.expectProblem("too few replicas", "NOT_ENOUGH_REPLICAS")
		time.Sleep(time.Minute)
		r.expectProblem("without further requests", "")

		r.disk.pause(true)
		r.call(put{"b"})
		time.Sleep(time.Hour)
		r.expectProblem("no replication", "not replicated within 5s")
		r.world.Put(metadatatest.LeaderRecord(1, 0, 1, 1, 2))
		r.start()
		time.Sleep(5 * time.Second)
		r.expectProblem("no replication after an election", "still not replicated after 5s")
		r.disk.pause(false)
		r.expectProblem("after the replication", "")
	})
}

func TestLimitsAreProblems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.memory = coordinator.NewMemory(3000)
		r.c = r.coordinator(1)
		r.start()
		large := "\x00\x01\x00\x07billing" + name("x", 2000)
		r.settled(put{large})
		r.expectProblem("a large record", `"billing" are refused, because its records need 2082 bytes: increase max.message.bytes of names, which is 1000`)
		r.disk.change(func() { r.disk.limit = 5000 })
		r.world.Put(metadatatest.TopicRecord("other", 2))
		r.start()
		r.expectProblem("with a larger limit", "")
		r.expect("with a larger limit", r.settled(put{large}), "ok")
		r.settled(put{name("y", 2000)})
		r.expectProblem("no memory", "coordinator.memory.max.bytes")
		r.settled(remove{large})
		r.expectProblem("after a deletion", "")

		r.disk.change(func() { r.disk.limit = 100 })
		for i := range 20 {
			r.settled(put{fmt.Sprintf("\x00\x01\x00\x02%02d%s", i, name("x", 200))})
		}
		if n := len(r.c.Problems()); n != 8 {
			t.Errorf("%d problems for 20 groups, want the limit of 8", n)
		}
	})
}
