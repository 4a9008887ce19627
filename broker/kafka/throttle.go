package kafka

import (
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/quota"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
)

// mutationErrorMin contains, for each API that creates or deletes partitions, the first version with the error
// THROTTLING_QUOTA_EXCEEDED (KIP-599). Requests of older versions are executed, and delay the next request.
var mutationErrorMin = map[kmsg.Key]int16{kmsg.CreateTopics: 6, kmsg.DeleteTopics: 5, kmsg.CreatePartitions: 3}

// throttleStep is the time after which a throttled connection checks whether the operator has changed its quota. Only the
// delays of Produce requests can be longer.
const throttleStep = 11 * time.Second

// findQuotas returns the quotas for a request, or nil. The requests of a login have none.
func (c *conn) findQuotas(h header) *quota.Client {
	if c.login.state != loggedIn {
		return nil
	}
	user := strings.TrimPrefix(c.caller.Principal, security.UserPrefix)
	c.quotas = c.s.quotas.Client(c.s.backend.Metadata.Image(), user, h.clientID, c.quotas)
	return c.quotas
}

// countArrival counts a request before its rights are checked, because a refused request also causes work.
func (r *request) countArrival() {
	r.use(quota.RequestTime, 0)
	if r.key == int16(kmsg.Produce) {
		r.use(quota.Produce, r.size)
	}
}

// throttled returns a handler that calls handle, unless the client has exceeded a quota that forbids the request. A
// Fetch request then receives an empty response, and a change receives THROTTLING_QUOTA_EXCEEDED for each topic.
func throttled(handle handler) handler {
	return func(s *Server, r *request) {
		switch {
		case r.key == int16(kmsg.Fetch) && r.use(quota.Fetch, 0):
			r.reply(response[*kmsg.FetchResponse](r))
		case r.quotas.Has(quota.Mutations) && r.hasMutationError() && r.use(quota.Mutations, 0):
			if req, ok := r.body.(*kmsg.DeleteTopicsRequest); ok {
				topicsToDelete(req)
			}
			r.reply(refusal(r.body, refused(kerr.ThrottlingQuotaExceeded.Code, "the quota controller_mutation_rate is exceeded: retry after the throttle time")))
		default:
			handle(s, r)
		}
	}
}

// hasMutationError reports whether the response can have the error THROTTLING_QUOTA_EXCEEDED.
func (r *request) hasMutationError() bool {
	first, ok := mutationErrorMin[kmsg.Key(r.key)]
	return ok && r.version >= first
}

// addThrottleTime sets the throttle time in a response that has such a field.
func (r *request) addThrottleTime(resp kmsg.Response) kmsg.Response {
	if t, ok := resp.(kmsg.SetThrottleResponse); ok && r.throttleMillis > 0 {
		t.SetThrottle(r.throttleMillis)
	}
	return resp
}

// use counts an amount against a quota, and reports whether the quota is exceeded. The response then contains the
// delay, and the connection is not read until the delay is over (KIP-219). It must be called before r is answered.
func (r *request) use(kind quota.Kind, amount int) (exceeded bool) {
	delay := r.quotas.Use(kind, int64(amount))
	if millis := int32((delay + time.Millisecond - 1) / time.Millisecond); millis > r.throttleMillis {
		r.metrics.throttled.WithLabelValues(kind.String()).Add(float64(millis-r.throttleMillis) / 1000)
		r.throttleMillis = millis
		if r.enclose == nil { // otherwise the connection belongs to a broker, which delays its client
			r.conn.throttledUntil.Store(r.conn.s.ticks.now() + int64(delay))
		}
	}
	return delay > 0
}

// countMutations counts partitions that the request has created or deleted. Clients that support the error
// THROTTLING_QUOTA_EXCEEDED are delayed only at their next change.
func (r *request) countMutations(partitions int) {
	if r.hasMutationError() {
		r.quotas.Use(quota.Mutations, int64(partitions))
		return
	}
	r.use(quota.Mutations, partitions)
}

// partitionCount returns the number of partitions of a topic, or 0 if it does not exist.
func partitionCount(im *image.Image, topic string) int {
	if t, ok := im.TopicByName(topic); ok {
		return t.Len()
	}
	return 0
}

// startTime returns the argument for countTime. It reads the clock only if the client has a quota for request time.
func (r *request) startTime() (ticks int64) {
	if !r.quotas.Has(quota.RequestTime) {
		return 0
	}
	return r.conn.s.ticks.now()
}

// countTime counts the time that a goroutine of the connection has spent on the request. An excess delays later requests.
func (r *request) countTime(start int64) {
	if r.quotas.Has(quota.RequestTime) {
		r.quotas.Use(quota.RequestTime, r.conn.s.ticks.now()-start)
	}
}

// awaitThrottle waits until the connection may be read again, or the server shuts down. It returns false if the
// connection was closed.
func (c *conn) awaitThrottle() bool {
	until := c.throttledUntil.Swap(0)
	if until == 0 {
		return true
	}
	for {
		left := time.Duration(until - c.s.ticks.now())
		select {
		case <-time.After(min(left, throttleStep)):
		case <-c.s.draining:
			return c.ctx.Err() == nil
		case <-c.ctx.Done():
			return false
		}
		if left <= throttleStep || c.quotas.In(c.s.backend.Metadata.Image()).Use(quota.Produce, 0) == 0 {
			return true
		}
	}
}
