package faultenv

import (
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/quorate/quorate/internal/env"
)

// ErrFrozen is returned by every call after [Disk.Freeze], until [Disk.Restart] or [Disk.Crash] starts the next process.
// Files that an earlier process has opened return it permanently.
var ErrFrozen = errors.New("faultenv: the process was killed")

// diskBytes is the size that [Disk.Space] returns.
const diskBytes = 1 << 40

// Disk is a file system in memory that can lose unsynced changes, like a disk after a power failure.
type Disk struct {
	mu     sync.Mutex
	root   *inode
	life   int
	frozen bool
	// detached is set between Detach and Remount. mounts counts the mounts after the first one.
	detached bool
	mounts   int
	open     int
	calls    map[string]int
	// Now returns the modification time for files. It may be replaced before the first use.
	Now func() time.Time
}

// inode is a file or a directory. It stores its current content, and for each change since the last sync what is needed
// to undo it. So neither a write nor a sync copies the whole content.
type inode struct {
	isDir bool
	mtime time.Time

	// For a directory.
	entries  map[string]*inode
	unsynced []entryChange

	// For a file.
	data       []byte
	writes     []dataChange
	lockedLife int // the process that has locked the file, or 0
	// stale contains the pages on the disk that differ from the clean pages in data, by their number.
	stale  map[int64][]byte
	failed bool // a write-back has failed, and no sync has reported it yet
}

// entryChange is the change of one name in a directory, or of the two names of a rename.
type entryChange struct {
	names  [2]string // the second one may be empty
	before [2]*inode // nil if the name did not exist
}

// dataChange is a write, or a truncation, of the content from an offset on.
type dataChange struct {
	at       int64
	n        int    // number of written bytes; 0 for a truncation
	replaced []byte // the previous content from this offset on, as far as the change has replaced it
	size     int64  // the previous size of the file
}

// NewDisk returns an empty disk.
func NewDisk() *Disk {
	return &Disk{root: newDir(), life: 1, calls: make(map[string]int), Now: time.Now}
}

func newDir() *inode { return &inode{isDir: true, entries: make(map[string]*inode)} }

// Calls returns the number of calls of a kind: open, write, sync, syncdir, truncate, rename, remove, read.
func (d *Disk) Calls(kind string) int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.calls[kind]
}

// OpenFiles returns the number of open files.
func (d *Disk) OpenFiles() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.open
}

// enter counts a call of this kind and locks the disk. The caller must unlock it, even after an error.
func (d *Disk) enter(kind string) error {
	d.mu.Lock()
	d.calls[kind]++
	if d.frozen {
		return ErrFrozen
	}
	if d.detached {
		return syscall.EIO
	}
	return nil
}

func (d *Disk) lookup(name string) (*inode, error) {
	n := d.root
	for rest := filepath.Clean(name); rest != ""; {
		var part string
		part, rest, _ = strings.Cut(rest, "/")
		if part == "" || part == "." {
			continue
		}
		if n = n.entries[part]; n == nil {
			return nil, fs.ErrNotExist
		}
	}
	return n, nil
}

// parent returns the parent directory of a path, and the last element of the path.
func (d *Disk) parent(name string) (*inode, string, error) {
	name = filepath.Clean(name)
	base := filepath.Base(name)
	if base == "/" || base == "." {
		return nil, "", fs.ErrInvalid
	}
	dir, err := d.lookup(strings.TrimSuffix(name, base))
	return dir, base, err
}

// set changes an entry of a directory. If to is nil, it removes the entry.
func (n *inode) set(name string, to *inode) {
	n.unsynced = append(n.unsynced, entryChange{names: [2]string{name}, before: [2]*inode{n.entries[name]}})
	n.restore(name, to)
}

func (n *inode) restore(name string, to *inode) {
	if to == nil {
		delete(n.entries, name)
	} else {
		n.entries[name] = to
	}
}

func pathError(op, name string, err error) error { return &fs.PathError{Op: op, Path: name, Err: err} }

// OpenFile implements env.FS.
func (d *Disk) OpenFile(name string, flag int, _ fs.FileMode) (env.File, error) {
	err := d.enter("open")
	defer d.mu.Unlock()
	if err != nil {
		return nil, pathError("open", name, err)
	}
	n, err := d.openLocked(name, flag)
	if err != nil {
		return nil, pathError("open", name, err)
	}
	d.open++
	return &file{disk: d, node: n, name: name, life: d.life, append: flag&os.O_APPEND != 0, direct: flag&env.Uncached != 0}, nil
}

func (d *Disk) openLocked(name string, flag int) (*inode, error) {
	dir, base, err := d.parent(name)
	if err != nil {
		return nil, err
	}
	n := dir.entries[base]
	switch {
	case n == nil && flag&os.O_CREATE == 0:
		return nil, fs.ErrNotExist
	case n != nil && flag&os.O_EXCL != 0:
		return nil, fs.ErrExist
	case n != nil && n.isDir:
		return nil, syscall.EISDIR
	case n == nil:
		n = &inode{mtime: d.Now()}
		dir.set(base, n)
	}
	if flag&os.O_TRUNC != 0 {
		n.truncate(0)
	}
	return n, nil
}

