package machine

import (
	"fmt"
	"regexp"
	"regexp/syntax"
)

// Limits of a client's regular expression. Package regexp accepts expressions of 20 KiB that need 700 MiB to compile.
const (
	regexBytesMax = 4096
	regexTermsMax = 10_000
)

// CompileRegex compiles a client's regular expression, which must match a complete name. It returns an error if the
// expression is invalid or too large.
func CompileRegex(s string) (*regexp.Regexp, error) {
	if len(s) > regexBytesMax {
		return nil, fmt.Errorf("the regular expression has %d bytes, limit %d: shorten it", len(s), regexBytesMax)
	}
	parsed, err := syntax.Parse(s, syntax.Perl)
	if err != nil {
		return nil, err // with the expression as the client wrote it
	}
	if n := countTerms(parsed); n > regexTermsMax {
		return nil, fmt.Errorf("the regular expression expands to %d terms, limit %d: use * or + instead of large counts", n, regexTermsMax)
	}
	return regexp.Compile("^(?:" + s + ")$")
}

// countTerms returns the number of characters and operators in an expression after its repetitions are expanded.
func countTerms(r *syntax.Regexp) int {
	if r.Op == syntax.OpLiteral {
		return len(r.Rune)
	}
	n := 0
	for _, sub := range r.Sub {
		n += countTerms(sub)
	}
	if r.Op == syntax.OpRepeat {
		n *= max(r.Min, r.Max, 1)
	}
	return n + 1
}
