package log_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// The log has segments at 0, 5, 10 and 15. Whenever the damage happens, the log keeps its offsets, serves all other
// records, and is whole after a repair from a replica with other segments.
func TestDamagedSegmentIsFoundAndRepaired(t *testing.T) {
	flip := func(base, at int64) func(*rig) {
		return func(r *rig) { r.damage(faultenv.FlipBit, base, ".log", at)() }
	}
	shorten := func(base, at int64) func(*rig) {
		return func(r *rig) { r.damage(faultenv.Shorten, base, ".log", at)() }
	}
	_, twin := filled(t, 3)
	for name, c := range map[string]struct {
		change     func(*rig)
		start, end int64
	}{
		"first segment missing":          {func(r *rig) { r.removeSegment(0) }, 0, 5},
		"middle segment missing":         {func(r *rig) { r.removeSegment(10) }, 10, 15},
		"last segment missing":           {func(r *rig) { r.removeSegment(15) }, 15, 20},
		"two segments missing":           {func(r *rig) { r.removeSegment(5); r.removeSegment(10) }, 5, 15},
		"empty segment":                  {shorten(10, 0), 10, 15},
		"shortened at a batch":           {shorten(5, 3*oneBatch), 8, 10},
		"last segment shortened":         {shorten(15, 3*oneBatch+9), 18, 20},
		"value":                          {flip(10, oneBatch+70), 11, 12},
		"value in the last segment":      {flip(15, oneBatch+70), 16, 17},
		"length":                         {flip(10, oneBatch+11), 11, 12},
		"magic":                          {flip(0, 16), 0, 1},
		"offset of the last batch":       {flip(10, 4*oneBatch+6), 14, 15},
		"offset at the end of the log":   {flip(15, 4*oneBatch+6), 19, 20},
		"leader epoch at its beginning":  {flip(5, 4*oneBatch+15), 9, 10},
		"leader epoch in the last batch": {flip(15, 4*oneBatch+15), 19, 20},
	} {
		for _, when := range []string{"running", "stopped", "killed"} {
			t.Run(name+", "+when, func(t *testing.T) {
				r, l := filled(t, 5)
				switch change := func() { c.change(r) }; when {
				case "running":
					change()
				case "stopped":
					l = r.whileStopped(change)
				case "killed":
					l = r.whileKilled(l, change)
				}
				span := log.Span{Start: c.start, End: c.end}
				scrub(t, l)
				wantDamage(t, l, span)
				l = r.whileStopped(func() {})
				wantDamage(t, l, span)
				wantOffsets(t, l, 0, 20, 20)
				_, err := l.Slice(log.Range{Offset: c.start, UpperBound: 20, BytesMax: 1000})
				if !errors.Is(err, log.ErrDamaged) || !strings.Contains(err.Error(), "/foo-0/000") {
					t.Errorf("read of the damaged offsets: %v", err)
				}
				if n := len(readable(t, l)); n != int(20-c.end+c.start) {
					t.Errorf("%d batches are served", n)
				}
				repairFrom(t, l, twin, 2*oneBatch)
				wantSame(t, l, twin)
				wantSame(t, r.whileKilled(l, func() {}), twin)
			})
		}
	}
}

// Read finds damage by itself. Slice finds only what is wrong in the headers that it needs.
func TestReadsFindDamage(t *testing.T) {
	for _, c := range []struct {
		name   string
		at     int64
		sliced bool
	}{{"value", 70, false}, {"leader epoch", 15, false}, {"offset", 6, true}, {"length", 9, true}} {
		t.Run(c.name, func(t *testing.T) {
			var calls [][]log.Span
			r, _ := filled(t, 5)
			r.config.OnDamage = func(l *log.Log) { calls = append(calls, l.Damaged()) }
			l := r.whileStopped(r.damage(faultenv.FlipBit, 10, ".log", 4*oneBatch+c.at))
			s, err := l.Slice(log.Range{Offset: 14, UpperBound: 20, BytesMax: 1000})
			if errors.Is(err, log.ErrDamaged) != c.sliced {
				t.Errorf("slice: %v", err)
			}
			if s != nil {
				s.Release()
			}
			p, err := l.Read(log.Range{Offset: 12, UpperBound: 20, BytesMax: 1000})
			if got := offsets(t, p); err != nil || !slices.Equal(got, []int64{12, 13}) {
				t.Errorf("read before the damage: %v, %v", got, err)
			}
			wantDamage(t, l, log.Span{Start: 14, End: 15})
			r.must(l.AdvanceLogStart(15))
			if len(calls) != 2 || len(calls[0]) != 1 || len(calls[1]) != 0 {
				t.Errorf("OnDamage has seen %v", calls)
			}
		})
	}
}

func TestReplicasRepairEachOther(t *testing.T) {
	_, twin := filled(t, 20)
	ra, a := filled(t, 20)
	rb, b := filled(t, 7)
	for _, offset := range []int64{2, 3, 11} {
		ra.damage(faultenv.FlipBit, 0, ".log", offset*oneBatch+70)()
	}
	rb.damage(faultenv.Shorten, 0, ".log", 4*oneBatch)()
	rb.damage(faultenv.FlipBit, 7, ".log", 3*oneBatch+70)()
	scrub(t, a)
	scrub(t, b)
	wantDamage(t, a, log.Span{Start: 2, End: 4}, log.Span{Start: 11, End: 12})
	wantDamage(t, b, log.Span{Start: 4, End: 7}, log.Span{Start: 10, End: 11})
	repairFrom(t, a, b, 1)
	repairFrom(t, b, a, 1)
	wantSame(t, a, twin)
	wantSame(t, b, twin)
}

func TestSkip(t *testing.T) {
	r, _ := filled(t, 5)
	l := r.whileStopped(func() { r.damage(faultenv.FlipBit, 5, ".log", oneBatch+70)(); r.removeSegment(15) })
	scrub(t, l)
	damaged := r.read(logFile(foo0, 5, ".log"))[oneBatch : 2*oneBatch]
	r.must(l.Skip(log.Span{Start: 0, End: 20}))
	if r.read(logFile(foo0, 6, ".skipped")) != damaged {
		t.Error("the damaged bytes were not kept")
	}
	l = r.whileKilled(l, func() {})
	scrub(t, l)
	wantDamage(t, l)
	want := []int64{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 19} // 6 and 19 have no records
	if got := offsets(t, readAll(t, l, 0, 20)); !slices.Equal(got, want) {
		t.Errorf("batches at %v", got)
	}
	_, follower := filled(t, 5)
	_, err := follower.TruncateTo(17)
	r.must(err)
	_, err = follower.AppendAsFollower(readAll(t, l, 17, 20), 4)
	if err != nil || follower.LogEndOffset() != 20 {
		t.Errorf("the follower ends at %d: %v", follower.LogEndOffset(), err)
	}
}
