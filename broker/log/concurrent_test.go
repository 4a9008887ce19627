package log_test

import (
	"bytes"
	"context"
	"errors"
	"runtime"
	"sync"
	"testing"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// Readers receive complete batches in order while a leader appends, rolls segments, applies retention and flushes.
// Fewer files may be open than the log has.
func TestReadsBesideAppends(t *testing.T) {
	r := newRig(t)
	r.config.Log.SegmentBytesMax = 2000
	r.config.Log.RetentionBytesMax, r.config.Log.RetentionAgeMax = 8000, -1
	r.config.Log.IndexIntervalBytes = 200
	r.config.OpenFilesMax = 2
	r.start()
	l := r.open(foo0)
	const n = 2000
	done := make(chan struct{})
	var readers sync.WaitGroup
	for range 3 {
		readers.Go(func() { readUpTo(t, l, n) })
	}
	readers.Go(func() {
		for {
			select {
			case <-done:
				return
			default:
			}
			if err := r.FlushRolled(); err != nil {
				t.Error(err)
			}
			if _, err := l.ApplyRetention(); err != nil {
				t.Error(err)
			}
			if err := errors.Join(r.WriteCheckpoints(), l.Scrub(context.Background(), nil)); err != nil {
				t.Error(err)
			}
		}
	})
	for i := range int64(n) {
		produce(t, l, 1, logtest.Batch{Timestamp: i, Values: logtest.Records(1, 30)})
		l.RaiseHighWatermark(i + 1)
	}
	close(done)
	readers.Wait()
	if wantDamage(t, l); r.ScrubberStats().FilesRebuilt > 0 {
		t.Errorf("%+v", r.ScrubberStats())
	}
}

// Readers get the right batches or ErrDamaged while segments are damaged, scrubbed and repaired, and appends continue.
func TestReadsBesideRepairs(t *testing.T) {
	_, twin := filled(t, 3)
	want := readable(t, twin)
	r, l := filled(t, 20)
	ctx, cancel := context.WithCancel(context.Background())
	var others sync.WaitGroup
	for i := range int64(2) {
		others.Go(func() {
			for at := i; ctx.Err() == nil; at = (at + 3) % 20 {
				p, err := l.Read(log.Range{Offset: at, UpperBound: at + 1, BytesMax: 500})
				if err == nil && !bytes.Equal(p, want[at]) || err != nil && !errors.Is(err, log.ErrDamaged) {
					t.Errorf("read at %d: %x, %v", at, p, err)
					return
				}
				runtime.Gosched()
			}
		})
	}
	others.Go(func() { fill(t, l, 4, 100) })
	for offset := int64(19); offset >= 0; offset -= 2 { // the offsets before a repaired one stay in the first file
		r.damage(faultenv.FlipBit, 0, ".log", offset*oneBatch+70)()
		scrub(t, l)
		repairFrom(t, l, twin, 1)
	}
	cancel()
	others.Wait()
	if wantWhole(t, l); len(readable(t, l)) != 120 {
		t.Errorf("%d batches", len(readable(t, l)))
	}
}

// readUpTo reads a log up to an offset while it is written, and checks that its offsets are in order.
func readUpTo(t *testing.T, l *log.Log, to int64) {
	at := int64(0)
	for at < to {
		start, high, end := l.Offsets()
		if start > high || high > end {
			t.Errorf("log start %d, high watermark %d, log end %d", start, high, end)
			return
		}
		at = max(at, start) // retention may be faster
		p, err := l.Read(log.Range{Offset: at, UpperBound: high, BytesMax: 500, AtLeastOne: true})
		if errors.Is(err, log.ErrOffsetOutOfRange) {
			continue
		}
		if err != nil {
			t.Error(err)
			return
		}
		for b, err := range recordbatch.All(p) {
			if err != nil || b.Check() != nil || b.NextOffset() > high {
				t.Errorf("read a batch at %d with %v below %d", b.BaseOffset(), err, high)
				return
			}
			at = b.NextOffset()
		}
		if _, _, err := l.OffsetForTimestamp(at); err != nil {
			t.Error(err)
			return
		}
	}
}

// A log can be deleted while it is in use. Its users get an error.
func TestDeleteBesideUse(t *testing.T) {
	r := newRig(t)
	r.config.Log.SegmentBytesMax = 1000
	r.start()
	var users sync.WaitGroup
	for range 20 {
		l := r.open(foo0)
		fill(t, l, 1, 1)
		for range 2 {
			users.Go(func() {
				for {
					_, err := l.Read(log.Range{Offset: 0, UpperBound: 1, BytesMax: 100})
					if err == nil {
						_, err = tryProduce(l, 1, logtest.Batch{})
					}
					if err == nil {
						_, err = l.TruncateTo(1)
					}
					if err != nil {
						if !errors.Is(err, log.ErrClosed) {
							t.Error(err)
						}
						return
					}
				}
			})
		}
		if failed := r.Delete(foo0); failed != nil {
			t.Fatal(failed)
		}
		r.RemoveRenamed(context.Background())
	}
	users.Wait()
}
