package secret

import (
	"crypto/sha256"
	"crypto/subtle"
	"fmt"
	"io"
	"log/slog"
)

// Hidden is the text that is printed in place of a secret.
const Hidden = "[hidden]"

// Secret holds bytes that must not appear in a log, a dump or an error. The zero value is the empty secret.
type Secret struct {
	_ [0]func() // forbids ==, which would compare addresses: use Equal

	// Package fmt calls no methods on unexported fields, and prints their content by reflection. For a pointer to a
	// string it prints only the address, with every verb.
	value *string
}

// New returns a Secret that holds a copy of b.
func New(b []byte) Secret {
	if len(b) == 0 {
		return Secret{}
	}
	value := string(b)
	return Secret{value: &value}
}

// Reveal returns a copy of the secret's bytes, or nil for the empty secret.
func (s Secret) Reveal() []byte {
	if s.IsZero() {
		return nil
	}
	return []byte(*s.value)
}

// IsZero reports whether the secret is empty.
func (s Secret) IsZero() bool { return s.value == nil }

// Equal reports whether both secrets hold the same bytes. Its duration does not depend on where they differ.
func (s Secret) Equal(other Secret) bool {
	// The hashes have equal lengths. ConstantTimeCompare returns early for unequal lengths.
	a, b := sha256.Sum256(s.Reveal()), sha256.Sum256(other.Reveal())
	return subtle.ConstantTimeCompare(a[:], b[:]) == 1
}

// String returns Hidden.
func (Secret) String() string { return Hidden }

// Format writes Hidden for every verb.
func (Secret) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, Hidden) }

// MarshalText returns Hidden. Package encoding/json uses it too.
func (Secret) MarshalText() ([]byte, error) { return []byte(Hidden), nil }

// LogValue returns Hidden.
func (Secret) LogValue() slog.Value { return slog.StringValue(Hidden) }
