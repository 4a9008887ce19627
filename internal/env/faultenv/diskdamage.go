package faultenv

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/internal/env"
)

// Damage is a way in which a disk damages a file.
type Damage string

// The kinds of damage.
const (
	FlipBit Damage = "bit"     // one bit of a byte changes
	Shorten Damage = "shorten" // the file ends before a byte
	Remove  Damage = "remove"  // the file is missing
)

// Damages contains all kinds of damage.
var Damages = []Damage{FlipBit, Shorten, Remove}

// flippedBit is the bit that FlipBit changes.
const flippedBit = 0x02

// Apply damages a file at the byte at, which Remove ignores. The damage is synced, so a loss of power does not undo it.
func (how Damage) Apply(files env.FS, name string, at int64) error {
	if !slices.Contains(Damages, how) {
		return fmt.Errorf("the damage %q does not exist: use one of %v", how, Damages)
	}
	if how == Remove {
		return errors.Join(files.Remove(name), files.SyncDir(filepath.Dir(name)))
	}
	file, err := files.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	var b [1]byte
	switch _, err = file.ReadAt(b[:], at); {
	case err != nil:
		err = fmt.Errorf("%s has no byte %d: %w", name, at, err)
	case how == Shorten:
		err = file.Truncate(at)
	default:
		_, err = file.WriteAt([]byte{b[0] ^ flippedBit}, at)
	}
	return errors.Join(err, file.Sync(), file.Close())
}

// Rot changes one bit of a file on the disk, but not in the page cache. Ordinary reads return the old byte until
// [Disk.DropCache] or a loss of power. A write to the same page repairs it.
func (d *Disk) Rot(name string, at int64) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, err := d.lookup(name)
	if err != nil || at < 0 || at >= int64(len(n.data)) {
		return fmt.Errorf("%s has no byte %d: %w", name, at, fs.ErrNotExist)
	}
	p := at / pageBytes
	if n.stale[p] == nil {
		n.setStale(p, bytes.Clone(page(n.data, p)))
	}
	n.stale[p][at%pageBytes] ^= flippedBit
	return nil
}