// MkdirAll implements env.FS.
func (d *Disk) MkdirAll(name string, _ fs.FileMode) error {
	err := d.enter("mkdir")
	defer d.mu.Unlock()
	if err != nil {
		return pathError("mkdir", name, err)
	}
	n := d.root
	for part := range strings.SplitSeq(filepath.Clean(name), "/") {
		if part == "" || part == "." {
			continue
		}
		next := n.entries[part]
		if next == nil {
			next = newDir()
			n.set(part, next)
		}
		if !next.isDir {
			return pathError("mkdir", name, syscall.ENOTDIR)
		}
		n = next
	}
	return nil
}

// Rename implements env.FS, within one directory.
func (d *Disk) Rename(from, to string) error {
	err := d.enter("rename")
	defer d.mu.Unlock()
	if err != nil {
		return pathError("rename", from, err)
	}
	dir, base, err := d.parent(from)
	if err != nil || dir.entries[base] == nil {
		return pathError("rename", from, fs.ErrNotExist)
	}
	target, targetBase, err := d.parent(to)
	if err != nil || target != dir {
		return pathError("rename", to, fs.ErrInvalid)
	}
	n, old := dir.entries[base], dir.entries[targetBase]
	if old != nil && old.isDir && len(old.entries) > 0 {
		return pathError("rename", to, syscall.ENOTEMPTY)
	}
	if base == targetBase {
		return nil
	}
	delete(dir.entries, base)
	dir.entries[targetBase] = n
	dir.unsynced = append(dir.unsynced, entryChange{[2]string{base, targetBase}, [2]*inode{n, old}})
	return nil
}

// Remove implements env.FS.
func (d *Disk) Remove(name string) error { return d.remove(name, false) }

// RemoveAll implements env.FS.
func (d *Disk) RemoveAll(name string) error { return d.remove(name, true) }

func (d *Disk) remove(name string, all bool) error {
	err := d.enter("remove")
	defer d.mu.Unlock()
	if err != nil {
		return pathError("remove", name, err)
	}
	dir, base, err := d.parent(name)
	if err != nil || dir.entries[base] == nil {
		if all {
			return nil
		}
		return pathError("remove", name, fs.ErrNotExist)
	}
	if n := dir.entries[base]; n.isDir && len(n.entries) > 0 && !all {
		return pathError("remove", name, syscall.ENOTEMPTY)
	}
	dir.set(base, nil)
	return nil
}

// ReadDir implements env.FS.
func (d *Disk) ReadDir(name string) ([]fs.DirEntry, error) {
	err := d.enter("readdir")
	defer d.mu.Unlock()
	if err != nil {
		return nil, pathError("readdir", name, err)
	}
	n, err := d.lookup(name)
	if err != nil || !n.isDir {
		return nil, pathError("readdir", name, fs.ErrNotExist)
	}
	var list []fs.DirEntry
	for _, base := range slices.Sorted(maps.Keys(n.entries)) {
		list = append(list, fs.FileInfoToDirEntry(n.entries[base].info(base)))
	}
	return list, nil
}

// Stat implements env.FS.
func (d *Disk) Stat(name string) (fs.FileInfo, error) {
	err := d.enter("stat")
	defer d.mu.Unlock()
	if err != nil {
		return nil, pathError("stat", name, err)
	}
	n, err := d.lookup(name)
	if err != nil {
		return nil, pathError("stat", name, err)
	}
	return n.info(filepath.Base(name)), nil
}

// Space implements env.FS. The disk has always the same free space. [FS.SetSpace] limits it.
func (d *Disk) Space(string) (size, free int64, err error) { return diskBytes, diskBytes, nil }

// SyncDir implements env.FS.
func (d *Disk) SyncDir(name string) error {
	err := d.enter("syncdir")
	defer d.mu.Unlock()
	if err != nil {
		return pathError("syncdir", name, err)
	}
	n, err := d.lookup(name)
	if err != nil {
		return pathError("syncdir", name, err)
	}
	n.unsynced = nil
	return nil
}

// Lock implements env.FS. The lock ends when the process ends, see [Disk.Freeze].
func (d *Disk) Lock(name string) (io.Closer, error) {
	err := d.enter("lock")
	defer d.mu.Unlock()
	if err != nil {
		return nil, pathError("lock", name, err)
	}
	n, err := d.openLocked(name, os.O_CREATE)
	if err != nil {
		return nil, pathError("lock", name, err)
	}
	if n.lockedLife == d.life {
		return nil, pathError("lock", name, env.ErrLocked)
	}
	n.lockedLife = d.life
	return &diskLock{d, n, d.life}, nil
}

type diskLock struct {
	disk *Disk
	node *inode
	life int
}

func (l *diskLock) Close() error {
	l.disk.mu.Lock()
	defer l.disk.mu.Unlock()
	if l.node.lockedLife == l.life {
		l.node.lockedLife = 0
	}
	return nil
}
