package kafka_test

import (
	"crypto/ed25519"
	"encoding/base64"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/broker/sasl/sasltest"
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Before the end of the login, a request of any other API closes the connection without a response.
func TestRequestsBeforeLogin(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		requests := []kmsg.Request{produceTo(9, 1, "t", 0, batch(-1, -1, -1, "v"))}
		for key := range int16(kmsg.MaxKey + 1) {
			if req := kmsg.RequestForKey(key); req != nil {
				requests = append(requests, at(req, req.MaxVersion()))
			}
		}
		for _, req := range requests {
			key := kmsg.Key(req.Key())
			connected, begun, halfway := r.dial(), r.dial().begin(sasl.Plain), r.dial()
			halfway.prove(scramEve, scramEve.First())
			for w, allowed := range map[*wire]bool{
				connected: key == kmsg.ApiVersions || key == kmsg.SASLHandshake, begun: key == kmsg.SASLAuthenticate, halfway: key == kmsg.SASLAuthenticate,
			} {
				if w.send(req); w.isClosed() == allowed {
					t.Errorf("%s as request %d: answered is %t", key.Name(), w.next, !allowed)
				}
			}
		}
		do[*kmsg.ProduceResponse](r.dial().logIn(scramEve), requests[0])
		if end := r.endOffset(); end != 1 {
			t.Errorf("%d records, want only the one after the login", end)
		}
	})
}

func TestRefusedHandshakes(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		for req, want := range map[*kmsg.SASLHandshakeRequest]*kerr.Error{
			handshakeFor("GSSAPI"): kerr.UnsupportedSaslMechanism, handshakeFor("plain"): kerr.UnsupportedSaslMechanism,
			handshakeFor(sasl.ScramSHA256): kerr.UnsupportedSaslMechanism, at(handshakeFor(sasl.Plain), 0): kerr.UnsupportedVersion,
		} {
			w := r.dial()
			resp := do[*kmsg.SASLHandshakeResponse](w, req)
			if resp.ErrorCode != want.Code || strings.Join(resp.SupportedMechanisms, " ") != "PLAIN SCRAM-SHA-512" || !w.isClosed() {
				t.Errorf("%+v: %+v, want %s and a closed connection", req, resp, want.Message)
			}
		}
		w := r.dial().logIn(scramEve)
		if do[*kmsg.SASLHandshakeResponse](w, handshakeFor(sasl.ScramSHA512)).ErrorCode != kerr.IllegalSaslState.Code ||
			do[*kmsg.SASLAuthenticateResponse](w, authenticateWith("")).ErrorCode != kerr.IllegalSaslState.Code || !w.isServed() {
			t.Error("a session without a lifetime must refuse another login and continue")
		}
	}, func(s *loginSetup) { s.sasl.Mechanisms, s.sasl.SessionMax = []string{sasl.Plain, sasl.ScramSHA512}, 0 })
}

func TestPlainLogin(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		plain := strings.NewReplacer("|", "\x00").Replace
		for _, message := range []string{"|eve|eve's password", "eve|eve|eve's password", "|bob|bob's password"} {
			w := r.dial().begin(sasl.Plain)
			if w.accepts(plain(message)); !w.isServed() {
				t.Errorf("%s: not logged in", message)
			}
		}
		for _, message := range []string{"|eve|wrong", "|alice|eve's password", "|unknown|eve's password", "alice|eve|eve's password",
			"eve|eve's password", "|eve|eve's password|", "|eve|", ""} {
			r.dial().begin(sasl.Plain).rejects(plain(message))
		}
		r.b.Replay(sasltest.NewUser("eve", image.ScramSHA512, "new").Record())
		r.dial().begin(sasl.Plain).rejects(plain("|eve|eve's password")) // although it was verified a second ago
	})
}

// An unknown user, and a user without a credential for the mechanism, get a stable salt and fail in the second step.
func TestScramHidesWhichUsersExist(t *testing.T) {
	form := regexp.MustCompile(`^r=client[A-Z2-7]{26},s=([^,]{32,36}),i=4096$`)
	salts := map[string]string{}
	for range 2 { // two brokers
		withLogins(t, func(t *testing.T, r *loginRig) {
			for _, name := range []string{"eve", "bob", "unknown", "other"} {
				u, w := scramAlice, r.dial().begin(sasl.ScramSHA512)
				u.Name = name
				reply := string(w.accepts(u.First()).SASLAuthBytes)
				match := form.FindStringSubmatch(reply)
				if match == nil {
					t.Fatalf("%s: reply %q", name, reply)
				}
				salts[match[1]] += name
				w.rejects(u.Final(u.First(), reply))
			}
		})
	}
	if len(salts) != 4 {
		t.Errorf("users by salt: %v, want one salt for each user", salts)
	}
}

