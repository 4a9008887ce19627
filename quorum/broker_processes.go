package quorum

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/stats"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
	"github.com/quorate/quorate/quorum/eventloop"
)

const (
	// refusalsMin is the number of successive refused connections that prove that no process listens at an address.
	// refusalPause is the time between them.
	refusalsMin  = 3
	refusalPause = 10 * time.Millisecond
	// recheckPauseMin is the pause after an attempt that was not refused. It doubles up to recheckPauseMax. The first
	// pause is short, because the operating system may close the connections of a process before its listener.
	recheckPauseMin = 10 * time.Millisecond
	recheckPauseMax = time.Second
	// witnessesMax limits the other brokers to which a check connects at the same time.
	witnessesMax = 8
)

// brokerProcess identifies a process of a broker. Each start of a broker has another epoch.
type brokerProcess struct {
	id    image.BrokerID
	epoch image.BrokerEpoch
}

// brokerProcesses ends the session of a broker soon after the end of its process. The operating system then closes the
// connection on which the broker has sent its heartbeats, and refuses new connections to its address.
//
// The active controller checks the address itself, so no other node can end a session. Any other result, for example a
// timeout, changes nothing. A broker that is alive although its address refuses connections returns with its next
// heartbeat. Its session does not end early again, so that it is not fenced repeatedly.
//
// A refusal counts only if the address of another active broker of the pool, a witness, accepts connections. If all addresses
// refuse them, the cause may be a proxy or a firewall, and no other broker could take over anyway.
//
// All methods may be called from any goroutine. At most one check runs for each registered broker.
type brokerProcesses struct {
	ctx      context.Context // the checks end with it
	prober   prober
	image    func() *image.Image
	isActive func() bool
	// fence fences a broker whose address refuses connections.
	fence func(ctx context.Context, p brokerProcess, address string) error

	mu sync.Mutex
	// heartbeats contains the connection on which each broker has sent its newest heartbeat.
	heartbeats map[image.BrokerID]heartbeatConnection
	checks     map[brokerProcess]bool
	// ended contains the epochs of the brokers whose session has ended early.
	ended   map[image.BrokerID]image.BrokerEpoch
	stopped bool
	wg      sync.WaitGroup
}

type heartbeatConnection struct {
	epoch      image.BrokerEpoch
	connection *connection
}

// connection is a connection to the GRPC listener. ended is protected by the mutex of brokerProcesses.
type connection struct {
	ended bool
	// done identifies a connection that uses Kafka's protocol. It is nil for gRPC.
	done <-chan struct{}
}

type connectionKey struct{}

func (n *Node) newBrokerProcesses(ctx context.Context) *brokerProcesses {
	return &brokerProcesses{
		ctx: ctx, prober: n.prober(certs.AnyNode), image: n.fsm.Image, isActive: func() bool { return n.loop.Active() != nil },
		fence:      n.fenceRefusingBroker,
		heartbeats: map[image.BrokerID]heartbeatConnection{}, checks: map[brokerProcess]bool{}, ended: map[image.BrokerID]image.BrokerEpoch{},
	}
}

// errLastBroker is the reason why a broker whose address refuses connections keeps its session.
var errLastBroker = errors.New("quorum: no other broker is active")

func (n *Node) fenceRefusingBroker(ctx context.Context, p brokerProcess, address string) error {
	return n.fenceEarly(ctx, "ConnectionRefused", p, func(v controller.View) eventloop.Plan {
		if len(otherActiveBrokers(v.Image, p.id)) == 0 { // concurrent checks may have fenced the witnesses
			return eventloop.PlanOf(controller.Decision[controller.Done]{}, errLastBroker)
		}
		return eventloop.PlanOf(controller.FenceRefusingBroker(v, p.id, p.epoch, address))
	})
}

// fenceEarly runs a decision that may fence a broker before its session expires, and waits until it is committed.
func (n *Node) fenceEarly(ctx context.Context, cause string, p brokerProcess, decide func(controller.View) eventloop.Plan) error {
	_, _, err := eventloop.Await[controller.Done](ctx, n.loop, &eventloop.Operation{
		Cause: &metadatapb.Cause{Name: cause, BrokerId: new(int32(p.id))}, Decide: decide,
		Size: eventloop.EveryPartition, About: []image.BrokerID{p.id},
	})
	return err
}

// otherActiveBrokers returns the brokers that could take over the partitions of a broker.
func otherActiveBrokers(im *image.Image, except image.BrokerID) (others []image.Broker) {
	self, _ := im.Broker(except)
	for b := range im.Pool(self.Pool).Brokers() {
		if b.ID != except && b.IsActive() {
			others = append(others, b)
		}
	}
	return others
}

// wait returns when the context has ended and no check runs.
func (w *brokerProcesses) wait() {
	<-w.ctx.Done()
	w.mu.Lock()
	w.stopped = true
	w.mu.Unlock()
	w.wg.Wait()
}

