package raftnode

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/loglimit"
)

var (
	// ErrNotOpen is returned if the node was not opened.
	ErrNotOpen = errors.New("raftnode: node is not open")
	// ErrStopped is returned if the node was closed.
	ErrStopped = errors.New("raftnode: node has stopped")
	// ErrShutdownLate is returned by Close if the raft library did not stop in time. Its stores stay open until it has
	// stopped.
	ErrShutdownLate = errors.New("raftnode: raft did not stop in time")
	// ErrSuperseded is returned by a server that takes no part in the quorum any more. See [Superseded].
	ErrSuperseded = errors.New("raftnode: this controller is superseded")
)

// snapshotCheckInterval is the time between two checks whether enough bytes were logged for a snapshot.
const snapshotCheckInterval = time.Second

// Node is a member of the metadata quorum: hashicorp/raft with its stores and its transport.
type Node struct {
	cfg        Config
	metrics    Metrics
	leadership *leadership
	raft       atomic.Pointer[raft.Raft]

	parts parts
	stall stall

	layer     *streamLayer
	listens   atomic.Bool // layer is set, and its listener was opened
	transport *transport
	stores    *stores
	snapshots *snapshotStore

	configuration *configurationReader

	incarnations []Incarnation // those in the directory, oldest first; set by Open
	hasBegun     atomic.Bool   // there are entries or a snapshot, and Begin has recorded it
	superseded   atomic.Pointer[Superseded]
	supersededMu sync.Mutex    // locked while superseded is set
	outOfQuorum  chan struct{} // closed when superseded is set for the first time
	shutdownOnce sync.Once
	futuresOnce  sync.Once
	shutdown     raft.Future // the library's shutdown, see stopRaft

	raftEnded    chan struct{} // closed when the raft library will not resolve any more futures
	stopped      chan struct{} // closed when the node is closed
	stoppedClean atomic.Bool   // raft has ended, and none of its goroutines runs
	closeOnce    sync.Once
	closeErr     error

	waitersMu   sync.Mutex
	waitersShut bool
	waiters     sync.WaitGroup
}

// parts are the wrappers of the raft library, and the checks, that prevent its known faults. Tests replace one of them
// to show that the fault then occurs.
type parts struct {
	judge     func(h hello, clusterID string, own ServerID) verdict
	transport func(*transport) raft.Transport
	stable    func(*voteStore) raft.StableStore
	installed func(n *Node, index, term uint64) error
	lastLog   func(r *raft.Raft, index, term uint64) error
	log       func(*Node) raft.LogStore
}

func properParts() parts {
	return parts{
		judge:     judge,
		transport: func(t *transport) raft.Transport { return t },
		stable:    func(s *voteStore) raft.StableStore { return s },
		installed: (*Node).cutForInstalled,
		lastLog:   setLastLog,
		log: func(n *Node) raft.LogStore {
			return appliedLog{coveredLog{n.stores.log, n.snapshots.covered.Load}, n.applied, n.refuseReplacing}
		},
	}
}

// New returns a node that does nothing until Open is called.
func New(cfg Config) *Node {
	return &Node{
		cfg:        cfg.withDefaults(),
		leadership: newLeadership(),
		parts:      properParts(),
		stopped:    make(chan struct{}), outOfQuorum: make(chan struct{}), raftEnded: make(chan struct{}),
	}
}

// Open starts the node. It opens the stores and the listener and loads the newest snapshot into the FSM. Then it asks
// the other voters, for at most one second, whether this server may still take part in the quorum (see [Superseded]).
// If so, the server joins the quorum. Open may be called once. If it returns an error, it has closed everything again.
func (n *Node) Open(ctx context.Context) (err error) {
	if err := n.cfg.Validate(); err != nil {
		return err
	}
	if err := checkRelease(linkedRaft()); err != nil {
		n.cfg.Logger.Warn("this controller will stop if a leader's snapshot replaces its log, and must then be started again", "error", err,
			"action", "build the program with "+raftModule+" "+raftChecked)
	}
	var undo []func()
	defer func() {
		if err != nil {
			for i := len(undo) - 1; i >= 0; i-- {
				undo[i]()
			}
		}
	}()
	if err = n.openState(); err != nil {
		return &StateError{err}
	}
	undo = append(undo, func() { n.stores.close() })
	if err = n.openTransport(ctx); err != nil {
		return err
	}
	undo = append(undo, func() { n.transport.Close() })
	go n.leadership.run(&n.metrics)
	undo = append(undo, n.leadership.close)
	r, err := n.startRaft()
	if err != nil {
		return &StateError{err}
	}
	n.raft.Store(r)
	if err := n.recallSuperseded(); err != nil {
		return &StateError{errors.Join(err, n.stopRaft().Error())}
	}
	if err := n.storeIncarnation(); err != nil {
		return errors.Join(err, n.stopRaft().Error())
	}
	n.stores.guard.dog.reportStalls(n.cfg.StepDownTimeout, n.onStall)
	close(n.layer.loaded)
	accepting := n.askVoters(ctx, startAskMax, func(Server) bool { return true })
	close(n.layer.mayJoin)
	return n.electFirst(accepting)
}

