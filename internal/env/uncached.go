package env

import (
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"unsafe"
)

// Uncached is a flag of FS.OpenFile for a file that is only read. Reads then return what is on the disk. They neither use
// the page cache nor change it, except that they write dirty pages first. A file system that cannot do this ignores the
// flag. Only one goroutine at a time may use such a file.
const Uncached = 1 << 30

const (
	// directAlignment is the alignment of the address, the position and the size of a direct read. It is a multiple of
	// the logical block sizes of disks (open(2), O_DIRECT).
	directAlignment = 4096
	// directBytes is the largest size of a direct read through a buffer of this package.
	directBytes = 256 << 10
)

var directBuffers = sync.Pool{New: func() any {
	p := make([]byte, directBytes+directAlignment)
	p = p[(directAlignment-misalignment(p))%directAlignment:][:directBytes]
	return &p
}}

func misalignment(p []byte) int {
	return int(uintptr(unsafe.Pointer(unsafe.SliceData(p))) % directAlignment)
}

func openUncached(name string) (File, error) {
	f, err := os.OpenFile(name, os.O_RDONLY|directFlag, 0)
	if errors.Is(err, syscall.EINVAL) {
		return osFS{}.OpenFile(name, os.O_RDONLY, 0)
	}
	if err != nil {
		return nil, err
	}
	return &directFile{File: f}, nil
}

// directFile is a file with the flag O_DIRECT whose reads need no alignment.
type directFile struct {
	File
	at int64 // the position of Read
}

func (f *directFile) Read(p []byte) (int, error) {
	n, err := f.ReadAt(p, f.at)
	f.at += int64(n)
	return n, err
}

func (f *directFile) ReadAt(p []byte, at int64) (n int, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	wanted := len(p)
	p = p[:max(0, min(int64(len(p)), info.Size()-at))]
	if whole := len(p) - len(p)%directAlignment; misalignment(p) == 0 && at%directAlignment == 0 {
		n, err = f.File.ReadAt(p[:whole], at)
	}
	buf := directBuffers.Get().(*[]byte)
	defer directBuffers.Put(buf)
	for n < len(p) && err == nil {
		skip := int((at + int64(n)) % directAlignment)
		needed := min(skip+len(p)-n, directBytes)
		var got int
		got, err = f.File.ReadAt((*buf)[:(needed+directAlignment-1)/directAlignment*directAlignment], at+int64(n-skip))
		if got >= needed {
			err = nil // the last block of the file is incomplete
		}
		n += copy(p[n:], (*buf)[min(skip, got):min(needed, got)])
	}
	if errors.Is(err, syscall.EINVAL) { // the disk needs a larger alignment, or the file became shorter
		return f.readCached(p[:wanted], at)
	}
	if err == nil && n < wanted {
		err = io.EOF
	}
	return n, err
}

func (f *directFile) readCached(p []byte, at int64) (int, error) {
	cached, err := os.Open(f.Name())
	if err != nil {
		return 0, err
	}
	defer cached.Close()
	return cached.ReadAt(p, at)
}
