package kafka

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/internal/protocol"
	"github.com/quorate/quorate/internal/security/certs"
)

// read reads requests until the connection ends or the server shuts down. If it returns a reason, the connection must
// be closed at once, even if requests are pending. When the server shuts down, it returns "", because pending requests
// must be answered first.
func (c *conn) read() string {
	br := bufio.NewReaderSize(c.stream, readBufferBytes)
	for c.awaitThrottle() {
		var size [4]byte
		if reason, ok := c.readSize(br, &size); !ok {
			return reason
		}
		n, reason := c.checkSize(size)
		if reason != "" {
			return reason
		}
		r, reason := c.readRequest(br, n)
		if reason == "" {
			reason = c.awaitSerial(r)
		}
		if reason != "" {
			if c.s.isDraining() {
				return ""
			}
			return reason
		}
	}
	return reasonDone
}

// readSize waits for the next request and reads its length into size. ok is false if there is no further request.
func (c *conn) readSize(br *bufio.Reader, size *[4]byte) (reason string, ok bool) {
	for br.Buffered() < len(size) {
		wait := c.s.cfg.StallMax
		idle := br.Buffered() == 0
		now := c.s.clock.Now()
		if idle {
			wait = c.s.cfg.IdleMax - time.Duration(c.s.ticks.at(now)-c.active.Load())
			wait = max(wait, time.Millisecond)
		}
		c.nc.SetReadDeadline(now.Add(wait))
		if c.s.isDraining() {
			return "", false
		}
		_, err := br.Peek(br.Buffered() + 1)
		switch {
		case err == nil:
		case c.s.isDraining():
			return "", false
		case idle && errors.Is(err, os.ErrDeadlineExceeded) && !c.isIdle():
			// The read deadline has passed, but the connection is not idle: a request is pending, or the last response
			// was sent less than IdleMax ago. A pending request counts as activity, so active is set to the current
			// time. The next read deadline is IdleMax after active.
			if c.pending.Load() > 0 {
				c.active.Store(c.s.ticks.now())
			}
		case idle && errors.Is(err, os.ErrDeadlineExceeded):
			return reasonIdle, false
		default:
			return reasonOf(err), false
		}
	}
	if c.s.isDraining() {
		return "", false
	}
	_, err := io.ReadFull(br, size[:])
	return reasonOf(err), err == nil
}

func (c *conn) isIdle() bool {
	return c.pending.Load() == 0 && time.Duration(c.s.ticks.now()-c.active.Load()) >= c.s.cfg.IdleMax
}

// checkSize checks the length of a request before memory is allocated for it. It returns a reason for closing the
// connection if the length is invalid.
func (c *conn) checkSize(b [4]byte) (int, string) {
	size := int32(binary.BigEndian.Uint32(b[:]))
	limit := c.s.cfg.RequestBytesMax
	if c.login.state != loggedIn {
		limit = c.listener.SASL.Config().RequestBytesMax
	}
	if size >= headerFixed && int(size) <= limit {
		return int(size), ""
	}
	if p := protocol.Recognize(b); p != "" && p != protocol.Kafka {
		c.warn(reasonForeign, "speaks", p, "action", protocol.Action(p, c.s.cfg.Listeners))
		return 0, reasonForeign
	}
	c.warn(reasonSize, "size", size, "requestBytesMax", limit)
	return 0, reasonSize
}

// readRequest reads one request of n bytes and calls its handler. It returns the reason for closing the connection, or
// "". When it returns, the buffer of the request can be used again, even if the request is not answered yet.
func (c *conn) readRequest(br *bufio.Reader, n int) (r *request, reason string) {
	frame, in, err := c.readFrame(br, n)
	if err != nil {
		return nil, c.unfinished(in, err, n, len(frame))
	}
	defer in.release()
	// The handler does not use the frame after it returns. The decoded request has its own memory, except for records,
	// and the handler has already appended these.
	defer c.s.buffers.put(frame)
	h, err := parseFixed(frame)
	if err != nil {
		return nil, c.malformed(h, err)
	}
	if reason = c.checkLogin(h); reason != "" {
		return nil, reason
	}
	e := c.s.table.find(h.key)
	if e == nil {
		e = unsupported(h.key)
	}
	if e == nil {
		return nil, c.unserved(h, reasonUnknownKey)
	}
	if h.version < e.min || h.version > e.max {
		if h.key == int16(kmsg.ApiVersions) {
			r = &request{header: h, conn: c, entry: e, body: kmsg.NewPtrApiVersionsRequest()}
			return r, c.start(r, answerTooNew)
		}
		return nil, c.unserved(h, reasonVersion)
	}
	if n > c.s.cfg.ControlBytesMax && !e.bulk {
		c.warn(reasonSize, "api", e.name, "size", n, "controlBytesMax", c.s.cfg.ControlBytesMax)
		return nil, reasonSize
	}
	body := e.newRequest()
	body.SetVersion(h.version)
	rest, err := h.parseRest(frame, body.IsFlexible())
	if err != nil {
		return nil, c.malformed(h, err)
	}
	r = &request{header: h, conn: c, entry: e, body: body, size: n}
	if !e.ofBrokers {
		r.quotas = c.findQuotas(h)
	}
	if reason = c.decode(r, rest); reason != "" {
		return nil, reason
	}
	return r, c.start(r, e.handle)
}

