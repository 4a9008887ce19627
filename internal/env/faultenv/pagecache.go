package faultenv

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"github.com/quorate/quorate/internal/env"
)

// Names in the directory of a PageCache.
const (
	bootName = "boot_id"
	logName  = "log"
)

// BootIDFile is the file in which Linux provides the id of the current start of the machine.
const BootIDFile = "/proc/sys/kernel/random/boot_id"

// PageCache lets a real process lose its unsynced data. It passes each call to the file system of the operating system,
// and first records how to undo it. A sync removes these records. They are files, so another process can apply them
// after kill -9. The machine also gets a boot id of its own, in [BootIDFile].
type PageCache struct {
	env.FS
	root, dir string
	mu        sync.Mutex // held from a record to the end of its call
}

// NewPageCache returns the page cache for the files below root. Its records are in dir, which must be on the same file
// system and not below root. [PageCache.Boot] creates dir.
func NewPageCache(inner env.FS, root, dir string) *PageCache {
	return &PageCache{FS: inner, root: filepath.Clean(root), dir: dir}
}

// Boot counts all changes as synced, and draws a new boot id. No process may use the files.
func (c *PageCache) Boot() error {
	if err := errors.Join(os.RemoveAll(c.dir), os.MkdirAll(c.dir, 0o700)); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.dir, bootName), []byte(rand.Text()+"\n"), 0o600)
}

// PowerOff undoes each change of a file or directory that was not synced, and calls [PageCache.Boot].
func (c *PageCache) PowerOff() error {
	// WalkDir reads a directory after it has called the function with it.
	err := filepath.WalkDir(c.root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		switch {
		case err != nil:
			return err
		case info.IsDir():
			return undoEntries(name, c.records(info))
		}
		return undoContent(name, c.records(info))
	})
	if err != nil {
		return err
	}
	return c.Boot()
}

// records returns the path of the records of a file or directory. It depends on the inode, so a rename keeps it.
func (c *PageCache) records(info fs.FileInfo) string {
	return filepath.Join(c.dir, strconv.FormatUint(info.Sys().(*syscall.Stat_t).Ino, 10))
}

func (c *PageCache) covers(name string) bool {
	return strings.HasPrefix(filepath.Clean(name), c.root+"/")
}

// entryRecord describes a change of one name in a directory.
type entryRecord struct {
	Name string
	// From is the previous name of a renamed entry.
	From string `json:",omitempty"`
	// Saved is the path at which the previous entry with Name is kept. Without From and Saved, the entry is new.
	Saved string `json:",omitempty"`
}

