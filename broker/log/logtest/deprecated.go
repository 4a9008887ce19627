package logtest

import (
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate/internal/env/faultenv"
)

// This file keeps the names of release 0.1.0 that have moved or changed.

// ErrFrozen is the error of every call after the simulated process was killed.
var ErrFrozen = faultenv.ErrFrozen

// FS is a file system in memory that can lose unsynced changes. Tests of this module use [faultenv.Disk] directly.
type FS struct {
	*faultenv.Disk
	// Now returns the modification time for a file that is written.
	Now func() time.Time
}

// NewFS returns an empty file system with a root directory.
func NewFS() *FS {
	f := &FS{Disk: faultenv.NewDisk(), Now: time.Now}
	f.Disk.Now = func() time.Time { return f.Now() }
	return f
}

// PowerCut discards a random part of the changes that were not synced.
func (f *FS) PowerCut(random *rand.Rand) { f.Crash(random) }