// openState opens the stores and the snapshots. It returns an error if files are missing, damaged, or belong to another
// server.
func (n *Node) openState() (err error) {
	if err = checkBeforeOpen(n.cfg.Env.FS, n.cfg.Dir, n.cfg.Begun); err != nil {
		return err
	}
	if n.stores, err = openStores(n.cfg, &n.metrics); err != nil {
		return err
	}
	defer func() {
		if err != nil {
			n.stores.close()
		}
	}()
	if n.snapshots, err = openSnapshots(n.cfg, n.stores.guard, &n.metrics); err != nil {
		return err
	}
	n.hasBegun.Store(n.cfg.Begun)
	n.stores.guard.begin = n.begin
	n.snapshots.check = n.checkSnapshot
	n.snapshots.installed = func(index, term uint64) error { return n.parts.installed(n, index, term) }
	if err = n.checkOwner(); err != nil {
		return err
	}
	if err = n.checkWhole(); err != nil {
		return err
	}
	if err = n.cutAtOpen(); err != nil {
		return n.ofLog(fmt.Errorf("raftnode: compare log and snapshot in %s: %w", n.cfg.Dir, err))
	}
	n.configuration = &configurationReader{log: n.stores.log, snapshots: n.snapshots}
	return nil
}

func (n *Node) openTransport(ctx context.Context) error {
	self := peerAddress{hostPort: n.cfg.AdvertisedAddress, id: n.cfg.ID}
	n.layer = &streamLayer{
		loaded: make(chan struct{}), mayJoin: make(chan struct{}),
		clusterID: n.cfg.ClusterID, self: self, network: n.cfg.Env.Network, tls: n.cfg.TLS, audit: n.cfg.Audit,
		handshakeTimeout: n.cfg.RPCTimeout, judge: n.parts.judge, isRemoved: n.isRemoved,
		lineage: n.lineage, superseded: n.superseded.Load, onSuperseded: n.Supersede,
		refusals: loglimit.New(n.cfg.Logger, n.cfg.Env.Clock.Now, repeatInterval), metrics: &n.metrics,
		incarnation: n.cfg.Incarnation, has: n.hasIncarnation, registered: n.registered, isMember: n.isKnownMember,
	}
	if err := n.layer.listen(ctx, n.cfg.ListenAddress); err != nil {
		return fmt.Errorf("raftnode: RAFT listener on %s: %w; free the port or correct listeners", n.cfg.ListenAddress, err)
	}
	n.listens.Store(true)
	provider := newAddressProvider(self, func() raft.Configuration {
		if r := n.raft.Load(); r != nil {
			return r.GetConfiguration().Configuration()
		}
		return raft.Configuration{}
	})
	n.transport = newTransport(n.layer, provider, n.cfg.Env.Clock, n.cfg.RPCTimeout, n.cfg.ElectionTimeout, n.goWaiter, newHCLog(n.cfg.Logger, n.cfg.Env.Clock))
	n.transport.acknowledged = n.announceCommit
	n.transport.replicatesTo, n.transport.closing, n.transport.silent = n.replicatesTo, n.layer.ctx.Done(), &n.stall.silent
	return nil
}

// startRaft starts the raft library. The library panics if entries between the newest readable snapshot and the log are
// missing. The reason is damaged or missing files and not a bug, so startRaft returns the panic as an error.
func (n *Node) startRaft() (r *raft.Raft, err error) {
	defer func() {
		refused := n.snapshots.refused
		if p := recover(); p != nil {
			err = fmt.Errorf("raftnode: %s cannot be loaded: %v", n.cfg.Dir, p)
			if len(refused) == 0 {
				err = n.ofLog(err)
			}
		}
		if err != nil && len(refused) > 0 {
			err = fmt.Errorf("%w; %d snapshots are damaged in %s (%w): remove this node from the quorum, format it again and add it again",
				err, len(refused), n.snapshots.dir, joined(refused))
		}
		if err == nil {
			n.snapshots.begin()
		}
	}()
	return raft.NewRaft(n.cfg.raftConfig(n.leadership.notices), wrapFSM(n.cfg.FSM, n.announceCommit),
		haltingLog{n.parts.log(n), n.stores.guard.dog.fail}, haltingStable{n.parts.stable(n.stores.stable)}, n.snapshots, n.parts.transport(n.transport))
}

