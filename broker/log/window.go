package log

import (
	"errors"
	"io"
	"syscall"

	"github.com/quorate/quorate/internal/env"
)

const (
	// windowBytes is the read size of a survey. Uncached reads have no read-ahead, so only large ones keep a disk busy.
	windowBytes = 4 << 20
	// sectorBytes is the size of the smallest part of a file that counts as unreadable.
	sectorBytes = 4096
	// badSectorsMax is how many unreadable sectors of one file are searched. A failed read can take seconds. After this
	// number, a failed read makes the rest of its window unreadable.
	badSectorsMax = 256
)

// window reads a file that may be damaged. Bytes that the disk cannot read are returned as zeros, which no check accepts.
// After any other error, all reads return zeros and err is set.
type window struct {
	file io.ReaderAt
	size int64
	// pace is called with the number of new bytes after each read. It may be nil.
	pace func(bytes int64) error
	err  error

	buf        []byte
	from, to   int64 // the positions in buf
	reached    int64 // the highest value of to
	badSectors int

	spare []byte     // for the next window, or nil without readAhead
	ahead chan error // the result of reading spare, or nil
}

// at returns at least n bytes from a position on, but nothing after the end of the file. They are valid until the next
// call. n must not exceed sectorBytes.
func (w *window) at(position int64, n int) []byte {
	if position >= w.size {
		return nil
	}
	if position < w.from || min(position+int64(n), w.size) > w.to {
		w.fill(position-position%sectorBytes, min(position+int64(n), w.size))
	}
	return w.buf[position-w.from : w.to-w.from]
}

// fill moves the window so that it contains the positions between from and to.
func (w *window) fill(from, to int64) {
	if next := w.to - sectorBytes; w.wait() && next <= from && to <= next+windowBytes {
		w.buf, w.spare = w.spare, w.buf
		w.from, w.to = next, min(next+windowBytes, w.size)
	} else {
		w.from, w.to = from, min(from+windowBytes, w.size)
		w.readSectors()
	}
	if w.to > w.reached && w.pace != nil && w.err == nil {
		w.err = w.pace(w.to - w.reached)
	}
	w.reached = max(w.reached, w.to)
	if w.spare == nil || w.to == w.size || w.err != nil {
		return
	}
	next := w.to - sectorBytes // the windows overlap, so that each header is in one of them
	p, done := w.spare[:min(windowBytes, w.size-next)], make(chan error, 1)
	w.ahead = done
	go func() { done <- readFull(w.file, p, next) }()
}

// readAhead prepares the window for an uncached file: a goroutine reads the next window while the caller uses the current
// one. The caller must call stop after its last read, and before it closes the file.
func (w *window) readAhead() (stop func()) {
	p, release := env.UncachedBuffer(2 * windowBytes)
	w.buf, w.spare = p[:windowBytes], p[windowBytes:]
	return func() {
		w.wait()
		w.buf, w.spare, w.from, w.to = nil, nil, 0, 0
		release()
	}
}

// wait waits for the read of the next window, and reports whether there was a successful one.
func (w *window) wait() bool {
	done := w.ahead
	w.ahead = nil
	return done != nil && <-done == nil
}

func (w *window) readSectors() {
	if w.buf == nil {
		w.buf = make([]byte, min(w.size, windowBytes))
	}
	p := w.buf[:w.to-w.from]
	if w.read(p, w.from) {
		return
	}
	for at := 0; at < len(p); at += sectorBytes {
		sector := p[at:min(at+sectorBytes, len(p))]
		if w.badSectors >= badSectorsMax || !w.read(sector, w.from+int64(at)) {
			w.badSectors++
			clear(sector)
		}
	}
}

func (w *window) read(p []byte, position int64) bool {
	if w.err != nil {
		return false
	}
	err := readFull(w.file, p, position)
	if err != nil && !isUnreadable(err) {
		w.err = err
	}
	return err == nil
}

// isUnreadable reports whether a read has failed because the data is lost, rather than because of the state of the process.
// File systems with checksums return EBADMSG.
func isUnreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, io.ErrUnexpectedEOF)
}
