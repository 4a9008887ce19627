package log_test

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// replicaSet contains three replicas of a compacted log, of which the first leads. whole is a copy that is never
// compacted.
type replicaSet struct {
	t           *testing.T
	random      *rand.Rand
	coordinated bool
	rigs        []*rig
	logs        []*log.Log
	whole       *log.Log
}

func newReplicaSet(t *testing.T, seed uint64, coordinated bool) *replicaSet {
	s := &replicaSet{t: t, random: newRandom(seed), coordinated: coordinated, logs: make([]*log.Log, 3)}
	for i := range s.logs {
		r := newCompactedRig(t)
		r.config.Log.SegmentBytesMax, r.config.Log.DeleteRetention = int32(150+s.random.IntN(600)), time.Hour
		r.config.CleanerKeyBytesMax = []int64{100, 100_000}[s.random.IntN(2)]
		r.start()
		s.rigs = append(s.rigs, r)
		s.open(i)
	}
	r := newRig(t)
	r.start()
	s.whole = r.open(foo0)
	return s
}

func (s *replicaSet) open(i int) {
	if s.logs[i] = s.rigs[i].open(foo0); s.coordinated {
		s.logs[i].CoordinateRemovals(func() {})
	}
}

// write appends values, tombstones and interleaved transactions to the leader. All transactions end.
func (s *replicaSet) write() {
	for range 1 + s.random.IntN(4) {
		h, text := plain, ""
		if id := s.random.Int64N(3); id > 0 {
			h = recordbatch.Header{Transactional: true, ProducerID: id, BaseSequence: -1}
		}
		for range 1 + s.random.IntN(2) {
			if text += fmt.Sprint(" k", s.random.IntN(8)); s.random.IntN(3) > 0 {
				text += fmt.Sprint("=", s.whole.LogEndOffset())
			}
		}
		put(s.t, s.whole, h, text)
	}
	for id := range int64(2) {
		mark(s.t, s.whole, 1, log.Marker{ProducerID: id + 1, Commit: s.random.IntN(2) == 0})
	}
	s.whole.RaiseHighWatermark(s.whole.LogEndOffset())
	s.copy(0, s.whole, math.MaxInt)
}

// copy lets a replica fetch at most n batches.
func (s *replicaSet) copy(i int, leader *log.Log, n int) {
	l := s.logs[i]
	if l.MissesRemoved(leader.Removable()) {
		s.t.Fatalf("replica %d has reported its progress, but must discard its log", i)
	}
	l.FollowRemovable(leader.Removable())
	for b := range recordbatch.All(readAll(s.t, leader, l.LogEndOffset(), leader.LogEndOffset())) {
		if n--; n >= 0 {
			_, err := l.AppendAsFollower(b, 1)
			s.rigs[i].must(err)
		}
	}
	l.RaiseHighWatermark(l.LogEndOffset())
	s.rigs[i].must(l.Flush())
}

// compact runs at most one pass in a replica, after all delete horizons have passed.
func (s *replicaSet) compact(i int) {
	r := s.rigs[i]
	r.clock.now = r.clock.now.Add(2 * time.Hour)
	r.CompactDirtiest(s.t.Context())
	r.must(r.CleanerStats().LastError)
	s.logs[0].RaiseRemovable(min(s.logs[0].CompactionProgress(), s.logs[1].CompactionProgress(), s.logs[2].CompactionProgress()))
}

