package log_test

import (
	"slices"
	"testing"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// A kill tears only the last write. So a bad batch before a good one is damage, also if it was never synced, and the
// records after it may be the only copy.
func TestDamageOfUnsyncedRecordsAfterAKill(t *testing.T) {
	for name, c := range map[string]struct {
		how            faultenv.Damage
		base, at, high int64
		reboots        bool
		end            int64
		damaged        []log.Span
		dropped        bool
	}{
		"last segment":             {faultenv.FlipBit, 15, 2*oneBatch - 1, 0, false, 20, []log.Span{{Start: 16, End: 17}}, false},
		"older segment":            {faultenv.FlipBit, 5, 2*oneBatch - 1, 0, false, 20, []log.Span{{Start: 6, End: 7}}, false},
		"shortened segment":        {faultenv.Shorten, 5, 3 * oneBatch, 0, false, 20, []log.Span{{Start: 8, End: 10}}, false},
		"missing segment":          {faultenv.Remove, 5, 0, 0, false, 20, []log.Span{{Start: 5, End: 10}}, false},
		"torn last write":          {faultenv.Shorten, 15, 5*oneBatch - 1, 19, false, 19, nil, false},
		"shortened last write":     {faultenv.Shorten, 15, 5*oneBatch - 1, 19, false, 19, nil, true},
		"changed last write":       {faultenv.FlipBit, 15, 5*oneBatch - 1, 0, false, 19, nil, true},
		"start of an epoch":        {faultenv.FlipBit, 10, 3*oneBatch - 1, 0, false, 20, []log.Span{{Start: 12, End: 13}}, false},
		"end of an epoch":          {faultenv.FlipBit, 10, 2*oneBatch - 1, 0, false, 20, []log.Span{{Start: 11, End: 12}}, false},
		"start of the log":         {faultenv.FlipBit, 0, oneBatch - 1, 0, false, 20, []log.Span{{Start: 0, End: 1}}, false},
		"unknown epochs":           {faultenv.Shorten, 10, oneBatch, 0, false, 11, nil, true},
		"across an epoch":          {faultenv.Shorten, 10, oneBatch, 0, false, 20, []log.Span{{Start: 11, End: 15}}, false},
		"segment with an epoch":    {faultenv.Remove, 10, 0, 0, false, 20, []log.Span{{Start: 10, End: 15}}, false},
		"shortened first segment":  {faultenv.Shorten, 0, 0, 0, false, 20, []log.Span{{Start: 0, End: 5}}, false},
		"length beyond the file":   {faultenv.FlipBit, 15, oneBatch + 9, 20, false, 20, []log.Span{{Start: 16, End: 17}}, false},
		"offset of the last write": {faultenv.FlipBit, 15, 4*oneBatch + 6, 20, false, 19, nil, true},
		"power loss":               {faultenv.FlipBit, 15, 2*oneBatch - 1, 0, true, 16, nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.config.Log.SegmentBytesMax, r.config.Log.KeepDamagedEnd = 5*oneBatch, true
			r.start()
			r.must(r.StopReported(3))
			fill(t, r.open(foo0), 1, 12)
			fill(t, r.open(foo0), 4, 8)
			r.open(foo0).RaiseHighWatermark(c.high)
			r.must(r.WriteHighWatermarks())
			if r.disk.Restart(); name == "torn last write" || name == "unknown epochs" { // the end of an append is recorded only after its write
				r.must(r.disk.Remove(dataDir + "/.quorate_ends"))
			}
			if r.damage(c.how, c.base, ".log", c.at)(); c.reboots {
				r.boot("boot-2")
			}
			r.start()
			l, found := r.load(foo0)
			if wantDamage(t, l, c.damaged...); l.LogEndOffset() != c.end || found.Dropped != c.dropped {
				t.Errorf("the log ends at %d, want %d; dropped: %v", l.LogEndOffset(), c.end, found.Dropped)
			}
			want := []log.EpochEntry{{Epoch: 1}, {Epoch: 4, StartOffset: 12}}
			if c.end <= 12 {
				want = want[:1]
			}
			if !slices.Equal(l.Epochs(), want) {
				t.Errorf("the leader epochs are %v, want %v", l.Epochs(), want)
			}
		})
	}
}

// A flush that runs during a truncation can create the index of a removed segment again.
func TestIndexInsideAnotherSegmentIsNoDamage(t *testing.T) {
	r, _ := filled(t, 5)
	wantWhole(t, r.whileStopped(func() { r.write(logFile(foo0, 7, ".index"), "") }))
}

// A log must not start at its second segment because the first one has disappeared before its sync. As the leader, it would
// make the other replicas delete these records too.
func TestMissingFirstSegmentIsNoticed(t *testing.T) {
	for name, c := range map[string]struct {
		damagedBefore, flushes bool
		end                    int64
		damaged                []log.Span
	}{
		"never synced":                 {false, false, 8, []log.Span{{Start: 0, End: 5}}},
		"rolled by a load":             {true, false, 8, []log.Span{{Start: 0, End: 4}}},
		"rolled by a load and flushed": {true, true, 8, []log.Span{{Start: 0, End: 4}}},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.config.Log.SegmentBytesMax, r.config.Log.KeepDamagedEnd = 5*oneBatch, true
			r.start()
			r.must(r.StopReported(3))
			l := r.open(foo0)
			if fill(t, l, 1, 4); c.damagedBefore {
				r.disk.Restart()
				r.damage(faultenv.FlipBit, 0, ".log", 2*oneBatch-1)()
				r.start()
				l, _ = r.load(foo0)
			}
			if fill(t, l, 1, 4); c.flushes {
				r.must(r.FlushRolled())
			}
			r.disk.Restart()
			r.damage(faultenv.Remove, 0, ".log", 0)()
			r.start()
			l, found := r.load(foo0)
			if wantDamage(t, l, c.damaged...); l.LogStartOffset() != 0 || l.LogEndOffset() != c.end || found.Dropped != (c.end == 0) {
				t.Errorf("the log has the offsets %+v, want 0 to %d; dropped: %v", l.Bounds(), c.end, found.Dropped)
			}
		})
	}
}
