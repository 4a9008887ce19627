package log_test

import (
	"bytes"
	"context"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

const dataDir = "/data"

// began is the start time of tests that do not run in a synctest bubble.
var began = time.UnixMilli(1_700_000_000_000)

// tester is a *testing.T, *testing.B or *rapid.T.
type tester interface {
	Helper()
	Fatal(args ...any)
	Fatalf(format string, args ...any)
}

// clock is an adjustable clock, or the clock of the synctest bubble.
type clock struct {
	now    time.Time
	bubble bool
}

func (c *clock) Now() time.Time {
	if c.bubble {
		return time.Now()
	}
	return c.now
}

// rig is a log directory that is used by several successive processes of a broker.
type rig struct {
	t      tester
	disk   *faultenv.Disk
	fs     env.FS
	clock  *clock
	hook   func(string)
	config log.Config
	logger *slog.Logger
	// frozen is set when the test has ended the process.
	frozen bool
	// starts is the number of started processes. It determines their incarnation ids.
	starts int
	*log.Manager
}

var (
	foo0  = log.Replica{Name: log.Name{Topic: "foo", Partition: 0}, TopicID: image.UUID{15: 1}}
	foo1  = log.Replica{Name: log.Name{Topic: "foo", Partition: 1}, TopicID: image.UUID{15: 1}}
	other = log.Replica{Name: log.Name{Topic: "foo", Partition: 0}, TopicID: image.UUID{15: 2}}
)

// newRig returns a rig with a formatted directory on a disk in memory.
func newRig(t tester) *rig {
	r := &rig{t: t, disk: faultenv.NewDisk(), clock: &clock{now: began}, config: log.DefaultConfig(dataDir), logger: slog.New(slog.DiscardHandler)}
	r.disk.Now, r.config.Log.KeepDamagedEnd = r.clock.Now, true
	r.fs = r.disk
	r.must(r.disk.MkdirAll(dataDir, 0o755))
	r.must(r.disk.SyncDir("/"))
	r.boot("boot-1")
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// boot sets the boot id of the machine.
func (r *rig) boot(id string) {
	r.must(r.disk.MkdirAll("/proc/sys/kernel/random", 0o755))
	r.write("/proc/sys/kernel/random/boot_id", id+"\n")
}

func (r *rig) write(name, content string) {
	r.t.Helper()
	r.must(env.WriteFileAtomic(r.disk, name, []byte(content), 0o644))
}

func (r *rig) read(name string) string {
	r.t.Helper()
	data, err := env.ReadFile(r.disk, name)
	r.must(err)
	return string(data)
}

func (r *rig) exists(name string) bool {
	r.t.Helper()
	ok, err := env.Exists(r.disk, name)
	r.must(err)
	return ok
}

func (r *rig) ls(dir string) []string {
	r.t.Helper()
	entries, err := r.disk.ReadDir(dir)
	r.must(err)
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names
}

// start simulates the start of a process.
func (r *rig) start() log.Stop {
	r.t.Helper()
	stop, err := r.tryStart()
	r.must(err)
	return stop
}

func (r *rig) tryStart() (log.Stop, error) {
	e := &env.Env{FS: r.fs, Clock: r.clock, Hook: func(point string) {
		if r.hook != nil {
			r.hook(point)
		}
	}}
	m, err := log.NewManager(e, r.logger, r.config)
	r.must(err)
	r.Manager = m
	r.starts++
	return m.Start(image.UUID{byte(r.starts)})
}

// open opens a log with the rig's configuration.
func (r *rig) open(replica log.Replica) *log.Log {
	r.t.Helper()
	l, err := r.Open(replica, r.config.Log)
	r.must(err)
	return l
}

// load loads a log that is on disk and returns the report.
func (r *rig) load(replica log.Replica) (*log.Log, log.Recovered) {
	r.t.Helper()
	reports := r.Load(context.Background(), []log.Replica{replica}, func(log.Replica) log.LogConfig { return r.config.Log })
	r.must(reports[0].Err)
	l, _ := r.Get(replica.Name)
	return l, reports[0].Recovered
}

// cleanRestart shuts down cleanly and starts the next process.
func (r *rig) cleanRestart() {
	r.t.Helper()
	r.FinishLoading()
	r.must(r.Shutdown(7))
	r.start()
}

// kill kills the process and starts the next one.
func (r *rig) kill() {
	r.t.Helper()
	r.disk.Restart()
	r.start()
}

// produce appends one batch of records as the leader of an epoch.
func produce(t tester, l *log.Log, epoch image.LeaderEpoch, b logtest.Batch) log.Appended {
	t.Helper()
	a, err := tryProduce(l, epoch, b)
	if err != nil {
		t.Fatal(err)
	}
	return a
}

func tryProduce(l *log.Log, epoch image.LeaderEpoch, b logtest.Batch) (log.Appended, error) {
	p, err := log.ParseProduce(b.Bytes(), l.Config(), began)
	if err != nil {
		return log.Appended{}, err
	}
	return l.Append(p, epoch)
}

// fill appends n batches of one record.
func fill(t tester, l *log.Log, epoch image.LeaderEpoch, n int) {
	t.Helper()
	for range n {
		produce(t, l, epoch, logtest.Batch{Values: logtest.Records(1, 10)})
	}
}

// readAll returns all batches from an offset up to another one.
func readAll(t tester, l *log.Log, from, upTo int64) []byte {
	t.Helper()
	var all []byte
	for from < upTo {
		p, err := l.Read(log.Range{Offset: from, UpperBound: upTo, BytesMax: 1 << 20, AtLeastOne: true})
		if err != nil {
			t.Fatal(err)
		}
		if len(p) == 0 {
			break
		}
		for b, err := range recordbatch.All(p) {
			if err != nil {
				t.Fatal(err)
			}
			from = b.NextOffset()
		}
		all = append(all, p...)
	}
	return all
}

// offsets returns the base offsets of batches.
func offsets(t tester, p []byte) []int64 {
	t.Helper()
	var list []int64
	for b, err := range recordbatch.All(p) {
		if err != nil {
			t.Fatal(err)
		}
		list = append(list, b.BaseOffset())
	}
	return list
}

// follow appends batches as a follower.
func follow(t tester, l *log.Log, batches ...logtest.Batch) error {
	t.Helper()
	var p []byte
	for _, b := range batches {
		p = append(p, b.Bytes()...)
	}
	_, err := l.AppendAsFollower(bytes.Clone(p), 1<<30)
	return err
}

var cmpEmpty = cmpopts.EquateEmpty()

func newRandom(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 0)) }
