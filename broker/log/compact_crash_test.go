package log_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"testing"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// tryCompact writes the same keys several times and compacts the log. Several segments become one.
func (r *rig) tryCompact(replica log.Replica) error {
	config := r.config.Log
	config.Compact, config.DirtyRatioMin, config.SegmentBytesMax = true, 0, 150
	l, err := r.Open(replica, config)
	if err != nil {
		return err
	}
	for i := range 12 {
		b, err := recordbatch.Build(plain, keyed(fmt.Sprintf("a=%d b%d=%d", i, i%3, i)))
		if err != nil {
			return err
		}
		if _, err := l.Append(log.OwnBatch(b), 1); err != nil {
			return err
		}
	}
	l.RaiseHighWatermark(l.LogEndOffset())
	if err := l.Flush(); err != nil {
		return err
	}
	config.SegmentBytesMax = 1000
	if err := l.SetConfig(config); err != nil {
		return err
	}
	for r.CompactDirtiest(context.Background()) {
		if err := r.CleanerStats().LastError; err != nil {
			return err
		}
	}
	return l.Failure()
}

// fusedFS kills the process before the change of the disk with the number left.
type fusedFS struct {
	*faultenv.Disk
	left int
}

func (f *fusedFS) burn() {
	if f.left == 0 {
		f.Freeze()
	}
	f.left--
}

func (f *fusedFS) Rename(from, to string) error { f.burn(); return f.Disk.Rename(from, to) }
func (f *fusedFS) Remove(name string) error     { f.burn(); return f.Disk.Remove(name) }
func (f *fusedFS) SyncDir(name string) error    { f.burn(); return f.Disk.SyncDir(name) }

// consumed returns the newest value of each key, as a consumer with the isolation level read_committed finds them.
func consumed(t tester, l *log.Log) map[string]string {
	t.Helper()
	values := make(map[string]string)
	ignored := make(map[int64]bool)
	for from := l.LogStartOffset(); from < l.LogEndOffset(); {
		s, err := l.Slice(log.Range{Offset: from, UpperBound: l.LogEndOffset(), BytesMax: 1, AtLeastOne: true, Aborted: true})
		if err != nil {
			t.Fatal(err)
		}
		p, err := s.Bytes()
		s.Release()
		if err != nil {
			t.Fatal(err)
		}
		for _, a := range s.Aborted {
			ignored[a.ProducerID] = true
		}
		b := recordbatch.Batch(p)
		from = b.NextOffset()
		if b.IsControl() {
			delete(ignored, b.ProducerID())
		}
		r := recordbatch.NewReader(b)
		for r.Next() {
			if !b.IsControl() && !ignored[b.ProducerID()] {
				values[string(r.Record.Key)] = string(r.Record.Value)
			}
		}
		r.Close()
	}
	return values
}

// TestCrashDuringCompaction ends the process before each change of the disk, and the next process before each change of
// its recovery. Then the third process must find the newest value of each key, and each record once.
func TestCrashDuringCompaction(t *testing.T) {
	values := map[string]string{"a": "3", "b0": "2", "b1": "3"}
	for _, power := range []bool{false, true} {
		for first := 0; ; first++ {
			survived := false
			for second := first % 4; ; second += 4 { // together, all second changes are tested
				r := newRig(t)
				r.config.CleanerKeyBytesMax = 60 // two keys, so that a pass ends before the marker
				fused := &fusedFS{r.disk, -1}
				r.fs = fused
				r.start()
				crash := func() {
					if power {
						r.disk.Crash(newRandom(uint64(first)<<10 | uint64(second)))
					} else {
						r.disk.Restart()
					}
				}
				// The first pass only creates the log and its records.
				config := r.config.Log
				config.Compact, config.DirtyRatioMin, config.SegmentBytesMax = true, 0, 100
				l, err := r.Open(compacted0, config)
				r.must(err)
				for i := range 4 {
					put(t, l, plain, fmt.Sprintf("a=%d b%d=%d", i, i%2, i))
					if i == 1 {
						put(t, l, inTransaction(0), "b0=aborted")
						mark(t, l, 1, log.Marker{ProducerID: 8, ProducerEpoch: 1})
					}
				}
				l.RaiseHighWatermark(l.LogEndOffset())
				r.must(l.Flush())
				r.must(r.WriteCheckpoints())
				config.SegmentBytesMax = 1000
				r.must(l.SetConfig(config))

				fused.left = first
				for r.CompactDirtiest(context.Background()) && !errors.Is(r.CleanerStats().LastError, faultenv.ErrFrozen) {
				}
				survived = fused.left >= 0
				fused.left = -1
				crash()

				r.start()
				fused.left = second
				r.Load(context.Background(), []log.Replica{compacted0}, func(log.Replica) log.LogConfig { return config })
				recovered := fused.left >= 0
				fused.left = -1
				crash()

				r.start()
				l, report := r.load(compacted0)
				wantWhole(t, l)
				if got := consumed(t, l); !maps.Equal(got, values) || l.LogEndOffset() != 10 || report.CutBytes > 0 {
					t.Fatalf("killed before change %d, then %d, power cut %v: %v, log end %d, %+v", first, second, power, got, l.LogEndOffset(), report)
				}
				at := int64(-1)
				for _, base := range offsets(t, readAll(t, l, 0, 10)) {
					if base <= at {
						t.Fatalf("killed before change %d, then %d, power cut %v: batch at %d after %d", first, second, power, base, at)
					}
					at = base
				}
				if recovered {
					break
				}
			}
			if survived {
				if first < 10 {
					t.Fatalf("the compaction has changed the disk only %d times", first)
				}
				break
			}
		}
	}
}
