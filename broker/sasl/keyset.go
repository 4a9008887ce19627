package sasl

import (
	"context"
	"crypto"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"golang.org/x/sync/semaphore"

	"github.com/quorate/quorate/internal/env"
)

// Limits of the key set.
const (
	// refreshInterval is the age at which the key set is fetched again.
	refreshInterval = time.Hour
	// fetchIntervalMin is the shortest time between two fetches, so that clients cannot overload the provider.
	fetchIntervalMin = 5 * time.Minute
	// keySetAgeMax is how long the keys stay valid while the provider is not available.
	keySetAgeMax   = 24 * time.Hour
	fetchTimeMax   = 10 * time.Second
	redirectsMax   = 3
	keySetBytesMax = 1 << 20
	rsaBitsMin     = 2048 // RFC 7518, section 3.3
)

// keySet holds the public keys of the identity provider (RFC 7517).
type keySet struct {
	url     *url.URL
	env     *env.Env
	client  *http.Client
	log     *slog.Logger
	current atomic.Pointer[fetchedKeys]

	fetching  *semaphore.Weighted // held during a fetch; guards attempted
	attempted time.Time
}

type fetchedKeys struct {
	keys []signingKey
	at   time.Time
}

// signingKey is a key for tokens. If algorithm is empty, every algorithm for its type of key is allowed.
type signingKey struct {
	id, algorithm string
	public        publicKey
}

// publicKey is implemented by the public keys of the standard library, but not by private or symmetric keys.
type publicKey interface{ Equal(crypto.PublicKey) bool }

func openKeySet(ctx context.Context, cfg TokenConfig, e *env.Env, log *slog.Logger) (*keySet, error) {
	u, err := url.Parse(cfg.KeySetURL)
	if err != nil {
		return nil, err
	}
	client := &http.Client{Transport: cfg.Transport, Timeout: fetchTimeMax, CheckRedirect: checkRedirect}
	if client.Transport == nil {
		client.Transport = &http.Transport{
			DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return e.Network.Dial(ctx, address) },
			DisableKeepAlives: true, TLSHandshakeTimeout: fetchTimeMax,
		}
	}
	s := &keySet{url: u, env: e, client: client, log: log, fetching: semaphore.NewWeighted(1)}
	if err := s.fetch(ctx); err != nil {
		return nil, fmt.Errorf("fetch the key set %s: %w; check sasl.oauthbearer.jwks.endpoint.url", u, err)
	}
	return s, nil
}

func checkRedirect(next *http.Request, via []*http.Request) error {
	if len(via) > redirectsMax || next.URL.Scheme != "https" || next.URL.Host != via[0].URL.Host {
		return fmt.Errorf("at most %d redirects are followed, and only with https to the same host", redirectsMax)
	}
	return nil
}

func (s *keySet) run(ctx context.Context) {
	for env.Sleep(ctx, fetchIntervalMin) {
		if s.age() >= refreshInterval {
			s.refresh(ctx)
		}
	}
}

func (s *keySet) age() time.Duration { return s.env.Now().Sub(s.current.Load().at) }

// find returns the key for a token. If the key is unknown, the provider may have added it, so find refreshes the set.
func (s *keySet) find(ctx context.Context, id, algorithm string) (signingKey, error) {
	matches := func(k signingKey) bool { return k.id == id && (k.algorithm == "" || k.algorithm == algorithm) }
	if !slices.ContainsFunc(s.current.Load().keys, matches) {
		s.refresh(ctx)
	}
	if s.age() > keySetAgeMax {
		return signingKey{}, fmt.Errorf("the key set could not be fetched for more than %v", keySetAgeMax)
	}
	keys := s.current.Load().keys
	if i := slices.IndexFunc(keys, matches); i >= 0 {
		return keys[i], nil
	}
	return signingKey{}, errors.New("the key set has no key with the kid and the alg of the token")
}

// contains reports whether the provider still publishes a key.
func (s *keySet) contains(key signingKey) bool {
	return slices.ContainsFunc(s.current.Load().keys, func(k signingKey) bool { return k.id == key.id && k.public.Equal(key.public) })
}

// refresh fetches the key set, at most once in fetchIntervalMin. It waits for a fetch that is in progress.
func (s *keySet) refresh(ctx context.Context) {
	if s.fetching.Acquire(ctx, 1) != nil {
		return
	}
	defer s.fetching.Release(1)
	if s.env.Now().Sub(s.attempted) < fetchIntervalMin {
		return
	}
	s.attempted = s.env.Now()
	// Only fetchTimeMax ends the fetch. Otherwise any peer could waste each attempt with a connection that is about to end.
	if err := s.fetch(context.WithoutCancel(ctx)); err != nil {
		s.log.Warn("the key set for OAUTHBEARER was not refreshed", "url", s.url.String(), "error", err,
			"knownKeysValidUntil", s.current.Load().at.Add(keySetAgeMax))
	}
}

func (s *keySet) fetch(ctx context.Context) error {
	data, err := s.read(ctx)
	if err != nil {
		return err
	}
	keys, err := parseKeySet(data)
	if err != nil {
		return err
	}
	s.current.Store(&fetchedKeys{keys: keys, at: s.env.Now()})
	return nil
}

func (s *keySet) read(ctx context.Context) ([]byte, error) {
	if s.url.Scheme == "file" {
		return env.ReadFile(s.env.FS, s.url.Path)
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url.String(), nil)
	if err != nil {
		return nil, err
	}
	resp, err := s.client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the provider answered with status %d", resp.StatusCode)
	}
	return io.ReadAll(io.LimitReader(resp.Body, keySetBytesMax+1))
}

// parseKeySet returns the keys that can check signatures. It ignores all other keys (RFC 7517, section 5).
func parseKeySet(data []byte) ([]signingKey, error) {
	if len(data) > keySetBytesMax {
		return nil, fmt.Errorf("the key set has more than %d bytes", keySetBytesMax)
	}
	var set struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(data, &set); err != nil {
		return nil, err
	}
	var keys []signingKey
	for _, encoded := range set.Keys {
		var k jose.JSONWebKey
		if k.UnmarshalJSON(encoded) != nil || k.KeyID == "" || k.Use != "" && k.Use != "sig" {
			continue
		}
		if r, ok := k.Key.(*rsa.PublicKey); ok && r.N.BitLen() < rsaBitsMin {
			continue
		}
		if public, ok := k.Key.(publicKey); ok {
			keys = append(keys, signingKey{id: k.KeyID, algorithm: k.Algorithm, public: public})
		}
	}
	if len(keys) == 0 {
		return nil, fmt.Errorf("the key set has no public signing key with a kid (an RSA key needs %d bits or more)", rsaBitsMin)
	}
	return keys, nil
}
