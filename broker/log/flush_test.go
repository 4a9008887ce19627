package log_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// acknowledged returns the offset up to which the records of a log may be acknowledged.
func acknowledged(l *log.Log) int64 {
	end, waiting := l.AwaitingSync()
	return end - waiting
}

// lostByPowerLoss writes records over several segments, leader epochs and one kill of the process. It returns how many
// acknowledged records are missing after a power loss.
func lostByPowerLoss(t *testing.T, seed uint64, flushMessages int64) (lost int64) {
	synctest.Test(t, func(t *testing.T) {
		r, random := newRig(t), newRandom(seed)
		r.config.Log.SegmentBytesMax = 250
		r.start()
		fill(t, r.open(foo0), 0, random.IntN(3))
		r.config.Log.FlushMessages = flushMessages
		r.kill()
		l := r.open(foo0)
		l.OnSynced(func() {})
		for range random.IntN(8) {
			fill(t, l, 1, 1+random.IntN(2))
			synctest.Wait()
			r.must(r.WriteRecoveryPoints())
		}
		synctest.Wait()
		acked := acknowledged(l)
		if acked != l.LogEndOffset() {
			t.Fatalf("seed %d: %d of %d records are acknowledged", seed, acked, l.LogEndOffset())
		}
		r.disk.PowerOff(random)
		r.boot("boot-2")
		r.start()
		l, recovered := r.load(foo0)
		scrub(t, l)
		wantDamage(t, l)
		if lost = acked - l.LogEndOffset(); flushMessages == 1 && recovered.IndexRebuilt {
			t.Errorf("seed %d: an index below the recovery point was not synced", seed)
		}
	})
	return lost
}

func TestFlushMessagesSurvivesAPowerLoss(t *testing.T) {
	var control int64
	for seed := range uint64(100) {
		if lost := lostByPowerLoss(t, seed, 1); lost != 0 {
			t.Errorf("seed %d: %d acknowledged records are lost", seed, lost)
		}
		if lost := lostByPowerLoss(t, seed, 3); lost > 2 {
			t.Errorf("seed %d: %d acknowledged records are lost with flush.messages=3", seed, lost)
		}
		control += lostByPowerLoss(t, seed, 0)
	}
	if control == 0 {
		t.Error("no record is lost without flush.messages")
	}
}

// syncingRig returns a started rig with flush.messages=1 whose disk has the returned faults.
func syncingRig(t *testing.T) (*rig, *faultenv.Faults) {
	r, faults := newRig(t), faultenv.NewFaults()
	r.fs = faultenv.NewFS(r.disk, faults)
	r.config.Log.FlushMessages = 1
	r.start()
	return r, faults
}

func TestAppendsShareASyncAndLogsSyncInParallel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, faults := syncingRig(t)
		logs := []*log.Log{r.open(foo0), r.open(foo1)}
		for _, l := range logs {
			fill(t, l, 0, 1)
		}
		synctest.Wait()
		hang := make(chan struct{})
		faults.Add(faultenv.Rule{Kind: "sync*", Hang: hang})
		for _, l := range logs {
			fill(t, l, 0, 1)
			synctest.Wait()
			fill(t, l, 0, 20)
			if got := acknowledged(l); got != 1 {
				t.Errorf("%d records are acknowledged during the sync of the second", got)
			}
		}
		if n := faults.Hits(); n != len(logs) {
			t.Errorf("%d syncs are in progress, want one for each log", n)
		}
		close(hang)
		synctest.Wait()
		if n := faults.Hits(); n != 2*len(logs) || acknowledged(logs[0]) != 22 || acknowledged(logs[1]) != 22 {
			t.Errorf("%d syncs for %d and %d records, want two for each log", n, acknowledged(logs[0]), acknowledged(logs[1]))
		}
	})
}

// Recovery trusts all files of a segment that ends at the recovery point, also if it was rolled during its last sync.
func TestSegmentThatIsRolledDuringItsSyncGetsSyncedIndexes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, faults := syncingRig(t)
		l := r.open(foo0)
		fill(t, l, 0, 1)
		synctest.Wait()
		hang := make(chan struct{})
		faults.Add(faultenv.Rule{Kind: "sync", Name: "*.log", Times: 1, Hang: hang})
		fill(t, l, 0, 1)
		synctest.Wait()
		config := l.Config()
		config.SegmentBytesMax = int32(l.Size())
		r.must(l.SetConfig(config))
		fill(t, l, 0, 1)
		faults.Add(faultenv.Rule{Kind: "sync", Name: "*0.timeindex"})
		close(hang)
		synctest.Wait()
		if l.Failure() == nil || l.RecoveryPoint() != 1 {
			t.Errorf("the recovery point is %d, although the index cannot be synced (%v)", l.RecoveryPoint(), l.Failure())
		}
	})
}

func TestFailedSyncAcknowledgesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, faults := syncingRig(t)
		l := r.open(foo0)
		faults.Add(faultenv.Rule{Kind: "sync", Name: "*.log", Times: 1})
		fill(t, l, 0, 1)
		synctest.Wait()
		acknowledged(l)
		synctest.Wait()
		if got := acknowledged(l); got != 0 || l.Failure() == nil {
			t.Errorf("%d records are acknowledged, failure %v", got, l.Failure())
		}
	})
}

func TestFlushIntervalAndChangedSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		r.start()
		l := r.open(foo0)
		set := func(messages int64, interval time.Duration) {
			config := l.Config()
			config.FlushMessages, config.FlushInterval = messages, interval
			r.must(l.SetConfig(config))
		}
		want := func(after time.Duration, synced int64) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if l.RecoveryPoint() != synced || acknowledged(l) != l.LogEndOffset() {
				t.Fatalf("synced up to %d, want %d; %d of %d acknowledged", l.RecoveryPoint(), synced, acknowledged(l), l.LogEndOffset())
			}
		}
		fill(t, l, 0, 2)
		want(time.Hour, 0)
		set(0, time.Hour)
		set(0, time.Second)
		want(999*time.Millisecond, 0)
		fill(t, l, 0, 1) // does not postpone the sync
		want(time.Millisecond, 3)
		fill(t, l, 0, 1)
		want(999*time.Millisecond, 3)
		want(time.Millisecond, 4)
		set(0, 0)
		fill(t, l, 0, 1)
		want(time.Hour, 4)
		set(1, 0)
		want(0, 5)
	})
}
