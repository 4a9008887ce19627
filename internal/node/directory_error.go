package node

import (
	"errors"
	"fmt"
	"io/fs"
	"syscall"

	"github.com/quorate/quorate/broker/log"
)

// DirectoryError is an error about a data directory. For example, the directory is not formatted, belongs to another
// node, or is in use.
type DirectoryError struct{ err error }

// DirectoryErrorf returns a [*DirectoryError] with a formatted message.
func DirectoryErrorf(format string, args ...any) error {
	return &DirectoryError{fmt.Errorf(format, args...)}
}

// ofDirectory returns err as a [*DirectoryError], or nil.
func ofDirectory(err error) error {
	if err == nil {
		return nil
	}
	return &DirectoryError{err}
}

func (e *DirectoryError) Error() string { return e.err.Error() + nextStep(e.err) }

// nextStep returns the end of the error message, which proposes a solution for an error of the operating system. It
// returns "" for other errors.
func nextStep(err error) string {
	for _, known := range []struct {
		err  error
		step string
	}{
		{syscall.ENOSPC, "free some space, or set another directory in log.dirs"},
		{syscall.EDQUOT, "free some space, or set another directory in log.dirs"},
		{syscall.EIO, "check the kernel log for disk errors; replace the disk, or set another directory in log.dirs"},
		{syscall.EROFS, "make the file system writable, or set another directory in log.dirs"},
		{syscall.ENOTDIR, "set a directory in log.dirs"},
		{fs.ErrPermission, "give this user read and write access to the directory, or set another one in log.dirs"},
	} {
		if errors.Is(err, known.err) {
			return "; " + known.step
		}
	}
	return ""
}

// Unwrap returns the wrapped error.
func (e *DirectoryError) Unwrap() error { return e.err }

// OfDisk converts err into a [*DirectoryError] if the disk caused it: the disk is full, over quota, read-only or
// broken. ok is false for other errors.
func OfDisk(err error) (*DirectoryError, bool) {
	var storage *log.StorageError
	known := errors.As(err, &storage)
	for _, number := range []syscall.Errno{syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EIO} {
		known = known || errors.Is(err, number)
	}
	if !known {
		return nil, false
	}
	return &DirectoryError{err}, true
}
