package sasltest

import (
	"bytes"
	"crypto/ed25519"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/quorate/quorate/broker/sasl"
)

// Values in the tokens of a Provider.
const (
	Issuer   = "https://id.example"
	Audience = "kafka"
	KeyID    = "first"
)

// Provider is an identity provider that serves its key set as an [http.RoundTripper].
type Provider struct {
	// Key signs the tokens. It is the same for all providers.
	Key ed25519.PrivateKey
	// Down makes requests fail.
	Down atomic.Bool
	// Requests counts the requests for the key set.
	Requests atomic.Int64

	keySet atomic.Pointer[[]byte]
}

// NewProvider returns a provider that publishes its Key under KeyID.
func NewProvider(t testing.TB) *Provider {
	p := &Provider{Key: ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))}
	p.Publish(t, jose.JSONWebKey{KeyID: KeyID, Key: p.Key.Public()})
	return p
}

// Publish replaces the key set.
func (p *Provider) Publish(t testing.TB, keys ...jose.JSONWebKey) {
	t.Helper()
	data, err := json.Marshal(jose.JSONWebKeySet{Keys: keys})
	if err != nil {
		t.Fatal(err)
	}
	p.keySet.Store(&data)
}

// KeySet returns the published key set as JSON.
func (p *Provider) KeySet() []byte { return *p.keySet.Load() }

// RoundTrip answers every request with the key set.
func (p *Provider) RoundTrip(*http.Request) (*http.Response, error) {
	p.Requests.Add(1)
	if p.Down.Load() {
		return nil, errors.New("the provider is down")
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(p.KeySet()))}, nil
}

// Config returns the configuration of a listener that accepts the provider's tokens.
func (p *Provider) Config() sasl.TokenConfig {
	c := sasl.DefaultConfig().Tokens
	c.KeySetURL, c.Issuer, c.Audiences, c.Transport = Issuer+"/keys", Issuer, []string{Audience}, p
	return c
}

// Token returns a token that is signed with Key.
func (p *Provider) Token(t testing.TB, claims map[string]any) string {
	t.Helper()
	return Sign(t, jose.EdDSA, KeyID, p.Key, claims)
}

// Claims returns the claims of a valid token.
func Claims(user string, lifetime time.Duration) map[string]any {
	return map[string]any{"sub": user, "iss": Issuer, "aud": Audience, "exp": time.Now().Add(lifetime).Unix()}
}

// Sign returns a token that is signed with any key.
func Sign(t testing.TB, algorithm jose.SignatureAlgorithm, keyID string, key any, claims map[string]any) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: algorithm, Key: key}, new(jose.SignerOptions).WithHeader("kid", keyID))
	if err != nil {
		t.Fatal(err)
	}
	token, err := jwt.Signed(signer).Claims(claims).Serialize()
	if err != nil {
		t.Fatal(err)
	}
	return token
}

// Bearer returns the first message of OAUTHBEARER. authzid is empty or has the form a=NAME.
func Bearer(authzid, token string) string {
	return "n," + authzid + ",\x01auth=Bearer " + token + "\x01\x01"
}
