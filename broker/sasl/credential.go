package sasl

import (
	"crypto/hmac"
	"math/big"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/secret"
)

// The salt of an unknown user has the same form as the salts that Kafka's tools create.
const (
	decoySaltBits = 130
	decoySaltBase = 36
)

// credential is the SCRAM credential of a user, or a decoy if the user has none for the mechanism.
type credential struct {
	image.ScramCredential
	exists bool
}

// findCredential does the same work for known and unknown users. The salt of a decoy is derived from the cluster's
// secret, so it is the same on all brokers and after restarts, like a real salt.
func findCredential(im *image.Image, user string, m image.ScramMechanism) credential {
	c := credential{ScramCredential: image.ScramCredential{User: user, Mechanism: m, Iterations: image.ScramIterationsMin}}
	seed := c.sign(im.ClusterSecret().Reveal(), "decoy "+user)
	number := new(big.Int).SetBytes(seed)
	salt := number.Rsh(number, uint(8*len(seed)-decoySaltBits)).Append(nil, decoySaltBase)
	c.Salt, c.StoredKey = secret.New(salt), secret.New(seed)
	if stored, ok := im.ScramCredential(user, m); ok {
		c.ScramCredential, c.exists = stored, true
	}
	return c
}

// sign returns the HMAC of a message.
func (c credential) sign(key []byte, message string) []byte {
	h := hmac.New(c.Mechanism.Hash().New, key)
	h.Write([]byte(message))
	return h.Sum(nil)
}

// check returns nil if clientKey was derived from the user's password (RFC 5802, section 3).
func (c credential) check(clientKey []byte) *Failure {
	h := c.Mechanism.Hash().New()
	h.Write(clientKey)
	switch equal := c.StoredKey.Equal(secret.New(h.Sum(nil))); {
	case !c.exists:
		return c.failure("no such user for this mechanism")
	case !equal:
		return c.failure("wrong password")
	}
	return nil
}

// isWithdrawn reports whether the credential was removed or replaced.
func (c credential) isWithdrawn(im *image.Image) bool {
	current, ok := im.ScramCredential(c.User, c.Mechanism)
	return !ok || !current.StoredKey.Equal(c.StoredKey)
}

func (c credential) failure(reason string) *Failure {
	if !c.exists {
		return &Failure{Reason: reason}
	}
	return &Failure{User: c.User, Reason: reason}
}
