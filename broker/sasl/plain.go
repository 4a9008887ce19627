package sasl

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"maps"
	"runtime"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/secret"
)

// plainExchange is a login with PLAIN (RFC 4616).
type plainExchange struct{ a *Authenticator }

func (e plainExchange) Step(ctx context.Context, im *image.Image, message string) (string, *Session, *Failure) {
	fields := strings.SplitN(message, "\x00", 4)
	if len(fields) != 3 {
		return "", nil, &Failure{Reason: "the message is malformed"}
	}
	authzid, user := fields[0], strings.Clone(fields[1]) // the session must not keep the message in memory
	if f := e.a.passwords.Check(ctx, im, user, secret.New([]byte(fields[2]))); f != nil {
		return "", nil, f
	}
	s, f := e.a.newSession(user, authzid, time.Time{}, passwordCredential(im, user).isWithdrawn)
	return "", s, f
}

// verifiedAgeMax is how long a correct password is accepted without deriving its keys again.
const verifiedAgeMax = time.Minute

// Passwords checks passwords against the SCRAM credentials, so no node stores a password. It may be used by several
// goroutines.
type Passwords struct {
	clock env.Clock
	// derivations limits the key derivations, which take milliseconds each, to half of the cores.
	derivations *semaphore.Weighted
	key         []byte // for the hashes in verified

	mu sync.Mutex
	// verified contains a keyed hash of each recently verified password with its credential, and the time of the check.
	verified map[string]time.Time
}

// NewPasswords returns a checker of passwords.
func NewPasswords(clock env.Clock) *Passwords {
	return &Passwords{
		clock: clock, derivations: newLoginSemaphore(),
		key: []byte(rand.Text()), verified: map[string]time.Time{},
	}
}

// newLoginSemaphore returns a semaphore with one permit for every two cores.
func newLoginSemaphore() *semaphore.Weighted {
	return semaphore.NewWeighted(int64(max(1, runtime.GOMAXPROCS(0)/2)))
}

// Check returns nil if the password matches the user's credential for SCRAM-SHA-512, or for SCRAM-SHA-256 if the user
// has only that one. While other passwords are checked, it waits until ctx ends. The caller must limit the waiting calls.
func (p *Passwords) Check(ctx context.Context, im *image.Image, user string, password secret.Secret) *Failure {
	c, text := passwordCredential(im, user), string(password.Reveal())
	if text == "" || strings.Contains(text, "\x00") { // HMAC ignores zeros at the end of its key
		return c.failure("the password is empty or contains a zero byte")
	}
	digest := string(c.sign(p.key, string(c.StoredKey.Reveal())+text))
	if p.isVerified(digest) {
		return nil
	}
	if p.derivations.Acquire(ctx, 1) != nil {
		return c.failure("the connection ended while other passwords were checked")
	}
	defer p.derivations.Release(1)
	salted, err := pbkdf2.Key(c.Mechanism.Hash().New, text, c.Salt.Reveal(), int(c.Iterations), c.Mechanism.Hash().Size())
	if err != nil {
		return c.failure(err.Error())
	}
	if f := c.check(c.sign(salted, "Client Key")); f != nil {
		return f
	}
	p.setVerified(digest)
	return nil
}

func (p *Passwords) isVerified(digest string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	at, ok := p.verified[digest]
	return ok && p.clock.Now().Sub(at) < verifiedAgeMax
}

func (p *Passwords) setVerified(digest string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := p.clock.Now()
	maps.DeleteFunc(p.verified, func(_ string, at time.Time) bool { return now.Sub(at) >= verifiedAgeMax })
	p.verified[digest] = now
}

// passwordCredential returns the credential against which the password of a user is checked.
func passwordCredential(im *image.Image, user string) credential {
	preferred, other := findCredential(im, user, image.ScramSHA512), findCredential(im, user, image.ScramSHA256)
	if !preferred.exists && other.exists {
		return other
	}
	return preferred
}
