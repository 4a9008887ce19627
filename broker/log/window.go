package log

import (
	"errors"
	"io"
	"sync"
	"syscall"
)

const (
	// windowBytes is the read size of a survey.
	windowBytes = 1 << 20
	// sectorBytes is the size of the smallest part of a file that counts as unreadable.
	sectorBytes = 4096
	// badSectorsMax is how many unreadable sectors of one file are searched. A failed read can take seconds. After this
	// number, a failed read makes its whole window unreadable.
	badSectorsMax = 256
)

var windowBuffers = sync.Pool{New: func() any { return new([windowBytes]byte) }}

// window reads a file that may be damaged. Bytes that the disk cannot read are returned as zeros, which no check accepts.
// After any other error, all reads return zeros and err is set.
type window struct {
	file io.ReaderAt
	size int64
	// pace is called with the number of new bytes after each read. It may be nil.
	pace func(bytes int64) error
	err  error

	buf        *[windowBytes]byte
	from, to   int64 // the positions in buf
	reached    int64 // the highest value of to
	badSectors int
}

// at returns at least n bytes from a position on, but nothing after the end of the file. They are valid until the next
// call. n must not exceed windowBytes - sectorBytes.
func (w *window) at(position int64, n int) []byte {
	if position >= w.size {
		return nil
	}
	if position < w.from || min(position+int64(n), w.size) > w.to {
		w.fill(position - position%sectorBytes)
	}
	return w.buf[position-w.from : w.to-w.from]
}

func (w *window) fill(from int64) {
	if w.buf == nil {
		w.buf = windowBuffers.Get().(*[windowBytes]byte)
	}
	w.from, w.to = from, min(from+windowBytes, w.size)
	p := w.buf[:w.to-from]
	if !w.read(p, from) {
		for at := 0; at < len(p); at += sectorBytes {
			sector := p[at:min(at+sectorBytes, len(p))]
			if w.badSectors >= badSectorsMax || !w.read(sector, from+int64(at)) {
				w.badSectors++
				clear(sector)
			}
		}
	}
	if w.to > w.reached && w.pace != nil && w.err == nil {
		w.err = w.pace(w.to - w.reached)
	}
	w.reached = max(w.reached, w.to)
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

func (w *window) close() {
	if w.buf != nil {
		windowBuffers.Put(w.buf)
	}
	w.buf, w.from, w.to = nil, 0, 0
}

// isUnreadable reports whether a read has failed because the data is lost, rather than because of the state of the process.
// File systems with checksums return EBADMSG.
func isUnreadable(err error) bool {
	return errors.Is(err, syscall.EIO) || errors.Is(err, syscall.EBADMSG) || errors.Is(err, io.ErrUnexpectedEOF)
}
