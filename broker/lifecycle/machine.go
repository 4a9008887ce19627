package lifecycle

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/fsm/image"
)

// State is the state of a broker. The names and numbers are the same as in Kafka's BrokerState.
type State int32

const (
	// NotRunning: the broker was not started yet.
	NotRunning State = 0
	// Starting: the broker follows the metadata log and registers. The state ends when the broker has received its own
	// registration in the metadata log.
	Starting State = 1
	// Recovery: the broker recovers its logs and applies the first image. It is still fenced.
	Recovery State = 2
	// Running: the broker has been unfenced at least once.
	Running State = 3
	// PendingControlledShutdown: the broker still serves requests, until the controller has moved its leaderships to
	// other brokers.
	PendingControlledShutdown State = 6
	// ShuttingDown: the broker stops. This is the last state.
	ShuttingDown State = 7
)

// String returns the name for logs, metrics and NodeStatus.
func (s State) String() string {
	switch s {
	case NotRunning:
		return "NOT_RUNNING"
	case Starting:
		return "STARTING"
	case Recovery:
		return "RECOVERY"
	case Running:
		return "RUNNING"
	case PendingControlledShutdown:
		return "PENDING_CONTROLLED_SHUTDOWN"
	case ShuttingDown:
		return "SHUTTING_DOWN"
	default:
		return fmt.Sprintf("UNKNOWN(%d)", int32(s))
	}
}

// Pauses between two requests to the controller, in the cases in which the heartbeat interval does not apply.
const (
	// catchUpIntervalMin is the pause after the first heartbeat of a broker whose metadata does not contain its
	// registration yet. The pause doubles with each further heartbeat, up to catchUpIntervalMax or the heartbeat
	// interval.
	catchUpIntervalMin = 10 * time.Millisecond
	catchUpIntervalMax = 320 * time.Millisecond
	// handOverInterval is the pause after the first heartbeat that requests a controlled shutdown, if the broker must
	// not stop yet.
	handOverInterval = 50 * time.Millisecond
	// retryBackoffMin is the pause after a failed request. It doubles with each successive failure, up to
	// retryBackoffMax.
	retryBackoffMin = 100 * time.Millisecond
	retryBackoffMax = time.Second
)

// call is a kind of request to the controller.
type call uint8

const (
	callNone call = iota
	callRegister
	callHeartbeat
)

func (c call) String() string { return [...]string{"none", "register", "heartbeat"}[c] }

// machine is the state machine for registration, heartbeats and shutdown. Each method whose name begins with "on"
// handles an event and returns what the Lifecycle must do. The machine itself reads no clock and sends nothing.
//
// At most one request is in flight and at most one is scheduled (Kafka: BrokerLifecycleManager).
type machine struct {
	state    State
	interval time.Duration // time between heartbeats of a running broker

	epoch              image.BrokerEpoch    // NoBrokerEpoch until registered
	registrationOffset image.MetadataOffset // of the registration, NoOffset until registered
	wantFence          bool                 // until the broker is ready to serve

	calling       call // in flight
	again         bool // send the next request as soon as the current one has succeeded
	failures      int  // successive failures
	behind        int  // successive heartbeats after which the broker had not caught up, until the pause is at its maximum
	askedToStop   bool // a heartbeat that requests a controlled shutdown was answered
	canCheck      bool // the image is new enough to check which logs are missing
	shutdownAsked bool
}

// effects contains what the Lifecycle must do after an event, in the order of the fields.
type effects struct {
	entered State         // the new state, or the current one
	send    call          // request to send now
	timer   time.Duration // time until onTimer; negative: stop the timer, zero: do not change it
}

const timerNone time.Duration = -1

// heartbeatAnswer contains the fields of the response to a heartbeat that the state machine uses.
type heartbeatAnswer struct {
	caughtUp, fenced, shouldShutDown bool
}

func newMachine(interval time.Duration) *machine {
	return &machine{
		state:              Starting,
		interval:           interval,
		epoch:              image.NoBrokerEpoch,
		registrationOffset: image.NoOffset,
		wantFence:          true,
	}
}

// onCheckable is called when the image is new enough to check which logs are missing. The broker registers only now,
// because a registration reports the missing logs.
func (lc *machine) onCheckable() effects {
	if lc.state != Starting || lc.canCheck {
		return lc.stay()
	}
	lc.canCheck = true
	return lc.sendNow()
}

// onTimer is called when it is time to send the scheduled request.
func (lc *machine) onTimer() effects { return lc.sendNow() }

// onHeartbeatAsked is called when the controller should receive the applied offset before the next regular heartbeat. The
// pause after a failure is not shortened. In state RECOVERY, the heartbeat that unfences the broker may be in flight.
func (lc *machine) onHeartbeatAsked() effects {
	if lc.state != Running && lc.state != Recovery || lc.failures > 0 {
		return lc.stay()
	}
	return lc.sendNow()
}

// onRegistered is called when the controller has accepted the registration.
func (lc *machine) onRegistered(epoch image.BrokerEpoch, offset image.MetadataOffset) effects {
	lc.succeeded()
	if lc.state == ShuttingDown {
		return lc.stay()
	}
	lc.epoch, lc.registrationOffset = epoch, offset
	return lc.sendNow()
}

