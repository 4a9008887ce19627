package chaos

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// Anywhere is a value of [Fault.Offset] that selects a random record or byte.
const Anywhere = -1

// AnyPartition is a value of [Fault.Partition] that matches each replica, unless it is being deleted.
const AnyPartition = "*-*[0-9]"

// Positions in the header of a record batch (Kafka: DefaultRecordBatch).
const (
	batchLengthAt    = 8
	batchLengthEnd   = 12 // the length counts the bytes after this position
	batchLastDeltaAt = 23
	batchHeaderBytes = 61
)

// Place is a byte of a file.
type Place struct {
	File string `json:"file"`
	Byte int64  `json:"byte"`
}

// Locate returns the place that a fault of the kind Corrupt damages in the data directory dir. random chooses if there
// are several. If there is none, the error wraps [ErrNoFiles].
//
// With Files, the place is the byte Offset of a file whose name, or whose path below dir, matches. Partition then limits
// the search to the files of this replica. Without Files, the place is in the batch that contains the record at Offset:
// its last byte for a changed bit, and its first byte otherwise.
func (f Fault) Locate(files env.FS, dir string, random *rand.Rand) (Place, error) {
	if f.Files == "" && f.Partition == "" {
		return Place{}, errors.New("the fault corrupt needs a partition or a file")
	}
	found, err := listFiles(files, dir)
	if err != nil {
		return Place{}, err
	}
	pattern := cmp.Or(f.Files, "*.log")
	if _, err := filepath.Match(pattern, ""); err != nil {
		return Place{}, fmt.Errorf("the pattern %q: %w", pattern, err)
	}
	found = slices.DeleteFunc(found, func(file listedFile) bool {
		whole, _ := filepath.Match(pattern, file.Path)
		base, _ := filepath.Match(pattern, filepath.Base(file.Path))
		replica, _ := filepath.Match(cmp.Or(f.Partition, "*"), filepath.Base(filepath.Dir(file.Path)))
		return !whole && !base || !replica
	})
	var places []Place
	for _, file := range found {
		name := filepath.Join(dir, file.Path)
		switch {
		case f.Files == "":
			places = append(places, f.batches(files, name, file.Size)...)
		case f.Damage == faultenv.Remove:
			places = append(places, Place{File: name})
		case f.Offset < 0 && file.Size > 0:
			places = append(places, Place{name, random.Int64N(file.Size)})
		case f.Offset >= 0 && f.Offset < file.Size:
			places = append(places, Place{name, f.Offset})
		}
	}
	if len(places) == 0 {
		return Place{}, fmt.Errorf("%w in %s: %s", ErrNoFiles, dir, f.wanted())
	}
	return places[random.IntN(len(places))], nil
}

// wanted describes what Locate has not found.
func (f Fault) wanted() string {
	switch {
	case f.Files == "" && f.Offset < 0:
		return fmt.Sprintf("the node has no record of %s", f.Partition)
	case f.Files == "":
		return fmt.Sprintf("the node has no record of %s at offset %d", f.Partition, f.Offset)
	case f.Offset < 0:
		return fmt.Sprintf("the node has no file %s, or only empty ones", filepath.Join(f.Partition, f.Files))
	}
	return fmt.Sprintf("no file %s has the byte %d", filepath.Join(f.Partition, f.Files), f.Offset)
}

// batches returns a place in each batch of a segment that the fault selects. It stops at the first invalid header.
func (f Fault) batches(files env.FS, name string, size int64) (places []Place) {
	file, err := files.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil // a running node has removed it
	}
	defer file.Close()
	var header [batchHeaderBytes]byte
	for at := int64(0); ; {
		if _, err := file.ReadAt(header[:], at); err != nil {
			return places
		}
		first := int64(binary.BigEndian.Uint64(header[:]))
		last := first + int64(binary.BigEndian.Uint32(header[batchLastDeltaAt:]))
		end := at + batchLengthEnd + int64(binary.BigEndian.Uint32(header[batchLengthAt:]))
		if end < at+batchHeaderBytes || end > size {
			return places
		}
		switch {
		case f.Offset >= 0 && (f.Offset < first || f.Offset > last):
		case cmp.Or(f.Damage, faultenv.FlipBit) == faultenv.FlipBit:
			places = append(places, Place{name, end - 1})
		default:
			places = append(places, Place{name, at})
		}
		at = end
	}
}

// Apply locates and damages the place of a fault of the kind Corrupt.
func (f Fault) Apply(files env.FS, dir string, random *rand.Rand) (Place, error) {
	p, err := f.Locate(files, dir, random)
	if err != nil {
		return p, err
	}
	err = cmp.Or(f.Damage, faultenv.FlipBit).Apply(files, p.File, p.Byte)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, io.EOF) { // a running node has changed the file
		err = fmt.Errorf("%w: %w", ErrNoFiles, err)
	}
	return p, err
}

// corruptFlags returns the flags of `quorate fault corrupt`, each with a space before it.
func (f Fault) corruptFlags() string {
	var b strings.Builder
	if f.Offset >= 0 && f.Files == "" {
		fmt.Fprintf(&b, " --offset %d", f.Offset)
	} else if f.Offset >= 0 {
		fmt.Fprintf(&b, " --byte %d", f.Offset)
	}
	if f.Damage != "" {
		fmt.Fprintf(&b, " --damage %s", f.Damage)
	}
	return b.String()
}

// listedFile is a file below a directory.
type listedFile struct {
	Path string // relative to the directory
	Size int64
}

// listFiles returns all files below dir in lexical order. It omits those that a running node removes meanwhile.
func listFiles(files env.FS, dir string) ([]listedFile, error) {
	entries, err := files.ReadDir(dir)
	var list []listedFile
	for _, e := range entries {
		var info fs.FileInfo
		var below []listedFile
		if e.IsDir() {
			below, err = listFiles(files, filepath.Join(dir, e.Name()))
		} else if info, err = e.Info(); err == nil && info.Mode().IsRegular() {
			below = []listedFile{{Size: info.Size()}}
		}
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		} else if err != nil {
			return nil, err
		}
		for _, f := range below {
			list = append(list, listedFile{filepath.Join(e.Name(), f.Path), f.Size})
		}
	}
	return list, err
}
