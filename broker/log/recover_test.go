package log_test

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/internal/env"
)

// written creates a log with three segments, which contain 2, 2 and 1 batches and start at 0, 2 and 4. The process then
// ends without a clean shutdown.
func written(t *testing.T) *rig {
	r := newRig(t)
	r.config.Log.SegmentBytesMax = 200
	r.start()
	l := r.open(foo0)
	fill(t, l, 1, 3)
	fill(t, l, 4, 2)
	l.RaiseHighWatermark(5)
	r.must(r.WriteCheckpoints())
	if l.SegmentCount() != 3 {
		t.Fatalf("%d segments", l.SegmentCount())
	}
	r.disk.Restart()
	return r
}

func (r *rig) change(name string, change func([]byte) []byte) {
	data, err := env.ReadFile(r.disk, name)
	r.must(err)
	r.must(env.WriteFileAtomic(r.disk, name, change(data), 0o644))
}

func TestUncleanRecovery(t *testing.T) {
	cut := func(n int) func([]byte) []byte { return func(p []byte) []byte { return p[:len(p)-n] } }
	flip := func(at int) func([]byte) []byte {
		return func(p []byte) []byte { p = slices.Clone(p); p[at] ^= 1; return p }
	}
	for _, c := range []struct {
		name    string
		base    int64
		change  func([]byte) []byte
		end     int64
		removed int
		epochs  []log.EpochEntry
	}{
		{"whole", 4, cut(0), 5, 0, []log.EpochEntry{{Epoch: 1, StartOffset: 0}, {Epoch: 4, StartOffset: 3}}},
		{"torn tail", 4, cut(5), 4, 0, []log.EpochEntry{{Epoch: 1, StartOffset: 0}, {Epoch: 4, StartOffset: 3}}},
		{"torn header", 4, cut(60), 4, 0, []log.EpochEntry{{Epoch: 1, StartOffset: 0}, {Epoch: 4, StartOffset: 3}}},
		{"garbage after the tail", 4, func(p []byte) []byte { return append(slices.Clone(p), 1, 2, 3) }, 5, 0, []log.EpochEntry{{Epoch: 1, StartOffset: 0}, {Epoch: 4, StartOffset: 3}}},
		{"zeros after the tail", 4, func(p []byte) []byte { return append(slices.Clone(p), make([]byte, 4096)...) }, 5, 0, []log.EpochEntry{{Epoch: 1, StartOffset: 0}, {Epoch: 4, StartOffset: 3}}},
		{"flipped byte in the middle segment", 2, flip(70), 2, 1, []log.EpochEntry{{Epoch: 1, StartOffset: 0}}},
		{"flipped byte in its second batch", 2, flip(148), 3, 1, []log.EpochEntry{{Epoch: 1, StartOffset: 0}}},
		{"flipped offset, which no checksum covers", 2, flip(6), 2, 1, []log.EpochEntry{{Epoch: 1, StartOffset: 0}}},
		{"flipped magic", 0, flip(16), 0, 2, nil},
		{"the end of a middle segment was never written", 2, cut(78), 3, 1, []log.EpochEntry{{Epoch: 1, StartOffset: 0}}},
		{"a middle segment is empty", 2, func([]byte) []byte { return nil }, 2, 1, []log.EpochEntry{{Epoch: 1, StartOffset: 0}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := written(t)
			r.change(logFile(foo0, c.base, ".log"), c.change)
			r.start()
			l, recovered := r.load(foo0)
			if recovered.LogEndOffset != c.end || recovered.SegmentsRemoved != c.removed || recovered.Lost != max(0, 5-c.end) {
				t.Errorf("%+v, want the end %d, %d segments removed", recovered, c.end, c.removed)
			}
			if diff := cmp.Diff(c.epochs, l.Epochs(), cmpEmpty); diff != "" {
				t.Error(diff)
			}
			wantOffsets(t, l, 0, min(5, c.end), c.end)
			if got := len(offsets(t, readAll(t, l, 0, c.end))); got != int(c.end) {
				t.Errorf("%d batches", got)
			}
			fill(t, l, 5, 3)
			if got := len(offsets(t, readAll(t, l, 0, c.end+3))); got != int(c.end)+3 {
				t.Errorf("%d batches after three more", got)
			}
		})
	}
}

