package certstest

import (
	"cmp"
	"crypto/x509"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

// CA is the certificate authority of a test. All its stores share one truststore and one revocation list.
type CA struct {
	*certs.Authority
	ClusterID string
	// Trust and Revoked are the paths of the truststore and of the revocation list.
	Trust, Revoked string
}

// New creates a CA for a cluster. With testing/synctest, call it inside the bubble.
func New(t testing.TB, clusterID string) *CA {
	t.Helper()
	// The CA is older than the test, so that it can issue certificates that have expired.
	a, err := certs.NewAuthority(certs.AuthorityRequest{Name: "test CA", Now: time.Now().AddDate(-1, 0, 0)})
	check(t, err)
	dir := t.TempDir()
	ca := &CA{Authority: a, ClusterID: clusterID, Trust: filepath.Join(dir, "ca.pem"), Revoked: filepath.Join(dir, "crl.pem")}
	Write(t, ca.Trust, a.CertificatePEM())
	ca.SetRevoked(t)
	return ca
}

// Controller returns the request for the certificate of a controller.
func Controller(id int32) certs.Request {
	return certs.Request{Node: security.Node{ID: id, Controller: true}}
}

// Broker returns the request for the certificate of a broker.
func Broker(id int32) certs.Request { return certs.Request{Node: security.Node{ID: id, Broker: true}} }

// NewPair issues a certificate. The defaults of the request are the CA's cluster and the current time.
func (ca *CA) NewPair(t testing.TB, r certs.Request) certs.Pair {
	t.Helper()
	r.ClusterID, r.Now = cmp.Or(r.ClusterID, ca.ClusterID), cmp.Or(r.Now, time.Now())
	pair, err := ca.Issue(r)
	check(t, err)
	return pair
}

// Files issues a certificate and writes its keystore. For the zero request, the result has no keystore.
func (ca *CA) Files(t testing.TB, r certs.Request) certs.Files {
	t.Helper()
	if r.Name == "" && r.Node == (security.Node{}) && len(r.Hosts) == 0 {
		return certs.Files{Trust: ca.Trust, Revoked: ca.Revoked}
	}
	return ca.FilesOf(t, ca.NewPair(t, r))
}

// FilesOf writes the keystore of a certificate, which another CA may have issued.
func (ca *CA) FilesOf(t testing.TB, pair certs.Pair) certs.Files {
	t.Helper()
	path := filepath.Join(t.TempDir(), "keystore.pem")
	Write(t, path, pair.KeystorePEM())
	return certs.Files{Key: path, Chain: path, Trust: ca.Trust, Revoked: ca.Revoked}
}

// Store opens a store with the result of Files. The functions can change its configuration.
func (ca *CA) Store(t testing.TB, r certs.Request, change ...func(*certs.Config)) *certs.Store {
	t.Helper()
	cfg := certs.Config{Files: ca.Files(t, r), Names: certs.Names{ClusterID: ca.ClusterID}, Node: r.Node}
	for _, f := range change {
		f(&cfg)
	}
	s, err := certs.Open(cfg)
	check(t, err)
	return s
}

// Client opens the store of a client that trusts the CA and presents any certificate.
func (ca *CA) Client(t testing.TB, pair certs.Pair) *certs.Store {
	t.Helper()
	return ca.Store(t, certs.Request{}, func(c *certs.Config) { c.Files = ca.FilesOf(t, pair) })
}

// SetRevoked replaces the revocation list.
func (ca *CA) SetRevoked(t testing.TB, revoked ...*x509.Certificate) {
	t.Helper()
	list, err := ca.Revoke(time.Now(), revoked...)
	check(t, err)
	Write(t, ca.Revoked, list)
}

// Write replaces a file atomically. Only its owner can read it.
func Write(t testing.TB, path string, data []byte) {
	t.Helper()
	check(t, os.WriteFile(path+".new", data, 0o600))
	check(t, os.Rename(path+".new", path))
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
