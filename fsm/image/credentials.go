package image

import (
	"cmp"
	"crypto"
	_ "crypto/sha256" // for ScramMechanism.Hash
	_ "crypto/sha512" // for ScramMechanism.Hash
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/quorate/quorate/internal/security/secret"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// ScramMechanism selects the hash function of a SCRAM credential.
type ScramMechanism int32

// The mechanisms have the numbers of the Kafka protocol.
const (
	ScramSHA256 ScramMechanism = 1
	ScramSHA512 ScramMechanism = 2
)

// The smallest and the largest iteration count of a credential, as in Kafka. The smallest is the default.
const (
	ScramIterationsMin = 4096
	ScramIterationsMax = 16384
)

// ScramMechanisms returns all mechanisms in ascending order.
func ScramMechanisms() []ScramMechanism { return []ScramMechanism{ScramSHA256, ScramSHA512} }

// Hash returns the hash function of the mechanism, or 0 for an unknown mechanism.
func (m ScramMechanism) Hash() crypto.Hash {
	switch m {
	case ScramSHA256:
		return crypto.SHA256
	case ScramSHA512:
		return crypto.SHA512
	}
	return 0
}

// String returns the SASL name of the mechanism, for example SCRAM-SHA-256.
func (m ScramMechanism) String() string {
	if m.Hash() == 0 {
		return fmt.Sprintf("UNKNOWN(%d)", int32(m))
	}
	return "SCRAM-" + m.Hash().String()
}

// ScramCredential holds the values with which a broker checks the password of a user (RFC 5802).
type ScramCredential struct {
	User                       string
	Mechanism                  ScramMechanism
	Iterations                 int32
	Salt, StoredKey, ServerKey secret.Secret
}

// Equal reports whether all fields of two credentials are equal.
func (c ScramCredential) Equal(o ScramCredential) bool {
	return c.User == o.User && c.Mechanism == o.Mechanism && c.Iterations == o.Iterations &&
		c.Salt.Equal(o.Salt) && c.StoredKey.Equal(o.StoredKey) && c.ServerKey.Equal(o.ServerKey)
}

// Record returns the record that adds the credential to an image. The record contains the secret values.
func (c ScramCredential) Record() *metadatapb.ScramCredential {
	return &metadatapb.ScramCredential{
		User: c.User, Mechanism: metadatapb.ScramMechanism(c.Mechanism), Iterations: c.Iterations,
		Salt: c.Salt.Reveal(), StoredKey: c.StoredKey.Reveal(), ServerKey: c.ServerKey.Reveal(),
	}
}

type credentialKey struct {
	user      string
	mechanism ScramMechanism
}

func (k credentialKey) compare(o credentialKey) int {
	return cmp.Or(strings.Compare(k.user, o.user), cmp.Compare(k.mechanism, o.mechanism))
}

// ScramCredential returns the credential of a user for one mechanism. The user's name has no prefix "User:".
func (im *Image) ScramCredential(user string, m ScramMechanism) (ScramCredential, bool) {
	c, ok := im.credentials.get(credentialKey{user, m})
	if !ok {
		return ScramCredential{}, false
	}
	return *c, true
}

// ScramCredentials returns all credentials, ordered by user and mechanism.
func (im *Image) ScramCredentials() iter.Seq[ScramCredential] { return values(&im.credentials) }

// HasUser reports whether a user has a credential for any mechanism.
func (im *Image) HasUser(user string) bool { return im.hasUser(user) }

func (s *state) hasUser(user string) bool {
	for k := range s.credentials.from(credentialKey{user: user}) {
		return k.user == user
	}
	return false
}

// UserCount returns the number of users that have a credential.
func (im *Image) UserCount() int { return im.users }

// ClusterSecret returns the key from which brokers derive the SCRAM salts of users that do not exist. It is empty until
// the first user is created, and never changes afterwards.
func (im *Image) ClusterSecret() secret.Secret { return im.clusterSecret }

// WithoutSecrets returns an image in which each byte of a secret is 0. Observers have such images. No password matches
// their credentials.
func (im *Image) WithoutSecrets() *Image {
	mask := func(s secret.Secret) secret.Secret { return secret.New(make([]byte, len(s.Reveal()))) }
	d := im.Fork()
	for key, old := range im.credentials.all() {
		c := *old
		c.Salt, c.StoredKey, c.ServerKey = mask(c.Salt), mask(c.StoredKey), mask(c.ServerKey)
		d.credentials.set(d.gen, key, &c)
		d.sum += hashCredential(&c) - hashCredential(old)
	}
	if !im.clusterSecret.IsZero() {
		d.clusterSecret = mask(im.clusterSecret)
		d.sum += hash(kindClusterSecret).secret(d.clusterSecret).sum() - hash(kindClusterSecret).secret(im.clusterSecret).sum()
	}
	return d.Seal(im.offset, im.chain)
}

func (d *Delta) setCredential(r *metadatapb.ScramCredential) error {
	c := &ScramCredential{
		User: r.User, Mechanism: ScramMechanism(r.Mechanism), Iterations: r.Iterations,
		Salt: secret.New(r.Salt), StoredKey: secret.New(r.StoredKey), ServerKey: secret.New(r.ServerKey),
	}
	h := c.Mechanism.Hash()
	if h == 0 || c.User == "" || c.Iterations < 1 || c.Salt.IsZero() || len(r.StoredKey) != h.Size() || len(r.ServerKey) != h.Size() {
		return fmt.Errorf("ScramCredential %q: the credential for %v is incomplete", c.User, c.Mechanism)
	}
	key := credentialKey{c.User, c.Mechanism}
	if old, ok := d.credentials.get(key); ok {
		d.sum -= hashCredential(old)
	} else if !d.hasUser(c.User) {
		d.users++
	}
	d.credentials.set(d.gen, key, c)
	d.sum += hashCredential(c)
	return nil
}

func (d *Delta) removeCredential(r *metadatapb.RemoveScramCredential) error {
	key := credentialKey{r.User, ScramMechanism(r.Mechanism)}
	old, ok := d.credentials.get(key)
	if !ok {
		return fmt.Errorf("RemoveScramCredential %q: the user has no credential for %v", key.user, key.mechanism)
	}
	d.credentials.delete(d.gen, key)
	d.sum -= hashCredential(old)
	if !d.hasUser(key.user) {
		d.users--
	}
	return nil
}

func (d *Delta) setClusterSecret(r *metadatapb.ClusterSecret) error {
	if len(r.Secret) == 0 || !d.clusterSecret.IsZero() {
		return errors.New("ClusterSecret: the secret is empty or already set")
	}
	d.clusterSecret = secret.New(r.Secret)
	d.sum += hash(kindClusterSecret).secret(d.clusterSecret).sum()
	return nil
}

// credentialRecords yields the records of the cluster secret and of all credentials.
func (im *Image) credentialRecords(yield func(*metadatapb.Record) bool) bool {
	if !im.clusterSecret.IsZero() {
		r := &metadatapb.ClusterSecret{Secret: im.clusterSecret.Reveal()}
		if !yield(&metadatapb.Record{Kind: &metadatapb.Record_ClusterSecret{ClusterSecret: r}}) {
			return false
		}
	}
	for c := range im.ScramCredentials() {
		if !yield(&metadatapb.Record{Kind: &metadatapb.Record_ScramCredential{ScramCredential: c.Record()}}) {
			return false
		}
	}
	return true
}

func (h hash) secret(s secret.Secret) hash { return h.text(string(s.Reveal())) }

func hashCredential(c *ScramCredential) uint64 {
	h := hash(kindCredential).text(c.User).word(uint64(c.Mechanism)).word(uint64(c.Iterations))
	return h.secret(c.Salt).secret(c.StoredKey).secret(c.ServerKey).sum()
}
