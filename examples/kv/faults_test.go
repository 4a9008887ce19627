package main

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/env"
	"github.com/quorate/quorate/quorum/env/envtest"
)

// roundsPerCluster limits the rounds of one cluster, so that its logs stay short.
const roundsPerCluster = 20

// TestFaults runs KV_ROUNDS rounds in virtual time, by default each fault once. KV_SEED is the first seed. A seed
// determines the faults, but not the order in which goroutines run. KV_LOG is a prefix for files with the logs.
func TestFaults(t *testing.T) {
	rounds, err1 := strconv.Atoi(cmp.Or(os.Getenv("KV_ROUNDS"), strconv.Itoa(len(faults))))
	seed, err2 := strconv.ParseUint(cmp.Or(os.Getenv("KV_SEED"), "1"), 10, 64)
	if err1 != nil || err2 != nil || rounds < 1 {
		t.Fatal("KV_ROUNDS and KV_SEED must be positive numbers")
	}
	for ; rounds > 0; rounds, seed = rounds-roundsPerCluster, seed+1 {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			lost, h := simulate(t, seed, true, func(w *world) {
				order := w.random.Perm(len(faults))
				for i := range min(rounds, roundsPerCluster) {
					w.round(faults[order[i%len(order)]])
				}
			})
			if violations := h.violations(); len(lost)+len(violations) > 0 {
				t.Errorf("lost acknowledged writes: %q\nhistories that are not linearizable: %q", lost, violations)
			}
		})
	}
}

// The control: if the store does not sync its files, both checks fail.
func TestStoreWithoutSyncFails(t *testing.T) {
	lost, h := simulate(t, 1, false, func(w *world) { w.round(faults[0]) })
	if violations := h.violations(); len(lost) == 0 || len(violations) == 0 {
		t.Errorf("without syncs, %d acknowledged writes are lost and %d histories are not linearizable", len(lost), len(violations))
	}
}

type fault struct {
	name string
	// inject receives the names of the three hosts in a random order.
	inject func(w *world, a, b, c string)
}

var faults = []fault{
	{"power loss of all", func(w *world, a, b, c string) { w.end(true, a, b, c) }},
	{"power loss of two", func(w *world, a, b, _ string) { w.end(true, a, b) }},
	{"power loss of one", func(w *world, a, _, _ string) { w.end(true, a) }},
	{"kill of one", func(w *world, a, _, _ string) { w.end(false, a) }},
	{"kill of all, restart, and power loss", func(w *world, a, b, c string) {
		w.end(false, a, b, c)
		w.heal()
		w.sleep(6 * time.Second)
		w.end(true, a, b, c)
	}},
	// A goroutine cannot be stopped from outside. So a paused node continues to run, but sends and receives nothing.
	{"pause", func(w *world, a, _, _ string) { w.network.Isolate(a) }},
	{"cut of one from its peers, but not from clients", func(w *world, a, b, c string) { w.network.Partition(a, b); w.network.Partition(a, c) }},
	{"cut between two", func(w *world, a, b, _ string) { w.network.Partition(a, b) }},
	{"cut in one direction", func(w *world, a, b, c string) { w.network.Cut(a, b); w.network.Cut(a, c) }},
	{"cut of one, then power loss of the others", func(w *world, a, b, c string) {
		w.network.Partition(a, b)
		w.network.Partition(a, c)
		w.sleep(8 * time.Second)
		w.end(true, b, c)
	}},
}

var hosts = map[int]string{1: "n1", 2: "n2", 3: "n3"}

// world is a cluster in virtual time.
type world struct {
	t        *testing.T
	random   *rand.Rand
	network  *envtest.Network
	machines map[string]*envtest.Machine
	history  *history
	logger   *slog.Logger
	syncs    bool
	// traps contains a channel for each host. If a goroutine receives from it, the next sync of a log never ends.
	traps map[string]chan struct{}

	mu   sync.Mutex
	kept []operation // acknowledged writes of keys that are written only once
}

// simulate runs clients during the faults of a script. It returns the keys whose acknowledged writes are lost.
func simulate(t *testing.T, seed uint64, syncs bool, script func(*world)) (lost []string, h *history) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, seed, syncs)
		w.heal()
		w.awaitService()
		var clients sync.WaitGroup
		var done atomic.Bool
		for id := range uint64(4) {
			clients.Go(func() { w.runClient(id, rand.New(rand.NewPCG(seed, id+1)), &done) })
		}
		defer clients.Wait()
		defer done.Store(true)
		time.Sleep(2 * time.Second)
		script(w)
		done.Store(true)
		clients.Wait()
		w.awaitService()
		for _, op := range w.kept {
			if w.retry(operation{key: op.key}) != op.value {
				lost = append(lost, op.key)
			}
		}
		if h = w.history; len(w.kept) == 0 {
			t.Error("no write was acknowledged")
		}
		t.Logf("%d answered requests, %d writes with an unknown outcome, %d of %d keys lost", len(h.known), len(h.unknown), len(lost), len(w.kept))
	})
	return lost, h
}

