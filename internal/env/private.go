package env

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// othersAccess are the permission bits of a file's group and of all other users.
const othersAccess = 0o077

// CreatePrivately makes all files and directories that this process and its children create from now on accessible
// only to their owner. This includes the files of libraries, such as the snapshots of Raft.
func CreatePrivately() { syscall.Umask(othersAccess) }

// MakePrivate removes the permissions of the group and of other users from a directory of the operating system, and
// from everything in it. It does nothing if the directory itself is already private, because other users then cannot
// reach its content. It follows no symbolic links in the directory, and continues after an error.
func MakePrivate(dir string) (changed bool, err error) {
	info, err := os.Stat(dir)
	if err != nil || info.Mode()&othersAccess == 0 {
		return false, err
	}
	return true, makePrivate(dir, info.Mode())
}

// makePrivate changes a directory after its content, so that the next call repeats a walk that a crash has interrupted.
// It returns the first error.
func makePrivate(name string, mode fs.FileMode) (first error) {
	var entries []fs.DirEntry
	if mode.IsDir() {
		entries, first = os.ReadDir(name)
	}
	for _, entry := range entries {
		info, err := entry.Info()
		if err == nil && info.Mode()&fs.ModeSymlink == 0 {
			err = makePrivate(filepath.Join(name, entry.Name()), info.Mode())
		}
		first = cmp.Or(first, err)
	}
	return cmp.Or(first, os.Chmod(name, mode&^othersAccess))
}
