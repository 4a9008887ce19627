package sasl_test

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/base64"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/quorate/quorate/broker/sasl"
	"github.com/quorate/quorate/broker/sasl/sasltest"
	"github.com/quorate/quorate/internal/env"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// open returns an authenticator with all mechanisms.
func open(tokens sasl.TokenConfig) (*sasl.Authenticator, error) {
	cfg := sasl.DefaultConfig(sasl.ScramSHA256, sasl.ScramSHA512, sasl.Plain, sasl.OAuthBearer)
	cfg.Tokens = tokens
	return sasl.Open(context.Background(), cfg, env.OS(""), slog.New(slog.DiscardHandler))
}

// present returns the session for a token, or nil.
func present(a *sasl.Authenticator, token string) *sasl.Session {
	e, _ := a.Begin(sasl.OAuthBearer)
	_, s, _ := e.Step(context.Background(), nil, sasltest.Bearer("", token))
	return s
}

func TestTokenAlgorithms(t *testing.T) {
	p := sasltest.NewProvider(t)
	keys := map[string]crypto.Signer{
		"rsa": must(rsa.GenerateKey(rand.Reader, 2048)), "short": must(rsa.GenerateKey(rand.Reader, 1024)), "ed": p.Key,
		"p256": must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)), "p384": must(ecdsa.GenerateKey(elliptic.P384(), rand.Reader)),
	}
	published := []jose.JSONWebKey{
		{KeyID: "only RS256", Key: keys["rsa"].Public(), Algorithm: "RS256"},
		{KeyID: "encryption", Key: keys["rsa"].Public(), Use: "enc"},
		{KeyID: "private", Key: keys["p256"]},
	}
	for id, k := range keys {
		published = append(published, jose.JSONWebKey{KeyID: id, Key: k.Public()})
	}
	p.Publish(t, published...)
	a := must(open(p.Config()))
	for _, c := range []struct {
		algorithm  jose.SignatureAlgorithm
		id, signer string
		valid      bool
	}{
		{jose.RS256, "rsa", "rsa", true}, {jose.RS384, "rsa", "rsa", true}, {jose.RS512, "rsa", "rsa", true}, {jose.PS256, "rsa", "rsa", true},
		{jose.ES256, "p256", "p256", true}, {jose.ES384, "p384", "p384", true}, {jose.EdDSA, "ed", "ed", true},
		{jose.RS256, "only RS256", "rsa", true}, {jose.PS256, "only RS256", "rsa", false},
		{jose.ES256, "rsa", "p256", false}, {jose.RS256, "short", "short", false},
		{jose.RS256, "encryption", "rsa", false}, {jose.ES256, "private", "p256", false},
	} {
		if s := present(a, sasltest.Sign(t, c.algorithm, c.id, keys[c.signer], sasltest.Claims("eve", time.Hour))); (s != nil) != c.valid {
			t.Errorf("%+v: session %v", c, s)
		}
	}
}

// A new key is accepted at its first use, but unknown key ids cause only one request in 5 minutes. A key that the
// provider has removed ends its sessions.
func TestKeyRotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := sasltest.NewProvider(t)
		a := must(open(p.Config()))
		old := present(a, p.Token(t, sasltest.Claims("eve", time.Hour)))
		public, private, _ := ed25519.GenerateKey(nil)
		token := sasltest.Sign(t, jose.EdDSA, "second", private, sasltest.Claims("eve", time.Hour))
		for range 300 {
			if present(a, token) != nil || old.IsWithdrawn(nil) {
				t.Fatal("the new key replaced the old one before it was published")
			}
			time.Sleep(time.Second)
		}
		if n := p.Requests.Load(); n != 2 {
			t.Errorf("%d requests, want one at the start and one for the unknown key", n)
		}
		p.Publish(t, jose.JSONWebKey{KeyID: "second", Key: public})
		if present(a, token) == nil || !old.IsWithdrawn(nil) {
			t.Error("the new key did not replace the old one")
		}
	})
}

// slowTransport answers after one second, unless the request is canceled.
type slowTransport struct{ http.RoundTripper }

func (s slowTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if !env.Sleep(r.Context(), time.Second) {
		return nil, r.Context().Err()
	}
	return s.RoundTripper.RoundTrip(r)
}

func TestPeerCannotCancelRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := sasltest.NewProvider(t)
		cfg := p.Config()
		cfg.Transport = slowTransport{p}
		a := must(open(cfg))
		p.Publish(t, jose.JSONWebKey{KeyID: "second", Key: p.Key.Public()})
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		e, _ := a.Begin(sasl.OAuthBearer)
		e.Step(ctx, nil, sasltest.Bearer("", sasltest.Sign(t, jose.EdDSA, "unknown", p.Key, sasltest.Claims("eve", time.Hour))))
		if present(a, p.Token(t, sasltest.Claims("eve", time.Hour))) != nil {
			t.Error("the removed key is still valid")
		}
	})
}

func TestProviderOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := sasltest.NewProvider(t)
		a := must(open(p.Config()))
		go a.Run(t.Context())
		for _, c := range []struct {
			down  bool
			after time.Duration
			valid bool
		}{{false, 48*time.Hour + time.Minute, true}, {true, time.Hour, true}, {true, 22 * time.Hour, true}, {true, time.Hour, false}, {false, 5 * time.Minute, true}} {
			p.Down.Store(c.down)
			time.Sleep(c.after)
			if s := present(a, p.Token(t, sasltest.Claims("eve", time.Hour))); (s != nil) != c.valid {
				t.Errorf("%+v: session %v", c, s)
			}
		}
	})
}

func TestKeySetSources(t *testing.T) {
	p := sasltest.NewProvider(t)
	mux := http.NewServeMux()
	mux.HandleFunc("/keys", func(w http.ResponseWriter, _ *http.Request) { w.Write(p.KeySet()) })
	mux.HandleFunc("/large", func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, 1<<20+1)) })
	mux.HandleFunc("/empty", func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte("{}")) })
	mux.Handle("/moved", http.RedirectHandler("/keys", http.StatusFound))
	mux.Handle("/elsewhere", http.RedirectHandler("https://other.example/keys", http.StatusFound))
	server := httptest.NewTLSServer(mux)
	defer server.Close()
	file := filepath.Join(t.TempDir(), "keys.json")
	if err := os.WriteFile(file, p.KeySet(), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := p.Config()
	cfg.Transport = server.Client().Transport
	for url, want := range map[string]string{
		server.URL + "/keys": "", server.URL + "/moved": "", "file:" + file: "", "file://" + file: "",
		server.URL + "/large": "more than 1048576 bytes", server.URL + "/empty": "no public signing key",
		server.URL + "/elsewhere": "same host", server.URL + "/missing": "status 404", "http://id.example": "https://HOST/PATH",
	} {
		cfg.KeySetURL = url
		if _, err := open(cfg); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", url, err, want)
		}
	}
	cfg.KeySetURL, cfg.Transport = server.URL+"/keys", nil
	if _, err := open(cfg); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("a provider with an unknown CA: %v", err)
	}
}

// A token is accepted only with a correct signature. The test signs every input too, so that the claims are parsed.
func FuzzToken(f *testing.F) {
	p := sasltest.NewProvider(f)
	a := must(open(p.Config()))
	const claims = `{"sub":"eve","iss":"https://id.example","aud":["kafka"],"exp":99999999999}`
	for _, header := range []string{`{"alg":"EdDSA","kid":"first"}`, `{"alg":"none"}`, `{"alg":"HS256","kid":"first","crit":["b64"],"b64":false}`,
		`{"alg":"ES256","kid":"first","jwk":{"kty":"EC","crv":"P-256","x":"","y":""},"x5c":[""]}`} {
		f.Add([]byte(header), []byte(claims), make([]byte, ed25519.SignatureSize))
	}
	encode := base64.RawURLEncoding.EncodeToString
	f.Fuzz(func(t *testing.T, header, claims, signature []byte) {
		signed := encode(header) + "." + encode(claims)
		if present(a, signed+"."+encode(signature)) != nil {
			t.Fatal("a forged token was accepted")
		}
		s := present(a, signed+"."+encode(ed25519.Sign(p.Key, []byte(signed))))
		if s != nil && (s.Principal == "User:*" || s.Principal == "User:" || s.Expires.IsZero() || time.Until(s.Expires) > time.Hour) {
			t.Fatalf("session %+v", s)
		}
	})
}