// Data below the recovery point is not read again.
func TestRecoveryStartsAtTheRecoveryPoint(t *testing.T) {
	r := newRig(t)
	r.config.Log.SegmentBytesMax = 200
	r.start()
	l := r.open(foo0)
	fill(t, l, 1, 5)
	r.must(r.FlushRolled())
	if l.RecoveryPoint() != 4 {
		t.Fatalf("recovery point %d", l.RecoveryPoint())
	}
	r.must(r.WriteRecoveryPoints())
	r.kill()
	_, recovered := r.load(foo0)
	if recovered.ScannedBytes != 78 || recovered.LogEndOffset != 5 {
		t.Errorf("%+v", recovered)
	}
}

// A failed sync is a disk failure, also if the log was truncated during it. The next sync would succeed, and the lost
// data would not be detected.
func TestFailedSyncIsReportedAfterATruncation(t *testing.T) {
	r := newRig(t)
	disk := &failingSync{FS: r.disk}
	r.fs = disk
	r.start()
	l := r.open(foo0)
	fill(t, l, 1, 5)
	disk.before = func() { // runs on the goroutine of the flush, which holds no lock during disk calls
		if _, err := l.TruncateTo(4); err != nil {
			t.Error(err)
		}
	}
	if err := l.Flush(); !errors.Is(err, syscall.EIO) {
		t.Errorf("flush: %v", err)
	}
	if !errors.Is(l.Failure(), syscall.EIO) {
		t.Errorf("the log is not offline: %v", l.Failure())
	}
}

// failingSync is a disk on which the next sync of a segment file fails. It calls before first.
type failingSync struct {
	env.FS
	before func()
}

func (d *failingSync) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return &failingFile{f, d}, nil
}

type failingFile struct {
	env.File
	disk *failingSync
}

func (f *failingFile) Sync() error {
	before := f.disk.before
	if f.disk.before = nil; before == nil {
		return f.File.Sync()
	}
	before()
	return syscall.EIO
}

func TestCleanLoadReadsNoSegment(t *testing.T) {
	r := newRig(t)
	r.config.Log.SegmentBytesMax = 200
	r.start()
	fill(t, r.open(foo0), 1, 5)
	r.cleanRestart()
	l, recovered := r.load(foo0)
	if recovered.ScannedBytes != 0 || !recovered.Clean || recovered.LogEndOffset != 5 || l.RecoveryPoint() != 5 {
		t.Errorf("%+v, recovery point %d", recovered, l.RecoveryPoint())
	}
}

func TestMissingIndexesAreRebuilt(t *testing.T) {
	for _, suffix := range []string{".index", ".timeindex"} {
		for name, change := range map[string]func(*rig, string){
			"missing": func(r *rig, name string) { r.must(r.disk.Remove(name)) },
			"torn":    func(r *rig, name string) { r.change(name, func(p []byte) []byte { return p[:len(p)-3] }) },
			"nonsense": func(r *rig, name string) {
				r.change(name, func(p []byte) []byte { return append(p, make([]byte, 24)...) })
			},
		} {
			t.Run(suffix+" "+name, func(t *testing.T) {
				r := newRig(t)
				r.config.Log.IndexIntervalBytes = 200
				r.config.Log.SegmentBytesMax = 4000
				r.start()
				l := r.open(foo0)
				for i := range int64(100) {
					produce(t, l, 1, logtest.Batch{Timestamp: 1000 + i, Values: logtest.Records(1, 30)})
				}
				r.FinishLoading()
				r.must(r.Shutdown(1))
				file := logFile(foo0, 0, suffix)
				before := r.read(file)
				change(r, file)
				var lines bytes.Buffer
				r.logger = slog.New(slog.NewTextHandler(&lines, nil))
				r.start()
				l, _ = r.load(foo0)
				if strings.Count(lines.String(), "index files rebuilt") != 1 {
					t.Errorf("want one log line about the index:\n%s", lines.String())
				}
				if l.LogEndOffset() != 100 {
					t.Fatalf("end %d", l.LogEndOffset())
				}
				for i := range int64(100) {
					if got := offsets(t, readAll(t, l, i, i+1)); !slices.Equal(got, []int64{i}) {
						t.Fatalf("offset %d: %v", i, got)
					}
					if at, ok, err := l.OffsetForTimestamp(1000 + i); err != nil || !ok || at.Offset != i {
						t.Fatalf("timestamp %d: %+v %v %v", 1000+i, at, ok, err)
					}
				}
				r.cleanRestart()
				if name != "nonsense" && r.read(file) != before {
					t.Error("the rebuilt index differs")
				}
			})
		}
	}
}

