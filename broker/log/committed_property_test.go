package log_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
)

// committedValues returns the newest value of each key as a consumer with isolation level read_committed sees it. Deleted
// keys are missing.
func committedValues(t tester, l *log.Log) map[string]string {
	t.Helper()
	values, ignored := map[string]string{}, map[int64]bool{}
	bounds := l.Bounds()
	for from := bounds.Start; from < bounds.Stable; {
		s, err := l.Slice(log.Range{Offset: from, UpperBound: bounds.Stable, BytesMax: 400, AtLeastOne: true, Aborted: true})
		if err != nil {
			t.Fatal(err)
		}
		if s == nil {
			break
		}
		p, err := s.Bytes()
		s.Release()
		if err != nil {
			t.Fatal(err)
		}
		list := s.Aborted
		for b := range recordbatch.All(p) {
			from = b.NextOffset()
			list = slices.DeleteFunc(list, func(a log.AbortedTransaction) bool {
				begun := a.FirstOffset <= b.LastOffset()
				ignored[a.ProducerID] = ignored[a.ProducerID] || begun
				return begun
			})
			switch {
			case b.IsControl():
				delete(ignored, b.ProducerID())
			case !b.IsTransactional() || !ignored[b.ProducerID()]:
				apply(values, b)
			}
		}
	}
	return values
}

// apply applies the records of a batch to the newest value of each key.
func apply(values map[string]string, b recordbatch.Batch) {
	r := recordbatch.NewReader(b)
	defer r.Close()
	for r.Next() {
		if r.Record.Value == nil {
			delete(values, string(r.Record.Key))
		} else {
			values[string(r.Record.Key)] = string(r.Record.Value)
		}
	}
}

// appendedBatch is a batch that was appended, with the outcome of its transaction.
type appendedBatch struct {
	batch   recordbatch.Batch
	aborted bool
}

// TestCommittedValuesSurviveCompaction writes transactions, and compacts and restarts the log at random times. A consumer
// that reads committed records always sees the newest committed value of each key.
func TestCommittedValuesSurviveCompaction(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newCompactedRig(t)
		r.config.Log.SegmentBytesMax = rapid.SampledFrom([]int32{100, 300, 1000}).Draw(t, "segmentBytesMax")
		r.config.CleanerKeyBytesMax = rapid.SampledFrom([]int64{24, 100, 100_000}).Draw(t, "keyBytesMax")
		r.start()
		l := r.open(foo0)
		var all []appendedBatch
		epochs, open := map[int64]int16{}, map[int64][]int{}
		for range rapid.IntRange(1, 40).Draw(t, "steps") {
			id := rapid.Int64Range(1, 2).Draw(t, "producer")
			end := l.LogEndOffset()
			switch rapid.SampledFrom([]string{"plain", "transaction", "transaction", "commit", "abort", "replicate", "compact", "compact", "restart"}).Draw(t, "step") {
			case "plain":
				all = append(all, appendedBatch{batch: putRandom(t, l, plain)})
			case "transaction":
				open[id] = append(open[id], len(all))
				all = append(all, appendedBatch{batch: putRandom(t, l, recordbatch.Header{Transactional: true, ProducerID: id, ProducerEpoch: epochs[id]})})
			case "commit":
				epochs[id]++
				mark(t, l, 1, log.Marker{ProducerID: id, ProducerEpoch: epochs[id], Commit: true})
				delete(open, id)
			case "abort":
				epochs[id]++
				mark(t, l, 1, log.Marker{ProducerID: id, ProducerEpoch: epochs[id]})
				for _, i := range open[id] {
					all[i].aborted = true
				}
				delete(open, id)
			case "replicate":
				l.RaiseHighWatermark(end)
			case "compact":
				r.must(l.Flush())
				r.clock.now = r.clock.now.Add(time.Duration(rapid.IntRange(0, 30).Draw(t, "hours")) * time.Hour)
				r.compactAll()
			case "restart":
				r.must(r.WriteCheckpoints())
				r.kill()
				l, _ = r.load(foo0)
				wantWhole(t, l)
			}
			want := map[string]string{}
			for _, a := range all {
				if a.batch.BaseOffset() < l.Bounds().Stable && !a.aborted {
					apply(want, a.batch)
				}
			}
			if got := committedValues(t, l); !maps.Equal(got, want) {
				t.Fatalf("committed values %v, want %v; %+v: %s", got, want, l.Bounds(), show(t, l))
			}
		}
	})
}

// putRandom appends a batch with random keys, and returns it as it is in the log.
func putRandom(t *rapid.T, l *log.Log, h recordbatch.Header) recordbatch.Batch {
	var text strings.Builder
	for range rapid.IntRange(1, 3).Draw(t, "records") {
		key, value := rapid.IntRange(0, 3).Draw(t, "key"), rapid.IntRange(0, 9).Draw(t, "value")
		if fmt.Fprintf(&text, "k%d", key); value > 0 {
			fmt.Fprintf(&text, "=%d", value)
		}
		text.WriteByte(' ')
	}
	at := l.LogEndOffset()
	put(t, l, h, text.String())
	b, _, err := recordbatch.Next(readAll(t, l, at, l.LogEndOffset()))
	if err != nil {
		t.Fatal(err)
	}
	return b
}
