package certs

import (
	"cmp"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/url"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/security"
)

const (
	authorityLifetime = 10 * 365 * 24 * time.Hour
	// DefaultLifetime is the lifetime of a certificate whose request sets none.
	DefaultLifetime = 90 * 24 * time.Hour
	// clockSkewMax is how long before its creation a certificate is valid, because the clocks of machines differ.
	clockSkewMax = time.Hour
)

// Pair is a certificate with its private key.
type Pair struct {
	Certificate *x509.Certificate
	key         func() crypto.Signer // a function, so that printing a Pair cannot show the key
}

// CertificatePEM returns the certificate as a PEM file.
func (p Pair) CertificatePEM() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: p.Certificate.Raw})
}

// KeyPEM returns the private key as a PEM file, in unencrypted PKCS #8. Write it with the mode 0600.
func (p Pair) KeyPEM() []byte {
	der, _ := x509.MarshalPKCS8PrivateKey(p.key()) // it supports every key that this package creates or parses
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
}

// KeystorePEM returns the private key and the certificate as one file, for ssl.keystore.location.
func (p Pair) KeystorePEM() []byte { return append(p.KeyPEM(), p.CertificatePEM()...) }

// Authority is a certificate authority. It keeps no state besides its certificate and key.
type Authority struct{ Pair }

// AuthorityRequest describes a new CA.
type AuthorityRequest struct {
	// Name is the common name.
	Name string
	Now  time.Time
	// LoopbackOnly restricts the hosts in the CA's certificates to localhost and loopback addresses.
	LoopbackOnly bool
}

// NewAuthority creates a CA with a P-256 key that is valid for 10 years.
func NewAuthority(r AuthorityRequest) (*Authority, error) {
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: r.Name}, NotBefore: r.Now.Add(-clockSkewMax), NotAfter: r.Now.Add(authorityLifetime),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}
	// Node names have no constraint, because rustls then rejects every certificate with a URI. Nodes check the cluster id.
	if r.LoopbackOnly {
		template.PermittedDNSDomains = []string{"localhost"}
		template.PermittedIPRanges = []*net.IPNet{{IP: net.IP{127, 0, 0, 0}, Mask: net.CIDRMask(8, 32)}, {IP: net.IPv6loopback, Mask: net.CIDRMask(128, 128)}}
	}
	pair, err := newPair(template, nil)
	if err != nil {
		return nil, err
	}
	return &Authority{pair}, nil
}

// ParseAuthority returns the CA with a certificate and a private key in PEM.
func ParseAuthority(certificate, key []byte) (*Authority, error) {
	own, err := parseIdentity(Files{Key: "the CA's key file", Chain: "the CA's certificate file"}, certificate, key)
	if err != nil {
		return nil, err
	}
	signer, ok := own.pair.PrivateKey.(crypto.Signer)
	if !ok || !own.chain[0].IsCA {
		return nil, fmt.Errorf("the certificate of %q does not belong to a CA", own.chain[0].Subject)
	}
	return &Authority{Pair{own.chain[0], func() crypto.Signer { return signer }}}, nil
}

// Request describes a new certificate. It is for a node if Node is set, else for a server if Hosts is set, else for a
// user.
type Request struct {
	// Name is the common name, so the principal is User:CN=Name. The default for a node is node-ID.
	Name      string
	ClusterID string
	Node      security.Node
	// Hosts are the host names and IP addresses at which Kafka clients and browsers reach the server.
	Hosts []string
	Now   time.Time
	// Lifetime is the time from Now until the certificate expires. Zero means DefaultLifetime.
	Lifetime time.Duration
}

// Issue creates a certificate with a new P-256 key. It returns an error if the CA's constraints would make the certificate
// invalid.
func (a *Authority) Issue(r Request) (Pair, error) {
	template := &x509.Certificate{
		NotBefore: r.Now.Add(-clockSkewMax), NotAfter: r.Now.Add(cmp.Or(r.Lifetime, DefaultLifetime)),
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature,
	}
	switch {
	case isNode(r.Node) && (r.ClusterID == "" || r.Node.ID < 0):
		return Pair{}, errors.New("the certificate of a node needs a cluster id and a node id of at least 0")
	case isNode(r.Node):
		r.Name = cmp.Or(r.Name, fmt.Sprintf("node-%d", r.Node.ID))
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	case len(r.Hosts) > 0:
		r.Name = cmp.Or(r.Name, r.Hosts[0])
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
	case r.Name == "":
		return Pair{}, errors.New("the certificate of a user needs a name")
	default:
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
	}
	template.Subject.CommonName = r.Name
	for _, name := range (Names{ClusterID: r.ClusterID}).of(r.Node) {
		u, err := url.Parse(strings.TrimPrefix(name, "URI:"))
		if err != nil {
			return Pair{}, fmt.Errorf("cluster id %q: %w", r.ClusterID, err)
		}
		template.URIs = append(template.URIs, u)
	}
	for _, host := range r.Hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	pair, err := a.Sign(template)
	if err != nil {
		return Pair{}, err
	}
	own := trust{roots: x509.NewCertPool()}
	own.roots.AddCert(a.Certificate)
	if _, err := own.verify([]*x509.Certificate{pair.Certificate}, x509.ExtKeyUsageAny, r.Now); err != nil {
		return Pair{}, fmt.Errorf("this CA cannot issue the certificate: %w", err)
	}
	return pair, nil
}

// Sign creates a certificate with a new P-256 key from any template, without the checks of Issue.
func (a *Authority) Sign(template *x509.Certificate) (Pair, error) { return newPair(template, a) }

// Revoke returns a revocation list in PEM that contains exactly the given certificates, for ssl.crl.location.
func (a *Authority) Revoke(now time.Time, revoked ...*x509.Certificate) ([]byte, error) {
	list := &x509.RevocationList{Number: big.NewInt(now.UnixNano()), ThisUpdate: now, NextUpdate: a.Certificate.NotAfter}
	for _, c := range revoked {
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: c.SerialNumber, RevocationTime: now})
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, a.Certificate, a.key())
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "X509 CRL", Bytes: der}), nil
}

// newPair creates a key and its certificate. If issuer is nil, the certificate is self-signed.
func newPair(template *x509.Certificate, issuer *Authority) (Pair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return Pair{}, err
	}
	pair := Pair{template, func() crypto.Signer { return key }}
	issuer = cmp.Or(issuer, &Authority{pair})
	der, err := x509.CreateCertificate(rand.Reader, template, issuer.Certificate, key.Public(), issuer.key())
	if err != nil {
		return Pair{}, err
	}
	pair.Certificate, err = x509.ParseCertificate(der)
	return pair, err
}
