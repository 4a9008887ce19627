package env

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
)

func TestMakePrivate(t *testing.T) {
	dir, outside := t.TempDir(), filepath.Join(t.TempDir(), "outside")
	sub := filepath.Join(dir, "orders-0")
	file := filepath.Join(sub, "segment")
	err := errors.Join(os.Mkdir(sub, 0o700), os.WriteFile(file, nil, 0o600), os.WriteFile(outside, nil, 0o600), os.Symlink(outside, filepath.Join(dir, "link")),
		os.Chmod(dir, 0o755), os.Chmod(sub, 0o755), os.Chmod(file, 0o644), os.Chmod(outside, 0o644))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		if changed, err := MakePrivate(dir); changed != want || err != nil {
			t.Fatalf("MakePrivate = %v, %v; want %v", changed, err, want)
		}
	}
	for name, want := range map[string]fs.FileMode{dir: 0o700, sub: 0o700, file: 0o600, outside: 0o644} {
		if info, err := os.Stat(name); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: %v, %v; want %v", name, info.Mode(), err, want)
		}
	}
}
