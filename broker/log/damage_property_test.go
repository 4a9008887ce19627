package log_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// mixed returns a log with plain batches, transactions and several leader epochs. The seed decides its content. It is
// compacted once in the middle if compact is set.
func mixed(t tester, seed uint64, segmentBytes int32, compact bool) (*rig, *log.Log) {
	r, random := newRig(t), newRandom(seed)
	c := &r.config.Log
	c.SegmentBytesMax, c.IndexIntervalBytes, c.RetentionAgeMax = segmentBytes, 150, -1
	c.Compact, c.DirtyRatioMin = compact, 0
	r.start()
	l := r.open(foo0)
	l.CoordinateRemovals(func() {})
	epoch, open := image.LeaderEpoch(1), map[int64]bool{}
	end := func(id int64) {
		mark(t, l, epoch, log.Marker{ProducerID: id, Commit: random.IntN(2) == 0})
		delete(open, id)
	}
	for i := range 40 {
		if random.IntN(10) == 0 {
			epoch += 2
		}
		h, id := plain, random.Int64N(4)
		if open[id] && random.IntN(2) == 0 {
			end(id)
			continue
		}
		if id < 2 {
			h, open[id] = recordbatch.Header{Transactional: true, ProducerID: id, BaseSequence: -1}, true
		}
		records := keyed(fmt.Sprintf("k%d=%d k%d=%d", random.IntN(9), i, random.IntN(9), i))[:1+random.IntN(2)]
		records[0].Timestamp += int64(i)
		b, err := recordbatch.Build(h, records)
		r.must(err)
		_, err = l.Append(log.OwnBatch(b), epoch)
		r.must(err)
		if l.RaiseHighWatermark(l.LogEndOffset()); i == 30 {
			r.must(l.Flush())
			r.CompactDirtiest(context.Background())
		}
	}
	for _, id := range slices.Sorted(maps.Keys(open)) {
		end(id)
	}
	l.RaiseHighWatermark(l.LogEndOffset())
	if seed%3 == 0 {
		r.must(l.AdvanceLogStart(3))
	}
	return r, l
}

// visible returns the records that a consumer with read_committed gets, by their offset. It passes damaged offsets.
func visible(t tester, l *log.Log) map[int64]string {
	t.Helper()
	records := make(map[int64]string)
	for at, b := l.LogStartOffset(), l.Bounds(); at < b.Stable; {
		s, err := l.Slice(log.Range{Offset: at, UpperBound: b.Stable, BytesMax: 400, AtLeastOne: true, Aborted: true})
		var p []byte
		if s != nil {
			p, err = s.Bytes()
			s.Release()
		}
		if errors.Is(err, log.ErrDamaged) {
			at++
			continue
		}
		if err != nil {
			t.Fatalf("read at %d: %v", at, err)
		}
		if s == nil {
			break
		}
		pending, dropping := slices.Clone(s.Aborted), map[int64]bool{}
		for batch := range recordbatch.All(p) {
			pending = slices.DeleteFunc(pending, func(a log.AbortedTransaction) bool {
				dropping[a.ProducerID] = dropping[a.ProducerID] || a.FirstOffset <= batch.LastOffset()
				return a.FirstOffset <= batch.LastOffset()
			})
			reader := recordbatch.NewReader(batch)
			for reader.Next() {
				if r := reader.Record; batch.IsControl() && r.Key[3] == 0 {
					delete(dropping, batch.ProducerID())
				} else if !batch.IsControl() && r.Offset >= at && (!batch.IsTransactional() || !dropping[batch.ProducerID()]) {
					records[r.Offset] = string(r.Key) + "=" + string(r.Value)
				}
			}
			reader.Close()
			at = batch.NextOffset()
		}
	}
	return records
}

func wantSubset(t tester, got, all map[int64]string) {
	t.Helper()
	for offset, record := range got {
		if all[offset] != record {
			t.Fatalf("offset %d has %q, want %q", offset, record, all[offset])
		}
	}
}