// repair removes a segment of a replica, and copies its offsets from another replica.
func (s *replicaSet) repair(i int) {
	for follower := 1; follower <= 2; follower++ {
		s.copy(follower, s.logs[0], math.MaxInt)
	}
	r := s.rigs[i]
	files := slices.DeleteFunc(r.ls(dataDir+"/foo-0"), func(name string) bool { return !strings.HasSuffix(name, ".log") })
	if len(files) < 2 {
		return
	}
	lost := files[s.random.IntN(len(files)-1)]
	r.whileStopped(func() { r.must(r.disk.Remove(dataDir + "/foo-0/" + lost)) })
	s.open(i)
	l := s.logs[i]
	damaged := l.Damaged()
	if len(damaged) == 0 || l.CompactionProgress() != 0 || r.CompactDirtiest(s.t.Context()) {
		s.t.Fatalf("without %s: damaged %v, progress %d, or the log was compacted", lost, damaged, l.CompactionProgress())
	}
	repairFrom(s.t, l, s.logs[(i+1+s.random.IntN(2))%3], 100+s.random.IntN(1000))
	wantDamage(s.t, l)
	if got := l.CompactionProgress(); got > damaged[0].Start {
		s.t.Fatalf("progress %d after the repair of %v", got, damaged)
	}
	if got, want := committedValues(s.t, l), committedValues(s.t, s.whole); !maps.Equal(got, want) || l.Bounds().Stable != l.LogEndOffset() {
		s.t.Fatalf("after the repair of %v: a consumer reads %v, want %v; %+v", damaged, got, want, l.Bounds())
	}
}

func (s *replicaSet) step() {
	switch i := s.random.IntN(3); s.random.IntN(11) {
	case 10:
		if s.coordinated {
			s.repair(i)
		}
	case 0, 1:
		s.write()
	case 2, 3, 4:
		s.copy(1+i%2, s.logs[0], s.random.IntN(20))
	case 5:
		s.rigs[i].kill()
		s.open(i)
		s.logs[i].RaiseHighWatermark(s.logs[i].LogEndOffset())
		s.rigs[i].must(s.logs[i].Flush())
	default:
		s.compact(i)
	}
}

// randomRange returns a range of offsets below limit that does not divide a batch.
func (s *replicaSet) randomRange(limit int64) (from, to int64) {
	bounds := append(offsets(s.t, readAll(s.t, s.whole, 0, limit)), limit)
	from, to = bounds[s.random.IntN(len(bounds))], bounds[s.random.IntN(len(bounds))]
	return min(from, to), max(from, to)
}

// between returns the batches of a log that start in a range.
func between(t tester, l *log.Log, from, to int64) (p []byte) {
	for b := range recordbatch.All(readAll(t, l, 0, l.LogEndOffset())) {
		if from <= b.BaseOffset() && b.BaseOffset() < to {
			p = append(p, b...)
		}
	}
	return p
}

// checkMixture replaces a range of one replica by the range of another one, and adds what the replica has not fetched
// yet. It returns how the result differs from the log that was never compacted.
func (s *replicaSet) checkMixture() error {
	target, source := s.logs[s.random.IntN(3)], s.logs[s.random.IntN(3)]
	end := target.LogEndOffset()
	from, to := s.randomRange(min(end, source.LogEndOffset()))
	got, unended := valuesIn(s.t, slices.Concat(between(s.t, target, 0, from), between(s.t, source, from, to),
		between(s.t, target, to, end), between(s.t, s.logs[0], end, math.MaxInt64)))
	if want := liveValues(s.t, s.whole); !maps.Equal(got, want) || unended > 0 {
		return fmt.Errorf("offsets %d to %d replaced: values %v, want %v; %d records without a marker", from, to, got, want, unended)
	}
	return nil
}

// leftovers returns the number of tombstones and markers that a log has below an offset.
func leftovers(t tester, l *log.Log, below int64) (n int) {
	for b := range recordbatch.All(between(t, l, 0, below)) {
		r := recordbatch.NewReader(b)
		for r.Next() {
			if b.IsControl() || r.Record.Value == nil {
				n++
			}
		}
		r.Close()
	}
	return n
}

