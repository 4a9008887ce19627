package eventloop

import (
	"context"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/panics"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// Operation is one request or event for the active controller. [Loop.Do] executes it.
type Operation struct {
	// ctx is the caller's context. It can stop the request only until the decision. Afterwards the decision takes
	// effect even if ctx ends.
	ctx context.Context
	// Cause identifies the request in the metadata log.
	Cause *metadatapb.Cause
	// Decide makes the decision. It is nil for a read. A read adds an empty entry to the log, waits until this entry is
	// committed, and returns the image after it.
	Decide func(controller.View) Plan
	// Size returns an upper limit for the number of partitions, topics or configs that the decision reads or writes. It
	// is nil if the decision is never larger than the request itself.
	Size func(controller.View) int
	// About lists the brokers whose registration the decision changes. While the decision runs in the background,
	// heartbeats of these brokers wait.
	About []image.BrokerID
	// Heartbeat is the heartbeat request, or nil if the operation is not a heartbeat.
	Heartbeat *controllerpb.BrokerHeartbeatRequest
	// Bytes is the size of the request. It counts towards the memory limit until the request is answered.
	Bytes int64
	// answer sends the result to the caller. The loop calls it exactly once. It must not block.
	answer func(result)
	// Late replaces Decide if the caller no longer waits: its context has ended, or the request has waited longer than
	// LateAfter. For example, a late heartbeat only extends the broker's session. If Late is nil, a late request is
	// dropped.
	Late      func(controller.View) Plan
	LateAfter time.Duration
	arrived   time.Time
}

// Plan is a [controller.Decision] for a response of any type.
type Plan struct {
	records []*metadatapb.Record
	// atomic is set if all records must be in one entry.
	atomic bool
	// response is the answer to the request. It is sent when everything on which it depends is committed.
	response any
	// reasons explain the decision. They are written to the node's log file.
	reasons []controller.Reason
	// liveness contains the broker sessions after the decision, or nil if the decision does not change them.
	liveness *controller.Liveness
	// Then is an operation that must follow this decision, or nil. It is decided directly after this decision, but only
	// if this decision has records. The caller gets the answer when the records of both decisions are committed.
	Then *Operation
	// err refuses the whole request. Nothing is written then.
	err error
}

// result is what the caller of an operation receives.
type result struct {
	response any
	// Image is the committed image that contains the decision.
	Image *image.Image
	err   error
}

// PlanOf converts a decision and its error to a Plan.
func PlanOf[R any](d controller.Decision[R], err error) Plan {
	if err != nil {
		return Plan{err: err}
	}
	return Plan{records: d.Records, atomic: d.Atomic, response: d.Response, reasons: d.Reasons, liveness: d.Liveness}
}

// Submit makes a small decision and waits until it is committed. It returns the response and the committed image. Use
// [Await] for a decision that can be large. Submit may be called from any goroutine.
func Submit[R any](ctx context.Context, l *Loop, cause *metadatapb.Cause, decide func(controller.View) (controller.Decision[R], error)) (R, *image.Image, error) {
	return Await[R](ctx, l, &Operation{Cause: cause, Decide: func(v controller.View) Plan { return PlanOf(decide(v)) }})
}

// Await executes an operation with [Loop.Do]. It returns the response, which must be of type R, and the committed
// image.
func Await[R any](ctx context.Context, l *Loop, op *Operation) (R, *image.Image, error) {
	res, err := l.Do(ctx, op)
	if err != nil {
		var none R
		return none, nil, err
	}
	return res.response.(R), res.Image, nil
}

// Do adds an operation to the queue and waits for its result. If ctx ends first, Do returns [ErrOutcomeUnknown],
// because the change may still be applied.
func (l *Loop) Do(ctx context.Context, op *Operation) (result, error) {
	if l.active.Load() == nil {
		return result{}, ErrNotActive
	}
	op.catchPanics(l.cfg.Panics)
	op.ctx, op.arrived = ctx, l.env.Now()
	if op.Heartbeat != nil {
		l.heartbeats.record(l.fsm.Image(), op.Heartbeat, op.arrived)
	}
	answered := make(chan result, 1)
	op.answer = func(r result) {
		l.bytesHeld.Add(-op.Bytes)
		answered <- r
	}
	if err := l.enqueue(op); err != nil {
		l.metrics.OperationsRefused.Add(1)
		return result{}, err
	}
	select {
	case r := <-answered:
		return r, r.err
	case <-ctx.Done():
		return result{}, ErrOutcomeUnknown
	case <-l.stopped:
		return result{}, ErrOutcomeUnknown
	}
}

// catchPanics turns a panic in the decision about a request into a refusal. This is safe, because decisions are pure.
func (op *Operation) catchPanics(c *panics.Catcher) {
	decide, size := op.Decide, op.Size
	if decide == nil { // a read
		return
	}
	op.Decide = func(v controller.View) (p Plan) {
		defer c.Recover(op.Cause.GetName(), func() {
			p.err = controllerpb.Refuse(controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, "%v", panics.ErrPanicked)
		})
		return decide(v)
	}
	if size != nil {
		op.Size = func(v controller.View) int {
			defer c.Recover(op.Cause.GetName(), func() {}) // the estimate is then 0
			return size(v)
		}
	}
}

func (l *Loop) enqueue(op *Operation) error {
	if l.bytesHeld.Add(op.Bytes) > operationBytesMax {
		l.bytesHeld.Add(-op.Bytes)
		return ErrQueueBytesFull
	}
	select {
	case l.queue <- op:
		return nil
	default:
		l.bytesHeld.Add(-op.Bytes)
		return ErrQueueFull
	}
}

// isLate reports whether the caller no longer waits: its context has ended, or the request has waited longer than
// LateAfter.
func (op *Operation) isLate(now time.Time) bool {
	return op.ctx.Err() != nil || op.LateAfter > 0 && now.Sub(op.arrived) > op.LateAfter
}
