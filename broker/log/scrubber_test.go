package log_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// scrubFor runs the scrubber for a time.
func (r *rig) scrubFor(d time.Duration) log.ScrubberStats {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	r.RunScrubber(ctx)
	return r.ScrubberStats()
}

// A bit changes on the disk, but not in the page cache. The next pass finds it, also in the active segment.
func TestScrubberFindsDamageWithinItsPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _ := filled(t, 5)
		r.clock.bubble, r.config.ScrubInterval = true, time.Hour
		l := r.whileStopped(func() {})
		if s := r.scrubFor(time.Minute); s.Bytes != 20*oneBatch || s.Completed.IsZero() || s.FilesRebuilt != 0 {
			t.Fatalf("after the first pass: %+v", s)
		}
		r.must(r.disk.Rot(logFile(foo0, 15, ".log"), oneBatch+70))
		r.damage(faultenv.FlipBit, 0, ".index", 3)()
		r.must(faultenv.FlipBit.Apply(r.disk, dataDir+"/replication-offset-checkpoint", 10))
		r.scrubFor(58 * time.Minute)
		wantDamage(t, l)
		if s := r.scrubFor(2 * time.Minute); s.FilesRebuilt != 2 {
			t.Errorf("after the second pass: %+v", s)
		}
		wantDamage(t, l, log.Span{Start: 16, End: 17})
	})
}

func TestScrubberKeepsItsRateAndItsProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.clock.bubble, r.config.ScrubBytesPerSecondMax, r.config.Log.SegmentBytesMax = true, 10<<10, 10<<10
		r.start()
		l := r.open(foo0)
		for range 100 {
			produce(t, l, 1, logtest.Batch{Values: logtest.Records(1, 954)}) // 1 KiB
		}
		if s := r.scrubFor(4500 * time.Millisecond); s.Bytes != 50<<10 || !s.Completed.IsZero() {
			t.Errorf("during the fifth segment: %+v", s)
		}
		r.whileStopped(func() {})
		if s := r.scrubFor(time.Minute); s.Bytes != 60<<10 || s.Completed.IsZero() {
			t.Errorf("after the restart: %+v", s)
		}
	})
}

// The scrubber gives checksums to a compacted log of an earlier release without waiting for a pass. They show that an
// offset has moved inside its gap.
func TestScrubberAddsChecksums(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCompactedRig(t)
		r.clock.bubble, r.config.Log.SegmentBytesMax = true, 400
		r.start()
		r.must(follow(t, r.open(foo0), compacted()...))
		r.scrubFor(time.Second)
		wantDamage(t, r.whileStopped(r.asEarlierRelease))
		r.scrubFor(time.Second)
		l := r.whileStopped(r.damage(faultenv.FlipBit, 0, ".log", 7)) // offset 1 becomes 3
		readable(t, l)
		wantDamage(t, l, log.Span{Start: 0, End: 4})
	})
}
