package faultenv

import (
	"io"
	"io/fs"
	"syscall"
	"time"
)

// file is an open file of one process.
type file struct {
	disk   *Disk
	node   *inode
	name   string
	life   int
	at     int64
	append bool // each write goes to the end of the file
	direct bool // reads bypass the page cache
	closed bool
}

// enter counts a call of this kind and locks the disk. The caller must unlock it, even after an error.
func (f *file) enter(kind string) error {
	if err := f.disk.enter(kind); err != nil {
		return pathError(kind, f.name, err)
	}
	if f.life != f.disk.life {
		return pathError(kind, f.name, ErrFrozen)
	}
	if f.closed {
		return pathError(kind, f.name, fs.ErrClosed)
	}
	return nil
}

func (f *file) Name() string { return f.name }

func (f *file) ReadAt(p []byte, off int64) (int, error) {
	err := f.enter("read")
	defer f.disk.mu.Unlock()
	if err != nil {
		return 0, err
	}
	return f.readAt(p, off)
}

func (f *file) readAt(p []byte, off int64) (int, error) {
	n, err := f.node.readAt(p, off)
	for page, onDisk := range f.node.stale {
		if at := page*pageBytes - off; f.direct && at < int64(n) && at+int64(len(onDisk)) > 0 {
			copy(p[max(0, at):n], onDisk[max(0, -at):])
		}
	}
	return n, err
}

func (n *inode) readAt(p []byte, off int64) (int, error) {
	if off < 0 {
		return 0, fs.ErrInvalid
	}
	if off >= int64(len(n.data)) {
		return 0, io.EOF
	}
	read := copy(p, n.data[off:])
	if read < len(p) {
		return read, io.EOF
	}
	return read, nil
}

func (f *file) Read(p []byte) (int, error) {
	err := f.enter("read")
	defer f.disk.mu.Unlock()
	if err != nil {
		return 0, err
	}
	n, err := f.readAt(p, f.at)
	f.at += int64(n)
	if n > 0 {
		err = nil
	}
	return n, err
}

func (f *file) WriteAt(p []byte, off int64) (int, error) {
	err := f.enter("write")
	defer f.disk.mu.Unlock()
	if err != nil {
		return 0, err
	}
	f.node.writeAt(p, off)
	f.node.mtime = f.disk.Now()
	return len(p), nil
}

func (f *file) Write(p []byte) (int, error) {
	err := f.enter("write")
	defer f.disk.mu.Unlock()
	if err != nil {
		return 0, err
	}
	if f.append {
		f.at = int64(len(f.node.data))
	}
	f.node.writeAt(p, f.at)
	f.node.mtime = f.disk.Now()
	f.at += int64(len(p))
	return len(p), nil
}

func (n *inode) writeAt(p []byte, off int64) {
	size, end := int64(len(n.data)), off+int64(len(p))
	n.writes = append(n.writes, dataChange{off, len(p), n.replaced(off, end), size})
	n.dirty(off, end)
	if off == size {
		n.data = append(n.data, p...)
		return
	}
	n.data = resize(n.data, max(size, end))
	copy(n.data[off:], p)
}

func (n *inode) truncate(size int64) {
	n.writes = append(n.writes, dataChange{size, 0, n.replaced(size, int64(len(n.data))), int64(len(n.data))})
	n.dirty(size, int64(len(n.data)))
	n.data = resize(n.data, size)
}

// replaced returns a copy of the content between two offsets, as far as the file reaches.
func (n *inode) replaced(from, to int64) []byte {
	if to = min(to, int64(len(n.data))); from >= to {
		return nil
	}
	return append([]byte(nil), n.data[from:to]...)
}

// resize truncates data or adds zeros.
func resize(data []byte, size int64) []byte {
	if size <= int64(len(data)) {
		return data[:size]
	}
	return append(data, make([]byte, size-int64(len(data)))...)
}

func (f *file) Truncate(size int64) error {
	err := f.enter("truncate")
	defer f.disk.mu.Unlock()
	if err != nil {
		return err
	}
	f.node.truncate(size)
	return nil
}

func (f *file) Sync() error {
	err := f.enter("sync")
	defer f.disk.mu.Unlock()
	if err != nil {
		return err
	}
	f.node.writes = f.node.writes[:0]
	if f.node.failed {
		f.node.failed = false
		return pathError("sync", f.name, syscall.EIO)
	}
	return nil
}

func (f *file) Seek(offset int64, whence int) (int64, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	switch whence {
	case io.SeekCurrent:
		offset += f.at
	case io.SeekEnd:
		offset += int64(len(f.node.data))
	}
	f.at = offset
	return offset, nil
}

func (f *file) Stat() (fs.FileInfo, error) {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	return f.node.info(f.name), nil
}

func (f *file) Close() error {
	f.disk.mu.Lock()
	defer f.disk.mu.Unlock()
	if f.closed {
		return pathError("close", f.name, fs.ErrClosed)
	}
	f.closed = true
	if f.life == f.disk.life {
		f.disk.open--
	}
	return nil
}

// info implements fs.FileInfo for a node.
type info struct {
	name  string
	size  int64
	dir   bool
	mtime time.Time
}

func (n *inode) info(name string) info { return info{name, int64(len(n.data)), n.isDir, n.mtime} }

func (i info) Name() string       { return i.name }
func (i info) Size() int64        { return i.size }
func (i info) ModTime() time.Time { return i.mtime }
func (i info) IsDir() bool        { return i.dir }
func (i info) Sys() any           { return nil }

func (i info) Mode() fs.FileMode {
	if i.dir {
		return fs.ModeDir | 0o755
	}
	return 0o644
}
