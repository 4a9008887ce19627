package raftnode

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

func TestNewDirectoryOfSnapshotsSurvivesAPowerLoss(t *testing.T) {
	dir := t.TempDir()
	cache := faultenv.NewPageCache(env.OS("").FS, dir, t.TempDir())
	if err := cache.Boot(); err != nil {
		t.Fatal(err)
	}
	if _, err := (boltStorage{}).OpenSnapshots(cache, dir, 2, hclog.NewNullLogger()); err != nil {
		t.Fatal(err)
	}
	if err := cache.PowerOff(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(dir, snapshotsDir)); err != nil {
		t.Error(err)
	}
}
