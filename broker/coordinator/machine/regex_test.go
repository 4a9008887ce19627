package machine

import (
	"strings"
	"testing"
)

func TestLargeRegexIsRefused(t *testing.T) {
	for regex, valid := range map[string]bool{
		`orders-[a-z.]{1,249}`:             true,
		strings.Repeat("a", regexBytesMax): true,
		strings.Repeat(`\pL`, 2000):        false,
		strings.Repeat("a{1000}", 11):      false,
		"((abcdefghijk){10,}){0,100}":      false,
	} {
		if _, err := CompileRegex(regex); (err == nil) != valid {
			t.Errorf("%.40s: %v", regex, err)
		}
	}
}