func TestRecoveredEndBelowLogStart(t *testing.T) {
	r := written(t)
	r.write(dataDir+"/log-start-offset-checkpoint", "0\n1\nfoo 0 4\n")
	r.must(r.disk.Remove(dataDir + "/.quorate_checksums")) // otherwise the new checkpoint counts as damaged
	r.change(logFile(foo0, 2, ".log"), func(p []byte) []byte { return p[:10] })
	r.start()
	l, _ := r.load(foo0)
	wantOffsets(t, l, 4, 4, 4)
	if diff := cmp.Diff([]log.EpochEntry(nil), l.Epochs(), cmpEmpty); diff != "" {
		t.Error(diff)
	}
	if got := r.ls(dataDir + "/foo-0"); !slices.Contains(got, "00000000000000000004.log") || slices.Contains(got, "00000000000000000000.log") {
		t.Errorf("%v", got)
	}
	fill(t, l, 6, 1)
	wantOffsets(t, l, 4, 4, 5)
}

func TestLoadTrimsEpochsToTheLog(t *testing.T) {
	r := newRig(t)
	r.start()
	l := r.open(foo0)
	fill(t, l, 2, 6)
	fill(t, l, 5, 4)
	r.must(l.AssignEpoch(9, 10))
	l.RaiseHighWatermark(10)
	r.must(l.AdvanceLogStart(3))
	r.cleanRestart()
	r.write(dataDir+"/foo-0/leader-epoch-checkpoint", "0\n4\n1 0\n2 1\n5 6\n9 10\n")
	l, _ = r.load(foo0)
	want := []log.EpochEntry{{Epoch: 2, StartOffset: 3}, {Epoch: 5, StartOffset: 6}}
	if diff := cmp.Diff(want, l.Epochs()); diff != "" {
		t.Error(diff)
	}
	if got := r.read(dataDir + "/foo-0/leader-epoch-checkpoint"); got != "0\n2\n2 3\n5 6\n" {
		t.Errorf("%q", got)
	}
}

func TestUnreadableEpochFileIsRebuiltFromTheBatches(t *testing.T) {
	r := newRig(t)
	r.start()
	l := r.open(foo0)
	fill(t, l, 2, 6)
	fill(t, l, 5, 4)
	r.cleanRestart()
	r.write(dataDir+"/foo-0/leader-epoch-checkpoint", "0\n1\n")
	l, _ = r.load(foo0)
	want := []log.EpochEntry{{Epoch: 2, StartOffset: 0}, {Epoch: 5, StartOffset: 6}}
	if diff := cmp.Diff(want, l.Epochs()); diff != "" {
		t.Error(diff)
	}
	if got := r.read(dataDir + "/foo-0/leader-epoch-checkpoint"); got != "0\n2\n2 0\n5 6\n" {
		t.Errorf("%q", got)
	}
}

