package log

import (
	"os"
	"sync"

	"github.com/quorate/quorate/internal/env"
)

// handles is a cache of the open files of all logs. It opens a file at the first use and keeps it open. If more than
// max files are open, it closes the least recently used ones that are not in use. So more than max files are open only
// while more than max are in use at the same time.
//
// While the mutex of the cache is held, no other lock is taken and no system call is made.
type handles struct {
	fs  env.FS
	max int

	mu   sync.Mutex
	open int
	// head is the start of a ring of the open files, most recently used first. It is not a file itself.
	head cachedFile
}

// cachedFile is one file of a segment, open or closed.
type cachedFile struct {
	seg        *segment
	prev, next *cachedFile
	file       env.File
	users      int32
	kind       fileKind
	// closeAfterUse is set if release must close the file after its last use.
	closeAfterUse bool
	// closeErr is the error of closing the file, if no caller could receive the error. The next call of acquire returns
	// it.
	closeErr error
}

type fileKind uint8

const (
	kindLog fileKind = iota
	kindOffsetIndex
	kindTimeIndex
	kindSnapshot
	kindAborted
	kindGaps
)

var kindSuffix = [...]string{".log", ".index", ".timeindex", ".snapshot", ".txnindex", ".gaps"}

func newHandles(fs env.FS, max int) *handles {
	h := &handles{fs: fs, max: max}
	h.head.prev, h.head.next = &h.head, &h.head
	return h
}

func (f *cachedFile) path() string { return f.seg.path(f.kind) }

// acquire returns the open file, and opens it if necessary. If create is set, it creates a missing file. After each
// successful call, the caller must call release.
func (h *handles) acquire(f *cachedFile, create bool) (env.File, error) {
	if file, err := h.take(f); file != nil || err != nil {
		return file, err
	}
	flag := os.O_RDWR
	if create {
		flag |= os.O_CREATE
	}
	opened, err := h.fs.OpenFile(f.path(), flag, 0o600)
	if err != nil {
		return nil, storage("open", f.path(), err)
	}
	file, surplus := h.put(f, opened)
	for _, s := range surplus {
		h.shut(s.owner, s.file)
	}
	return file, nil
}

func (h *handles) take(f *cachedFile) (env.File, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f.closeErr != nil {
		return nil, storage("close", f.path(), f.closeErr)
	}
	if f.file == nil {
		return nil, nil
	}
	f.users++
	h.unlink(f)
	h.link(f)
	return f.file, nil
}

type surplusFile struct {
	owner *cachedFile
	file  env.File
}

// put adds a newly opened file to the cache. If another goroutine has opened the same file at the same time, put
// returns the file of that goroutine. It also returns the files that the caller must close.
func (h *handles) put(f *cachedFile, opened env.File) (env.File, []surplusFile) {
	h.mu.Lock()
	defer h.mu.Unlock()
	var surplus []surplusFile
	if f.file != nil {
		surplus = append(surplus, surplusFile{f, opened})
	} else {
		f.file = opened
		f.closeAfterUse = false
		h.link(f)
		h.open++
	}
	f.users++
	for victim := h.head.prev; h.open > h.max && victim != &h.head; {
		before := victim.prev
		if victim.users == 0 {
			surplus = append(surplus, surplusFile{victim, victim.file})
			h.forget(victim)
		}
		victim = before
	}
	return f.file, surplus
}

// adopt adds a file that the caller has opened, for example under another name. The caller must call release.
func (h *handles) adopt(f *cachedFile, opened env.File) {
	_, surplus := h.put(f, opened)
	for _, s := range surplus {
		h.shut(s.owner, s.file)
	}
}

func (h *handles) release(f *cachedFile) {
	h.mu.Lock()
	f.users--
	var file env.File
	if f.closeAfterUse && f.users == 0 {
		file = f.file
		h.forget(f)
	}
	h.mu.Unlock()
	if file != nil {
		h.shut(f, file)
	}
}

// drop closes the file. If the file is in use, it is closed after its last use.
func (h *handles) drop(f *cachedFile) {
	h.mu.Lock()
	var file env.File
	switch {
	case f.file == nil:
	case f.users > 0:
		f.closeAfterUse = true
	default:
		file = f.file
		h.forget(f)
	}
	h.mu.Unlock()
	if file != nil {
		h.shut(f, file)
	}
}

func (h *handles) shut(f *cachedFile, file env.File) {
	if err := file.Close(); err != nil {
		h.mu.Lock()
		f.closeErr = err
		h.mu.Unlock()
	}
}

func (h *handles) forget(f *cachedFile) {
	h.unlink(f)
	f.file = nil
	f.closeAfterUse = false
	h.open--
}

func (h *handles) link(f *cachedFile) {
	f.prev, f.next = &h.head, h.head.next
	h.head.next.prev = f
	h.head.next = f
}

func (h *handles) unlink(f *cachedFile) {
	f.prev.next, f.next.prev = f.next, f.prev
	f.prev, f.next = nil, nil
}
