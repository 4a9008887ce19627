package datadir

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/diskreserve"
	"github.com/quorate/quorate/internal/env"
)

// Names of the files that prevent a second process from using a data directory.
const (
	lockFile = ".lock"
	pidFile  = "pid"
)

// Lock is the lock of this process on a data directory.
type Lock struct {
	files env.FS
	dir   string
	held  io.Closer
}

// AcquireLock locks a formatted data directory and writes the pid of this process into it. If another process has the
// lock, the error contains its pid. The lock ends with [Lock.Release], or when the process ends.
func AcquireLock(e *env.Env, dir string) (*Lock, error) {
	held, err := e.FS.Lock(filepath.Join(dir, lockFile))
	if errors.Is(err, env.ErrLocked) {
		user, own := "another process", ""
		if pid, err := readPid(e.FS, dir); err == nil {
			user = fmt.Sprintf("process %d", pid)
			if pid == os.Getpid() {
				own = " (the node runs in this process)"
			}
		}
		return nil, fmt.Errorf("data directory %s is in use by %s; stop it first%s", dir, user, own)
	}
	if err != nil {
		return nil, fmt.Errorf("cannot lock the data directory: %w", err)
	}
	e.At("start.locked")
	if err := diskreserve.Release(e.FS, dir); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot free the disk space that is reserved for the start: %w", err), held.Close())
	}
	if err := env.WriteFileAtomic(e.FS, filepath.Join(dir, pidFile), fmt.Appendf(nil, "%d\n", os.Getpid()), 0o600); err != nil {
		return nil, errors.Join(fmt.Errorf("cannot write the pid into the data directory: %w", err), held.Close())
	}
	e.At("start.pid-written")
	return &Lock{files: e.FS, dir: dir, held: held}, nil
}

// Release removes the file with the pid and unlocks the directory.
func (l *Lock) Release() error {
	return errors.Join(l.files.Remove(filepath.Join(l.dir, pidFile)), l.held.Close())
}

// PendingError is the error of a node that has stopped, although one of its calls to the disk has not returned.
type PendingError struct {
	Err error
	// Done is closed when the node has closed its files.
	Done <-chan struct{}
}

func (e *PendingError) Error() string { return e.Err.Error() }

// Unwrap returns the wrapped error.
func (e *PendingError) Unwrap() error { return e.Err }

// Await waits until the node that has ended with err has closed its files.
func Await(err error) {
	switch e := err.(type) {
	case *PendingError:
		<-e.Done
	case interface{ Unwrap() error }:
		Await(e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, part := range e.Unwrap() {
			Await(part)
		}
	}
}

// RunningPid returns the pid of the process that uses a data directory, or 0 if no process uses it.
func RunningPid(files env.FS, dir string) (int, error) {
	if ok, err := env.Exists(files, filepath.Join(dir, lockFile)); err != nil || !ok {
		return 0, err
	}
	held, err := files.Lock(filepath.Join(dir, lockFile))
	if err == nil {
		return 0, held.Close()
	}
	if !errors.Is(err, env.ErrLocked) {
		return 0, err
	}
	return readPid(files, dir)
}

func readPid(files env.FS, dir string) (int, error) {
	data, err := env.ReadFile(files, filepath.Join(dir, pidFile))
	if err != nil {
		return 0, err
	}
	pid, err := strconv.Atoi(strings.TrimSpace(string(data)))
	if err != nil || pid <= 0 {
		return 0, fmt.Errorf("%s contains no process id", filepath.Join(dir, pidFile))
	}
	return pid, nil
}
