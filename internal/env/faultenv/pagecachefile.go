package faultenv

import (
	"encoding/binary"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"slices"
	"syscall"

	"github.com/quorate/quorate/internal/env"
)

// The records of a file begin with its size at the last sync. Each further record has an offset, a length, and the
// synced bytes that a change has replaced there. So an append needs no record. Each number has numberBytes.
const numberBytes = 8

// cachedFile is an open file of a [PageCache].
type cachedFile struct {
	env.File
	cache   *PageCache
	appends bool
}

// record records a change of the bytes between two offsets. The cache must be locked.
func (f *cachedFile) record(from, to int64) error {
	info, err := f.Stat()
	if err != nil || info.Sys().(*syscall.Stat_t).Nlink == 0 { // its inode may soon belong to another file
		return err
	}
	records, err := os.OpenFile(f.cache.records(info), os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer records.Close()
	var added []byte
	head := make([]byte, numberBytes)
	if _, err := records.ReadAt(head, 0); err != nil {
		binary.BigEndian.PutUint64(head, uint64(info.Size()))
		added = head
	}
	if to = min(to, info.Size(), int64(binary.BigEndian.Uint64(head))); from < to {
		old := make([]byte, to-from)
		if _, err := f.ReadAt(old, from); err != nil {
			return err
		}
		added = binary.BigEndian.AppendUint64(added, uint64(from))
		added = append(binary.BigEndian.AppendUint64(added, uint64(len(old))), old...)
	}
	_, err = records.Write(added)
	return err
}

// undoContent restores the content that a file had at its last sync.
func undoContent(name, records string) error {
	rest, err := os.ReadFile(records)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(rest) < numberBytes {
		return nil
	}
	if err != nil {
		return err
	}
	number := func() int64 {
		n := binary.BigEndian.Uint64(rest)
		rest = rest[numberBytes:]
		return int64(min(n, math.MaxInt64))
	}
	size := number()
	var changes []dataChange
	for len(rest) >= 2*numberBytes {
		at := number()
		n := min(number(), int64(len(rest)))
		changes, rest = append(changes, dataChange{at: at, replaced: rest[:n]}), rest[n:]
	}
	file, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	for _, c := range slices.Backward(changes) {
		if _, err := file.WriteAt(c.replaced, c.at); err != nil {
			return err
		}
	}
	info, err := file.Stat()
	if err != nil {
		return err
	}
	return file.Truncate(min(size, info.Size())) // a Damage may have shortened the file
}

func (f *cachedFile) Write(p []byte) (int, error) {
	f.cache.mu.Lock()
	defer f.cache.mu.Unlock()
	whence := io.SeekCurrent
	if f.appends {
		whence = io.SeekEnd
	}
	at, err := f.Seek(0, whence)
	if err == nil {
		err = f.record(at, at+int64(len(p)))
	}
	if err != nil {
		return 0, err
	}
	return f.File.Write(p)
}

func (f *cachedFile) WriteAt(p []byte, at int64) (int, error) {
	f.cache.mu.Lock()
	defer f.cache.mu.Unlock()
	if err := f.record(at, at+int64(len(p))); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, at)
}

func (f *cachedFile) Truncate(size int64) error {
	f.cache.mu.Lock()
	defer f.cache.mu.Unlock()
	if err := f.record(size, math.MaxInt64); err != nil {
		return err
	}
	return f.File.Truncate(size)
}

func (f *cachedFile) Sync() error {
	if err := f.cache.synced(f.Stat()); err != nil {
		return err
	}
	return f.File.Sync()
}
