package eventloop

import (
	"context"
	cryptorand "crypto/rand"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/panics"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
	"github.com/quorate/quorate/quorum/raftnode"
)

// operationsPerTurnMax is the largest number of requests that one iteration of the event loop handles. Without this
// limit, an iteration could last as long as new requests arrive. During this time, the loop would handle no commits and
// no changes of the leadership.
const operationsPerTurnMax = 1024

// Config configures the event loop.
type Config struct {
	// ClusterID, NodeID, DirectoryID, IncarnationID and Listeners describe this controller.
	ClusterID     string
	NodeID        image.BrokerID
	DirectoryID   image.UUID
	IncarnationID image.UUID
	Listeners     []*metadatapb.Listener
	// ElectionTimeout is Raft's election timeout.
	ElectionTimeout time.Duration
	// HeartbeatInterval is the time between two heartbeats of a broker.
	HeartbeatInterval time.Duration
	// LeaderRebalance enables the return of leadership to preferred replicas.
	LeaderRebalance bool
	// ImbalanceCheckInterval and UncleanCheckInterval are the times between two rounds of background elections.
	ImbalanceCheckInterval, UncleanCheckInterval time.Duration
	// Limits and Defaults are configuration values that every decision receives.
	Limits   controller.Limits
	Defaults controller.Defaults

	Env    *env.Env
	Logger *slog.Logger
	// Panics keeps a panic in one request from ending the process. It may be nil.
	Panics *panics.Catcher
	// Fatal must stop the controller: afterwards Raft accepts no proposal, and the context of Run ends.
	Fatal func(error)
	// OutOfQuorum is closed when this controller no longer belongs to the quorum and must never be active again. It may
	// be nil.
	OutOfQuorum <-chan struct{}
	// Activated is called when this controller has become active. It must not block. It may be nil.
	Activated func()
}

// Metrics counts events of the event loop. Its fields may be read at any time.
type Metrics struct {
	Claims, ClaimsRefused atomic.Int64
	EntriesCommitted      atomic.Int64
	ProposalsFenced       atomic.Int64
	OperationsDecided     atomic.Int64
	OperationsRefused     atomic.Int64
}

// Log is the part of Raft that the active controller uses.
type Log interface {
	// Apply proposes an entry. The order of calls is the order of entries.
	Apply(data []byte) *raftnode.Proposal
	// StartWaiter returns a Waiter for at most max proposals. It waits on a separate goroutine, because Raft may never
	// report the outcome of a proposal.
	StartWaiter(max int) *raftnode.Waiter
	LeadershipChanged() <-chan struct{}
	Leadership() raftnode.Leadership
}

// StateMachine is the part of the FSM that the active controller uses.
type StateMachine interface {
	// Offer passes the image that results from an entry to the FSM, before the entry is proposed. The FSM can use this
	// image when the entry is committed, and need not replay the entry.
	Offer(fsm.Offer)
	// Image returns the newest committed image.
	Image() *image.Image
}

// Role describes the current period as active controller to other parts of the node. It is set when the controller is
// ready to serve. When the period ends, it is cleared before anything else (KAFKA-15345).
type Role struct {
	Epoch image.ControllerEpoch
	Since time.Time
	// Ended is closed when this controller stops being active.
	Ended chan struct{}
}

// Loop is the active controller. One goroutine makes all decisions in order. It owns the pending image, which contains
// the committed metadata and all decisions that are not committed yet.
type Loop struct {
	cfg     Config
	env     *env.Env
	logger  *slog.Logger
	metrics Metrics
	raft    Log
	fsm     StateMachine
	rand    *rand.Rand

	queue chan *Operation
	// heartbeats contains the heartbeats since the last tick, including those that arrived while the queue was full.
	heartbeats heartbeats
	// pauses receives requests to stop proposing. resumes receives requests to continue.
	pauses, resumes chan *pause
	// stopped is closed when Run returns.
	stopped chan struct{}
	// outOfQuorum is closed when this controller no longer belongs to the quorum. It may be nil.
	outOfQuorum <-chan struct{}
	active      atomic.Pointer[Role]
	// bytesHeld is the total size in bytes of the requests that have no answer yet.
	bytesHeld atomic.Int64
	// waitingNow is the length of waiting. Other goroutines may read it.
	waitingNow atomic.Int64
	// liveness contains the broker sessions for other goroutines. It is nil while this controller is not active.
	liveness atomic.Pointer[controller.Liveness]

	// The following fields are used only by run.
	waiter     *raftnode.Waiter
	leadership raftnode.Leadership
	claiming   *claimAttempt
	claim      *claim
	orphans    []*orphan
	paused     *pause
	ticks      uint64
	// isOut is set when outOfQuorum is closed. This controller never becomes active again.
	isOut bool
	// background is the running large decision, or nil. waiting contains the requests that arrived while no records
	// could be written.
	background     *backgroundDecision
	backgroundWork sync.WaitGroup
	waiting        []*Operation
	// heartbeatsWaiting is the number of heartbeats in the list waiting. The heartbeats are at the start of the list,
	// before all other requests.
	heartbeatsWaiting int
	// tickPending is set while the decisions of a tick are postponed. tickInBackground is set if the last large
	// decision was started by a tick.
	tickPending, tickInBackground bool
	// refusals is used to log a repeated error only once. It contains the last error of the operations that the loop
	// has started itself. The key is the cause of the operation.
	refusals map[string]string
}

