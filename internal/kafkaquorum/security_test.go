package kafkaquorum_test

import (
	"crypto/tls"
	"io"
	"net"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	"github.com/quorate/quorate/internal/security/secret"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// brokerKeys are the APIs that only brokers may use.
var brokerKeys = []kmsg.Key{
	kmsg.Envelope, kmsg.Fetch, kmsg.FetchSnapshot, kmsg.BrokerRegistration, kmsg.BrokerHeartbeat, kmsg.AlterPartition,
	kmsg.AllocateProducerIDs, kmsg.AssignReplicasToDirs,
}

func TestRequestsOfBrokersNeedClusterAction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, true)
		active, _ := r.active()
		admin, alice := r.dial(r.store("admin"), addressOf(active)), r.dial(r.store("alice"), addressOf(active))
		for _, o := range []kmsg.ACLOperation{kmsg.ACLOperationAlter, kmsg.ACLOperationAlterConfigs, kmsg.ACLOperationCreate} {
			allow(t, admin, "User:CN=alice", "*", o)
		}
		code := func(key kmsg.Key) int16 {
			return int16(reflect.ValueOf(do[kmsg.Response](t, alice, key.Request())).Elem().FieldByName("ErrorCode").Int())
		}
		for _, key := range brokerKeys {
			wantCode(t, key.Name(), code(key), kerr.ClusterAuthorizationFailed)
			r.wantLine("User:CN=alice", key.Name(), "CLUSTER_ACTION")
		}
		allow(t, admin, "User:CN=alice", "*", kmsg.ACLOperationClusterAction)
		for _, key := range brokerKeys {
			if code(key) == kerr.ClusterAuthorizationFailed.Code {
				t.Errorf("%s is refused with the right", key.Name())
			}
		}
		if _, err := r.dial(r.ca.Store(t, certstest.Broker(5)), addressOf(active)).Request(t.Context(), newTopic("a", 1)); err == nil {
			t.Error("the certificate of a node was accepted as a user")
		}
		if _, err := r.dial(r.store(""), addressOf(active)).Request(t.Context(), newTopic("a", 1)); err == nil {
			t.Error("a client without a certificate was served")
		}
	})
}

// A Kafka broker ends its process if a controller refuses its Fetch request.
func TestControllerWithoutMetadataRefusesNoBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, true)
		active, _ := r.active()
		allow(t, r.dial(r.store("admin"), addressOf(active)), "User:CN=kafka", "*", kmsg.ACLOperationClusterAction)
		r.run(spare, node.FormatOptions{NoInitialControllers: true}) // it gets metadata only when it is added
		time.Sleep(5 * time.Second)
		if resp, err := r.dial(r.store("kafka"), addressOf(spare)).Request(t.Context(), kmsg.NewPtrFetchRequest()); err == nil {
			t.Errorf("the connection was not closed: %+v", resp)
		}
		r.wantLine("host=n4", "has not loaded the ACLs")
	})
}

func TestEnvelopeHasTheRightsOfTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, true)
		active, _ := r.active()
		broker := r.dial(r.store("admin"), addressOf(active))
		create := func(name string, partitions int32) *kmsg.CreateTopicsResponse {
			return forward[*kmsg.CreateTopicsResponse](t, broker, "alice", newTopic(name, partitions))
		}
		allow(t, broker, "User:alice", "192.0.2.8", kmsg.ACLOperationCreate)
		wantCode(t, "the right of another host", create("orders", 1).Topics[0].ErrorCode, kerr.TopicAuthorizationFailed)
		allow(t, broker, "User:alice", "192.0.2.7", kmsg.ACLOperationCreate)
		wantCode(t, "with the right", create("orders", 1).Topics[0].ErrorCode, nil)
		r.wantLine("User:alice", "192.0.2.7", "CreateTopics", "name=orders")

		do[kmsg.Response](t, broker, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
			Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user"}},
			Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "controller_mutation_rate", Value: 1}},
		}}})
		create("large", 50)
		began := time.Now()
		if resp := create("more", 1); resp.Topics[0].ErrorCode != kerr.ThrottlingQuotaExceeded.Code || resp.ThrottleMillis == 0 {
			t.Errorf("above the client's quota: %+v", resp)
		}
		wantCode(t, "another client", forward[*kmsg.CreateTopicsResponse](t, broker, "CN=admin", newTopic("more", 1)).Topics[0].ErrorCode, nil)
		if waited := time.Since(began); waited > time.Second {
			t.Errorf("the quota of a client delayed the broker by %v", waited)
		}
	})
}

