package certs

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/env"
)

const (
	// chainMax limits the number of certificates that a peer may send, and so the work that it can cause.
	chainMax = 8
	// urisMax limits the URI subject alternative names of a certificate. A parsed URI takes up to 80 times its encoded size.
	urisMax = 32
)

// trust contains the trusted CAs and the revoked certificates. It is immutable.
type trust struct {
	roots *x509.CertPool // never nil, because package x509 would then trust the CAs of the operating system
	// revoked contains the lists in which each serial number appears.
	revoked map[string][]*x509.RevocationList
	// rootsPEM and revokedPEM are the contents of the files.
	rootsPEM, revokedPEM []byte
}

// readTrust reads the trusted CAs and the revocation lists. It returns old, which may be nil, if they are unchanged.
func readTrust(fs env.FS, f Files, old *trust) (t *trust, err error) {
	t = &trust{roots: x509.NewCertPool(), revoked: map[string][]*x509.RevocationList{}}
	if t.rootsPEM, err = readFile(fs, f.Trust, false); err != nil {
		return nil, err
	}
	if t.revokedPEM, err = readFile(fs, f.Revoked, false); err != nil {
		return nil, err
	}
	if old != nil && bytes.Equal(old.rootsPEM, t.rootsPEM) && bytes.Equal(old.revokedPEM, t.revokedPEM) {
		return old, nil
	}
	roots, err := ParseCertificates(t.rootsPEM)
	if err != nil && f.Trust != "" {
		return nil, fmt.Errorf("%s: %w", f.Trust, err)
	}
	for _, c := range roots {
		t.roots.AddCert(c)
	}
	lists, err := parseBlocks(t.revokedPEM, "X509 CRL", x509.ParseRevocationList)
	if err != nil && f.Revoked != "" {
		return nil, fmt.Errorf("%s: %w", f.Revoked, err)
	}
	for _, list := range lists {
		for _, entry := range list.RevokedCertificateEntries {
			serial := entry.SerialNumber.String()
			t.revoked[serial] = append(t.revoked[serial], list)
		}
	}
	return t, nil
}

// verify checks that a chain leads to a trusted CA, is valid at now, permits a usage and is not revoked. It returns the
// time at which the first of its certificates expires.
func (t *trust) verify(chain []*x509.Certificate, usage x509.ExtKeyUsage, now time.Time) (time.Time, error) {
	if len(chain) == 0 || len(chain) > chainMax {
		return time.Time{}, fmt.Errorf("the chain has %d certificates, outside 1 to %d", len(chain), chainMax)
	}
	for _, c := range chain {
		if len(c.URIs) > urisMax {
			return time.Time{}, fmt.Errorf("a certificate has %d URIs as names; the limit is %d", len(c.URIs), urisMax)
		}
	}
	options := x509.VerifyOptions{Roots: t.roots, Intermediates: x509.NewCertPool(), CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{usage}}
	for i, c := range chain[1:] {
		// Several CAs with one subject would let any peer cause a search with 100 signature checks.
		if !slices.ContainsFunc(chain[1:1+i], func(earlier *x509.Certificate) bool { return bytes.Equal(earlier.RawSubject, c.RawSubject) }) {
			options.Intermediates.AddCert(c)
		}
	}
	paths, err := chain[0].Verify(options)
	if invalid, ok := errors.AsType[x509.CertificateInvalidError](err); ok && invalid.Reason == x509.IncompatibleUsage {
		err = errors.New("the certificate lacks an extended key usage: servers need serverAuth, clients clientAuth, nodes both")
	}
	if err != nil {
		return time.Time{}, err
	}
	for _, path := range paths {
		for i, c := range path[:len(path)-1] {
			if t.isRevoked(c, path[i+1]) {
				return time.Time{}, fmt.Errorf("the certificate with the serial number %X is revoked", c.SerialNumber)
			}
		}
	}
	return firstExpiry(paths[0]), nil
}

// isRevoked reports whether a list of the issuer contains a certificate. A list also applies after the time of its next
// update, so that a late update neither stops the cluster nor admits a revoked certificate.
func (t *trust) isRevoked(c, issuer *x509.Certificate) bool {
	return slices.ContainsFunc(t.revoked[c.SerialNumber.String()], func(list *x509.RevocationList) bool {
		return issuer.CheckSignature(list.SignatureAlgorithm, list.RawTBSRevocationList, list.Signature) == nil
	})
}

func firstExpiry(chain []*x509.Certificate) time.Time {
	return slices.MinFunc(chain, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }).NotAfter
}
