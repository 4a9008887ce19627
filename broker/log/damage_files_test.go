package log_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// asEarlierRelease makes the directory look as if a release without checksums had used it last.
func (r *rig) asEarlierRelease() {
	r.write(dataDir+"/.quorate_life", strings.Replace(r.read(dataDir+"/.quorate_life"), `,"checksums":true`, "", 1))
}

func TestMissingTransactionIndexIsRebuilt(t *testing.T) {
	for _, earlier := range []bool{false, true} {
		r := newRig(t)
		r.start()
		l := r.open(foo0)
		transact(t, l, 1, inTxn(4, 0, 0, 1))
		mark(t, l, 1, log.Marker{ProducerID: 4})
		transact(t, l, 1, inTxn(4, 0, 1, 1))
		l.RaiseHighWatermark(mark(t, l, 1, log.Marker{ProducerID: 4, Commit: true}) + 1)
		l = r.whileStopped(func() {
			if r.damage(faultenv.Remove, 0, ".txnindex", 0)(); earlier {
				r.asEarlierRelease()
			}
		})
		if earlier {
			scrub(t, l)
		}
		if got := aborted(t, l, 0, 4, 1000); !slices.Equal(got, []string{"4 from 0"}) {
			t.Errorf("earlier release %v: aborted %q", earlier, got)
		}
	}
}

// Whichever digit of a checkpoint changes, the log keeps its records and its epochs.
func TestWrongDigitInACheckpoint(t *testing.T) {
	build := func() (*rig, *log.Log) {
		r, l := filled(t, 5)
		r.must(l.AdvanceLogStart(3))
		return r, l
	}
	_, twin := build()
	for _, name := range []string{
		"replication-offset-checkpoint", "recovery-point-offset-checkpoint", "log-start-offset-checkpoint", "foo-0/leader-epoch-checkpoint",
	} {
		for at := range 13 {
			for _, clean := range []bool{true, false} {
				r, l := build()
				change := func() {
					if p := []byte(r.read(dataDir + "/" + name)); at < len(p) && p[at] >= '0' && p[at] <= '9' {
						p[at] = '0' + (p[at]-'0'+4)%10
						r.write(dataDir+"/"+name, string(p))
					}
				}
				if clean {
					l = r.whileStopped(change)
				} else {
					l = r.whileKilled(l, change)
				}
				wantSame(t, l, twin)
			}
		}
	}
}

func TestTopicIDIsRestored(t *testing.T) {
	r, _ := filled(t, 5)
	name := dataDir + "/foo-0/partition.metadata"
	original := r.read(name)
	for _, content := range []string{"", strings.Replace(original, "AAA", "ABA", 1)} {
		l := r.whileStopped(func() { r.write(name, content) })
		if r.read(name) != original || l.LogEndOffset() != 20 {
			t.Errorf("after %q: %q, log end %d", content, r.read(name), l.LogEndOffset())
		}
	}
}

// Another program truncates the log and appends other records. The old checksums are no evidence of damage, and the new
// ones find later damage.
func TestChecksumsAreOutdatedAfterAnotherProgram(t *testing.T) {
	for name, trace := range map[string]func(*rig){
		"earlier release": (*rig).asEarlierRelease,
		"Kafka":           func(r *rig) { r.write(dataDir+"/.kafka_cleanshutdown", `{"version":0,"brokerEpoch":99}`) },
		"Kafka, killed":   func(r *rig) { r.must(r.disk.Remove(dataDir + "/.kafka_cleanshutdown")) },
	} {
		t.Run(name, func(t *testing.T) {
			r, _ := filled(t, 5)
			l := r.whileStopped(func() {
				r.removeSegment(15)
				r.removeSegment(10)
				r.must(r.disk.Remove(logFile(foo0, 20, ".snapshot")))
				r.write(logFile(foo0, 10, ".log"), string(logtest.Batch{BaseOffset: 10, LeaderEpoch: 6, Values: logtest.Records(2, 5)}.Bytes()))
				r.write(dataDir+"/foo-0/leader-epoch-checkpoint", "0\n3\n1 0\n4 9\n6 10\n")
				r.write(dataDir+"/replication-offset-checkpoint", "0\n1\nfoo 0 12\n")
				r.write(dataDir+"/recovery-point-offset-checkpoint", "0\n1\nfoo 0 12\n")
				trace(r)
			})
			scrub(t, l)
			wantDamage(t, l)
			if l.LogEndOffset() != 12 {
				t.Errorf("log end %d", l.LogEndOffset())
			}
			wantDamage(t, r.whileStopped(func() { r.removeSegment(10) }), log.Span{Start: 10, End: 12})
		})
	}
}

