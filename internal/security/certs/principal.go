package certs

import (
	"crypto/x509"
	"encoding/asn1"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/security"
)

// Rules map the subject of a certificate to the name of a user (KIP-371). The first rule whose pattern matches the whole
// subject applies. Without rules, the name is the subject.
type Rules []rule

type rule struct {
	pattern     *regexp.Regexp // nil for DEFAULT
	replacement string         // in the syntax of regexp.Expand
	letters     string         // L for lower case, U for upper case, or empty
}

var (
	ruleSyntax = regexp.MustCompile(`^\s*(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)
	// javaReplacement matches the parts of a replacement that have another meaning in Java than in Go.
	javaReplacement = regexp.MustCompile(`\\.|\$\d+`)
)

// ParseRules parses the value of ssl.principal.mapping.rules. The patterns have the syntax of package regexp.
func ParseRules(text string) (Rules, error) {
	var rules Rules
	for strings.TrimSpace(text) != "" {
		m := ruleSyntax.FindStringSubmatch(text)
		if m == nil {
			return nil, fmt.Errorf("%q is neither DEFAULT nor RULE:pattern/replacement/ with an optional L or U", text)
		}
		text = text[len(m[0]):]
		if m[1] != "" {
			rules = append(rules, rule{})
			continue
		}
		pattern, err := regexp.Compile("^(?:" + m[2] + ")$")
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", len(rules)+1, err)
		}
		replacement := javaReplacement.ReplaceAllStringFunc(m[3], func(s string) string {
			if s[0] == '$' {
				return "${" + s[1:] + "}"
			}
			return strings.ReplaceAll(s[1:], "$", "$$")
		})
		rules = append(rules, rule{pattern, replacement, m[4]})
	}
	return rules, nil
}

// Principal returns the principal of a certificate, User:NAME. It does not verify the certificate.
func (rs Rules) Principal(c *x509.Certificate) (string, error) {
	subject, err := subjectOf(c)
	if err != nil {
		return "", err
	}
	name, ok := rs.apply(subject)
	if !ok {
		return "", fmt.Errorf("no rule of ssl.principal.mapping.rules matches the subject %.200q", subject)
	}
	if err := security.CheckPrincipal("User:" + name); err != nil {
		return "", fmt.Errorf("subject %.200q: %w", subject, err)
	}
	return "User:" + name, nil
}

func (rs Rules) apply(subject string) (name string, ok bool) {
	for _, r := range rs {
		if r.pattern == nil {
			return subject, true
		}
		match := r.pattern.FindStringSubmatchIndex(subject)
		if match == nil {
			continue
		}
		name = string(r.pattern.ExpandString(nil, r.replacement, subject, match))
		switch r.letters {
		case "L":
			name = strings.ToLower(name)
		case "U":
			name = strings.ToUpper(name)
		}
		return name, true
	}
	return subject, len(rs) == 0
}

// keywords contains the attribute types that have a short name in RFC 2253.
var keywords = map[string]string{
	"2.5.4.3": "CN", "2.5.4.6": "C", "2.5.4.7": "L", "2.5.4.8": "ST", "2.5.4.9": "STREET", "2.5.4.10": "O", "2.5.4.11": "OU",
	"0.9.2342.19200300.100.1.25": "DC", "0.9.2342.19200300.100.1.1": "UID",
}

// attributeSET is one part of a subject. Package asn1 requires the suffix SET.
type attributeSET []struct {
	Type  asn1.ObjectIdentifier
	Value asn1.RawValue
}

// subjectOf returns the subject of a certificate as Java prints it (RFC 2253), so that ACLs from Kafka match. Package
// pkix uses another order and other short names.
func subjectOf(c *x509.Certificate) (string, error) {
	var sets []attributeSET
	if _, err := asn1.Unmarshal(c.RawSubject, &sets); err != nil {
		return "", fmt.Errorf("the certificate's subject is invalid: %w", err)
	}
	var parts []string
	for _, set := range slices.Backward(sets) {
		var attributes []string
		for _, a := range set {
			var text string
			_, err := asn1.Unmarshal(a.Value.FullBytes, &text)
			if keyword, ok := keywords[a.Type.String()]; ok && err == nil {
				attributes = append(attributes, keyword+"="+escape(text))
			} else {
				attributes = append(attributes, fmt.Sprintf("%s=#%x", a.Type, a.Value.FullBytes))
			}
		}
		parts = append(parts, strings.Join(attributes, "+"))
	}
	return strings.Join(parts, ","), nil
}

// escape puts a backslash before the special characters of a value, and before its leading and trailing spaces.
func escape(value string) string {
	first, end := len(value)-len(strings.TrimLeft(value, " ")), len(strings.TrimRight(value, " "))
	var out strings.Builder
	for i, r := range value {
		if i < first || i >= end || strings.ContainsRune(`,=+<>#;"\`, r) {
			out.WriteByte('\\')
		}
		out.WriteRune(r)
	}
	return out.String()
}
