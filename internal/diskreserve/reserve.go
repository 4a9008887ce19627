package diskreserve

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/quorate/quorate/internal/env"
)

const (
	// Bytes is the size of the reserve. A starting broker with 50,000 replicas writes less than that.
	Bytes = 8 << 20
	// File is the name of the reserve in the data directory.
	File = ".quorate_reserve"
)

// zeros is the content of the reserve. It is never written, so it needs no memory.
var zeros [Bytes]byte

// Release removes the reserve in the directory dir, if less than [Bytes] are free on its file system.
func Release(files env.FS, dir string) error {
	_, free, err := files.Space(dir)
	if err != nil || free >= Bytes {
		return err
	}
	if err := files.Remove(filepath.Join(dir, File)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Take creates the reserve in the directory dir, if it does not exist. After that, at least [Bytes] must still be free
// on the file system. If there is too little space, Take writes nothing and returns how many bytes the operator must
// free.
func Take(files env.FS, dir string) (missing int64, err error) {
	path := filepath.Join(dir, File)
	reserved := int64(0)
	info, err := files.Stat(path)
	switch {
	case err == nil:
		reserved = info.Size()
	case !errors.Is(err, fs.ErrNotExist):
		return 0, err
	}
	_, free, err := files.Space(dir)
	if err != nil {
		return 0, err
	}
	if missing := 2*Bytes - free - reserved; missing > 0 {
		return missing, nil
	}
	if reserved >= Bytes {
		return 0, nil
	}
	file, err := files.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return 0, err
	}
	_, err = file.Write(zeros[:]) // not synced: the file system counts the space as used at once
	if err = errors.Join(err, file.Close()); err != nil {
		return 0, errors.Join(err, files.Remove(path))
	}
	return 0, nil
}
