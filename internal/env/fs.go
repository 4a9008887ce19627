package env

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// File is an open file.
type File interface {
	io.Reader
	io.ReaderAt
	io.Writer
	io.WriterAt
	io.Seeker
	io.Closer
	Name() string
	Stat() (fs.FileInfo, error)
	Truncate(size int64) error
	// Sync writes the content of the file to disk, and waits until this is done.
	Sync() error
}

// FS is a file system. Its methods work like the functions of package os with the same names.
type FS interface {
	OpenFile(name string, flag int, perm fs.FileMode) (File, error)
	MkdirAll(name string, perm fs.FileMode) error
	Rename(from, to string) error
	Remove(name string) error
	RemoveAll(name string) error
	ReadDir(name string) ([]fs.DirEntry, error)
	Stat(name string) (fs.FileInfo, error)
	// SyncDir writes the entries of a directory to disk, and waits until this is done.
	SyncDir(name string) error
	// Space returns the size of the file system that contains name, and the free space that this process can use, in
	// bytes.
	Space(name string) (size, free int64, err error)
	// Lock locks a file exclusively, and creates it if necessary. The lock ends when the returned value is closed or
	// the process ends. If another process holds the lock, with flock or fcntl, the error is ErrLocked.
	Lock(name string) (io.Closer, error)
}

// ErrLocked is returned by FS.Lock if another process holds the lock.
var ErrLocked = errors.New("env: locked by another process")

// ErrNoSpace is the cause of the error if a write fails because the disk is full.
var ErrNoSpace error = syscall.ENOSPC

// ReadFile reads a whole file.
func ReadFile(f FS, name string) ([]byte, error) {
	file, err := f.OpenFile(name, os.O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(file)
}

// WriteFileAtomic replaces the content of a file. After a crash, the file has either the complete old content or the
// complete new content. WriteFileAtomic writes and syncs a temporary file, renames it, and syncs the directory.
func WriteFileAtomic(f FS, name string, data []byte, perm fs.FileMode) (err error) {
	tmp := name + ".tmp"
	file, err := f.OpenFile(tmp, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, perm)
	if err != nil {
		return err
	}
	_, err = file.Write(data)
	if err == nil {
		err = file.Sync()
	}
	if cerr := file.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return errors.Join(err, f.Remove(tmp))
	}
	if err := f.Rename(tmp, name); err != nil {
		return err
	}
	return f.SyncDir(filepath.Dir(name))
}

// MakeDir creates a directory and its missing parents. After a crash, they still exist.
func MakeDir(f FS, name string, perm fs.FileMode) error {
	exists, err := Exists(f, name)
	if err != nil || exists {
		return err
	}
	parent := filepath.Dir(name)
	if err := MakeDir(f, parent, perm); err != nil {
		return err
	}
	if err := f.MkdirAll(name, perm); err != nil {
		return err
	}
	return f.SyncDir(parent)
}

// Exists reports whether a file or directory exists.
func Exists(f FS, name string) (bool, error) {
	_, err := f.Stat(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

type osFS struct{}

func (osFS) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	if flag&Uncached != 0 {
		return openUncached(name)
	}
	f, err := os.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err // avoid an interface with a nil pointer
	}
	return f, nil
}

func (osFS) MkdirAll(name string, perm fs.FileMode) error { return os.MkdirAll(name, perm) }
func (osFS) Rename(from, to string) error                 { return os.Rename(from, to) }
func (osFS) Remove(name string) error                     { return os.Remove(name) }
func (osFS) RemoveAll(name string) error                  { return os.RemoveAll(name) }
func (osFS) ReadDir(name string) ([]fs.DirEntry, error)   { return os.ReadDir(name) }
func (osFS) Stat(name string) (fs.FileInfo, error)        { return os.Stat(name) }

func (osFS) SyncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}

func (osFS) Space(name string) (size, free int64, err error) {
	var s syscall.Statfs_t
	if err := syscall.Statfs(name, &s); err != nil {
		return 0, 0, fmt.Errorf("env: free space of %s: %w", name, err)
	}
	block := int64(s.Bsize)
	return int64(s.Blocks) * block, int64(s.Bavail) * block, nil
}

func (osFS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err = syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err == nil {
		err = lockRecords(f)
	}
	if err != nil {
		f.Close()
		if errors.Is(err, syscall.EWOULDBLOCK) {
			return nil, fmt.Errorf("%w: %s", ErrLocked, name)
		}
		return nil, fmt.Errorf("env: lock %s: %w", name, err)
	}
	return f, nil
}