// damageAny damages one of the files in a random way, and describes what it has done.
func damageAny(r *rig, random *rand.Rand, accept func(path string) bool) string {
	var paths []string
	for _, dir := range []string{dataDir, dataDir + "/foo-0"} {
		for _, name := range r.ls(dir) {
			if path := dir + "/" + name; name != "foo-0" && accept(path) && r.read(path) != "" {
				paths = append(paths, path)
			}
		}
	}
	path := paths[random.IntN(len(paths))]
	at := random.Int64N(int64(len(r.read(path))))
	if how := random.IntN(8); how < 2 {
		r.must(faultenv.Damages[1+how].Apply(r.disk, path, at))
		return fmt.Sprint(faultenv.Damages[1+how], " ", path, " at ", at)
	}
	if random.IntN(6) == 0 {
		return zero(r, path, at, 1+random.Int64N(200))
	}
	if isSegment(path) && random.IntN(2) == 0 { // the fields outside the checksum of the first batches
		at = min(at, []int64{6, 7, 7, 11, 15}[random.IntN(5)])
	}
	file, err := r.disk.OpenFile(path, os.O_RDWR, 0)
	r.must(err)
	mask := byte(1) << random.IntN(8)
	_, err = file.WriteAt([]byte{r.read(path)[at] ^ mask}, at)
	r.must(errors.Join(err, file.Sync(), file.Close()))
	return fmt.Sprint("xor ", mask, " ", path, " at ", at)
}

// zero overwrites at most n bytes of a file with zeros.
func zero(r *rig, path string, at, n int64) string {
	file, err := r.disk.OpenFile(path, os.O_RDWR, 0)
	r.must(err)
	_, err = file.WriteAt(make([]byte, min(n, int64(len(r.read(path)))-at)), at)
	r.must(errors.Join(err, file.Sync(), file.Close()))
	return fmt.Sprint(n, " zeros in ", path, " at ", at)
}

func isSegment(path string) bool { return strings.HasSuffix(path, ".log") }

// checkAnyDamage damages files of a log while it runs, or after a stop or a kill. The log must serve no wrong record, keep
// its offsets, and be whole after a repair.
func checkAnyDamage(t *testing.T, seed uint64) {
	random, compact := newRandom(seed+1<<32), seed%2 == 1
	r, l := mixed(t, seed/8, 300+int32(random.IntN(600)), compact)
	_, twin := mixed(t, seed/8, r.config.Log.SegmentBytesMax+int32(random.IntN(300))*int32(1-seed%2), compact)
	batches, records, bounds := readable(t, twin), visible(t, twin), twin.Bounds()
	var done []string
	defer func() {
		if t.Failed() {
			t.Logf("seed %d: %q", seed, done)
		}
	}()
	change := func() {
		if random.IntN(2) == 0 {
			done = append(done, damageAny(r, random, func(path string) bool { return !strings.HasSuffix(path, ".quorate_life") }))
			return
		}
		for range 1 + random.IntN(3) {
			done = append(done, damageAny(r, random, isSegment))
		}
	}
	switch seed / 2 % 4 {
	case 0:
		change()
	case 1:
		l = r.whileKilled(l, change)
	default:
		l = r.whileStopped(change)
	}
	l.RaiseHighWatermark(bounds.High)
	if random.IntN(2) == 0 {
		scrub(t, l)
	}
	for offset, b := range readable(t, l) {
		if !bytes.Equal(b, batches[offset]) {
			t.Fatalf("a wrong batch is served at %d; damaged: %v", offset, l.Damaged())
		}
	}
	scrub(t, l)
	wantSubset(t, visible(t, l), records)
	if damaged := l.Damaged(); random.IntN(2) == 0 {
		l = r.whileKilled(l, func() {})
		wantDamage(t, l, damaged...)
		wantSubset(t, visible(t, l), records)
	}
	repairFrom(t, l, twin, 1+random.IntN(400))
	for range 2 {
		wantSame(t, l, twin)
		if got := visible(t, l); !maps.Equal(got, records) || l.Bounds() != bounds {
			t.Fatalf("committed records %v, want %v; bounds %+v, want %+v", got, records, l.Bounds(), bounds)
		}
		l = r.whileStopped(func() {})
	}
}

func TestAnyDamageOfAnyFile(t *testing.T) {
	for seed := range uint64(200) {
		checkAnyDamage(t, seed)
	}
}

func FuzzAnyDamageOfAnyFile(f *testing.F) {
	f.Add(uint64(908)) // two holes in one transaction
	f.Fuzz(checkAnyDamage)
}

