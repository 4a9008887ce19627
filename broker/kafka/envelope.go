package kafka

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"reflect"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/internal/security"
)

// envelope serves a request that a broker forwards for its client (KIP-590). The handler of the inner request runs with
// the client's principal, address and quotas. Errors of the envelope:
//   - NOT_CONTROLLER: this controller is not active, and nothing was changed. The broker sends the envelope again.
//   - PRINCIPAL_DESERIALIZATION_FAILURE: the principal is not a user in Kafka's default format.
//   - UNSUPPORTED_VERSION: the inner API or its version is not served.
//   - INVALID_REQUEST: the address or the inner request is malformed or too large, or the API cannot be forwarded.
func (s *Server) envelope(r *request) {
	if active := s.backend.Controller.Active(); active == nil || active.GetNodeId() != int32(s.backend.Metadata.BrokerID()) {
		r.reply(refusal(r.body, kerr.NotController))
		return
	}
	inner, err := s.open(r)
	if err != nil {
		s.warnOf(r, err.Error())
		r.reply(refusal(r.body, err))
		return
	}
	stop := context.AfterFunc(r.ctx, func() { inner.memory.release() })
	inner.enclose = func(build func() kmsg.Response) {
		r.replyBy(func() kmsg.Response {
			defer func() { stop(); inner.memory.release() }()
			return enclosed(r, inner.correlationID, build())
		})
	}
	inner.countArrival()
	inner.entry.handle(s, inner)
}

// open returns the request that an envelope contains.
func (s *Server) open(outer *request) (*request, error) {
	req := outer.body.(*kmsg.EnvelopeRequest)
	caller, err := forwardedCaller(req, outer.listener)
	if err != nil {
		return nil, err
	}
	h, err := parseFixed(req.RequestData)
	if err != nil {
		return nil, invalidRequest("the envelope contains no request: %v", err)
	}
	e := s.table.find(h.key)
	switch {
	case e == nil || h.version < e.min || h.version > e.max:
		return nil, refused(kerr.UnsupportedVersion.Code, fmt.Sprintf("the envelope contains version %d of %s, which controllers do not serve", h.version, apiName(h.key)))
	case !e.forwarded && h.key != int16(kmsg.ListPartitionReassignments):
		return nil, invalidRequest("the envelope contains %s, which cannot be forwarded", e.name)
	}
	body := e.newRequest()
	body.SetVersion(h.version)
	rest, err := h.parseRest(req.RequestData, body.IsFlexible())
	if err != nil {
		return nil, invalidRequest("the envelope contains no request: %v", err)
	}
	caller.ClientID = h.clientID
	inner := &request{
		header: h, body: body, conn: outer.conn, listener: outer.listener, caller: caller, arrived: outer.arrived, entry: e,
		metrics: outer.metrics, ctx: outer.ctx, size: len(req.RequestData),
		encrypted: true, // the envelope does not show how the client is connected
		quotas:    s.quotas.Client(s.backend.Metadata.Image(), caller.Principal[len(security.UserPrefix):], h.clientID, nil),
	}
	if reason := outer.conn.decode(inner, rest); reason != "" {
		return nil, invalidRequest("the envelope contains an unusable %s request: %s", e.name, reason)
	}
	return inner, nil
}

// forwardedCaller returns the client that an envelope names. The principal is a version number, followed by Kafka's
// message DefaultPrincipalData.
func forwardedCaller(req *kmsg.EnvelopeRequest, listener string) (security.Caller, error) {
	in := kbin.Reader{Src: req.RequestPrincipal}
	version, kind, name := in.Int16(), in.CompactString(), in.CompactString()
	c := security.Caller{Principal: kind + ":" + name, Listener: listener}
	err := security.CheckPrincipal(c.Principal)
	if in.Bool(); !in.Ok() || version != 0 {
		err = errors.New("it is not in Kafka's default format")
	}
	if err != nil {
		return c, refused(kerr.PrincipalDeserializationFailure.Code, "the principal in the envelope is invalid: "+err.Error()+"; check principal.builder.class of the broker")
	}
	address, ok := netip.AddrFromSlice(req.ClientHostAddress)
	if !ok {
		return c, invalidRequest("the address in the envelope has %d bytes instead of 4 or 16", len(req.ClientHostAddress))
	}
	c.Address = address.Unmap()
	return c, nil
}

// enclosed returns the response to an envelope. A broker repeats a request only if the envelope itself has the error
// NOT_CONTROLLER, so this error is moved out of the inner response.
func enclosed(outer *request, correlationID int32, inner kmsg.Response) kmsg.Response {
	resp := response[*kmsg.EnvelopeResponse](outer)
	if containsCode(reflect.ValueOf(inner).Elem(), kerr.NotController.Code) {
		resp.ErrorCode = kerr.NotController.Code
		return resp
	}
	resp.ResponseData = appendResponse(nil, correlationID, inner)[4:] // without the length
	return resp
}

// containsCode reports whether a response, or an item of one of its lists, has an error code.
func containsCode(v reflect.Value, code int16) bool {
	for i := range v.NumField() {
		field := v.Field(i)
		if field.Kind() == reflect.Int16 && field.Int() == int64(code) && v.Type().Field(i).Name == errorField {
			return true
		}
		for k := 0; isList(field.Type()) && k < field.Len(); k++ {
			if containsCode(field.Index(k), code) {
				return true
			}
		}
	}
	return false
}
