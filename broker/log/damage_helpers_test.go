package log_test

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// oneBatch is the size of a batch of fill.
const oneBatch = 78

// filled returns a log with 20 batches of one record, in segments of the given number of batches. Offset 9 starts a new
// leader epoch.
func filled(t tester, perSegment int32) (*rig, *log.Log) {
	r := newRig(t)
	r.config.Log.SegmentBytesMax, r.config.Log.IndexIntervalBytes = perSegment*oneBatch, 100
	r.config.Log.RetentionAgeMax = -1
	r.start()
	l := r.open(foo0)
	fill(t, l, 1, 9)
	fill(t, l, 4, 11)
	l.RaiseHighWatermark(20)
	return r, l
}

// whileStopped stops the process cleanly, calls change, and loads the log again.
func (r *rig) whileStopped(change func()) *log.Log {
	r.t.Helper()
	r.FinishLoading()
	r.must(r.Shutdown(7))
	change()
	r.start()
	l, _ := r.load(foo0)
	return l
}

// whileKilled syncs a log and its checkpoints, kills the process, calls change, and loads the log again.
func (r *rig) whileKilled(l *log.Log, change func()) *log.Log {
	r.t.Helper()
	r.must(l.Flush())
	r.must(r.FlushRolled())
	r.must(r.WriteCheckpoints())
	r.disk.Restart()
	change()
	r.start()
	l, _ = r.load(foo0)
	return l
}

// damage returns a function that damages a file of a segment.
func (r *rig) damage(how faultenv.Damage, base int64, suffix string, at int64) func() {
	return func() { r.must(how.Apply(r.disk, logFile(foo0, base, suffix), at)) }
}

// removeSegment removes all files of a segment.
func (r *rig) removeSegment(base int64) {
	prefix := logFile(foo0, base, ".")
	for _, name := range r.ls(dataDir + "/foo-0") {
		if path := dataDir + "/foo-0/" + name; strings.HasPrefix(path, prefix) {
			r.must(r.disk.Remove(path))
		}
	}
}

func scrub(t tester, l *log.Log) {
	t.Helper()
	if err := l.Scrub(context.Background(), nil); err != nil {
		t.Fatal(err)
	}
}

func wantDamage(t tester, l *log.Log, want ...log.Span) {
	t.Helper()
	if got := l.Damaged(); !slices.Equal(got, want) || l.Failure() != nil {
		t.Fatalf("damaged %v, want %v; failure: %v", got, want, l.Failure())
	}
}

// repairFrom repairs what source has of the damage of l, in pieces of at most maxBytes.
func repairFrom(t tester, l, source *log.Log, maxBytes int) {
	t.Helper()
	for _, span := range l.Damaged() {
		for !span.Empty() {
			batches, covered, err := source.ReadForRepair(span, maxBytes)
			if err == nil {
				err = l.Repair(covered, batches)
			}
			if err != nil {
				t.Fatalf("repair of %v: %v", span, err)
			}
			if covered.Empty() {
				break
			}
			span.Start = covered.End
		}
	}
}

// readable returns the batches that a log serves, by their base offset. It passes damaged offsets.
func readable(t tester, l *log.Log) map[int64][]byte {
	t.Helper()
	batches := make(map[int64][]byte)
	for at, _, end := l.Offsets(); at < end; {
		p, err := l.Read(log.Range{Offset: at, UpperBound: end, BytesMax: 300, AtLeastOne: true})
		if i := slices.IndexFunc(l.Damaged(), func(s log.Span) bool { return s.End > at }); errors.Is(err, log.ErrDamaged) && i >= 0 {
			at = l.Damaged()[i].End
			continue
		}
		if err != nil || len(p) == 0 {
			t.Fatalf("read at %d: %d bytes, %v", at, len(p), err)
		}
		for b := range recordbatch.All(p) {
			batches[b.BaseOffset()], at = b, b.NextOffset()
		}
	}
	return batches
}

// wantSame checks that l has no damage, and the same batches and leader epochs as twin.
func wantSame(t tester, l, twin *log.Log) {
	t.Helper()
	scrub(t, l)
	wantDamage(t, l)
	start, _, end := twin.Offsets()
	if l.LogStartOffset() != start || l.LogEndOffset() != end || !slices.Equal(l.Epochs(), twin.Epochs()) {
		t.Fatalf("offsets %+v and epochs %v, want %+v and %v", l.Bounds(), l.Epochs(), twin.Bounds(), twin.Epochs())
	}
	if got, want := withoutEmpty(readAll(t, l, start, end)), withoutEmpty(readAll(t, twin, start, end)); !bytes.Equal(got, want) {
		t.Fatalf("batches at %v differ from those at %v", offsets(t, got), offsets(t, want))
	}
}

// withoutEmpty removes the batches that have neither records nor a producer. A repair adds them at the end of a gap.
func withoutEmpty(p []byte) (kept []byte) {
	for b := range recordbatch.All(p) {
		if b.Count() > 0 || b.ProducerID() != recordbatch.NoProducerID {
			kept = append(kept, b...)
		}
	}
	return kept
}

// wantWhole checks that a crash has left nothing that counts as damage.
func wantWhole(t tester, l *log.Log) {
	t.Helper()
	wantDamage(t, l)
	scrub(t, l)
	wantDamage(t, l)
}
