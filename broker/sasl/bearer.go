package sasl

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"github.com/quorate/quorate/fsm/image"
)

const (
	// tokenBytesMax limits the size of a token.
	tokenBytesMax = 16 << 10
	// headerBytesMax limits the encoded header of a token, which is parsed before the signature can be checked.
	headerBytesMax = 2 << 10
)

// invalidToken is the reply to every invalid token (RFC 7628, section 3.2.2).
const invalidToken = `{"status":"invalid_token"}`

// algorithms are the accepted signature algorithms. The list has no HMAC, because a client could use the provider's
// public key as its secret (RFC 8725, section 2.1).
var algorithms = []jose.SignatureAlgorithm{jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.ES256, jose.ES384, jose.EdDSA}

// bearerExchange is a login with OAUTHBEARER (RFC 7628, KIP-255). Extensions (KIP-342) are ignored.
type bearerExchange struct{ a *Authenticator }

func (e bearerExchange) Step(ctx context.Context, _ *image.Image, message string) (string, *Session, *Failure) {
	authzid, encoded, ok := parseBearer(message)
	if !ok {
		return "", nil, &Failure{Reason: "the message is malformed"}
	}
	t, err := e.a.verify(ctx, encoded)
	if err != nil {
		return invalidToken, nil, &Failure{Reason: err.Error()}
	}
	s, f := e.a.newSession(t.user, authzid, t.expires, func(*image.Image) bool { return !e.a.keys.contains(t.key) })
	return "", s, f
}

// parseBearer parses the message HEADER 0x01 KEY=VALUE 0x01 … 0x01. One of the pairs is auth=Bearer TOKEN.
func parseBearer(message string) (authzid, token string, ok bool) {
	authzid, pairs, ok := cutHeader(message)
	if !ok || !strings.HasPrefix(pairs, "\x01") || !strings.HasSuffix(pairs, "\x01\x01") || strings.Count(pairs, "\x01auth=") != 1 {
		return "", "", false
	}
	_, value, _ := strings.Cut(pairs, "\x01auth=")
	value, _, _ = strings.Cut(value, "\x01")
	scheme, token, _ := strings.Cut(value, " ")
	return authzid, strings.TrimLeft(token, " "), strings.EqualFold(scheme, "Bearer")
}

// token is the content of a valid token.
type token struct {
	user    string
	expires time.Time // includes the clock skew
	key     signingKey
}

var errTokenWait = errors.New("the connection ended while other tokens were checked")

// parse decodes a token without checking its signature.
func (a *Authenticator) parse(ctx context.Context, encoded string) (*jwt.JSONWebToken, error) {
	if len(encoded) > tokenBytesMax {
		return nil, fmt.Errorf("the token has %d bytes, limit %d", len(encoded), tokenBytesMax)
	}
	if n := strings.IndexByte(encoded, '.'); n > headerBytesMax {
		return nil, fmt.Errorf("the header of the token has %d bytes, limit %d", n, headerBytesMax)
	}
	if a.tokenChecks.Acquire(ctx, 1) != nil {
		return nil, errTokenWait
	}
	defer a.tokenChecks.Release(1)
	parsed, err := jwt.ParseSigned(encoded, algorithms)
	if err != nil {
		return nil, fmt.Errorf("the token is not a JSON Web Token that is signed with one of %v", algorithms)
	}
	return parsed, nil
}

// verify checks the signature of a token and then its claims. The errors contain no part of the token.
func (a *Authenticator) verify(ctx context.Context, encoded string) (token, error) {
	parsed, err := a.parse(ctx, encoded)
	if err != nil {
		return token{}, err
	}
	key, err := a.keys.find(ctx, parsed.Headers[0].KeyID, parsed.Headers[0].Algorithm)
	if err != nil {
		return token{}, err
	}
	if a.tokenChecks.Acquire(ctx, 1) != nil { // no permit is held during find, which may wait for the provider
		return token{}, errTokenWait
	}
	defer a.tokenChecks.Release(1)
	var (
		claims jwt.Claims
		byName map[string]any
	)
	if parsed.Claims(key.public, &claims, &byName) != nil {
		return token{}, errors.New("the token has a wrong signature or malformed claims")
	}
	cfg := &a.cfg.Tokens
	if err := claims.ValidateWithLeeway(jwt.Expected{Issuer: cfg.Issuer, AnyAudience: cfg.Audiences, Time: a.clock.Now()}, cfg.ClockSkew); err != nil {
		return token{}, err
	}
	user, _ := byName[cfg.SubjectClaim].(string)
	if claims.Expiry == nil || user == "" {
		return token{}, fmt.Errorf("the token needs the claim exp, and a user name in the claim %s", cfg.SubjectClaim)
	}
	return token{user: user, expires: claims.Expiry.Time().Add(cfg.ClockSkew), key: key}, nil
}
