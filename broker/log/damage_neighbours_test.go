package log_test

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// A damaged segment that retention keeps must not be removed together with the next one.
func TestRetentionKeepsADamagedSegmentWithinItsLimits(t *testing.T) {
	for name, limit := range map[string]func(*log.LogConfig){
		"size": func(c *log.LogConfig) { c.RetentionBytesMax = 4 * oneBatch },
		"age":  func(c *log.LogConfig) { c.RetentionAgeMax = time.Hour },
	} {
		r := newRig(t)
		r.config.Log.SegmentBytesMax, r.config.Log.RetentionAgeMax = 5*oneBatch, -1
		limit(&r.config.Log)
		r.start()
		l := r.open(foo0)
		for _, age := range []time.Duration{0, 0, 0, 0, 0, 2 * time.Hour} {
			produce(t, l, 1, logtest.Batch{Timestamp: r.clock.now.Add(-age).UnixMilli(), Values: logtest.Records(1, 10)})
		}
		l.RaiseHighWatermark(6)
		r.damage(faultenv.FlipBit, 0, ".log", oneBatch+70)()
		scrub(t, l)
		wantDamage(t, l, log.Span{Start: 1, End: 2})
		if n, err := l.ApplyRetention(); n != 0 || err != nil {
			t.Errorf("limit of the %s: %d segments were removed, %v", name, n, err)
		}
	}
}

// The log was copied from a leader whose compaction had removed all batches of epoch 2, as earlier releases do.
func TestRepairOfALogThatLacksLeaderEpochs(t *testing.T) {
	var logs []*log.Log
	var r *rig
	for _, kept := range [][]int64{{0, 1, 2, 3, 4, 5}, {0, 4, 5}} {
		r = newRig(t)
		r.start()
		l := r.open(foo0)
		for _, offset := range kept {
			r.must(follow(t, l, logtest.Batch{BaseOffset: offset, LeaderEpoch: 1 + int32(offset/2), Values: logtest.Records(1, 10)}))
		}
		l.RaiseHighWatermark(6)
		logs = append(logs, l)
	}
	source, l := logs[0], logs[1]
	r.damage(faultenv.FlipBit, 0, ".log", oneBatch+70)()
	scrub(t, l)
	wantDamage(t, l, log.Span{Start: 1, End: 5})
	repairFrom(t, l, source, oneBatch)
	l = r.whileStopped(func() {})
	scrub(t, l)
	wantDamage(t, l)
	if got := offsets(t, readAll(t, l, 0, 6)); !slices.Equal(got, offsets(t, readAll(t, source, 0, 6))) {
		t.Errorf("the log has batches at %v", got)
	}
}