// Without checksums, the names of the segments and the offsets of the batches show most damage.
func TestDamageInALogOfAnEarlierRelease(t *testing.T) {
	_, twin := filled(t, 5)
	r, _ := filled(t, 5)
	l := r.whileStopped(func() {
		r.asEarlierRelease()
		r.removeSegment(5)
		r.damage(faultenv.FlipBit, 10, ".log", 2*oneBatch+7)()
		r.damage(faultenv.Shorten, 15, ".log", 4*oneBatch)()
	})
	scrub(t, l)
	wantDamage(t, l, log.Span{Start: 5, End: 10}, log.Span{Start: 12, End: 13}, log.Span{Start: 19, End: 20})
	repairFrom(t, l, twin, 1000)
	wantSame(t, l, twin)
}

func TestDamagedEndIsLostUnlessItIsKept(t *testing.T) {
	r, _ := filled(t, 5)
	r.config.Log.KeepDamagedEnd = false
	r.FinishLoading()
	r.must(r.Shutdown(7))
	r.damage(faultenv.FlipBit, 15, ".log", 70)()
	r.damage(faultenv.Shorten, 15, ".log", 3*oneBatch+5)()
	r.start()
	l, recovered := r.load(foo0)
	if recovered.LogEndOffset != 18 || recovered.Lost != 2 || recovered.Unsynced {
		t.Errorf("%+v", recovered)
	}
	wantDamage(t, l, log.Span{Start: 15, End: 16})
}

func TestRetentionAndTruncationRemoveDamage(t *testing.T) {
	r, _ := filled(t, 5)
	r.config.Log.RetentionAgeMax = time.Hour
	l := r.whileStopped(func() { r.removeSegment(5); r.damage(faultenv.Shorten, 15, ".log", oneBatch)() })
	if end, err := l.TruncateTo(18); end != 18 || err != nil {
		t.Errorf("truncation inside the damage: %d, %v", end, err)
	}
	wantDamage(t, l, log.Span{Start: 5, End: 10}, log.Span{Start: 16, End: 18})
	r.clock.now = r.clock.now.Add(2 * time.Hour)
	_, err := l.ApplyRetention()
	r.must(err)
	wantDamage(t, l)
	wantOffsets(t, l, 18, 18, 18)
	wantDamage(t, r.whileKilled(l, func() {}))
}

// A follower that truncates to its leader must not lose the damaged offsets below. It would look whole, and could lead.
func TestTruncationKeepsDamageBelowIt(t *testing.T) {
	for name, c := range map[string]struct {
		how      faultenv.Damage
		base, at int64
		offset   int64
		damaged  []log.Span
	}{
		"inside the last hole":     {faultenv.Shorten, 15, oneBatch, 18, []log.Span{{Start: 16, End: 18}}},
		"inside an older hole":     {faultenv.Shorten, 5, oneBatch, 8, []log.Span{{Start: 6, End: 8}}},
		"inside a missing segment": {faultenv.Remove, 5, 0, 7, []log.Span{{Start: 5, End: 7}}},
		"directly after a hole":    {faultenv.FlipBit, 15, 2*oneBatch - 1, 17, []log.Span{{Start: 16, End: 17}}},
		"at the start of a hole":   {faultenv.FlipBit, 15, 2*oneBatch - 1, 16, nil},
	} {
		for _, scrubbed := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, scrubbed %v", name, scrubbed), func(t *testing.T) {
				r, _ := filled(t, 5)
				_, twin := filled(t, 5)
				l := r.whileStopped(r.damage(c.how, c.base, ".log", c.at))
				if scrubbed {
					scrub(t, l)
				}
				if end, err := l.TruncateTo(c.offset); end != c.offset || err != nil {
					t.Fatalf("the log ends at %d, want %d: %v", end, c.offset, err)
				}
				l = r.whileKilled(l, func() {})
				scrub(t, l)
				if wantDamage(t, l, c.damaged...); l.LogEndOffset() != c.offset {
					t.Fatalf("after a kill, the log ends at %d, want %d", l.LogEndOffset(), c.offset)
				}
				repairFrom(t, l, twin, 1<<20)
				_, err := l.AppendAsFollower(readAll(t, twin, c.offset, 20), 4)
				r.must(err)
				wantSame(t, l, twin)
			})
		}
	}
}