func TestMalformedEnvelopes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, false)
		active, _ := r.active()
		broker := r.dial(nil, addressOf(active))
		changed := func(change func(*kmsg.EnvelopeRequest)) *kmsg.EnvelopeRequest {
			req := envelope("alice", newTopic("orders", 1))
			change(req)
			return req
		}
		for what, c := range map[string]struct {
			req  *kmsg.EnvelopeRequest
			want error
		}{
			"the wildcard":    {envelope("*", newTopic("orders", 1)), kerr.PrincipalDeserializationFailure},
			"no principal":    {changed(func(e *kmsg.EnvelopeRequest) { e.RequestPrincipal = nil }), kerr.PrincipalDeserializationFailure},
			"another format":  {changed(func(e *kmsg.EnvelopeRequest) { e.RequestPrincipal[1] = 1 }), kerr.PrincipalDeserializationFailure},
			"no address":      {changed(func(e *kmsg.EnvelopeRequest) { e.ClientHostAddress = nil }), kerr.InvalidRequest},
			"a newer version": {changed(func(e *kmsg.EnvelopeRequest) { e.RequestData[3] = 99 }), kerr.UnsupportedVersion},
			"Produce":         {envelope("alice", &kmsg.ProduceRequest{Version: 9}), kerr.UnsupportedVersion},
			"a login":         {envelope("alice", &kmsg.SASLHandshakeRequest{Version: 1}), kerr.InvalidRequest},
			"an envelope":     {envelope("alice", envelope("bob", newTopic("orders", 1))), kerr.InvalidRequest},
		} {
			wantCode(t, what, do[*kmsg.EnvelopeResponse](t, broker, c.req).ErrorCode, c.want)
		}
		for n := range len(changed(func(*kmsg.EnvelopeRequest) {}).RequestData) {
			cut := changed(func(e *kmsg.EnvelopeRequest) { e.RequestData = e.RequestData[:n] })
			wantCode(t, "a truncated request", do[*kmsg.EnvelopeResponse](t, broker, cut).ErrorCode, kerr.InvalidRequest)
		}
		wantCode(t, "afterwards", forward[*kmsg.CreateTopicsResponse](t, broker, "alice", newTopic("orders", 1)).Topics[0].ErrorCode, nil)
	})
}