// Skipped offsets may have contained markers. No aborted record appears, and no transaction stays open. If the log knows
// its aborted transactions, all other committed records remain.
func TestSkipKeepsTheResultsOfTransactions(t *testing.T) {
	for seed := range uint64(80) {
		random := newRandom(seed)
		r, l := mixed(t, seed, 500, false)
		records, end, done := visible(t, l), l.LogEndOffset(), ""
		change := func() { done = damageAny(r, random, isSegment) }
		if seed%2 == 0 {
			l = r.whileStopped(change)
		} else {
			l = r.whileKilled(l, change)
		}
		scrub(t, l)
		damaged := l.Damaged()
		r.must(l.Skip(log.Span{Start: 0, End: end}))
		for range 2 {
			got := visible(t, l)
			wantSubset(t, got, records)
			wantStable(t, l, end)
			for offset := range records {
				skipped := slices.ContainsFunc(damaged, func(s log.Span) bool { return s.Start <= offset && offset < s.End })
				if got[offset] == "" && !skipped && seed%2 == 0 {
					t.Fatalf("seed %d, %s: offset %d is missing after %v were skipped", seed, done, offset, damaged)
				}
			}
			l = r.whileKilled(l, func() {})
			scrub(t, l)
			wantDamage(t, l)
		}
	}
}

// The source has compacted more or less than the damaged log. The repaired log has the right newest value of each key,
// and its next compaction removes what the repair has brought back.
func TestRepairFromOtherProgressOfCompaction(t *testing.T) {
	newest := func(records map[int64]string) map[string]string {
		values := make(map[string]string)
		for _, offset := range slices.Sorted(maps.Keys(records)) {
			key, value, _ := strings.Cut(records[offset], "=")
			values[key] = value
		}
		return values
	}
	for seed := range uint64(50) {
		random := newRandom(seed)
		r, l := mixed(t, seed, 450, seed%2 == 0)
		_, source := mixed(t, seed, 700, seed%2 == 1)
		_, whole := mixed(t, seed, 700, false)
		records := visible(t, whole)
		done := damageAny(r, random, isSegment)
		scrub(t, l)
		repairFrom(t, l, source, 200)
		for range 2 {
			scrub(t, l)
			wantDamage(t, l)
			wantSubset(t, visible(t, l), records)
			if got := newest(visible(t, l)); !maps.Equal(got, newest(records)) {
				t.Fatalf("seed %d, %s: values %v, want %v", seed, done, got, newest(records))
			}
			l = r.whileKilled(l, func() {})
			r.CompactDirtiest(context.Background())
		}
	}
}

// The power fails at a random step of a repair. No good record is lost, and the repair can be repeated.
func TestPowerLossDuringRepair(t *testing.T) {
	for seed := range uint64(80) {
		random, compact := newRandom(seed), seed%2 == 1
		r, _ := mixed(t, seed, 900, compact)
		_, twin := mixed(t, seed, 900, compact)
		l := r.whileStopped(func() { damageAny(r, random, isSegment); damageAny(r, random, isSegment) })
		scrub(t, l)
		good, steps := readable(t, l), random.IntN(10)
		r.hook = func(string) {
			if steps--; steps < 0 {
				r.disk.Freeze()
			}
		}
		for _, span := range l.Damaged() {
			for span.Start += random.Int64N(2); !span.Empty(); {
				batches, covered, err := twin.ReadForRepair(span, 200)
				r.must(err)
				if span.Start = covered.End; l.Repair(covered, batches) != nil {
					break
				}
			}
		}
		r.hook = nil
		r.disk.PowerOff(random)
		r.start()
		l, _ = r.load(foo0)
		scrub(t, l)
		now := readable(t, l)
		for offset, b := range good {
			if !bytes.Equal(now[offset], b) {
				t.Fatalf("seed %d: the batch at %d is lost; damaged: %v", seed, offset, l.Damaged())
			}
		}
		wantSubset(t, visible(t, l), visible(t, twin))
		repairFrom(t, l, twin, 200)
		wantSame(t, l, twin)
		if !maps.Equal(visible(t, l), visible(t, twin)) {
			t.Fatalf("seed %d: committed records %v, want %v", seed, visible(t, l), visible(t, twin))
		}
	}
}
