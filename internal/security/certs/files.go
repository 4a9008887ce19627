package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/settings"
)

// fileBytesMax limits the size of each file. A revocation list of this size has about 300,000 entries.
const fileBytesMax = 16 << 20

// readFile returns the content of a file, or nil for the empty path. If private is set, users other than the owner and
// the group must have no access to the file.
func readFile(fs env.FS, path string, private bool) ([]byte, error) {
	if path == "" {
		return nil, nil
	}
	info, err := fs.Stat(path)
	switch {
	case err != nil:
		return nil, err
	case info.Size() > fileBytesMax:
		return nil, fmt.Errorf("%s has %d bytes; the limit is %d", path, info.Size(), fileBytesMax)
	case private && info.Mode().Perm()&0o007 != 0:
		return nil, fmt.Errorf("all users have access to the private key in %s (mode %04o): run chmod 600 %s", path, info.Mode().Perm(), path)
	}
	return env.ReadFile(fs, path)
}

// parseBlocks parses all PEM blocks of one type. It returns an error if there is none, or if any block is incomplete.
func parseBlocks[T any](data []byte, kind string, parse func([]byte) (T, error)) ([]T, error) {
	var out []T
	begun := bytes.Count(data, []byte("-----BEGIN"))
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if begun--; block.Type != kind {
			continue
		}
		parsed, err := parse(block.Bytes)
		if err != nil {
			return nil, err
		}
		out = append(out, parsed)
	}
	switch {
	case begun != 0:
		return nil, errors.New("a PEM block is incomplete")
	case len(out) == 0:
		return nil, fmt.Errorf("it contains no PEM block of the type %s", kind)
	}
	return out, nil
}

// ParseCertificates returns the certificates in a PEM file, at least one. It ignores keys.
func ParseCertificates(data []byte) ([]*x509.Certificate, error) {
	if len(data) > 0 && (data[0] == 0x30 || data[0] == 0xfe) { // an ASN.1 sequence, or the magic number of JKS
		return nil, errors.New("it is not a PEM file: " + settings.ConvertToPEM)
	}
	return parseBlocks(data, "CERTIFICATE", x509.ParseCertificate)
}

// identity is a store's own certificate. It is immutable. The zero value means that the store has none.
type identity struct {
	pair  tls.Certificate
	chain []*x509.Certificate
}

// readIdentity reads a certificate and its key.
func readIdentity(fs env.FS, f Files) (*identity, error) {
	if f.Key == "" && f.Chain == "" {
		return &identity{}, nil
	}
	if f.Key == "" || f.Chain == "" {
		return nil, fmt.Errorf("only %s is given: a certificate and its private key are both needed", f.Key+f.Chain)
	}
	key, err := readFile(fs, f.Key, true)
	if err != nil {
		return nil, err
	}
	chain, err := readFile(fs, f.Chain, false)
	if err != nil {
		return nil, err
	}
	return parseIdentity(f, chain, key)
}

func parseIdentity(f Files, chain, key []byte) (own *identity, err error) {
	own = &identity{}
	if own.chain, err = ParseCertificates(chain); err != nil {
		return nil, fmt.Errorf("%s: %w", f.Chain, err)
	}
	if bytes.Contains(key, []byte("BEGIN ENCRYPTED")) || bytes.Contains(key, []byte("4,ENCRYPTED")) {
		return nil, fmt.Errorf("the private key in %s is encrypted: decrypt it with openssl pkey -in %s", f.Key, f.Key)
	}
	if own.pair, err = tls.X509KeyPair(chain, key); err != nil {
		return nil, fmt.Errorf("%s must contain the private key of the first certificate in %s: %w", f.Key, f.Chain, err)
	}
	return own, nil
}
