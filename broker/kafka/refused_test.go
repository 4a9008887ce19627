package kafka_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/fsm/image"
)

// A request of an API that is not served is answered with an error for each item, and logged once for a client and API.
func TestUnservedAPI(t *testing.T) {
	r := start(t)
	w := r.dial()
	for range 3 {
		req := at(kmsg.NewPtrShareGroupDescribeRequest(), 1)
		req.GroupIDs = []string{"a", "b"}
		resp := do[*kmsg.ShareGroupDescribeResponse](w, req)
		if g := resp.Groups; len(g) != 2 || g[0].GroupID != "a" || g[1].GroupID != "b" || g[1].ErrorCode != kerr.UnsupportedVersion.Code {
			t.Fatalf("%+v, want UNSUPPORTED_VERSION for a and b", resp)
		}
	}
	if resp := do[*kmsg.DescribeDelegationTokenResponse](w, at(kmsg.NewPtrDescribeDelegationTokenRequest(), 3)); resp.ErrorCode != kerr.UnsupportedVersion.Code {
		t.Errorf("%+v, want UNSUPPORTED_VERSION", resp)
	}
	if resp := do[*kmsg.ApiVersionsResponse](w, at(kmsg.NewPtrApiVersionsRequest(), 0)); resp.ErrorCode != 0 {
		t.Errorf("the connection is not usable afterwards: %+v", resp)
	}
	r.stop()
	for _, api := range []string{"api=ShareGroupDescribe", "api=DescribeDelegationToken"} {
		if n := strings.Count(r.log.String(), api); n != 1 {
			t.Errorf("%d lines have %s, want 1:\n%s", n, api, r.log.String())
		}
	}
}

// A client that is set to SASL receives an error at once, in every version.
func TestSASLOnAListenerWithoutSASL(t *testing.T) {
	w := start(t).dial()
	for version := range int16(2) {
		if resp := do[*kmsg.SASLHandshakeResponse](w, at(kmsg.NewPtrSASLHandshakeRequest(), version)); resp.ErrorCode != kerr.IllegalSaslState.Code {
			t.Errorf("SaslHandshake v%d: %+v, want ILLEGAL_SASL_STATE", version, resp)
		}
	}
	for version := range int16(3) {
		resp := do[*kmsg.SASLAuthenticateResponse](w, at(kmsg.NewPtrSASLAuthenticateRequest(), version))
		if resp.ErrorCode != kerr.IllegalSaslState.Code || resp.ErrorMessage == nil || !strings.Contains(*resp.ErrorMessage, "security.protocol") {
			t.Errorf("SaslAuthenticate v%d: %+v, want ILLEGAL_SASL_STATE and the next step", version, resp)
		}
	}
}

// A gRPC client on the Kafka port is closed, and the log names its port.
func TestForeignProtocolIsNamed(t *testing.T) {
	r := start(t, func(c *kafka.Config) { c.Listeners = []image.Listener{{Name: "GRPC", Host: "b1", Port: 9192}} })
	for range 3 {
		w := r.dial()
		w.write([]byte("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"))
		if !w.isClosed() {
			t.Error("the connection was not closed")
		}
	}
	r.stop()
	if n := strings.Count(r.log.String(), "use the GRPC listener of this node, b1:9192"); n != 1 {
		t.Errorf("%d lines name the port, want 1:\n%s", n, r.log.String())
	}
}