// onFailed is called when a request has failed or was refused. It schedules another request, except in state
// SHUTTING_DOWN.
//
// A refusal can be temporary. For example, a registration is refused as a duplicate until the session of the previous
// process expires (KAFKA-18106). Heartbeats also continue after a refusal because of a stale broker epoch. The broker
// is then not ready, and reports the reason.
func (lc *machine) onFailed() effects {
	lc.calling = callNone
	lc.again = false
	if lc.state == ShuttingDown {
		return lc.stay()
	}
	wait := retryBackoffMax
	if lc.failures < 4 {
		wait = retryBackoffMin << lc.failures
	}
	lc.failures++
	return effects{entered: lc.state, timer: min(wait, retryBackoffMax)}
}

// onForgotten is called when an offline recovery of the quorum has lost the registration of this process. In state
// STARTING the broker registers again. Later it must stop instead, because it has already applied the lost metadata
// (metadata.ErrNewLineage).
func (lc *machine) onForgotten() effects {
	if lc.state != Starting || lc.epoch == image.NoBrokerEpoch {
		return lc.stay()
	}
	lc.epoch, lc.registrationOffset = image.NoBrokerEpoch, image.NoOffset
	return lc.sendNow()
}

// onHeartbeat is called with the response to a heartbeat.
func (lc *machine) onHeartbeat(a heartbeatAnswer) effects {
	again := lc.again
	lc.succeeded()
	wait := lc.interval
	switch lc.state {
	case Starting:
		wait = min(catchUpIntervalMin<<lc.behind, catchUpIntervalMax, lc.interval)
		if catchUpIntervalMin<<lc.behind < catchUpIntervalMax {
			lc.behind++
		}
		if a.caughtUp {
			lc.state, wait = Recovery, catchUpIntervalMin
		}
	case Recovery:
		if !a.fenced {
			lc.state = Running
		}
	case PendingControlledShutdown:
		if a.shouldShutDown {
			return lc.enter(ShuttingDown)
		}
		// A heartbeat that was sent before the shutdown was requested does not count.
		if !lc.askedToStop && !again {
			lc.askedToStop = true
			wait = handOverInterval
		}
	case ShuttingDown:
		return lc.stay()
	}
	if again {
		return lc.sendNow()
	}
	return effects{entered: lc.state, timer: wait}
}

// onReady is called when the broker has applied the first image and serves requests. The next heartbeat requests that
// the broker is unfenced.
func (lc *machine) onReady() effects {
	if lc.state == ShuttingDown || !lc.wantFence {
		return lc.stay()
	}
	lc.wantFence = false
	return lc.sendNow()
}

// onStopAsked is called when a controlled shutdown is requested. A broker in state RUNNING first lets the controller
// move its leaderships to other brokers. In any other state, the broker leads no partition, so it stops at once.
func (lc *machine) onStopAsked() effects {
	if lc.shutdownAsked {
		return lc.stay()
	}
	lc.shutdownAsked = true
	if lc.state != Running {
		return lc.enter(ShuttingDown)
	}
	lc.state = PendingControlledShutdown
	return lc.sendNow()
}

// onStopNow is called when the broker must stop without waiting for the controller.
func (lc *machine) onStopNow() effects {
	lc.shutdownAsked = true
	if lc.state == ShuttingDown {
		return lc.stay()
	}
	return lc.enter(ShuttingDown)
}

// wantShutDown reports whether heartbeats must request a controlled shutdown.
func (lc *machine) wantShutDown() bool { return lc.state == PendingControlledShutdown }

func (lc *machine) succeeded() {
	lc.calling = callNone
	lc.again = false
	lc.failures = 0
}

func (lc *machine) stay() effects { return effects{entered: lc.state} }

func (lc *machine) enter(s State) effects {
	lc.state = s
	return effects{entered: s, timer: timerNone}
}

// sendNow sends a registration or a heartbeat at once. If another request is in flight, the new request waits until
// that request has ended.
func (lc *machine) sendNow() effects {
	switch {
	case lc.state == ShuttingDown, !lc.canCheck:
		return effects{entered: lc.state, timer: timerNone}
	case lc.calling != callNone:
		lc.again = true
		return lc.stay()
	case lc.epoch == image.NoBrokerEpoch:
		lc.calling = callRegister
	default:
		lc.calling = callHeartbeat
	}
	return effects{entered: lc.state, send: lc.calling, timer: timerNone}
}

// String returns the state in one line.
func (lc *machine) String() string {
	s := fmt.Sprintf("%v epoch=%d", lc.state, lc.epoch)
	if lc.wantFence {
		s += " wantFence"
	}
	if lc.wantShutDown() {
		s += " wantShutDown"
	}
	if lc.calling != callNone {
		s += " calling=" + lc.calling.String()
	}
	if lc.again {
		s += " again"
	}
	if lc.failures > 0 {
		s += fmt.Sprintf(" failures=%d", lc.failures)
	}
	return s
}

// String returns the effects in one line.
func (e effects) String() string {
	s := ""
	if e.send != callNone {
		s += "send " + e.send.String()
	}
	if e.timer > 0 {
		s += "timer " + e.timer.String()
	}
	if s == "" {
		return "-"
	}
	return s
}