func TestScramMessages(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		escaped := scramEve
		escaped.Name = "a,b=2C"
		r.b.Replay(escaped.Record())
		for _, first := range []string{"p=tls-unique,,n=eve,r=x", "n,,m=x,n=eve,r=x", "n,,n=eve,r=x,m=x", "n,,n=e=ve,r=x", "n,,n=,r=x", "n,,n=eve,r=",
			"n,eve,n=eve,r=x", "", "n,,n=eve,r=" + strings.Repeat("x", 2048)} {
			r.dial().begin(sasl.ScramSHA512).rejects(first)
		}
		// Every final message has a correct proof. Before it is signed, pattern is replaced.
		for _, c := range []struct {
			first, pattern, replacement string
			valid                       bool
		}{
			{first: "y,,n=eve,r=x", valid: true},
			{first: "n,a=eve,n=eve,r=x,tokenauth=false", valid: true},
			{first: "n,,n=a=2Cb=3D2C,r=x", valid: true},
			{first: "n,a=alice,n=eve,r=x"},
			{"n,,n=eve,r=x", "r=x", "r=xx", true}, // librdkafka before 2.6.1
			{"n,,n=eve,r=x", "r=x", "r=yx", false},
			{"n,,n=eve,r=x", "r=.*", "r=x", false},
			{"n,,n=eve,r=x", ".$", "0", false},
			{"y,,n=eve,r=x", "c=eSws", "c=biws", false},
		} {
			w := r.dial()
			final := w.prove(scramEve, c.first, func(s string) string { return regexp.MustCompile(c.pattern).ReplaceAllString(s, c.replacement) })
			if !c.valid {
				w.rejects(final)
				continue
			}
			if w.accepts(final); !w.isServed() {
				t.Errorf("%+v: not logged in", c)
			}
			replay := r.dial()
			replay.prove(scramEve, c.first)
			replay.rejects(final)
		}
	})
}

