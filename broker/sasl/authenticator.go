package sasl

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
)

// Authenticator checks the logins of one listener.
type Authenticator struct {
	cfg       Config
	clock     env.Clock
	keys      *keySet // nil unless OAUTHBEARER is enabled
	passwords *Passwords
	// tokenChecks limits the concurrent checks of tokens. Checking a forged token can take milliseconds.
	tokenChecks *semaphore.Weighted
}

// Open returns an authenticator. If OAUTHBEARER is enabled, Open fetches the key set, and fails if it is not available.
func Open(ctx context.Context, cfg Config, e *env.Env, log *slog.Logger) (*Authenticator, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	a := &Authenticator{cfg: cfg, clock: e.Clock, passwords: NewPasswords(e.Clock), tokenChecks: newLoginSemaphore()}
	if slices.Contains(cfg.Mechanisms, OAuthBearer) {
		var err error
		if a.keys, err = openKeySet(ctx, cfg.Tokens, e, log); err != nil {
			return nil, err
		}
	}
	return a, nil
}

// Config returns the configuration. The caller must not change it.
func (a *Authenticator) Config() *Config { return &a.cfg }

// Run refreshes the key set until ctx ends. Without OAUTHBEARER it returns at once.
func (a *Authenticator) Run(ctx context.Context) {
	if a.keys != nil {
		a.keys.run(ctx)
	}
}

// Begin starts a login. ok is false if the mechanism is not enabled.
func (a *Authenticator) Begin(mechanism string) (e Exchange, ok bool) {
	switch {
	case !slices.Contains(a.cfg.Mechanisms, mechanism):
		return nil, false
	case mechanism == Plain:
		return plainExchange{a}, true
	case mechanism == OAuthBearer:
		return bearerExchange{a}, true
	case mechanism == ScramSHA256:
		return &scramExchange{a: a, mechanism: image.ScramSHA256}, true
	}
	return &scramExchange{a: a, mechanism: image.ScramSHA512}, true
}

// Exchange is a login in progress. It has at most two steps.
type Exchange interface {
	// Step processes the next message of the client. It returns a session if the login has succeeded, a failure if it
	// has failed, and neither if the client must send another message. Step can wait for a free core or for the identity
	// provider, until ctx ends.
	//
	// If a failure comes with a reply, the client expects this reply first, and the error after its next message.
	Step(ctx context.Context, im *image.Image, message string) (reply string, s *Session, f *Failure)
}

// Failure describes a failed login for the audit log. It must not be sent to the client.
type Failure struct {
	// User is empty unless the user exists, because people type passwords into the field for the name.
	User   string
	Reason string
}

// Session is the result of a successful login. It does not change.
type Session struct {
	Principal string
	// Expires is the time until which the client must authenticate again. The zero value means never.
	Expires time.Time
	// IsWithdrawn reports whether the credential or the signing key that the login used was removed or replaced.
	IsWithdrawn func(*image.Image) bool
}

// newSession returns the session of an authenticated user. authzid is the identity as which the client asked to act, or
// "". expires is the end of the credential, or the zero value.
func (a *Authenticator) newSession(user, authzid string, expires time.Time, isWithdrawn func(*image.Image) bool) (*Session, *Failure) {
	principal := security.UserPrefix + user
	if err := security.CheckPrincipal(principal); err != nil {
		return nil, &Failure{Reason: err.Error()}
	}
	if principal == security.Anonymous {
		return nil, &Failure{Reason: "the name of the anonymous user is reserved"}
	}
	if authzid != "" && authzid != user {
		return nil, &Failure{User: user, Reason: "the client asked to act as another user"}
	}
	if limit := a.clock.Now().Add(a.cfg.SessionMax); a.cfg.SessionMax > 0 && (expires.IsZero() || limit.Before(expires)) {
		expires = limit
	}
	return &Session{Principal: principal, Expires: expires, IsWithdrawn: isWithdrawn}, nil
}
