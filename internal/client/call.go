package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// errSuperseded is the reason for cancelling a request when another controller has become active.
var errSuperseded = errors.New("client: another controller is active")

// Invoke sends a unary request to the active controller. Invoke and NewStream implement [grpc.ClientConnInterface].
func (c *Client) Invoke(ctx context.Context, method string, request, reply any, options ...grpc.CallOption) error {
	err := c.Do(ctx, mayRepeat(method, request), func(ctx context.Context, cc grpc.ClientConnInterface) error {
		return cc.Invoke(ctx, method, request, reply, options...)
	})
	if named, ok := reply.(interface {
		GetActiveController() *controllerpb.ActiveController
	}); ok && err == nil {
		c.Observe(named.GetActiveController())
	}
	return err
}

// NewStream opens a stream to the active controller. The client does not retry if the stream fails later, but the next
// request searches for the active controller again. For a read with a streamed response, use [Client.Do], which retries.
func (c *Client) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	c.forgetDisconnected()
	search, cancel := withDefaultTimeout(ctx)
	defer cancel()
	active, err := c.Active(search)
	if err != nil {
		return nil, err
	}
	cc, err := c.ConnTo(certs.AnyController, active.Address)
	if err != nil {
		return nil, err
	}
	return cc.NewStream(ctx, desc, method, append(slices.Clip(options), grpc.OnFinish(func(err error) {
		if r, refused := AsRefusal(err); refused && r.Code == controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER || isTransport(err) {
			c.forget(active)
		}
	}))...)
}

// withDefaultTimeout adds requestTimeoutDefault to a context without a deadline.
func withDefaultTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, requestTimeoutDefault)
}

// Do calls request with a connection to the active controller, and calls it again after certain errors (see [Repeat]).
// request must return gRPC's error unchanged. Its context is cancelled if another controller becomes active.
//
// Do returns nil, or one of these errors:
//   - a [*Refusal]: the controller refused the request.
//   - [ErrNoController]: no active controller was found, and nothing was sent.
//   - [ErrOutcomeUnknown]: it is unknown whether the request was executed.
//   - Any other error of request.
func (c *Client) Do(ctx context.Context, repeat Repeat, request func(context.Context, grpc.ClientConnInterface) error) error {
	ctx, cancel := withDefaultTimeout(ctx)
	defer cancel()
	var last, lost error // the error of the last attempt, and of the first request without an answer
	giveUp := func(err error) error {
		if lost != nil {
			return lost
		}
		return because(err, last)
	}
	c.forgetDisconnected()
	wait := roundWaitMin
	for unanswered := 0; ; {
		active, err := c.Active(ctx)
		if err != nil {
			return giveUp(err)
		}
		sent, err := c.attempt(ctx, active, request)
		if newest := c.newest.Load(); err == nil && active.Lineage < newest {
			err = olderAnswer(active, newest, repeat)
		}
		if err == nil {
			return nil
		}
		refusal, refused := AsRefusal(err)
		switch {
		case refused && refusal.Code != controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER:
			return refusal
		case refused:
			err = refusal
			c.recordLineage(refusal.NewestLineage)
			c.Observe(refusal.Active)
		case !isTransport(err):
			return err
		}
		c.forget(active)
		if repeat == RepeatAlways && ctx.Err() != nil {
			return &NoAnswerError{Address: active.Address, Err: err}
		}
		if unknown := refused && refusal.OutcomeUnknown || !refused && sent; unknown && repeat != RepeatAlways {
			unanswered++
			if lost == nil {
				lost = &NoAnswerError{Address: active.Address, OutcomeUnknown: true, Err: err}
			}
			if repeat == RepeatNever || unanswered > 1 || ctx.Err() != nil {
				return lost
			}
		}
		last = err
		if !env.Sleep(ctx, wait) {
			if repeat == RepeatAlways && status.Code(err) == codes.DeadlineExceeded { // the controller has noticed the end of the deadline first
				return &NoAnswerError{Address: active.Address, Err: err}
			}
			return giveUp(&NoControllerError{Reason: context.Cause(ctx)})
		}
		wait = min(2*wait, roundWaitMax)
	}
}

// olderAnswer returns the error for a response from a controller with an older lineage. The response may confirm a
// change that was lost in an offline recovery of the quorum, so the client must not use the response.
func olderAnswer(active Controller, newest int32, repeat Repeat) error {
	return &Refusal{
		Code: controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER, OutcomeUnknown: repeat != RepeatAlways, NewestLineage: newest,
		Message: fmt.Sprintf("controller %d at %s answered in lineage %d, but the log already has lineage %d", active.ID, active.Address, active.Lineage, newest),
	}
}

// because returns err unchanged, unless err means that no active controller was found. In this case the returned error
// also contains last, the error of the previous attempt.
func because(err, last error) error {
	var none *NoControllerError
	if last == nil || !errors.As(err, &none) {
		return err
	}
	return &NoControllerError{Reason: none.Reason, Before: last}
}

// attempt calls request once. sent reports whether a part of the request may have been sent. If the response takes too
// long and another controller has become active, attempt cancels the request.
func (c *Client) attempt(ctx context.Context, active Controller, request func(context.Context, grpc.ClientConnInterface) error) (sent bool, err error) {
	cc, err := c.ConnTo(certs.AnyController, active.Address)
	if err != nil {
		return false, err
	}
	mark := new(atomic.Bool)
	ctx, cancel := context.WithCancelCause(context.WithValue(ctx, sentKey{}, mark))
	watched := make(chan struct{})
	timer := time.AfterFunc(watchAfter, func() {
		defer close(watched)
		if c.superseded(ctx, active) {
			cancel(errSuperseded)
		}
	})
	err = request(ctx, cc)
	superseded := context.Cause(ctx) == errSuperseded
	cancel(nil)
	if !timer.Stop() {
		<-watched
	}
	if err != nil && superseded {
		err = status.FromContextError(context.Canceled).Err()
	}
	return mark.Load(), err
}

// superseded waits until another controller has become active: one with a higher controller epoch, or one that is
// active after an offline recovery of the quorum. It returns false if the context ends first.
func (c *Client) superseded(ctx context.Context, active Controller) bool {
	for ctx.Err() == nil {
		found, err := c.locate(ctx, 0)
		if err == nil && found.rank().above(active.rank()) {
			return true
		}
		if !env.Sleep(ctx, watchInterval) {
			return false
		}
	}
	return false
}

// isTransport reports whether an error comes from the connection or a timeout, and not from the controller.
func isTransport(err error) bool {
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return true
	}
	s, ok := status.FromError(err)
	if !ok {
		return false
	}
	switch s.Code() {
	case codes.Unavailable, codes.Canceled, codes.DeadlineExceeded:
		return true
	}
	return false
}