// change records a change of the entry name, and then calls do. With saves, do must move or link the previous entry to the
// path that it receives. c.mu must be locked.
func (c *PageCache) change(name, from string, saves bool, do func(saved string) error) error {
	parent, err := os.Stat(filepath.Dir(name))
	if err != nil {
		return err
	}
	dir := c.records(parent)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	log, err := os.OpenFile(filepath.Join(dir, logName), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	before, err := log.Stat()
	if err != nil {
		return err
	}
	r := entryRecord{Name: filepath.Base(name), From: from}
	if saves {
		r.Saved = filepath.Join(dir, rand.Text())
	}
	if err := json.NewEncoder(log).Encode(r); err != nil {
		return err
	}
	if err = do(r.Saved); err != nil {
		_ = log.Truncate(before.Size()) // the caller needs the error of the call unchanged
	}
	return err
}

// undoEntries undoes the recorded changes of a directory. A killed process may have recorded a change without making it.
func undoEntries(dir, records string) error {
	log, err := os.ReadFile(filepath.Join(records, logName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, line := range slices.Backward(slices.Collect(bytes.Lines(log))) {
		var r entryRecord
		if err := errors.Join(err, json.Unmarshal(line, &r)); err != nil {
			return err
		}
		name, from := filepath.Join(dir, r.Name), filepath.Join(dir, r.From)
		switch {
		case r.From == "" && r.Saved == "":
			err = os.RemoveAll(name)
		case r.From != "" && !exists(from):
			err = os.Rename(name, from)
		}
		if err == nil && r.Saved != "" && exists(r.Saved) && !exists(name) {
			err = os.Rename(r.Saved, name)
		}
	}
	return err
}

func exists(name string) bool {
	_, err := os.Lstat(name)
	return err == nil
}

// forget removes the records in a path, and those of the entries that are saved there. Otherwise they would apply to the
// next files with the same inodes.
func (c *PageCache) forget(records string) error {
	if err := os.Remove(filepath.Join(records, logName)); err == nil { // first, because it refers to the saved entries
		_ = filepath.Walk(records, func(name string, info fs.FileInfo, err error) error {
			if err == nil && name != records {
				_ = c.forget(c.records(info))
			}
			return nil
		})
	}
	return os.RemoveAll(records)
}

// OpenFile implements env.FS.
func (c *PageCache) OpenFile(name string, flag int, perm fs.FileMode) (file env.File, err error) {
	if name == BootIDFile {
		name = filepath.Join(c.dir, bootName)
	}
	if !c.covers(name) {
		return c.FS.OpenFile(name, flag, perm)
	}
	inner := flag &^ os.O_TRUNC
	if flag&os.O_WRONLY != 0 {
		inner = inner&^os.O_WRONLY | os.O_RDWR // to read the bytes that a write replaces
	}
	open := func(string) error { file, err = c.FS.OpenFile(name, inner, perm); return err }
	c.mu.Lock()
	if flag&os.O_CREATE != 0 && !exists(name) {
		err = c.change(name, "", false, open)
	} else {
		err = open("")
	}
	c.mu.Unlock()
	if err != nil {
		return nil, err
	}
	file = &cachedFile{File: file, cache: c, appends: flag&os.O_APPEND != 0}
	if flag&os.O_TRUNC != 0 {
		if err := file.Truncate(0); err != nil {
			return nil, errors.Join(err, file.Close())
		}
	}
	return file, nil
}

// MkdirAll implements env.FS.
func (c *PageCache) MkdirAll(name string, perm fs.FileMode) error {
	name = filepath.Clean(name)
	if !c.covers(name) || exists(name) {
		return c.FS.MkdirAll(name, perm)
	}
	if err := c.MkdirAll(filepath.Dir(name), perm); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if exists(name) { // another goroutine has created it
		return nil
	}
	return c.change(name, "", false, func(string) error { return c.FS.MkdirAll(name, perm) })
}

// Rename implements env.FS. A move to another directory counts as synced.
func (c *PageCache) Rename(from, to string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.covers(to) || filepath.Dir(from) != filepath.Dir(to) || from == to || !exists(from) {
		return c.FS.Rename(from, to)
	}
	old, err := os.Lstat(to)
	return c.change(to, filepath.Base(from), err == nil && !old.IsDir(), func(saved string) error {
		if saved != "" {
			if err := os.Link(to, saved); err != nil {
				return err
			}
		}
		return c.FS.Rename(from, to)
	})
}

// Remove implements env.FS.
func (c *PageCache) Remove(name string) error {
	if entries, _ := os.ReadDir(name); len(entries) > 0 || !c.covers(name) || !exists(name) {
		return c.FS.Remove(name)
	}
	return c.RemoveAll(name)
}

// RemoveAll implements env.FS. The entry uses its disk space until its directory is synced.
func (c *PageCache) RemoveAll(name string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.covers(name) || !exists(name) {
		return c.FS.RemoveAll(name)
	}
	return c.change(name, "", true, func(saved string) error { return os.Rename(name, saved) })
}

// SyncDir implements env.FS.
func (c *PageCache) SyncDir(name string) error {
	if err := c.synced(os.Stat(name)); err != nil {
		return err
	}
	return c.FS.SyncDir(name)
}

// synced removes the records of a file or directory. It is called before the sync, so that it keeps the records of changes
// that begin during the sync.
func (c *PageCache) synced(info fs.FileInfo, err error) error {
	if err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.forget(c.records(info))
}
