package lifecycle

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/loglimit"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Controller sends the lifecycle's requests to the active controller. A request ends when its context ends.
type Controller interface {
	RegisterBroker(context.Context, *controllerpb.RegisterBrokerRequest) (*controllerpb.RegisterBrokerResponse, error)
	BrokerHeartbeat(context.Context, *controllerpb.BrokerHeartbeatRequest) (*controllerpb.BrokerHeartbeatResponse, error)
}

// Callbacks contains the functions of the broker that a Lifecycle calls. They must be safe to call from any goroutine.
type Callbacks struct {
	Controller Controller
	// Registration checks which logs are missing according to the current image, and returns the registration request.
	Registration func() (*controllerpb.RegisterBrokerRequest, error)
	// Position returns the position in the metadata log up to which the broker has applied the metadata.
	Position func() image.Position
	// Registered is called after each registration with the new broker epoch, before the first heartbeat with this
	// epoch.
	Registered func(image.BrokerEpoch, image.MetadataOffset) error
	// BeforeShutdown records in the data directory that the broker is about to request a controlled shutdown. It is
	// called before each heartbeat that requests the shutdown.
	//
	// If BeforeShutdown returns an error, the metadata must not record a controlled shutdown either. Otherwise the
	// controller would treat the data directory as an old copy at the next registration. So the heartbeat then also
	// requests fencing: the controller fences the broker at once and records no controlled shutdown.
	BeforeShutdown func() error
	// IsForgotten reports whether an offline recovery of the quorum has lost the registration with this broker epoch.
	IsForgotten func(image.BrokerEpoch) bool
	// HeartbeatAnswered is called with each response to a heartbeat.
	HeartbeatAnswered func(*controllerpb.BrokerHeartbeatResponse)
	// StateChanged is called after each change of the state.
	StateChanged func(State)
}

// View is a copy of the lifecycle's state that any goroutine can use.
type View struct {
	State              State
	Epoch              image.BrokerEpoch
	registrationOffset image.MetadataOffset
	Fenced             bool // from the last answer to a heartbeat; true before the first one
	LastHeartbeat      time.Time
	LastError          string
}

// Lifecycle runs the state machine of a broker and sends its requests to the controller.
type Lifecycle struct {
	id      image.BrokerID
	session time.Duration
	// controlled is set if the broker moves its leaderships to other brokers before it stops. This takes at most
	// waitMax.
	controlled bool
	waitMax    time.Duration
	in         Callbacks
	log        *slog.Logger
	now        func() time.Time

	lc        *machine
	published atomic.Pointer[View]

	canCheck, ready, stopAsked, stopNow Signal
	beat                                chan struct{} // has room for one element
	failures                            *loglimit.Logger
}

// Signal is an event that happens at most once. Fire sends it, and further calls of Fire have no effect.
type Signal struct {
	Fire context.CancelFunc
	sent context.Context
}

// NewSignal returns a new signal.
func NewSignal() Signal {
	ctx, cancel := context.WithCancel(context.Background())
	return Signal{cancel, ctx}
}

// Done returns a channel that is closed when the signal is sent.
func (s Signal) Done() <-chan struct{} { return s.sent.Done() }

// Config configures a Lifecycle. The fields are described in the broker's Config.
type Config struct {
	ID                        image.BrokerID
	HeartbeatInterval         time.Duration
	SessionTimeout            time.Duration
	ControlledShutdown        bool
	ControlledShutdownMaxWait time.Duration
}

// New returns a Lifecycle that does not run yet.
func New(cfg Config, in Callbacks, now func() time.Time, log *slog.Logger) *Lifecycle {
	ll := &Lifecycle{
		id: cfg.ID, session: cfg.SessionTimeout,
		controlled: cfg.ControlledShutdown, waitMax: cfg.ControlledShutdownMaxWait,
		in: in, log: log, now: now, failures: loglimit.New(log, now, failureLogInterval),
		lc:       newMachine(cfg.HeartbeatInterval),
		canCheck: NewSignal(), ready: NewSignal(), stopAsked: NewSignal(), stopNow: NewSignal(),
		beat: make(chan struct{}, 1),
	}
	ll.published.Store(&View{State: NotRunning, Epoch: image.NoBrokerEpoch, registrationOffset: image.NoOffset, Fenced: true})
	return ll
}