func TestTimestampLookupDoesNotPassDamage(t *testing.T) {
	r := newRig(t)
	r.config.Log.SegmentBytesMax = 3 * oneBatch
	r.start()
	l := r.open(foo0)
	for i := range int64(9) {
		produce(t, l, 1, logtest.Batch{Timestamp: 100 + i, Values: logtest.Records(1, 10)})
	}
	r.damage(faultenv.FlipBit, 3, ".log", oneBatch+42)() // the largest timestamp of offset 4
	if _, _, err := l.OffsetForTimestamp(104); !errors.Is(err, log.ErrDamaged) {
		t.Errorf("lookup of the damaged record: %v", err)
	}
	for _, offset := range []int64{3, 6} {
		if at, ok, err := l.OffsetForTimestamp(100 + offset); !ok || err != nil || at.Offset != offset {
			t.Errorf("lookup of offset %d: %+v, %v", offset, at, err)
		}
	}
}

// A value contains a valid batch with the next offset. It is not taken for a batch of the log, whatever is damaged.
func TestBatchInsideAValue(t *testing.T) {
	for _, at := range []int64{10, 16, 20, 26} {
		r := newRig(t)
		r.start()
		l := r.open(foo0)
		inner := logtest.Batch{BaseOffset: 1, LeaderEpoch: 1, Values: logtest.Records(1, 10)}.Bytes()
		produce(t, l, 1, logtest.Batch{Values: [][]byte{nil, slices.Concat(inner, logtest.Batch{BaseOffset: 2, LeaderEpoch: 1}.Bytes())}})
		fill(t, l, 1, 2)
		r.damage(faultenv.FlipBit, 0, ".log", at)()
		scrub(t, l)
		wantDamage(t, l, log.Span{Start: 0, End: 2})
	}
}

func TestRepairRefusesWrongBatches(t *testing.T) {
	r, _ := filled(t, 5)
	l := r.whileStopped(func() { r.removeSegment(10) })
	batch := func(offset int64, epoch int32, records int) []byte {
		return logtest.Batch{BaseOffset: offset, LeaderEpoch: epoch, Values: logtest.Records(records, 10)}.Bytes()
	}
	flipped := batch(10, 4, 1)
	flipped[70]++
	for name, batches := range map[string][]byte{
		"checksum": flipped, "cut off": flipped[:70], "diverged source": batch(10, 3, 1), "outside": batch(16, 4, 1),
		"order": append(batch(11, 4, 1), batch(10, 4, 1)...), "overlaps good records": batch(14, 4, 2),
	} {
		if err := l.Repair(log.Span{Start: 10, End: 16}, batches); !errors.Is(err, log.ErrInvalidRecord) && !errors.Is(err, log.ErrCorruptBatch) {
			t.Errorf("%s: %v", name, err)
		}
		wantDamage(t, l, log.Span{Start: 10, End: 15})
	}
}

// watchedFS counts the bytes that are read from segments and written to them. Reads of the position bad of the file
// unreadable fail until the file is truncated.
type watchedFS struct {
	env.FS
	bytes      int
	unreadable string
	bad        int64
}

func (w *watchedFS) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	f, err := w.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.Contains(name, ".log") {
		return f, err
	}
	return &watchedFile{f, w}, nil
}

type watchedFile struct {
	env.File
	fs *watchedFS
}

func (f *watchedFile) ReadAt(p []byte, at int64) (int, error) {
	if f.Name() == f.fs.unreadable && at <= f.fs.bad && f.fs.bad < at+int64(len(p)) {
		return 0, syscall.EIO
	}
	f.fs.bytes += len(p)
	return f.File.ReadAt(p, at)
}

func (f *watchedFile) WriteAt(p []byte, at int64) (int, error) {
	f.fs.bytes += len(p)
	return f.File.WriteAt(p, at)
}

func (f *watchedFile) Write(p []byte) (int, error) {
	f.fs.bytes += len(p)
	return f.File.Write(p)
}

func (f *watchedFile) Truncate(size int64) error {
	if f.Name() == f.fs.unreadable && size <= f.fs.bad {
		f.fs.unreadable = ""
	}
	return f.File.Truncate(size)
}

// watched returns a log with one segment of 200 batches of 1,024 bytes.
func watched(t tester) (*rig, *watchedFS, *log.Log) {
	r := newRig(t)
	w := &watchedFS{FS: r.disk}
	r.fs = w
	r.start()
	l := r.open(foo0)
	for range 200 {
		produce(t, l, 1, logtest.Batch{Values: logtest.Records(1, 954)})
	}
	if l.Size() != 200<<10 {
		t.Fatalf("the log has %d bytes", l.Size())
	}
	return r, w, l
}

