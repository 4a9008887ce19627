package security

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/security/acl"
)

// Limits that keep a flood of requests from filling the memory or the disk.
const (
	// auditInterval is the time after which the repetitions of an event are written as one line.
	auditInterval = time.Minute
	// auditEventsMax limits the different events of one interval, and auditEventsPerSourceMax those of one source.
	// Further events are only counted by source.
	auditEventsMax          = 10_000
	auditEventsPerSourceMax = 100
	// auditTextBytesMax limits each text in a line.
	auditTextBytesMax = 1024
)

// The results in audit lines.
const (
	resultAllowed = "allowed"
	resultRefused = "refused"
	resultDone    = "done"
	resultFailed  = "failed"
)

// The kinds of events. Each is the message of its lines.
const (
	kindLogin   = "audit: login"
	kindRequest = "audit: request"
	kindChange  = "audit: change"
)

// Audit is the audit log of a node. The nil Audit writes nothing.
//
// Each line has a count of the events that it represents. An event is written at once when it occurs for the first time.
// Its repetitions follow as one line per minute. Each successful change of the metadata has a line of its own.
type Audit struct {
	handler slog.Handler
	now     func() time.Time
	allowed bool

	mu      sync.Mutex
	repeats map[eventKey]*event
	sources map[source]int // number of keys in repeats
	timer   *time.Timer    // runs while repeats is not empty
}

// source groups the events that share a limit, so a flood from one principal does not hide the events of others.
type source struct{ kind, principal, result string }

// eventKey contains the fields that are equal in the repetitions of an event.
type eventKey struct {
	source
	listener, peer, request string
	action                  acl.Action
}

// event is one line of the audit log.
type event struct {
	eventKey
	clientID, rule, detail, requestID string
	count                             int
}

// NewAudit returns an audit log that writes to logger, whatever the level of the logger is. If allowed is true, it also
// records allowed reads and writes (audit.allowed).
func NewAudit(logger *slog.Logger, now func() time.Time, allowed bool) *Audit {
	return &Audit{handler: logger.With("logger", "audit").Handler(), now: now, allowed: allowed,
		repeats: map[eventKey]*event{}, sources: map[source]int{}}
}

// Login records the successful login of a super user.
func (a *Audit) Login(c Caller, mechanism string) {
	a.limited(newEvent(kindLogin, resultAllowed, c, mechanism, "super user"))
}

// LoginRefused records a failed login. The caller must be anonymous unless the user exists, because people type
// passwords into the wrong field.
func (a *Audit) LoginRefused(c Caller, mechanism, reason string) {
	a.limited(newEvent(kindLogin, resultRefused, c, mechanism, reason))
}

// Refused records a request or a handshake that a rule other than an ACL has refused.
func (a *Audit) Refused(c Caller, request, reason string) {
	a.limited(newEvent(kindRequest, resultRefused, c, request, reason))
}

// Change records the outcome of an administrative request. what describes the change and must not contain secrets.
func (a *Audit) Change(c Caller, request, what, requestID string, err error) {
	e := newEvent(kindChange, resultDone, c, request, "")
	e.detail, e.requestID = shorten(what), shorten(requestID)
	if err != nil {
		e.result, e.rule = resultFailed, shorten(err.Error())
		a.limited(e)
	} else if a != nil {
		a.write(e)
	}
}

// decided records a decision of the authorizer.
func (a *Audit) decided(c Caller, request string, action acl.Action, d acl.Decision, administrative bool) {
	if a == nil || d.Allowed && !administrative && !a.allowed {
		return
	}
	e := newEvent(kindRequest, resultRefused, c, request, d.Rule())
	e.action, e.action.Name = action, shorten(action.Name)
	if d.Allowed {
		e.result = resultAllowed
	}
	a.limited(e)
}

func newEvent(kind, result string, c Caller, request, rule string) event {
	key := eventKey{source: source{kind, shorten(c.Principal), result}, listener: c.Listener, peer: c.Host(), request: shorten(request)}
	return event{eventKey: key, clientID: shorten(c.ClientID), rule: shorten(rule), count: 1}
}

func shorten(text string) string {
	if len(text) <= auditTextBytesMax {
		return text
	}
	return strings.ToValidUTF8(text[:auditTextBytesMax], "") + "..."
}

// limited writes an event if it is new in this interval. Otherwise it counts the event.
func (a *Audit) limited(e event) {
	if a != nil && a.add(e) {
		a.write(e)
	}
}

// add counts an event, or reports that it is new.
func (a *Audit) add(e event) (isNew bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.timer == nil {
		a.timer = time.AfterFunc(auditInterval, a.Flush)
	}
	switch {
	case a.repeats[e.eventKey] != nil:
	case len(a.repeats) < auditEventsMax && a.sources[e.source] < auditEventsPerSourceMax:
		isNew = true
		a.sources[e.source]++
	default:
		e = event{eventKey: eventKey{source: e.source}, detail: "too many different events: these were only counted"}
		if len(a.repeats) >= 2*auditEventsMax && a.repeats[e.eventKey] == nil {
			e.principal = ""
		}
	}
	if a.repeats[e.eventKey] == nil {
		e.count = 0
		a.repeats[e.eventKey] = new(e)
	}
	if !isNew {
		a.repeats[e.eventKey].count++
	}
	return isNew
}

// Flush writes the counted repetitions and ends the interval. A node calls it when it stops.
func (a *Audit) Flush() {
	if a == nil {
		return
	}
	a.mu.Lock()
	repeats := a.repeats
	if a.timer != nil {
		a.timer.Stop()
	}
	a.repeats, a.sources, a.timer = map[eventKey]*event{}, map[source]int{}, nil
	a.mu.Unlock()
	for _, e := range repeats {
		if e.count > 0 {
			a.write(*e)
		}
	}
}

// write passes a line directly to the handler. So a client that raises the log level cannot turn off the audit log.
func (a *Audit) write(e event) {
	var operation, resource string
	if e.action.Type != 0 {
		operation, resource = e.action.Operation.String(), e.action.Type.String()+":"+e.action.Name
	}
	line := slog.NewRecord(a.now(), slog.LevelInfo, e.kind, 0)
	for _, field := range [][2]string{
		{"result", e.result}, {"principal", e.principal}, {"peer", e.peer}, {"listener", e.listener}, {"clientId", e.clientID},
		{"request", e.request}, {"operation", operation}, {"resource", resource}, {"rule", e.rule}, {"detail", e.detail},
		{"requestId", e.requestID},
	} {
		if field[1] != "" {
			line.AddAttrs(slog.String(field[0], field[1]))
		}
	}
	line.AddAttrs(slog.Int("count", e.count))
	_ = a.handler.Handle(context.Background(), line) // a full disk must not stop requests
}