// Any range of any replica can replace the same range of another one, also in a repair. Without coordination, this revives deleted keys.
func TestRangesOfCompactedReplicasAreInterchangeable(t *testing.T) {
	run := func(seed uint64, coordinated bool) (*replicaSet, error) {
		s := newReplicaSet(t, seed, coordinated)
		for range 100 {
			s.step()
			if err := s.checkMixture(); err != nil {
				return s, err
			}
		}
		return s, nil
	}
	failures := 0
	for seed := range uint64(12) {
		if _, err := run(seed, false); err != nil {
			failures++
		}
		s, err := run(seed, true)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		for i := range 90 {
			s.copy(1+i%2, s.logs[0], math.MaxInt)
			s.compact(i % 3)
		}
		for i, l := range s.logs {
			if n := leftovers(t, l, l.Removable()); n > 0 || l.Removable() == 0 {
				t.Errorf("seed %d: replica %d keeps %d tombstones and markers below offset %d", seed, i, n, l.Removable())
			}
		}
	}
	if failures < 6 {
		t.Errorf("only %d of 12 runs without coordination fail", failures)
	}
}

func TestProgressOfCompactionSurvivesRestartsButNotTruncations(t *testing.T) {
	r := newCompactedRig(t)
	r.start()
	l := r.open(foo0)
	restart := func(progress, removable int64) {
		t.Helper()
		r.kill()
		l, _ = r.load(foo0)
		l.CoordinateRemovals(func() {})
		if l.CompactionProgress() != progress || l.Removable() != removable {
			t.Fatalf("progress %d, want %d; removable %d, want %d", l.CompactionProgress(), progress, l.Removable(), removable)
		}
	}
	put(t, l, plain, "a=1")
	put(t, l, plain, "b=1")
	roll(t, l)
	r.compactAll()
	restart(0, 0) // like the compaction of an earlier release, this one has left transactional records
	roll(t, l)
	l.RaiseRemovable(2)
	r.compactAll()
	restart(3, 2)
	_, err := l.TruncateTo(1)
	r.must(err)
	put(t, l, plain, "a=2 c=1 d=1")
	restart(1, 1)
	r.disk.Flip(dataDir+"/foo-0/.quorate_compaction", 6)
	restart(0, 0)
}

func TestIdleLogIsCompactedAfterTheLag(t *testing.T) {
	r := newCompactedRig(t)
	r.config.Log.DirtyRatioMin, r.config.Log.MaxCompactionLag, r.config.Log.DeleteRetention = 1, time.Minute, time.Hour
	r.start()
	l := r.open(foo0)
	put(t, l, plain, "a=1 b=1")
	put(t, l, plain, "a")
	l.RaiseHighWatermark(3)
	for _, c := range []struct {
		after time.Duration
		want  string
	}{
		{time.Minute, "0-1 a=1 b=1 | 2-2 a"}, {time.Second, "0-1 b=1 | 2-2 horizon a"},
		{time.Hour - time.Second, "0-1 b=1 | 2-2 horizon a"}, {time.Second, "0-1 b=1 | 2-2 horizon"},
	} {
		r.clock.now = r.clock.now.Add(c.after)
		if r.compactAll(); show(t, l) != c.want {
			t.Errorf("after %v: %q, want %q", r.clock.now.Sub(began), show(t, l), c.want)
		}
	}
	if n := r.CleanerStats().Compactions; n != 2 {
		t.Errorf("%d compactions, want 2", n)
	}
}

func TestDamageWithdrawsTheProgressOfCompaction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newCompactedRig(t)
		r.start()
		l := r.open(foo0)
		reported := make(chan int64, 10)
		l.CoordinateRemovals(func() { reported <- l.CompactionProgress() })
		put(t, l, plain, "a=1 b=1")
		roll(t, l)
		r.compactAll()
		r.damage(faultenv.FlipBit, 0, ".log", 70)()
		scrub(t, l)
		if first, second := <-reported, <-reported; first != 2 || second != 0 {
			t.Errorf("the progress is reported as %d and then %d, want 2 and 0", first, second)
		}
	})
}
