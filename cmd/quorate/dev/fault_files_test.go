package dev

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/internal/chaos"
)

func TestFilesToDamage(t *testing.T) {
	s, faults := stopped(t)
	n, _ := s.node("1")
	path := func(name string) string { return filepath.Join(n.DataDir, name) }
	for name, content := range map[string]string{
		"a-0/00000000000000000000.log": "old", "a-0/00000000000000000000.index": "old", "a-0/00000000000000000007.log": "newest",
		"b-0/00000000000000000000.log": "only", "c-0/00000000000000000000.log": "",
	} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path(name)), 0o700), os.WriteFile(path(name), []byte(content), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	want := map[string]int64{path("a-0/00000000000000000007.log"): 6, path("b-0/00000000000000000000.log"): 4}
	if got, err := filesToDamage(n.DataDir, "*.log"); err != nil || !maps.Equal(got, want) {
		t.Errorf("%v, %v; want %v", got, err, want)
	}
	for _, pattern := range []string{"*.index", "../*", ""} {
		if err := faults.Inject(t.Context(), chaos.Fault{Kind: chaos.FlipByte, Node: "1", Files: pattern}); !errors.Is(err, chaos.ErrNoFiles) {
			t.Errorf("%q: %v", pattern, err)
		}
	}
}
