package sasl_test

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/broker/sasl/sasltest"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/secret"
)

const password = "correct horse battery staple"

var eve = sasltest.NewUser("eve", image.ScramSHA256, password)

func imageWithEve(t testing.TB) *image.Image {
	d := image.Empty().Fork()
	if err := d.Replay(0, eve.Record()); err != nil {
		t.Fatal(err)
	}
	return d.Seal(0, 0)
}

// While the limit of derivations is reached, checks wait without using a core. Recently verified passwords do not wait.
func TestPasswordChecksAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, im := sasl.NewPasswords(env.OS("").Clock), imageWithEve(t)
		check := func(user, password string, wantValid bool, wantWait time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			began := time.Now()
			if f := p.Check(ctx, im, user, secret.New([]byte(password))); (f == nil) != wantValid || time.Since(began) != wantWait {
				t.Errorf("%s with %q: %+v after %v", user, password, f, time.Since(began))
			}
		}
		check("eve", password, true, 0)
		check("eve", password+"\x00", false, 0)
		p.OccupyCores()
		for range 500 {
			go check("eve", "wrong", false, time.Minute)
			go check("unknown", password, false, time.Minute)
		}
		check("eve", password, true, 0)
		time.Sleep(time.Minute)
		check("eve", password, false, time.Minute)
	})
}

func TestTokenChecksAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := must(open(sasltest.NewProvider(t).Config()))
		check := func(headerBytes int, want string) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			e, _ := a.Begin(sasl.OAuthBearer)
			_, _, f := e.Step(ctx, nil, sasltest.Bearer("", strings.Repeat("e", headerBytes)+".e30."))
			if f == nil || !strings.Contains(f.Reason, want) {
				t.Errorf("header of %d bytes: %+v, want %q", headerBytes, f, want)
			}
		}
		check(2048, "not a JSON Web Token")
		a.OccupyCores()
		check(2048, "while other tokens were checked")
		check(2049, "has 2049 bytes, limit 2048")
	})
}

// Without the password, every login fails within two steps. In the second message, NONCE is replaced by the server's
// nonce, so that the proof is checked too.
func FuzzMessages(f *testing.F) {
	a, im := must(open(sasltest.NewProvider(f).Config())), imageWithEve(f)
	for i, first := range []string{eve.First(), "y,a=e=2Cve,n=e=3Dve,r=x,k=v", "eve\x00eve\x00wrong", sasltest.Bearer("a=eve", "e30.e30.")} {
		f.Add(uint(i), first, eve.Final(eve.First(), "NONCE"))
	}
	f.Fuzz(func(t *testing.T, mechanism uint, first, second string) {
		e, _ := a.Begin(a.Config().Mechanisms[mechanism%4])
		reply, s, failure := e.Step(t.Context(), im, first)
		if s == nil && failure == nil {
			nonce, _, _ := strings.Cut(reply, ",")
			_, s, failure = e.Step(t.Context(), im, strings.Replace(second, "NONCE", nonce, 1))
		}
		if s != nil || failure == nil || failure.User != "" && failure.User != "eve" {
			t.Fatalf("session %+v, failure %+v", s, failure)
		}
	})
}