// Checkable must be called when the image is new enough to check which logs are missing. It starts the registration.
func (ll *Lifecycle) Checkable() { ll.canCheck.Fire() }

// IsRegistering reports whether Checkable was called.
func (ll *Lifecycle) IsRegistering() bool { return ll.canCheck.sent.Err() != nil }

// Serving must be called when the broker can serve requests. The next heartbeat then requests that the broker is
// unfenced.
func (ll *Lifecycle) Serving() { ll.ready.Fire() }

// Heartbeat makes a running broker send its next heartbeat now, unless the last request has failed. It does not block.
func (ll *Lifecycle) Heartbeat() {
	select {
	case ll.beat <- struct{}{}:
	default:
	}
}

// Shutdown starts a controlled shutdown.
func (ll *Lifecycle) Shutdown() { ll.stopAsked.Fire() }

// Stop ends the lifecycle without waiting for the controller.
func (ll *Lifecycle) Stop() { ll.stopNow.Fire() }

// View returns the current state. Any goroutine may call it.
func (ll *Lifecycle) View() View { return *ll.published.Load() }

// callResult is the controller's response to a request of the lifecycle, or the error.
type callResult struct {
	registered *controllerpb.RegisterBrokerResponse
	heartbeat  *controllerpb.BrokerHeartbeatResponse
	err        error
}

// Run runs the lifecycle until its state is SHUTTING_DOWN. When ctx ends, it starts a controlled shutdown.
func (ll *Lifecycle) Run(ctx context.Context) {
	callCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	results := make(chan callResult, 1)
	var calls sync.WaitGroup
	defer calls.Wait()
	defer cancel()

	timer, deadline := stoppedTimer(), stoppedTimer()
	defer timer.Stop()
	defer deadline.Stop()
	carry := func(e effects) {
		ll.publish(e.entered)
		switch {
		case e.timer < 0:
			timer.Stop()
		case e.timer > 0:
			timer.Reset(e.timer)
		}
		if e.send != callNone {
			calls.Go(func() { results <- ll.call(callCtx, e.send) })
		}
	}
	ll.publish(Starting)

	judgeable, ready, asked := ll.canCheck.Done(), ll.ready.Done(), ll.stopAsked.Done()
	stopping := ctx.Done()
	for ll.lc.state != ShuttingDown {
		select {
		case <-judgeable:
			judgeable = nil
			carry(ll.lc.onCheckable())
		case <-ready:
			ready = nil
			carry(ll.lc.onReady())
		case <-stopping:
			stopping = nil
			ll.stopAsked.Fire()
		case <-asked:
			asked = nil
			deadline.Reset(ll.waitMax)
			carry(ll.onStopAsked())
		case <-deadline.C:
			ll.log.Warn("controlled shutdown timed out; stopping without the controller's permission", "waited", ll.waitMax)
			carry(ll.lc.onStopNow())
		case <-ll.stopNow.Done():
			carry(ll.lc.onStopNow())
		case <-ll.beat:
			carry(ll.lc.onHeartbeatAsked())
		case <-timer.C:
			carry(ll.lc.onTimer())
		case r := <-results:
			carry(ll.onResult(r))
		}
	}
}

func (ll *Lifecycle) onStopAsked() effects {
	if !ll.controlled {
		return ll.lc.onStopNow()
	}
	return ll.lc.onStopAsked()
}