// Nodes and commands of earlier releases use gRPC without ALPN.
func TestSASLDoesNotOpenGRPC(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, true, "listener.security.protocol.map=QUORUM:SASL_SSL", "listener.name.quorum.sasl.enabled.mechanisms=SCRAM-SHA-512",
			"super.users=User:CN=admin;User:root")
		active, _ := r.active()
		password := must(client.SaltPassword(image.ScramSHA512, secret.New([]byte("right")), 4096))
		must(controllerpb.NewOperatorApiClient(r.admin).AlterUserScramCredentials(t.Context(), &controllerpb.AlterUserScramCredentialsRequest{
			Users: []*controllerpb.UserChange{{User: "root", Passwords: []*controllerpb.ScramPassword{password}}},
		}))
		login := func(password string) *kgo.Broker {
			return r.dial(r.store(""), addressOf(active), kgo.SASL(scram.Auth{User: "root", Pass: password}.AsSha512Mechanism()))
		}
		wantCode(t, "with a password", create(t, login("right"), "orders"), nil)
		r.wantLine("User:root", "CreateTopics", "name=orders")
		pem := r.ca.NewPair(t, certs.Request{Name: "admin"}).KeystorePEM()
		certificate := must(tls.X509KeyPair(pem, pem))
		const preface, apiVersions = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", "\x00\x00\x00\x0a\x00\x12\x00\x00\x00\x00\x00\x07\xff\xff"
		for _, c := range []struct {
			alpn         []string
			certificates []tls.Certificate
			send, want   string
		}{
			{nil, nil, preface, "nothing"},
			{[]string{"h2"}, nil, preface, "nothing"},
			{[]string{"h2"}, nil, apiVersions, "nothing"},
			{nil, nil, apiVersions, "Kafka"},
			{nil, []tls.Certificate{certificate}, preface, "HTTP/2"},
			{[]string{"h2"}, []tls.Certificate{certificate}, preface, "HTTP/2"},
			{[]string{"h2"}, []tls.Certificate{certificate}, apiVersions, "HTTP/2"},
		} {
			raw := must(r.network.Host("client").Dial(t.Context(), addressOf(active)))
			if got := answerTo(tls.Client(raw, &tls.Config{InsecureSkipVerify: true, NextProtos: c.alpn, Certificates: c.certificates}), c.send); got != c.want {
				t.Errorf("ALPN %v, %d certificates, %q: the response is %s, want %s", c.alpn, len(c.certificates), c.send[:4], got, c.want)
			}
			raw.Close()
		}
		r.wantLine("TLS handshake", "the client has sent no certificate")
		for what, b := range map[string]*kgo.Broker{
			"a wrong password": login("wrong"), "no login": r.dial(r.store(""), addressOf(active)),
			"only a certificate": r.dial(r.store("admin"), addressOf(active)), "plain text": r.dial(nil, addressOf(active)),
		} {
			if _, err := b.Request(t.Context(), newTopic("other", 1)); err == nil {
				t.Errorf("%s was accepted", what)
			}
		}
	})
}

// answerTo returns the protocol of the first response on a connection.
func answerTo(c net.Conn, send string) string {
	var first [8]byte
	io.WriteString(c, send)
	switch _, err := io.ReadFull(c, first[:]); {
	case err != nil:
		return "nothing"
	case first[7] == 7: // the correlation id
		return "Kafka"
	}
	return "HTTP/2"
}

func TestOnlySuperBrokersForwardChangesOfVoters(t *testing.T) {
	for superUsers, want := range map[string]error{"": kerr.ClusterAuthorizationFailed, ";User:CN=node-9": kerr.VoterNotFound} {
		synctest.Test(t, func(t *testing.T) {
			r := start(t, true, "super.users=User:CN=admin;User:ANONYMOUS"+superUsers)
			resp := do[*kmsg.RemoveRaftVoterResponse](t, r.dial(nil, "n9:1"), &kmsg.RemoveRaftVoterRequest{VoterID: 77, VoterDirectoryID: [16]byte{1}})
			if kerr.ErrorForCode(resp.ErrorCode) != want || strings.Contains(*resp.ErrorMessage, "add User:CN=node-9 to super.users") != (superUsers == "") {
				t.Errorf("super users %q: %d, %s", superUsers, resp.ErrorCode, *resp.ErrorMessage)
			}
		})
	}
}

func TestSilentConnectionsAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, false)
		c, began := must(r.network.Host("client").Dial(t.Context(), addressOf(1))), time.Now()
		defer c.Close()
		c.Write([]byte{0, 0})
		if n, _ := io.Copy(io.Discard, c); n != 0 || time.Since(began).Round(time.Second) != client.HandshakeTimeout {
			t.Errorf("%d bytes, closed after %v", n, time.Since(began))
		}
	})
}