// onHeartbeat records on which connection a broker has sent a heartbeat. ctx is the context of the gRPC call.
func (w *brokerProcesses) onHeartbeat(ctx context.Context, p brokerProcess) {
	c, overGRPC := ctx.Value(connectionKey{}).(*connection)
	if b, known := w.image().Broker(p.id); !overGRPC && !b.IsKafka() || !known || b.Epoch != p.epoch {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if !overGRPC { // the call came through [Node.Local], with a context that ends with the broker's connection
		if c = w.heartbeats[p.id].connection; c == nil || c.done != ctx.Done() {
			c = &connection{done: ctx.Done()}
			context.AfterFunc(ctx, func() { w.onConnectionEnd(c) })
		}
	}
	if !c.ended { // the connection can end before its last request is handled
		w.heartbeats[p.id] = heartbeatConnection{p.epoch, c}
	}
}

// linkOf returns the state of the connection on which a broker has sent its newest heartbeat.
func (w *brokerProcesses) linkOf(p brokerProcess) linkState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.link(p)
}

// link is linkOf for a caller that holds w.mu.
func (w *brokerProcesses) link(p brokerProcess) linkState {
	switch h, ok := w.heartbeats[p.id]; {
	case !ok || h.epoch != p.epoch:
		return linkNone
	case h.connection.ended:
		return linkEnded
	}
	return linkOpen
}

// onConnectionEnd starts a check of the brokers that have sent their newest heartbeat on the connection.
func (w *brokerProcesses) onConnectionEnd(c *connection) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c.ended = true
	for id, h := range w.heartbeats {
		if h.connection == c {
			w.startCheck(brokerProcess{id, h.epoch})
		}
	}
}

// onActivated starts a check of the brokers that have not sent a heartbeat to this controller yet. They may have died
// together with the previous active controller.
func (w *brokerProcesses) onActivated() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, h := range w.heartbeats {
		if h.connection.ended { // the broker may have used another controller since then
			delete(w.heartbeats, id)
		}
	}
	for b := range w.image().Brokers() {
		w.startCheck(brokerProcess{b.ID, b.Epoch})
	}
}

// startCheck starts a check, unless it is unnecessary or already runs. The caller holds w.mu.
func (w *brokerProcesses) startCheck(p brokerProcess) {
	if _, ok := w.suspect(p); !ok || w.stopped || w.checks[p] {
		return
	}
	w.checks[p] = true
	w.wg.Go(func() { w.check(p) })
}

// suspect returns the registration of a broker if its process may have ended. It returns false if the broker has an
// open connection to this controller or no address to check, if its session has ended, now or earlier, or if this
// controller is not active. The caller holds w.mu.
func (w *brokerProcesses) suspect(p brokerProcess) (image.Broker, bool) {
	b, ok := w.image().Broker(p.id)
	connected := w.link(p) == linkOpen
	if !ok || b.Epoch != p.epoch || b.Fenced || connected || w.ended[p.id] == p.epoch || !w.isActive() || w.ctx.Err() != nil {
		return b, false
	}
	return b, b.ProbeAddress() != ""
}

// check tries to connect to a broker until the broker is connected again or its session has ended. It ends the session
// after refusalsMin successive refusals, if there is a witness.
func (w *brokerProcesses) check(p brokerProcess) {
	refusals, pause := 0, recheckPauseMin
	for {
		w.mu.Lock()
		b, ok := w.suspect(p)
		if !ok {
			delete(w.checks, p)
			w.mu.Unlock()
			return
		}
		w.mu.Unlock()
		if !w.prober.isRefused(w.ctx, b) {
			refusals = 0
		} else if refusals++; refusals < refusalsMin {
			env.Sleep(w.ctx, refusalPause)
			continue
		} else if w.hasWitness(p.id) && w.isStillRefused(p, b) && w.fence(w.ctx, p, b.ProbeAddress()) == nil {
			w.mu.Lock()
			w.ended[p.id] = p.epoch
			w.mu.Unlock()
			continue
		}
		env.Sleep(w.ctx, pause)
		pause = min(2*pause, recheckPauseMax)
	}
}

// isStillRefused repeats the check after a witness was found, because all addresses may have returned meanwhile.
func (w *brokerProcesses) isStillRefused(p brokerProcess, b image.Broker) bool {
	return w.prober.isRefused(w.ctx, b) && w.linkOf(p) != linkOpen
}

// hasWitness reports whether the address of another active broker accepts connections. In a large cluster it tries a
// random selection.
func (w *brokerProcesses) hasWitness(suspect image.BrokerID) bool {
	others := otherActiveBrokers(w.image(), suspect)
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	ctx, cancel := context.WithCancel(w.ctx)
	defer cancel()
	var found atomic.Bool
	var attempts sync.WaitGroup
	for _, b := range others[:min(len(others), witnessesMax)] {
		attempts.Go(func() {
			if b.ProbeAddress() != "" && w.prober.accepts(ctx, b) {
				found.Store(true)
				cancel()
			}
		})
	}
	attempts.Wait()
	return found.Load()
}

// TagConn implements [stats.Handler]. The contexts of all calls on a connection contain the connection.
func (w *brokerProcesses) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context {
	return context.WithValue(ctx, connectionKey{}, &connection{})
}

// HandleConn implements [stats.Handler].
func (w *brokerProcesses) HandleConn(ctx context.Context, s stats.ConnStats) {
	if c, ok := ctx.Value(connectionKey{}).(*connection); ok {
		if _, ended := s.(*stats.ConnEnd); ended {
			w.onConnectionEnd(c)
		}
	}
}

// TagRPC implements [stats.Handler].
func (w *brokerProcesses) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context {
	return ctx
}

// HandleRPC implements [stats.Handler].
func (w *brokerProcesses) HandleRPC(context.Context, stats.RPCStats) {}
