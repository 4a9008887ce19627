package kafka_test

import (
	"encoding/binary"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/broker/sasl/sasltest"
	"github.com/quorate/quorate/internal/security/certs"
)

func TestLimitsOfOneLogin(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		small := &kmsg.ApiVersionsRequest{Version: 3}
		large, tagged := *small, *small
		large.UnknownTags.Set(0, make([]byte, 32<<10))
		for i := range uint32(20) {
			tagged.UnknownTags.Set(i, nil)
		}
		loggedIn, repeating := r.dial().logIn(scramEve), r.dial()
		for range 8 {
			do[*kmsg.ApiVersionsResponse](repeating, small)
		}
		for req, w := range map[kmsg.Request]*wire{small: repeating, &large: r.dial(), &tagged: r.dial()} {
			do[*kmsg.ApiVersionsResponse](loggedIn, req)
			if w.nc.Write(frame(req, 0)); !w.isClosed() {
				t.Errorf("request %d with %d bytes was answered before the login", w.next+1, len(frame(req, 0)))
			}
		}
		slow := r.dial()
		time.Sleep(9 * time.Second)
		slow.begin(sasl.Plain)
		if time.Sleep(2 * time.Second); r.closes("login timed out") != 1 || !loggedIn.isServed() {
			t.Error("after 10 s, exactly the connection without a login must be closed")
		}
	})
}

// Whichever limit silent connections reach, they replace each other and lock out no client.
func TestSilentConnectionsDoNotLockOutClients(t *testing.T) {
	for _, limit := range []func(*loginSetup){
		func(s *loginSetup) { s.kafka.LoginsMax = 20 },
		func(s *loginSetup) { s.kafka.ConnectionsPerAddressMax = 20 },
		func(s *loginSetup) { s.kafka.ConnectionsMax, s.kafka.ConnectionsPerAddressMax = 20, 20 },
	} {
		withLogins(t, func(t *testing.T, r *loginRig) {
			loggedIn, slow := r.dial().logIn(scramEve), r.dial()
			flood := func(address string) {
				for range 500 {
					r.dialFrom(address)
					synctest.Wait()
				}
			}
			flood("10.6.6.6")
			slow.logIn(scramAlice)
			flood("10.0.0.2") // the address of the clients
			if n := r.closes("too many pending logins"); n < 960 || !loggedIn.isServed() || !slow.isServed() || !r.dial().logIn(scramBob).isServed() {
				t.Errorf("%v of 1,000 silent connections were closed; want at least 960, and all clients served", n)
			}
		}, limit, func(s *loginSetup) { s.tls = certs.AuthNone })
	}
}

func TestOneUserDoesNotLockOutOthers(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		logIn := authenticateWith(sasltest.Bearer("", r.provider.Token(t, sasltest.Claims("eve", time.Hour))))
		for range 25 {
			r.dial().begin(sasl.OAuthBearer).send(logIn)
			synctest.Wait()
		}
		if n := r.closes("too many connections of one user"); n != 7 || !r.dial().logIn(scramAlice).isServed() {
			t.Errorf("%v of eve's 25 connections were closed; want 7, and alice served", n)
		}
	}, func(s *loginSetup) { s.kafka.ConnectionsMax, s.kafka.ConnectionsPerAddressMax = 20, 20 })
}

// Requests that are only announced need little memory, and none of the buffer space that clients share.
func TestUnfinishedRequestsBeforeLogin(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, c := range []struct{ connections, announced, sent, closed int }{{1000, 100_000_000, 10, 1000}, {200, 32 << 10, 5000, 0}} {
		withLogins(t, func(t *testing.T, r *loginRig) {
			before, began := heap(), time.Now()
			for range c.connections {
				r.dial().write(append(binary.BigEndian.AppendUint32(nil, uint32(c.announced)), make([]byte, c.sent)...))
				synctest.Wait()
			}
			do[*kmsg.ProduceResponse](r.dial().logIn(scramEve), produceTo(9, 1, "t", 0, batch(-1, -1, -1, strings.Repeat("v", 100_000))))
			if grown, closed := heap()-before, int(r.closes("size out of bounds")); grown > 64<<20 || closed != c.closed || time.Since(began) > 0 {
				t.Errorf("%+v: %d more bytes, %d connections closed, a client waited %v", c, grown, closed, time.Since(began))
			}
		}, func(s *loginSetup) { smallBudget(&s.kafka) })
	}
}

// Each byte of the script selects a request. Metadata is answered only if the last handshake was directly followed by a
// valid token of the first user, and no request has failed.
func FuzzLoginSequence(f *testing.F) {
	const versions, bearer, scram, tokenOfEve, tokenOfAlice, invalidToken, arbitrary, metadata, steps = 0, 1, 2, 3, 4, 5, 6, 7, 8
	f.Add([]byte{versions, bearer, tokenOfEve, metadata, bearer, tokenOfAlice, metadata}, "")
	f.Add([]byte{bearer, invalidToken, tokenOfEve, metadata}, "")
	f.Add([]byte{scram, arbitrary, metadata}, scramEve.First())
	f.Fuzz(func(t *testing.T, script []byte, message string) {
		withLogins(t, func(t *testing.T, r *loginRig) {
			token := func(user string, lifetime time.Duration) kmsg.Request {
				return authenticateWith(sasltest.Bearer("", r.provider.Token(t, sasltest.Claims(user, lifetime))))
			}
			requests := [steps]kmsg.Request{kmsg.NewPtrApiVersionsRequest(), handshakeFor(sasl.OAuthBearer), handshakeFor(sasl.ScramSHA512),
				token("eve", time.Hour), token("alice", time.Hour), token("eve", -time.Hour), authenticateWith(message), allTopics()}
			w, loggedIn := r.dial(), false
			var previous, user byte
			for i, step := range script[:min(len(script), 32)] {
				step %= steps
				w.nc.Write(frame(requests[step], 0))
				_, _, err := w.receive()
				switch {
				case step == metadata && (err == nil) != loggedIn:
					t.Fatalf("step %d: logged in is %t, but Metadata returned %v", i, loggedIn, err)
				case err != nil:
					return
				case step == bearer || step == scram:
					loggedIn = false
				case previous == bearer && (step == tokenOfEve || step == tokenOfAlice) && (user == 0 || user == step):
					loggedIn, user = true, step
				}
				previous = step
			}
		})
	})
}
