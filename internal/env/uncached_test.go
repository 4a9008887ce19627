package env_test

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/internal/env"
)

// Uncached reads need no alignment, and return data that is not synced yet.
func TestUncachedReads(t *testing.T) {
	random := rand.NewChaCha8([32]byte{})
	data, name := make([]byte, 600_001), filepath.Join(t.TempDir(), "file")
	_, _ = random.Read(data)
	if err := os.WriteFile(name, data, 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := env.OS("").FS.OpenFile(name, os.O_RDONLY|env.Uncached, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for _, at := range []int{0, 1, 4096, 300_000, 598_016, 600_000, 600_001, 700_000} {
		for _, size := range []int{1, 4096, 5000, 1 << 20} {
			p := make([]byte, size)
			want := data[min(at, len(data)):min(at+size, len(data))]
			n, err := f.ReadAt(p, int64(at))
			if !bytes.Equal(p[:n], want) || (err == io.EOF) != (n < size) || err != nil && err != io.EOF {
				t.Errorf("%d bytes at %d: %d, %v", size, at, n, err)
			}
		}
	}
	if all, err := io.ReadAll(f); err != nil || !bytes.Equal(all, data) {
		t.Errorf("%d bytes, %v", len(all), err)
	}
}
