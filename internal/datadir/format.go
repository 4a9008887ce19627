package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/quorate/quorate/internal/env"
)

// formattingSuffix follows the name of the data directory in the names of Format's temporary directories.
const formattingSuffix = ".formatting-"

// ErrFormatted is wrapped by the error of Format for a directory that is already formatted.
var ErrFormatted = errors.New("node: already formatted")

// Format creates the data directory dir, which must be missing or empty. It writes a temporary directory and renames it
// at the end. After a crash, dir is therefore either completely formatted or not formatted, and Format can run again.
// add receives the temporary directory. It writes and syncs the files of a role.
func Format(e *env.Env, dir string, id Identity, add func(dir string) error) error {
	dir = filepath.Clean(dir)
	if err := checkUnformatted(e.FS, dir); err != nil {
		return err
	}
	parent := filepath.Dir(dir)
	if err := env.MakeDir(e.FS, parent, 0o700); err != nil {
		return fmt.Errorf("cannot create %s: %w", parent, err)
	}
	if err := removeLeftovers(e.FS, dir); err != nil {
		return err
	}
	e.At("format.begin")
	tmp := dir + formattingSuffix + RandomUUID().String()
	if err := fill(e, tmp, id, add); err != nil {
		return errors.Join(fmt.Errorf("cannot format %s: %w", dir, err), e.FS.RemoveAll(tmp))
	}
	e.At("format.filled")
	if err := replaceEmpty(e, tmp, dir); err != nil {
		return errors.Join(fmt.Errorf("cannot rename the new directory: %w; if %s is a mount point or a symbolic link, use a directory in it", err, dir), e.FS.RemoveAll(tmp))
	}
	e.At("format.renamed")
	if err := e.FS.SyncDir(parent); err != nil {
		return err
	}
	e.At("format.done")
	return nil
}

// fill creates dir and writes the content of a new data directory into it.
func fill(e *env.Env, dir string, id Identity, add func(dir string) error) (err error) {
	if err := e.FS.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	lock, err := e.FS.Lock(filepath.Join(dir, lockFile))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	e.At("format.temporary-directory")
	if err := add(dir); err != nil {
		return err
	}
	if err := env.WriteFileAtomic(e.FS, filepath.Join(dir, MetaFile), id.text(Shared), 0o600); err != nil {
		return err
	}
	e.At("format.identity-written")
	return e.FS.SyncDir(dir)
}

// replaceEmpty renames tmp to dir. dir must be missing or an empty directory. If dir is a symbolic link, replaceEmpty
// returns an error, because replacing the link could move the data to another disk.
func replaceEmpty(e *env.Env, tmp, dir string) error {
	// With the slash, Remove returns an error for a symbolic link. Without the slash, it would delete the link.
	if err := e.FS.Remove(dir + string(filepath.Separator)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	e.At("format.empty-removed")
	return e.FS.Rename(tmp, dir)
}

// checkUnformatted returns an error if the directory is formatted or not empty.
func checkUnformatted(files env.FS, dir string) error {
	if err := checkNotKafka(files, dir); err != nil {
		return err
	}
	id, err := ReadIdentity(files, dir)
	if err == nil {
		return &stateError{ErrFormatted, fmt.Sprintf("%s is already formatted for node %d of cluster %s; to format it again, remove the directory first", dir, id.NodeID, id.ClusterID)}
	}
	if !errors.Is(err, ErrNotFormatted) {
		return err
	}
	entries, err := files.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read the data directory: %w", err)
	}
	if len(entries) > 0 {
		return fmt.Errorf("%s is not empty (it contains %s) and was not formatted by quorate; set an empty or new directory in log.dirs", dir, entries[0].Name())
	}
	return nil
}

// removeLeftovers removes the temporary directories of interrupted calls of Format. It returns an error if another
// process is formatting the same directory.
func removeLeftovers(files env.FS, dir string) error {
	entries, err := files.ReadDir(filepath.Dir(dir))
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), filepath.Base(dir)+formattingSuffix) {
			continue
		}
		left := filepath.Join(filepath.Dir(dir), entry.Name())
		lock, err := files.Lock(filepath.Join(left, lockFile))
		if errors.Is(err, env.ErrLocked) {
			return fmt.Errorf("another process is formatting %s", dir)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := files.RemoveAll(left); err != nil {
			return fmt.Errorf("cannot remove the files of an interrupted format: %w", err)
		}
		if lock != nil {
			lock.Close()
		}
	}
	return nil
}