// call sends one request to the controller and waits for the response. It runs on its own goroutine, so it uses only
// fields that do not change during a request.
func (ll *Lifecycle) call(ctx context.Context, c call) (r callResult) {
	ctx, cancel := context.WithTimeout(ctx, ll.session/heartbeatDeadlines)
	defer cancel()
	if c == callRegister {
		req, err := ll.in.Registration()
		if err != nil {
			return callResult{err: err}
		}
		r.registered, r.err = ll.in.Controller.RegisterBroker(ctx, req)
		return r
	}
	at := ll.in.Position()
	v := ll.View()
	wantFence, wantShutDown := ll.ready.sent.Err() == nil, v.State == PendingControlledShutdown
	if wantShutDown {
		if err := ll.in.BeforeShutdown(); err != nil {
			ll.log.Warn("the shutdown could not be recorded in the data directory; requesting to be fenced at once", "error", err)
			wantFence = true
		}
	}
	r.heartbeat, r.err = ll.in.Controller.BrokerHeartbeat(ctx, &controllerpb.BrokerHeartbeatRequest{
		BrokerId:       int32(ll.id),
		BrokerEpoch:    int64(v.Epoch),
		MetadataOffset: int64(at.Offset),
		Chain:          uint64(at.Chain),
		Lineage:        int32(at.Lineage),
		WantFence:      wantFence,
		WantShutDown:   wantShutDown,
	})
	return r
}

// heartbeatDeadlines is the number of successive heartbeats that can time out before the session expires.
const heartbeatDeadlines = 3

func (ll *Lifecycle) onResult(r callResult) effects {
	switch {
	case r.err != nil:
		return ll.onFailed(r.err)
	case r.registered != nil:
		epoch, offset := image.BrokerEpoch(r.registered.BrokerEpoch), image.MetadataOffset(r.registered.RegistrationOffset)
		if err := ll.in.Registered(epoch, offset); err != nil {
			return ll.onFailed(err)
		}
		ll.log.Info("registered", "brokerEpoch", epoch, "registrationOffset", offset)
		ll.setError("")
		return ll.lc.onRegistered(epoch, offset)
	default:
		ll.in.HeartbeatAnswered(r.heartbeat)
		ll.setFenced(r.heartbeat.IsFenced)
		return ll.lc.onHeartbeat(heartbeatAnswer{
			caughtUp: r.heartbeat.IsCaughtUp, fenced: r.heartbeat.IsFenced, shouldShutDown: r.heartbeat.ShouldShutDown,
		})
	}
}

func (ll *Lifecycle) onFailed(err error) effects {
	what := ll.lc.calling
	e := ll.lc.onFailed()
	if ll.lc.state == Starting && isStaleEpoch(err) && ll.in.IsForgotten(ll.lc.epoch) {
		ll.log.Warn("an offline recovery of the quorum has lost this broker's registration; registering again", "brokerEpoch", ll.lc.epoch)
		return ll.lc.onForgotten()
	}
	ll.setError(err.Error())
	cause := ""
	if refusal, ok := client.AsRefusal(err); ok {
		cause = refusal.Code.KafkaName()
	}
	ll.failures.Warn(what.String()+cause, "request to the controller failed; trying again", "call", what.String(),
		"failures", ll.lc.failures, "error", err)
	return e
}

// failureLogInterval is the minimum time between two log lines about the same failure.
const failureLogInterval = time.Minute

// publish makes the current state available to View, and reports a change of the state to the broker.
func (ll *Lifecycle) publish(s State) {
	v := ll.View()
	before := v.State
	v.State, v.Epoch, v.registrationOffset = s, ll.lc.epoch, ll.lc.registrationOffset
	ll.published.Store(&v)
	if before != s {
		ll.log.Info("state changed", "from", before.String(), "to", s.String())
		ll.in.StateChanged(s)
	}
}

func (ll *Lifecycle) setFenced(fenced bool) {
	v := ll.View()
	if v.Fenced != fenced {
		ll.log.Info("fencing changed", "fenced", fenced)
	}
	v.Fenced, v.LastHeartbeat, v.LastError = fenced, ll.now(), ""
	ll.published.Store(&v)
}

func (ll *Lifecycle) setError(text string) {
	v := ll.View()
	v.LastError = text
	ll.published.Store(&v)
}

// stoppedTimer returns a timer that fires only after Reset.
func stoppedTimer() *time.Timer {
	t := time.NewTimer(time.Hour)
	t.Stop()
	return t
}

// isStaleEpoch reports whether the controller refused a request because it has no registration with this broker epoch.
func isStaleEpoch(err error) bool {
	refusal, ok := client.AsRefusal(err)
	return ok && refusal.Code == controllerpb.ErrorCode_ERROR_CODE_STALE_BROKER_EPOCH
}
