package secret

import (
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"testing"
)

// printAll prints v in every way that the program has: alone, and as an exported and an unexported field.
func printAll[T any](v T) string {
	type holder struct{ Exported, unexported T }
	var out strings.Builder
	for _, value := range []any{v, &v, holder{v, v}, &holder{v, v}, []T{v}} {
		for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%q", "%x", "%d", "%p"} {
			fmt.Fprintf(&out, verb+"\n", value)
		}
		_ = json.NewEncoder(&out).Encode(value)
		slog.New(slog.NewTextHandler(&out, nil)).Info("", "value", value)
		slog.New(slog.NewJSONHandler(&out, nil)).Info("", "value", value)
	}
	return out.String()
}

func TestSecretCannotBePrinted(t *testing.T) {
	password := []byte("hunter2")
	plain, hidden := printAll(password), printAll(New(password))
	for _, form := range []string{"hunter2", "68756e74657232", "aHVudGVyMg", "104 117 110", "0x68, 0x75"} {
		if !strings.Contains(plain, form) {
			t.Errorf("plain bytes are never printed as %q, so the test cannot find this form", form)
		}
		if strings.Contains(hidden, form) {
			t.Errorf("the secret is printed as %q:\n%s", form, hidden)
		}
	}
}

func TestSecretIsImmutable(t *testing.T) {
	b := []byte("abc")
	s := New(b)
	b[0], s.Reveal()[1] = 'x', 'x'
	if !s.Equal(New([]byte("abc"))) || s.Equal(New(b)) || s.Equal(Secret{}) {
		t.Errorf("the secret holds %q, want abc", s.Reveal())
	}
}
