package certs

import (
	"crypto/x509"
	"fmt"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/internal/env"
)

// Directory is the path of a directory with a CA and the keystores that it has issued. Only one process may change it at a
// time.
type Directory string

// Trust returns the path of the CA's certificate, for ssl.truststore.location.
func (d Directory) Trust() string { return filepath.Join(string(d), "ca.pem") }

// Key returns the path of the CA's private key. No node needs it.
func (d Directory) Key() string { return filepath.Join(string(d), "ca.key") }

// Revoked returns the path of the CA's revocation list, for ssl.crl.location.
func (d Directory) Revoked() string { return filepath.Join(string(d), "crl.pem") }

// Keystore returns the path of the keystore of a node or a user, for ssl.keystore.location.
func (d Directory) Keystore(r Request) string {
	if isNode(r.Node) {
		return filepath.Join(string(d), fmt.Sprintf("node-%d.pem", r.Node.ID))
	}
	return filepath.Join(string(d), "user-"+r.Name+".pem")
}

// Init creates a CA with an empty revocation list, unless the directory already contains a CA's certificate.
func (d Directory) Init(fs env.FS, r AuthorityRequest) (created bool, err error) {
	if exists, err := env.Exists(fs, d.Trust()); exists || err != nil {
		return false, err
	}
	if exists, _ := env.Exists(fs, d.Key()); exists {
		return false, fmt.Errorf("%s exists, but %s is missing: restore the certificate, or remove the key to create a new CA", d.Key(), d.Trust())
	}
	a, err := NewAuthority(r)
	if err != nil {
		return false, err
	}
	list, err := a.Revoke(r.Now)
	if err != nil {
		return false, err
	}
	if err := env.MakeDir(fs, string(d), 0o700); err != nil {
		return false, err
	}
	for _, f := range []struct {
		path    string
		content []byte
	}{{d.Revoked(), list}, {d.Key(), a.KeyPEM()}, {d.Trust(), a.CertificatePEM()}} {
		if err := env.WriteFileAtomic(fs, f.path, f.content, 0o600); err != nil {
			return false, err
		}
	}
	return true, nil
}

// Authority reads the CA.
func (d Directory) Authority(fs env.FS) (*Authority, error) {
	certificate, err := readFile(fs, d.Trust(), false)
	if err != nil {
		return nil, err
	}
	key, err := readFile(fs, d.Key(), true)
	if err != nil {
		return nil, err
	}
	return ParseAuthority(certificate, key)
}

// Issue creates a certificate, and writes or replaces its keystore. A user's name must be valid in a file name.
func (d Directory) Issue(fs env.FS, r Request) (*x509.Certificate, error) {
	a, err := d.Authority(fs)
	if err != nil {
		return nil, err
	}
	pair, err := a.Issue(r)
	if err != nil {
		return nil, err
	}
	return pair.Certificate, env.WriteFileAtomic(fs, d.Keystore(r), pair.KeystorePEM(), 0o600)
}

// Revoke adds a certificate of this CA to the revocation list.
func (d Directory) Revoke(fs env.FS, c *x509.Certificate, now time.Time) error {
	a, err := d.Authority(fs)
	if err != nil {
		return err
	}
	if c.IsCA || c.CheckSignatureFrom(a.Certificate) != nil {
		return fmt.Errorf("the CA in %s has not issued this certificate to a node or a user", d)
	}
	data, err := readFile(fs, d.Revoked(), false)
	if err != nil {
		return err
	}
	lists, err := parseBlocks(data, "X509 CRL", x509.ParseRevocationList)
	if err != nil {
		return fmt.Errorf("%s: %w", d.Revoked(), err)
	}
	if len(lists) > 1 {
		return fmt.Errorf("%s contains %d revocation lists: keep only the list of this CA there", d.Revoked(), len(lists))
	}
	revoked := []*x509.Certificate{c}
	for _, entry := range lists[0].RevokedCertificateEntries {
		if entry.SerialNumber.Cmp(c.SerialNumber) != 0 {
			revoked = append(revoked, &x509.Certificate{SerialNumber: entry.SerialNumber})
		}
	}
	if data, err = a.Revoke(now, revoked...); err != nil {
		return err
	}
	return env.WriteFileAtomic(fs, d.Revoked(), data, 0o600)
}

// Verify returns the reason why a store with the truststore and the revocation lists in f would refuse a chain for a
// usage, or nil.
func Verify(fs env.FS, f Files, chain []*x509.Certificate, usage x509.ExtKeyUsage, now time.Time) error {
	t, err := readTrust(fs, f, nil)
	if err == nil {
		_, err = t.verify(chain, usage, now)
	}
	return err
}