// New returns an event loop that does not run yet.
func New(cfg Config, raft Log, machine StateMachine) *Loop {
	return &Loop{
		cfg: cfg, env: cfg.Env, logger: cfg.Logger, raft: raft, fsm: machine, outOfQuorum: cfg.OutOfQuorum,
		rand:    rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		queue:   make(chan *Operation, operationsQueuedMax),
		stopped: make(chan struct{}),
		pauses:  make(chan *pause), resumes: make(chan *pause),
		refusals: map[string]string{},
	}
}

// Run runs the event loop until the context ends. Requests that are still in the queue then get [ErrNotActive].
func (l *Loop) Run(ctx context.Context) {
	defer close(l.stopped)
	l.waiter = l.raft.StartWaiter(proposalsAwaitedMax)
	defer func() {
		l.resign("the node is stopping")
		l.refuseQueued()
		l.backgroundWork.Wait()
		l.waiter.Stop()
	}()
	ticker := time.NewTicker(tickInterval)
	defer ticker.Stop()
	for {
		queue := l.queue
		if l.claim == nil {
			l.refuseQueued()
		}
		if !l.canReceive() {
			queue = nil
		}
		select {
		case <-ctx.Done():
			return
		case <-l.outOfQuorum:
			l.onOutOfQuorum()
		case <-l.raft.LeadershipChanged():
			l.onLeadership(l.raft.Leadership())
		case p := <-l.pauses:
			l.onPause(p)
		case p := <-l.resumes:
			l.onResume(p)
		case op := <-queue:
			l.beginTurn()
			l.runPendingTick()
			l.onOperation(op)
		case <-l.waitingReady():
			l.beginTurn()
			l.runPendingTick()
			if op, ok := l.nextWaiting(); ok {
				l.onOperation(op)
			}
		case out := <-l.waiter.Outcomes():
			l.onOutcome(out)
		case <-l.backgroundDone():
			l.beginTurn()
			l.onBackgroundDone()
		case <-ticker.C:
			l.beginTurn()
			l.onTick()
		}
		l.flush()
		l.settlePause()
	}
}

// onOperation decides a request, and then further requests that already wait, so that they share one Raft entry. Their
// number is limited, so that commits, leadership changes and broker sessions are handled in between.
func (l *Loop) onOperation(op *Operation) {
	for decided := 1; ; decided++ {
		l.receive(op)
		if decided == operationsPerTurnMax {
			return
		}
		var waited bool
		if op, waited = l.nextWaiting(); waited {
			continue
		}
		if !l.canReceive() {
			return
		}
		select {
		case op = <-l.queue:
		default:
			return
		}
	}
}

// Active returns the current active role, or nil if this controller is not active.
func (l *Loop) Active() *Role { return l.active.Load() }

// Liveness returns the state of the broker sessions, or nil if this controller is not active.
func (l *Loop) Liveness() *controller.Liveness { return l.liveness.Load() }

// Done returns a channel that is closed when the loop has ended.
func (l *Loop) Done() <-chan struct{} { return l.stopped }

// Metrics returns the counters of the loop.
func (l *Loop) Metrics() *Metrics { return &l.metrics }

// Depth returns the number of requests that wait for a decision. It may be called from any goroutine.
func (l *Loop) Depth() int { return len(l.queue) + int(l.waitingNow.Load()) }

// refuseQueued answers all requests in the queue with [ErrNotActive].
func (l *Loop) refuseQueued() {
	for {
		select {
		case op := <-l.queue:
			op.answer(result{err: ErrNotActive})
		default:
			return
		}
	}
}

// view returns the inputs of a decision, for example the pending image and the broker sessions.
func (l *Loop) view() controller.View {
	c := l.claim
	return controller.View{
		Image: c.pending, NextOffset: c.pending.Offset() + 1,
		Liveness: c.liveness, Limits: l.cfg.Limits, Defaults: l.cfg.Defaults,
		ClusterID: l.cfg.ClusterID, Now: l.env.Now(), Rand: l.rand, NewID: l.newID, NewSecret: newSecret,
	}
}

// newSecret returns 256 random bits. It does not use the loop's random source, whose output is visible in topic ids.
func newSecret() []byte {
	var secret [32]byte
	cryptorand.Read(secret[:])
	return secret[:]
}

// newID returns a random UUID that is not zero.
func (l *Loop) newID() image.UUID { return newID(l.rand) }

// newID returns a random UUID that is not zero.
func newID(r *rand.Rand) image.UUID {
	for {
		var id image.UUID
		for i := range id {
			id[i] = byte(r.Uint32())
		}
		id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // RFC 9562, version 4
		if !id.IsZero() {
			return id
		}
	}
}

func (l *Loop) fatal(err error) {
	l.logger.Error("active controller cannot continue", "error", err)
	l.cfg.Fatal(err)
}