// decode reserves memory for the decoded body of a request and decodes it. It returns the reason for closing the
// connection, or "".
func (c *conn) decode(r *request, body []byte) (reason string) {
	n, err := decodedBytes(r.body, body)
	if err != nil {
		return c.malformed(r.header, err)
	}
	limit := decodedBytesMax
	if c.login.state != loggedIn {
		limit = firstBuffer // needs no reservation
	}
	if n > limit {
		c.warn(reasonSize, "api", r.entry.name, "version", r.version, "clientId", r.clientID,
			"decodedBytes", fmt.Sprintf("at least %d", n), "decodedBytesMax", limit)
		return reasonSize
	}
	// Tagged fields and byte slices keep the whole request buffer in memory. Only Produce removes these references.
	kept := min(r.size, limit)
	if r.entry.bulk {
		kept = len(r.clientID)
	}
	if n = max(n, kept); n > firstBuffer {
		if r.memory, err = c.s.decoded.reserve(c.ctx, int64(n), func() { c.close(reasonStalled) }); err != nil {
			return reasonDone
		}
	}
	defer r.countTime(r.startTime())
	if err := decode(r.body, body); err != nil {
		r.memory.release()
		return c.malformed(r.header, err)
	}
	return ""
}

// start adds a request to the queue of the writer, which determines the order of the responses, and calls the handler.
func (c *conn) start(r *request, handle handler) (reason string) {
	defer c.s.cfg.Panics.Recover(r.entry.name, func() { reason = reasonPanic })
	r.arrived = c.s.clock.Now()
	r.metrics = c.s.metrics
	r.ctx = c.ctx
	r.listener, r.encrypted = c.listener.Name, certs.PeerOf(c.stream).TLS
	r.ready = make(chan struct{})
	r.caller = c.caller
	r.caller.ClientID = r.clientID
	if r.entry.serial {
		r.sent = make(chan struct{})
	}
	c.active.Store(c.s.ticks.at(r.arrived))
	c.pending.Add(1)
	select {
	case c.slots <- r:
	case <-c.ctx.Done():
		r.memory.release()
		return reasonDone
	}
	if av, ok := r.body.(*kmsg.ApiVersionsRequest); ok && isSoftwareName(av.ClientSoftwareName) && isSoftwareName(av.ClientSoftwareVersion) {
		c.software = av.ClientSoftwareName + " " + av.ClientSoftwareVersion
	}
	r.countArrival()
	defer r.countTime(r.startTime())
	handle(c.s, r)
	return ""
}

// awaitSerial waits until the response to a request is sent, if the API is serial (see [entry]). It returns the reason
// for closing the connection, or "".
func (c *conn) awaitSerial(r *request) string {
	if r.sent == nil {
		return ""
	}
	select {
	case <-r.sent:
		return ""
	case <-c.ctx.Done():
		return reasonDone
	}
}

// readFrame reads a request of n bytes. This must not take longer than StallMax, not counting the wait for buffer
// space.
//
// It reserves buffer space only when the first buffer is full. Then the buffer grows with the received bytes, so a peer
// that only announces a large request causes no large allocation. The caller must release the reservation, which is nil
// for a small request. It is also nil during a login, so unauthenticated peers cannot use up the space of clients.
func (c *conn) readFrame(br *bufio.Reader, n int) (buf []byte, in *reservation, err error) {
	began := c.s.clock.Now()
	buf = c.s.buffers.get(firstBuffer)
	for len(buf) < n {
		if in == nil && len(buf) == cap(buf) && c.login.state == loggedIn {
			full := c.s.clock.Now()
			if in, err = c.s.frames.reserve(c.ctx, n, func() { c.close(reasonStalled) }); err != nil {
				return buf, nil, errClosed
			}
			began = began.Add(c.s.clock.Now().Sub(full))
		}
		if len(buf) == cap(buf) {
			buf = c.s.buffers.grow(buf, bufferAfter(cap(buf), n))
		}
		end := min(n, cap(buf))
		if br.Buffered() < end-len(buf) {
			c.nc.SetReadDeadline(began.Add(c.s.cfg.StallMax))
			if c.s.isDraining() {
				return buf, in, errClosed
			}
		}
		for len(buf) < end {
			got, err := br.Read(buf[len(buf):end])
			buf = buf[:len(buf)+got]
			if err != nil {
				return buf, in, err
			}
			in.arrived(got)
		}
	}
	in.received()
	return buf, in, nil
}

// unfinished returns the reason for closing the connection after only a part of a request was received.
func (c *conn) unfinished(in *reservation, err error, n, received int) string {
	if in.release() {
		c.warn(reasonStalled, "size", n, "received", received, "othersWaited", true)
		return reasonStalled
	}
	if errors.Is(err, errClosed) {
		return reasonDone
	}
	c.warn(reasonOf(err), "size", n, "received", received)
	return reasonOf(err)
}

func (c *conn) malformed(h header, err error) string {
	c.warn(reasonMalformed, "api", apiName(h.key), "version", h.version, "clientId", h.clientID, "error", err)
	return reasonMalformed
}

// unserved logs that a request cannot be answered, because this broker does not know the format of the response. It
// returns the reason for closing the connection.
func (c *conn) unserved(h header, reason string) string {
	c.s.warnings.Warn(reason+apiName(h.key)+c.source.network.String(), "kafka connection closed", "peer", c.peer, "client", c.software, "reason", reason,
		"api", apiName(h.key), "version", h.version)
	return reason
}

// reasonOf returns the reason for closing the connection after a failed read or write.
func reasonOf(err error) string {
	var ne net.Error
	switch {
	case err == nil:
		return ""
	case errors.As(err, &ne) && ne.Timeout():
		return reasonStalled
	default:
		return reasonPeerClosed
	}
}
