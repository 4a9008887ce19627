package certs

import (
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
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

// BrowserTrust returns the path of the CA's certificate for browsers. Only a CA for loopback addresses has one.
func (d Directory) BrowserTrust() string { return filepath.Join(string(d), "ca-browser.pem") }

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
// A CA for loopback addresses gets a second certificate for browsers, also if an earlier release has created it.
func (d Directory) Init(fs env.FS, r AuthorityRequest) (created bool, err error) {
	if created, err = d.create(fs, r); err == nil && r.LoopbackOnly {
		err = d.splitForBrowsers(fs)
	}
	return created, err
}

// splitForBrowsers moves a CA's certificate with constraints for IP addresses to BrowserTrust. Trust gets the same name and
// key without these constraints, because BoringSSL refuses them, and gRPC uses it for Python, Ruby, PHP and C++. Such
// programs trust the CA for one cluster, but a browser trusts it for every site.
func (d Directory) splitForBrowsers(fs env.FS) error {
	a, err := d.readAuthority(fs, d.Trust())
	if err != nil || len(a.Certificate.PermittedIPRanges) == 0 {
		return err
	}
	template := *a.Certificate
	template.PermittedIPRanges, template.SerialNumber = nil, nil
	der, err := x509.CreateCertificate(rand.Reader, &template, &template, a.key().Public(), a.key())
	if err != nil {
		return err
	}
	old, err := readFile(fs, d.Trust(), false)
	if err != nil {
		return err
	}
	if err := env.WriteFileAtomic(fs, d.BrowserTrust(), a.CertificatePEM(), 0o600); err != nil {
		return err
	}
	_, otherCAs := pem.Decode(old)
	return env.WriteFileAtomic(fs, d.Trust(), append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), otherCAs...), 0o600)
}

func (d Directory) create(fs env.FS, r AuthorityRequest) (created bool, err error) {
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

// Authority reads the CA. If it has a certificate for browsers, it issues only what their constraints permit.
func (d Directory) Authority(fs env.FS) (*Authority, error) {
	if a, err := d.readAuthority(fs, d.BrowserTrust()); err == nil {
		return a, nil
	}
	return d.readAuthority(fs, d.Trust())
}

func (d Directory) readAuthority(fs env.FS, path string) (*Authority, error) {
	certificate, err := readFile(fs, path, false)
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
