package kafka

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/quota"
	"github.com/quorate/quorate/internal/security"
)

// request is one request of a client. Its handler must answer it exactly once with reply, replyBy, replyNothing or
// hangUp. The handler can do this before or after it returns, from any goroutine.
type request struct {
	header
	body     kmsg.Request
	conn     *conn
	listener string // name of the listener that received the request
	caller   security.Caller
	arrived  time.Time
	entry    *entry
	metrics  *metrics
	ctx      context.Context // ends with the connection
	answered atomic.Bool
	// guard holds the rights of the client. It is set before the handler runs.
	guard guard
	// quotas is nil if the cluster has none. size is the length of the request in bytes, and throttleMillis is the delay
	// that its response reports.
	quotas         *quota.Client
	size           int
	throttleMillis int32
	// memory is the reservation for the decoded body. It is released when the response was sent or the connection has
	// ended.
	memory *reservation
	// encrypted is set if the request arrived over TLS.
	encrypted bool
	// ready is closed when the request is answered, which means that answer is set.
	ready  chan struct{}
	answer answer
	// sent is closed when the response was sent. It is nil unless the API is serial (see [entry]).
	sent chan struct{}
	// enclose is set if the request arrived in an envelope. It answers the envelope.
	enclose func(build func() kmsg.Response)
	// parked is the request's entry in the purgatory, or nil. It is removed from there if the connection ends.
	parked atomic.Pointer[waiter]
}

// answer contains what the connection's writer must do for one request.
type answer struct {
	// append appends the response to the output. It runs on the writer's goroutine. It is nil if there is no response.
	append func(*output)
	// written is called after append, when the response was sent or the connection has ended.
	written func()
	// hangUp is the reason for closing the connection after this response and all earlier ones, or "".
	hangUp string
}

func (r *request) complete(a answer) {
	if !r.answered.CompareAndSwap(false, true) {
		panic("kafka: a request was answered twice: " + r.entry.name)
	}
	r.answer = a
	close(r.ready)
}

// reply answers the request with a response.
func (r *request) reply(resp kmsg.Response) {
	r.replyBy(func() kmsg.Response { return resp })
}

// replyBy answers the request with a response that is built later, when the earlier responses were sent. So a
// connection has at most one large response in memory.
func (r *request) replyBy(build func() kmsg.Response) {
	if r.enclose != nil {
		r.enclose(func() kmsg.Response { return r.addThrottleTime(r.guard.finish(build())) })
		return
	}
	r.complete(answer{append: func(out *output) {
		out.buf = appendResponse(out.buf, r.correlationID, r.addThrottleTime(r.guard.finish(build())))
	}})
}

// replyNothing completes the request without a response.
func (r *request) replyNothing() { r.complete(answer{}) }

// hangUp completes a failed request whose response cannot contain the error, or that has no response, such as a Produce
// request with acks=0. The connection is closed after the responses to earlier requests are sent.
func (r *request) hangUp(reason string) { r.complete(answer{hangUp: reason}) }

// response returns a new response for a request, in the same version. Its fields have the default values of the
// protocol, which often differ from Go's zero values.
func response[T interface {
	kmsg.Response
	Default()
}](r *request) T {
	resp := r.body.ResponseKind().(T)
	resp.Default()
	resp.SetVersion(r.version)
	return resp
}
