package quoratetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/quorum/raftnode/simstorage"
)

// member is a node of the cluster.
type member struct {
	cluster.Node
	cluster     *Cluster
	plan        cluster.Plan
	host        string   // the name in the rules of the network
	set         []string // settings that override all others
	socket      *socket  // for clients that do not use Dialer; nil for controllers and with virtual time
	clock       *faultenv.Clock
	disk        *faultenv.Disk
	faults      *faultenv.Faults // the faults of the disk
	removeRules []func()         // remove the rules of setDiskRules from faults
	syncTime    time.Duration    // of the disk, see Latency
	reload      chan struct{}    // has the effect of SIGHUP

	mu       sync.Mutex // held while the node starts or ends
	boots    int        // number of crashes of the machine
	process  *process   // nil if the node does not run
	random   *rand.Rand // decides what the page cache has written back
	detached bool       // the disk must be mounted again before the next start
}

// process is one run of a node. It has the role of an operating system process.
type process struct {
	node   atomic.Pointer[quorate.Node] // nil until the listeners are open
	ended  atomic.Bool                  // the node was killed, or it has crashed
	cancel context.CancelFunc
	done   chan struct{}
	err    error // the result of the node; set when done is closed
}

// env returns the network, the files and the clock of the node.
func (m *member) env() *env.Env {
	return &env.Env{
		Network: m.cluster.network.Host(m.host), FS: withPEM{faultenv.NewFS(m.disk, m.faults)}, Clock: m.clock,
		RaftStorage: simstorage.Storage{},
	}
}

// start runs the node, which must not run.
func (m *member) start() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	config, err := m.config()
	if err != nil {
		return err
	}
	if m.collect(); m.detached {
		m.disk.Remount(nil)
		m.detached = false
	}
	m.disk.DropCache()
	if err := m.writeBootID(); err != nil {
		return err
	}
	m.cluster.network.Up(m.host)
	ctx, cancel := context.WithCancel(context.Background())
	p := &process{cancel: cancel, done: make(chan struct{})}
	m.process = p
	if m.socket != nil {
		m.socket.open(ctx)
	}
	logger := m.cluster.logs.logger(m, &p.ended).With("node", m.ID)
	e := m.env()
	e.RaftStorage = raftStorage{fail: func(err error) {
		logger.Error("the term or vote could not be written", "error", err)
		m.vanish(p)
	}}
	go func() {
		defer close(p.done)
		n, err := quorate.Start(node.Adjust(ctx, func(o *node.RunOptions) {
			o.Env, o.Version, o.Panics, o.MakePrivate, o.Fatal = e, "quoratetest", nil, nil, func(error) { m.vanish(p) }
			o.Reload = m.reload
		}), config.Given(), quorate.Options{Logger: logger})
		if err == nil {
			p.node.Store(n)
			err = n.Wait()
		} else if errors.Is(err, context.Canceled) {
			err = nil // stopped during the start
		}
		if ctx.Err() == nil {
			logger.Error("the node has ended", "error", err)
			m.vanish(p)
		}
		p.err = err
	}()
	return nil
}

// writeBootID provides the file by which a broker on Linux distinguishes a crash of its process from a crash of its machine.
func (m *member) writeBootID() error {
	if err := m.disk.MkdirAll(path.Dir(faultenv.BootIDFile), 0o700); err != nil {
		return err
	}
	file, err := m.disk.OpenFile(faultenv.BootIDFile, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(file, m.boots)
	return errors.Join(err, file.Sync(), file.Close())
}

// vanish ends a process in the way of kill -9: from now on, nothing that it does has an effect outside of it.
func (m *member) vanish(p *process) {
	p.ended.Store(true)
	m.disk.Freeze()
	if m.socket != nil {
		m.socket.refuse()
	}
	m.cluster.network.Down(m.host)
	p.cancel()
}

// halt ends all effects of the node, but does not wait for its goroutines.
func (m *member) halt() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.process != nil {
		m.vanish(m.process)
	}
}

// kill ends the node and waits for its goroutines. It does nothing if the node does not run.
func (m *member) kill() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.end(m.cluster.options.losesData)
}

// end is like kill, but m.mu must be locked. With losesPower, the machine of the node crashes too.
func (m *member) end(losesPower bool) {
	if m.process == nil {
		return
	}
	crashed := m.process.ended.Load() // its machine has not, so its data is kept
	m.vanish(m.process)
	<-m.process.done
	m.process = nil
	m.disk.Restart()
	if losesPower && !crashed {
		m.losePower(m.random)
	}
}

// losePower discards unsynced data of a node that does not run, see [faultenv.Disk.PowerOff]. m.mu must be locked.
func (m *member) losePower(writtenBack *rand.Rand) {
	m.cluster.count(m.disk.PowerOff(writtenBack))
	m.boots++
	m.detached = false
}

// runs reports whether the node runs.
func (m *member) runs() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.process != nil && !m.process.ended.Load()
}
