package client

import (
	"crypto/pbkdf2"
	"crypto/rand"
	"fmt"
	"math/big"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/secret"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Kafka's tools write a salt as a random number in text form. Brokers send salts of the same form for users that do not
// exist, so another form would reveal which users exist.
const (
	saltBits = 130
	saltBase = 36
)

// SaltPassword derives the salted password of RFC 5802 with a new random salt, so that the password itself is never sent.
// Like Kafka's tools, it does not normalize the password. The mechanism must be one of [image.ScramMechanisms].
func SaltPassword(m image.ScramMechanism, password secret.Secret, iterations int32) (*controllerpb.ScramPassword, error) {
	n, err := rand.Int(rand.Reader, new(big.Int).Lsh(big.NewInt(1), saltBits))
	if err != nil {
		return nil, fmt.Errorf("client: create salt: %w", err)
	}
	salt := n.Append(nil, saltBase)
	salted, err := pbkdf2.Key(m.Hash().New, string(password.Reveal()), salt, int(iterations), m.Hash().Size())
	if err != nil {
		return nil, fmt.Errorf("client: derive salted password: %w", err)
	}
	return &controllerpb.ScramPassword{Mechanism: metadatapb.ScramMechanism(m), Iterations: iterations, Salt: salt, SaltedPassword: salted}, nil
}