func TestTemporaryFilesAreRemoved(t *testing.T) {
	r := written(t)
	dir := dataDir + "/foo-0/"
	for _, name := range []string{"00000000000000000000.log.deleted", "00000000000000000007.log.cleaned", "leader-epoch-checkpoint.tmp", "00000000000000000009.index"} {
		r.write(dir+name, "x")
	}
	r.must(r.disk.Rename(dir+"00000000000000000002.log", dir+"00000000000000000002.log.swap"))
	r.start()
	l, recovered := r.load(foo0)
	if recovered.LogEndOffset != 5 || l.SegmentCount() != 3 {
		t.Errorf("%+v, %d segments", recovered, l.SegmentCount())
	}
	for _, name := range r.ls(dir) {
		if slices.ContainsFunc([]string{".deleted", ".cleaned", ".tmp", ".swap"}, func(s string) bool { return len(name) > len(s) && name[len(name)-len(s):] == s }) ||
			name == "00000000000000000009.index" {
			t.Errorf("%s still exists", name)
		}
	}
}

// After a power failure, records that were truncated before may be on disk again. They are removed, because their
// leader epoch is lower than that of the batch before them.
func TestRecoveryRefusesFallingEpochs(t *testing.T) {
	r := newRig(t)
	r.start()
	l := r.open(foo0)
	fill(t, l, 1, 4)
	fill(t, l, 3, 1)
	r.disk.Restart()
	old := logtest.Batch{BaseOffset: 5, LeaderEpoch: 2, Values: logtest.Records(1, 10)}.Bytes()
	r.change(logFile(foo0, 0, ".log"), func(p []byte) []byte { return append(slices.Clone(p), old...) })
	r.start()
	_, recovered := r.load(foo0)
	if recovered.LogEndOffset != 5 || recovered.CutBytes != int64(len(old)) {
		t.Errorf("%+v", recovered)
	}
}

// After retention, a power failure can restore the old name of a removed segment, without its content. The log must not
// end there, because its offsets would be used again.
func TestRetiredSegmentReappears(t *testing.T) {
	r := newRig(t)
	r.config.Log.SegmentBytesMax, r.config.Log.RetentionAgeMax = 200, -1
	r.start()
	l := r.open(foo0)
	fill(t, l, 1, 5)
	l.RaiseHighWatermark(5)
	r.must(l.AdvanceLogStart(4))
	if n, err := l.ApplyRetention(); n != 2 || err != nil {
		t.Fatalf("%d segments removed, %v", n, err)
	}
	r.disk.Restart()
	r.write(dataDir+"/foo-0/00000000000000000002.log", "")
	r.start()
	l, _ = r.load(foo0)
	if start, _, end := l.Offsets(); start != 4 || end != 5 {
		t.Errorf("log from %d to %d, want 4 to 5", start, end)
	}
}

// Whichever byte of a batch is changed, recovery keeps only unchanged batches. This includes offset and leader epoch, which
// the checksum does not cover.
func TestRecoveryKeepsNoChangedBatch(t *testing.T) {
	const batchBytes = 78
	for at := range 2 * batchBytes {
		r := newRig(t)
		r.start()
		fill(t, r.open(foo0), 1, 3)
		r.disk.Restart()
		name := logFile(foo0, 0, ".log")
		original := r.read(name)
		r.change(name, func(p []byte) []byte { p = slices.Clone(p); p[at] ^= 0xff; return p })
		r.start()
		_, recovered := r.load(foo0)
		if r.read(name) != original[:at/batchBytes*batchBytes] {
			t.Errorf("byte %d: %+v", at, recovered)
		}
	}
}

// Whichever byte of partition.metadata is changed, the directory has no topic id. So the broker renames it and copies the
// log again, instead of keeping a log that it cannot open.
func TestDamagedPartitionMetadataHasNoTopicID(t *testing.T) {
	r := written(t)
	r.start()
	name := dataDir + "/foo-0/partition.metadata"
	original := r.read(name)
	for at := range len(original) {
		r.change(name, func([]byte) []byte { p := []byte(original); p[at] ^= 0xff; return p })
		list, err := r.Scan()
		if err != nil || len(list) != 1 || !list[0].TopicID.IsZero() || list[0].Empty {
			t.Errorf("byte %d: %+v, %v", at, list, err)
		}
	}
}