func TestTokenLogin(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		p, claims := r.provider, sasltest.Claims("eve", time.Minute)
		with := func(name string, value any) string {
			changed := sasltest.Claims("eve", time.Minute)
			if changed[name] = value; value == nil {
				delete(changed, name)
			}
			return p.Token(t, changed)
		}
		valid, now := p.Token(t, claims), time.Now().Unix()
		session := r.dial().begin(sasl.OAuthBearer)
		if lifetime := session.accepts(sasltest.Bearer("a=eve", valid+"\x01extension=x")).SessionLifetimeMillis; lifetime != 90_000 || !session.isServed() {
			t.Errorf("lifetime %d ms, want a session for the token's minute and the clock skew", lifetime)
		}
		_, otherKey, _ := ed25519.GenerateKey(nil)
		for name, token := range map[string]string{
			"unsigned":       base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"none","kid":"first"}`)) + "." + strings.Split(valid, ".")[1] + ".",
			"HMAC":           sasltest.Sign(t, jose.HS256, sasltest.KeyID, []byte(p.Key.Public().(ed25519.PublicKey)), claims),
			"other key":      sasltest.Sign(t, jose.EdDSA, sasltest.KeyID, otherKey, claims),
			"unknown kid":    sasltest.Sign(t, jose.EdDSA, "unknown", p.Key, claims),
			"other issuer":   with("iss", sasltest.Issuer+"/"),
			"no issuer":      with("iss", nil),
			"other audience": with("aud", "other"),
			"no audience":    with("aud", nil),
			"expired":        with("exp", now-31),
			"no expiry":      with("exp", nil),
			"not valid yet":  with("nbf", now+60),
			"issued later":   with("iat", now+60),
			"no subject":     with("sub", nil),
			"too large":      with("padding", strings.Repeat("x", 13<<10)),
		} {
			w := r.dial().begin(sasl.OAuthBearer)
			if reply := w.accepts(sasltest.Bearer("", token)).SASLAuthBytes; string(reply) != `{"status":"invalid_token"}` {
				t.Fatalf("%s: reply %q", name, reply)
			}
			w.rejects(sasltest.Bearer("", valid)) // there is no second attempt
		}
		for _, user := range []string{"*", "ANONYMOUS", "a\nb"} {
			r.dial().begin(sasl.OAuthBearer).rejects(sasltest.Bearer("", with("sub", user)))
		}
		r.dial().begin(sasl.OAuthBearer).rejects(sasltest.Bearer("a=alice", valid))
		if time.Sleep(90 * time.Second); session.isServed() {
			t.Error("the session has outlived its token")
		}
	})
}

func shortSessions(s *loginSetup) { s.sasl.SessionMax = 3 * time.Second }

func TestReauthentication(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		w, produce := r.dial().logIn(scramEve), produceTo(9, 1, "t", 0, batch(-1, -1, -1, "v"))
		for i := range 30 {
			w.send(produce)
			time.Sleep(time.Duration(2+i%3) * time.Second) // before and after the end of the session
			w.send(handshakeFor(sasl.ScramSHA512))
			w.answer()
			w.answer()
			final := scramEve.Final(scramEve.First(), string(w.accepts(scramEve.First()).SASLAuthBytes))
			if lifetime := w.accepts(final).SessionLifetimeMillis; lifetime != 3000 {
				t.Fatalf("lifetime %d ms", lifetime)
			}
		}
		time.Sleep(3500 * time.Millisecond)
		if w.send(produce); !w.isClosed() || r.closes("session expired") != 1 || r.endOffset() != 30 {
			t.Errorf("%d records; want 30, and a closed connection for the request after the end of the session", r.endOffset())
		}
	}, shortSessions)
}

func TestReauthenticationCannotChangeTheIdentity(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		w := r.dial().logIn(scramEve).logIn(scramEve)
		w.rejects(w.prove(scramAlice, scramAlice.First()))
		w = r.dial().logIn(scramEve)
		if do[*kmsg.SASLHandshakeResponse](w, handshakeFor(sasl.Plain)).ErrorCode != kerr.UnsupportedSaslMechanism.Code || !w.isClosed() {
			t.Error("the mechanism was changed")
		}
		if r.dial().logIn(scramEve).begin(sasl.ScramSHA512).isServed() {
			t.Error("a request was served during re-authentication")
		}
	})
}

func TestWithdrawnCredentialEndsConnections(t *testing.T) {
	removal := &metadatapb.RemoveScramCredential{User: "eve", Mechanism: metadatapb.ScramMechanism(image.ScramSHA512)}
	for _, change := range []*metadatapb.Record{
		{Kind: &metadatapb.Record_RemoveScramCredential{RemoveScramCredential: removal}},
		sasltest.NewUser("eve", image.ScramSHA512, "new").Record(),
	} {
		withLogins(t, func(t *testing.T, r *loginRig) {
			fetching, plain, halfway, alice := r.dial().logIn(scramEve), r.dial().begin(sasl.Plain), r.dial(), r.dial().logIn(scramAlice)
			fetching.send(fetchFrom(12, "t", 0, 0, 60_000))
			plain.accepts("\x00eve\x00eve's password")
			final := halfway.prove(scramEve, scramEve.First())
			r.b.Replay(change)
			halfway.rejects(final)
			time.Sleep(time.Second)
			if r.closes("credential withdrawn") != 2 || !fetching.isClosed() || !plain.isClosed() || !alice.isServed() {
				t.Error("want closed connections of eve, and only of eve")
			}
			w := r.dial()
			w.rejects(w.prove(scramEve, scramEve.First()))
		})
	}
}

// A password in the field for the name reaches no log.
func TestAuditNamesOnlyExistingUsers(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		r.dialFrom("10.0.1.1").begin(sasl.Plain).rejects("\x00hunter2\x00eve")
		r.dialFrom("10.0.1.2").begin(sasl.Plain).rejects("\x00eve\x00hunter2")
		r.dialFrom("10.0.1.3").begin(sasl.OAuthBearer).accepts(sasltest.Bearer("", "hunter2"))
		w := r.dialFrom("10.0.1.4")
		w.rejects(w.prove(scramEve, "n,,n=hunter2,r=x"))
		r.stop()
		text := r.audit.String() + r.log.String()
		for word, want := range map[string]bool{"hunter2": false, "User:eve": true, "wrong password": true, "10.0.1.1": true, "10.0.1.3": true, "10.0.1.4": true} {
			if strings.Contains(text, word) != want {
				t.Errorf("the logs contain %q: %t\n%s", word, !want, text)
			}
		}
	})
}
