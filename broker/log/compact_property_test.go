package log_test

import (
	"bytes"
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

// TestCompactionKeepsNewestValues writes random records and compacts the log at random times. The newest value of each
// key, and all records that may not be compacted yet, are the same before and after each compaction.
func TestCompactionKeepsNewestValues(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := newCompactedRig(t)
		r.config.Log.SegmentBytesMax = rapid.SampledFrom([]int32{200, 600, 5000}).Draw(t, "segmentBytesMax")
		r.config.Log.IndexIntervalBytes = rapid.SampledFrom([]int32{0, 300}).Draw(t, "indexIntervalBytes")
		r.config.CleanerKeyBytesMax = rapid.SampledFrom([]int64{24, 100, 100_000}).Draw(t, "keyBytesMax")
		r.start()
		l := r.open(foo0)
		sequences, epochs := map[int64]int32{}, map[int64]int16{}
		for range rapid.IntRange(1, 8).Draw(t, "rounds") {
			for range rapid.IntRange(0, 12).Draw(t, "batches") {
				h := recordbatch.Header{Codec: rapid.SampledFrom([]recordbatch.Codec{0, 0, 0, recordbatch.CodecSnappy}).Draw(t, "codec")}
				h.ProducerID = rapid.Int64Range(-1, 2).Draw(t, "producer")
				var text strings.Builder
				n := rapid.IntRange(1, 5).Draw(t, "records")
				for range n {
					key := rapid.IntRange(0, 9).Draw(t, "key")
					if value := rapid.IntRange(0, 20).Draw(t, "value"); value > 0 {
						fmt.Fprintf(&text, "k%d=%d ", key, value)
					} else {
						fmt.Fprintf(&text, "k%d ", key)
					}
				}
				h.BaseSequence = sequences[h.ProducerID]
				sequences[h.ProducerID] += int32(n)
				put(t, l, h, text.String())
				if id := rapid.Int64Range(2, 5).Draw(t, "transaction"); id > 2 {
					put(t, l, recordbatch.Header{Transactional: true, ProducerID: id, ProducerEpoch: epochs[id], BaseSequence: -1}, text.String())
				}
				if id := rapid.Int64Range(1, 5).Draw(t, "marker"); id > 2 {
					epochs[id] += int16(rapid.IntRange(0, 1).Draw(t, "epoch"))
					mark(t, l, 1, log.Marker{ProducerID: id, ProducerEpoch: epochs[id], Commit: rapid.Bool().Draw(t, "commit")})
				}
			}
			_, _, end := l.Offsets()
			l.RaiseHighWatermark(rapid.Int64Range(0, end).Draw(t, "high"))
			r.must(l.Flush())
			r.clock.now = r.clock.now.Add(time.Duration(rapid.IntRange(0, 30).Draw(t, "hours")) * time.Hour)
			stable, values, before := l.Bounds().Stable, liveValues(t, l), readAll(t, l, 0, end)
			r.compactAll()
			if got := l.Bounds().Stable; got != stable {
				t.Fatalf("last stable offset %d, want %d", got, stable)
			}
			if got := liveValues(t, l); !maps.Equal(got, values) {
				t.Fatalf("values %v, want %v", got, values)
			}
			after := readAll(t, l, 0, end)
			if !bytes.Equal(batchesFrom(t, after, stable), batchesFrom(t, before, stable)) {
				t.Fatalf("records above the last stable offset %d have changed", stable)
			}
			checkOrder(t, l, after, end)
			if rapid.IntRange(0, 3).Draw(t, "restart") == 0 {
				if rapid.Bool().Draw(t, "checkpoints") {
					r.must(r.WriteCheckpoints())
				}
				high := l.HighWatermark()
				r.kill()
				l, _ = r.load(foo0)
				wantWhole(t, l)
				l.RaiseHighWatermark(high)
				if got := l.Bounds().Stable; got != stable {
					t.Fatalf("after a restart: last stable offset %d, want %d", got, stable)
				}
				if got := liveValues(t, l); !maps.Equal(got, values) || l.LogEndOffset() != end {
					t.Fatalf("after a restart: values %v, want %v; log end %d, want %d", got, values, l.LogEndOffset(), end)
				}
			}
		}
	})
}

// liveValues returns the newest committed value of each key that was not deleted, as consumers with the isolation level
// read_committed find it.
func liveValues(t tester, l *log.Log) map[string]string {
	t.Helper()
	values, _ := valuesIn(t, readAll(t, l, 0, l.LogEndOffset()))
	return values
}

// valuesIn is like liveValues for the batches in p. It also returns the number of records without a marker.
func valuesIn(t tester, p []byte) (values map[string]string, unended int) {
	t.Helper()
	type record struct {
		offset     int64
		key, value string
	}
	var committed []record
	open := map[int64][]record{}
	for b, err := range recordbatch.All(p) {
		if err == nil {
			err = b.Check()
		}
		if err != nil {
			t.Fatal(err)
		}
		var records []record
		r := recordbatch.NewReader(b)
		for r.Next() {
			records = append(records, record{r.Record.Offset, string(r.Record.Key), string(r.Record.Value)})
		}
		r.Close()
		id := b.ProducerID()
		switch {
		case b.IsControl() && len(records) > 0:
			if records[0].key[3] == 1 {
				committed = append(committed, open[id]...)
			}
			delete(open, id)
		case b.IsTransactional():
			open[id] = append(open[id], records...)
		default:
			committed = append(committed, records...)
		}
	}
	slices.SortFunc(committed, func(a, b record) int { return int(a.offset - b.offset) })
	values = map[string]string{}
	for _, r := range committed {
		values[r.key] = r.value
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	for _, records := range open {
		unended += len(records)
	}
	return values, unended
}

// batchesFrom returns the batches that contain records at or above an offset.
func batchesFrom(t tester, p []byte, offset int64) []byte {
	t.Helper()
	var list []byte
	for b, err := range recordbatch.All(p) {
		if err != nil {
			t.Fatal(err)
		}
		if b.LastOffset() >= offset {
			list = append(list, b...)
		}
	}
	return list
}

// checkOrder checks that offsets increase, and that a read from any offset returns the next batch.
func checkOrder(t tester, l *log.Log, p []byte, end int64) {
	t.Helper()
	var list []recordbatch.Batch
	for b := range recordbatch.All(p) {
		if n := len(list); n > 0 && b.BaseOffset() <= list[n-1].LastOffset() {
			t.Fatalf("batch at %d after one that ends at %d", b.BaseOffset(), list[n-1].LastOffset())
		}
		list = append(list, b)
	}
	for offset := range end {
		i := slices.IndexFunc(list, func(b recordbatch.Batch) bool { return b.LastOffset() >= offset })
		got, err := l.Read(log.Range{Offset: offset, UpperBound: end, BytesMax: 1, AtLeastOne: true})
		if err != nil || i >= 0 && !bytes.Equal(got, list[i]) || i < 0 && got != nil {
			t.Fatalf("read from %d: %x, %v", offset, got, err)
		}
	}
}