func newWorld(t *testing.T, seed uint64, syncs bool) *world {
	var logs bytes.Buffer
	w := &world{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), network: envtest.NewNetwork(), syncs: syncs,
		machines: map[string]*envtest.Machine{}, traps: map[string]chan struct{}{}, logger: slog.New(slog.NewTextHandler(&logs, nil)),
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		return w.network.Host("clients").Dial(ctx, address)
	}
	w.history = &history{client: &http.Client{Timeout: time.Second, Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 4}}}
	clusterID := quorum.NewClusterID()
	for id, host := range hosts {
		w.machines[host], w.traps[host] = envtest.NewMachine(w.network, host), make(chan struct{})
		if err := w.node(id).format(id, clusterID); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		for _, m := range w.machines {
			if err := m.Kill(); err != nil {
				t.Error(err)
			}
		}
		w.network.Close()
		time.Sleep(time.Minute) // until the last timeouts have ended their goroutines
		if name := os.Getenv("KV_LOG"); name != "" {
			_ = os.WriteFile(fmt.Sprint(name, seed), logs.Bytes(), 0o600)
		}
	})
	return w
}

func (w *world) node(id int) *node {
	return &node{id: id, port: 7000, hosts: hosts, root: "/data", env: w.machines[hosts[id]].Env(), logger: w.logger.With("node", id)}
}

// round injects a fault and ends it. In half of the rounds, the next fault hits a cluster that has not recovered yet.
func (w *world) round(f fault) {
	order := w.random.Perm(3)
	w.logger.Info("fault", "name", f.name, "order", fmt.Sprint(order[0]+1, order[1]+1, order[2]+1))
	f.inject(w, hosts[order[0]+1], hosts[order[1]+1], hosts[order[2]+1])
	w.sleep(8 * time.Second)
	w.heal()
	if w.random.IntN(2) == 0 {
		w.awaitService()
	}
	w.sleep(4 * time.Second)
}

func (w *world) sleep(limit time.Duration) { time.Sleep(time.Duration(w.random.Int64N(int64(limit)))) }

// end kills nodes, or cuts their power. It first waits for a moment at which the first one has written and not synced.
func (w *world) end(power bool, names ...string) {
	select {
	case <-w.traps[names[0]]:
	case <-time.After(time.Second):
	}
	var ended sync.WaitGroup // all stop at the same moment
	for _, name := range names {
		end := w.machines[name].Kill
		if writtenBack := []*rand.Rand{nil, rand.New(rand.NewPCG(w.random.Uint64(), 0))}[w.random.IntN(2)]; power {
			end = func() error { return w.machines[name].PowerOff(writtenBack) }
		}
		ended.Go(func() {
			if err := end(); err != nil {
				w.t.Error(err)
			}
		})
	}
	ended.Wait()
}

// heal ends all cuts, and starts the nodes that do not run. Connections have different delays, so that replicas differ.
func (w *world) heal() {
	w.logger.Info("heal")
	w.network.HealAll()
	for id := 1; id <= 3; id++ {
		for peer := 1; peer <= 3; peer++ {
			w.network.Delay(hosts[id], hosts[peer], time.Duration(w.random.Int64N(int64(10*time.Millisecond))))
		}
		n := w.node(id)
		w.machines[hosts[id]].Start(func(ctx context.Context) error {
			n.env.FS = trappedFS{n.env.FS, ctx, w.traps[hosts[id]], w.syncs}
			return n.run(ctx)
		})
	}
}

// awaitService waits until every partition accepts writes. These keys are in different partitions.
func (w *world) awaitService() {
	for _, key := range []string{"0", "1", "4", "5"} {
		w.retry(operation{true, key, fmt.Sprint("probe", w.history.tick())})
	}
}

// retry repeats a request until it succeeds.
func (w *world) retry(op operation) string {
	for i, start := 0, time.Now(); time.Since(start) < time.Minute; i++ {
		if value, ok := w.history.do(address(i%3+1), op); ok {
			return value
		}
		if time.Sleep(100 * time.Millisecond); op.write {
			op.value += "'"
		}
	}
	w.t.Fatalf("%+v has failed for a minute without faults", op)
	return ""
}

func address(id int) string { return (&node{port: 7000, hosts: hosts}).address(id, httpPorts) }

// runClient reads and writes a few keys that all clients share. An overwritten key could hide a loss, so the client also
// writes keys of its own.
func (w *world) runClient(id uint64, random *rand.Rand, done *atomic.Bool) {
	for i := 0; !done.Load(); i++ {
		op := operation{key: fmt.Sprint("shared", random.IntN(8))}
		kind := random.IntN(5)
		if op.write = kind < 3; op.write {
			op.value = fmt.Sprintf("%d-%d%s", id, i, strings.Repeat(".", random.IntN(600))) // some records span two pages
		}
		if kind == 0 {
			op.key = fmt.Sprintf("once%d-%d", id, i)
		}
		if _, ok := w.history.do(address(random.IntN(3)+1), op); ok && kind == 0 {
			w.mu.Lock()
			w.kept = append(w.kept, op)
			w.mu.Unlock()
		}
		time.Sleep(time.Duration(random.Int64N(int64(100 * time.Millisecond))))
	}
}

// trappedFS changes the syncs of the store's logs, and of no other files.
type trappedFS struct {
	env.FS
	process context.Context
	trap    chan struct{}
	syncs   bool
}

func (t trappedFS) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	f, err := t.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.HasPrefix(name, "/data/store-") || !strings.HasSuffix(name, ".log") {
		return f, err
	}
	return trappedFile{f, t}, nil
}

type trappedFile struct {
	env.File
	fs trappedFS
}

func (f trappedFile) Sync() error {
	select {
	case f.fs.trap <- struct{}{}:
		<-f.fs.process.Done()
	default:
	}
	if !f.fs.syncs {
		return nil
	}
	return f.File.Sync()
}
