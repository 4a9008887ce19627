package sasltest

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/subtle"
	"encoding/base64"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

const (
	// Salt is the salt of every User.
	Salt = "1m8h3kq0zr5c7w2xv9tb4yd6fa"
	// Nonce is the client's part of the nonce in every login.
	Nonce = "client"
)

// User is a SCRAM user whose password is already hashed, so a login needs almost no time on the client.
type User struct {
	Name           string
	Mechanism      image.ScramMechanism
	SaltedPassword []byte
}

// NewUser hashes a password with Salt and the default number of iterations.
func NewUser(name string, m image.ScramMechanism, password string) User {
	salted, err := pbkdf2.Key(m.Hash().New, password, []byte(Salt), image.ScramIterationsMin, m.Hash().Size())
	if err != nil {
		panic(err)
	}
	return User{name, m, salted}
}

// Record returns the record that adds the user's credential to an image.
func (u User) Record() *metadatapb.Record {
	return &metadatapb.Record{Kind: &metadatapb.Record_ScramCredential{ScramCredential: &metadatapb.ScramCredential{
		User: u.Name, Mechanism: metadatapb.ScramMechanism(u.Mechanism), Iterations: image.ScramIterationsMin,
		Salt: []byte(Salt), StoredKey: u.storedKey(), ServerKey: u.sign(u.SaltedPassword, "Server Key"),
	}}}
}

// First returns the first message of a login.
func (u User) First() string { return "n,,n=" + u.Name + ",r=" + Nonce }

// Final returns the final message after the client has sent first and received reply. The functions can change the
// message before its proof is calculated.
func (u User) Final(first, reply string, change ...func(string) string) string {
	bare := strings.SplitN(first, ",", 3)[2]
	nonce, _, _ := strings.Cut(reply, ",")
	final := "c=" + base64.StdEncoding.EncodeToString([]byte(strings.TrimSuffix(first, bare))) + "," + nonce
	for _, f := range change {
		final = f(final)
	}
	proof := u.sign(u.storedKey(), bare+","+reply+","+final)
	subtle.XORBytes(proof, proof, u.sign(u.SaltedPassword, "Client Key"))
	return final + ",p=" + base64.StdEncoding.EncodeToString(proof)
}

func (u User) storedKey() []byte {
	h := u.Mechanism.Hash().New()
	h.Write(u.sign(u.SaltedPassword, "Client Key"))
	return h.Sum(nil)
}

func (u User) sign(key []byte, message string) []byte {
	h := hmac.New(u.Mechanism.Hash().New, key)
	h.Write([]byte(message))
	return h.Sum(nil)
}