// joined wraps several errors in one error whose text is one line.
func joined(list []error) error {
	out := list[0]
	for _, err := range list[1:] {
		out = fmt.Errorf("%w; %w", out, err)
	}
	return out
}

// Run does the periodic work of the node until the context ends. It takes a snapshot whenever Config.SnapshotBytes were
// written to the log since the last snapshot. (The raft library itself counts only entries.) It also asks voters from
// which no message has arrived recently whether this server may still take part in the quorum.
func (n *Node) Run(ctx context.Context) {
	var watch sync.WaitGroup
	watch.Go(func() { n.watchVoters(ctx) })
	defer watch.Wait()
	ticker := time.NewTicker(snapshotCheckInterval)
	defer ticker.Stop()
	for n.awaitTick(ctx, ticker) {
		if n.stores.guard.logged.Load()-n.snapshots.bytesCovered.Load() < n.cfg.SnapshotBytes {
			continue
		}
		if err := n.Snapshot(ctx); err != nil && ctx.Err() == nil {
			n.cfg.Logger.Warn("metadata snapshot failed", "error", err)
		}
	}
}

// awaitTick waits for the next tick. It returns false if the context ends, the node stops or the server leaves the
// quorum.
func (n *Node) awaitTick(ctx context.Context, ticker *time.Ticker) bool {
	select {
	case <-ctx.Done():
	case <-n.stopped:
	case <-n.outOfQuorum:
	case <-ticker.C:
		return true
	}
	return false
}

// Close stops the node: first the raft library, then the connections, then the stores. The caller must first stop all
// goroutines that propose entries. Close does not transfer leadership; use TransferLeadership for this. If it returns
// ErrShutdownLate, a goroutine closes the stores when the library has stopped.
func (n *Node) Close() error {
	n.closeOnce.Do(func() { n.closeErr = n.close() })
	return n.closeErr
}

func (n *Node) close() error {
	if n.raft.Load() == nil {
		return ErrNotOpen
	}
	var err error
	future, ended := n.stopRaft(), make(chan struct{})
	n.layer.stop()  // ends connection attempts, and waits for silent followers
	n.layer.sever() // otherwise raft waits up to RPCTimeout for each call in flight
	go func() { defer close(ended); err = future.Error() }()
	timer := time.NewTimer(n.cfg.ShutdownTimeout)
	defer timer.Stop()
	select {
	case <-ended:
		n.stoppedClean.Store(true)
	case <-timer.C:
	}
	close(n.stopped)
	n.endFutures()
	n.endWaiters()
	n.leadership.close()
	release := func() error {
		n.transport.CloseStreams()
		return errors.Join(err, n.transport.Close(), n.layer.Close(), n.stores.close())
	}
	if n.stoppedClean.Load() {
		return release()
	}
	released := make(chan struct{})
	go func() {
		defer close(released)
		<-ended
		_ = release() // the caller already has an error
	}()
	return &datadir.PendingError{Err: fmt.Errorf("%w: %v", ErrShutdownLate, n.cfg.ShutdownTimeout), Done: released}
}

// running returns the raft library's node. It panics if the node was never opened, which is a bug of the caller.
func (n *Node) running() *raft.Raft {
	r := n.raft.Load()
	if r == nil {
		panic(ErrNotOpen)
	}
	return r
}

// endFutures ends all waits for results from the raft library.
func (n *Node) endFutures() { n.futuresOnce.Do(func() { close(n.raftEnded) }) }

func (n *Node) hasRaftEnded() bool {
	select {
	case <-n.raftEnded:
		return true
	default:
		return false
	}
}

// goWaiter runs f on a new goroutine, and Close waits for its end. If the node has stopped, goWaiter returns false and
// does not run f.
func (n *Node) goWaiter(f func()) bool {
	n.waitersMu.Lock()
	defer n.waitersMu.Unlock()
	if n.waitersShut {
		return false
	}
	n.waiters.Go(f)
	return true
}

func (n *Node) endWaiters() {
	n.waitersMu.Lock()
	n.waitersShut = true
	n.waitersMu.Unlock()
	n.waiters.Wait()
}