func TestUnreadableSectorIsDamage(t *testing.T) {
	_, _, twin := watched(t)
	_, w, l := watched(t)
	w.unreadable, w.bad = logFile(foo0, 0, ".log"), 41<<10
	if n := len(readable(t, l)); n != 196 {
		t.Errorf("%d batches are served", n)
	}
	wantDamage(t, l, log.Span{Start: 40, End: 44})
	repairFrom(t, l, twin, 1<<20)
	wantSame(t, l, twin)
}

// The disk work of a repair does not depend on the number of its pieces or of the holes.
func TestRepairWorkIsLinear(t *testing.T) {
	_, _, twin := watched(t)
	for name, change := range map[string]func(*rig){
		"missing segment": func(r *rig) { r.removeSegment(0) },
		"many holes": func(r *rig) {
			for i := range int64(50) {
				r.damage(faultenv.FlipBit, 0, ".log", i<<12+100)()
			}
		},
	} {
		r, w, _ := watched(t)
		l := r.whileStopped(func() { change(r) })
		scrub(t, l)
		w.bytes = 0
		if repairFrom(t, l, twin, 1); w.bytes > 5*int(twin.Size()) {
			t.Errorf("%s: %d bytes were read and written for a segment of %d", name, w.bytes, twin.Size())
		}
		wantSame(t, l, twin)
	}
}

// The segment is larger than the reads of a scrub, and so are some batches. The damage is around the end of the first read.
func TestDamageInALargeSegment(t *testing.T) {
	build := func() (*rig, *log.Log) {
		r := newRig(t)
		r.config.Log.MessageBytesMax = 6 << 20
		r.start()
		l := r.open(foo0)
		for _, size := range []int{4<<20 - 100, 10, 10, 5 << 20, 10} {
			produce(t, l, 1, logtest.Batch{Values: [][]byte{make([]byte, size)}})
		}
		return r, l
	}
	_, twin := build()
	r, l := build()
	var scrubbed int64
	r.must(l.Scrub(context.Background(), func(n int64) { scrubbed += n }))
	if wantDamage(t, l); scrubbed != l.Size() {
		t.Errorf("the progress is %d of %d bytes", scrubbed, l.Size())
	}
	r.damage(faultenv.FlipBit, 0, ".log", 4<<20)()
	r.damage(faultenv.FlipBit, 0, ".log", 9<<20)()
	scrub(t, l)
	wantDamage(t, l, log.Span{Start: 1, End: 2}, log.Span{Start: 3, End: 4})
	repairFrom(t, l, twin, 1<<20)
	wantSame(t, l, twin)
}

// The operator puts a good copy of the file back.
func TestRestoredFileIsWholeAgain(t *testing.T) {
	for _, compact := range []bool{false, true} {
		r, l := mixed(t, 1, 900, compact)
		records, name := visible(t, l), logFile(foo0, 0, ".log")
		original := r.read(name)
		l = r.whileStopped(r.damage(faultenv.Shorten, 0, ".log", 200))
		if len(l.Damaged()) != 1 {
			t.Fatalf("damaged: %v", l.Damaged())
		}
		l = r.whileStopped(func() { r.write(name, original) })
		if wantWhole(t, l); !maps.Equal(visible(t, l), records) {
			t.Errorf("records %v, want %v", visible(t, l), records)
		}
	}
}

// If the list of gaps is lost too, an offset that has moved inside its gap makes the whole segment damaged.
func TestMovedOffsetWithoutTheListOfGaps(t *testing.T) {
	r := newCompactedRig(t)
	r.config.Log.SegmentBytesMax = 400
	r.start()
	r.must(follow(t, r.open(foo0), compacted()...))
	wantWhole(t, r.whileStopped(r.damage(faultenv.Remove, 0, ".gaps", 0)))
	l := r.whileStopped(func() { r.damage(faultenv.Remove, 0, ".gaps", 0)(); r.damage(faultenv.FlipBit, 0, ".log", 7)() })
	wantDamage(t, l, log.Span{Start: 0, End: 5})
}

// No later batch contradicts the epoch of the last one, and the checksums are older than it.
func TestRaisedEpochOfTheLastSyncedBatch(t *testing.T) {
	r, _ := filled(t, 50)
	l := r.whileStopped(func() {})
	fill(t, l, 4, 1)
	l = r.whileKilled(l, r.damage(faultenv.FlipBit, 0, ".log", 20*oneBatch+15))
	wantDamage(t, l, log.Span{Start: 20, End: 21})
}
