package log

import (
	"io"
	"slices"
	"sort"
	"sync"
)

const (
	// indexTailEntries is the number of index entries that are collected in memory before they are written in one call.
	indexTailEntries = 64
	// indexBlockBytes is the read size at the end of a search in an index.
	indexBlockBytes = 4096
)

// sparseIndex is a file of index entries with a fixed size, in ascending order. It keeps the newest entries in memory
// and writes several at once. So most appends to the log do not write to the index file.
//
// Only the goroutine that holds the log's writer lock may change the index. Any number of goroutines may search it at
// the same time.
type sparseIndex struct {
	file       cachedFile
	entryBytes int
	// held keeps all new entries in memory until write is called.
	held bool

	mu sync.RWMutex
	// written is the number of entries in the file.
	written int
	// tail contains the newest entries, which are not in the file yet.
	tail []byte
}

// entries returns the number of entries in the file and in memory.
func (x *sparseIndex) entries() int {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return x.written + len(x.tail)/x.entryBytes
}

// add appends an entry. When indexTailEntries entries are in memory, it writes them to the file.
func (x *sparseIndex) add(h *handles, entry []byte) error {
	x.mu.Lock()
	x.tail = append(x.tail, entry...)
	full := !x.held && len(x.tail) >= indexTailEntries*x.entryBytes
	x.mu.Unlock()
	if full {
		return x.write(h)
	}
	return nil
}

// write writes the entries that are only in memory to the file.
func (x *sparseIndex) write(h *handles) error {
	if len(x.tail) == 0 { // only the writer changes it
		return nil
	}
	file, err := h.acquire(&x.file, true)
	if err != nil {
		return err
	}
	defer h.release(&x.file)
	if _, err := file.WriteAt(x.tail, int64(x.written)*int64(x.entryBytes)); err != nil {
		return storage("write", x.file.path(), err)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.written += len(x.tail) / x.entryBytes
	x.tail = x.tail[:0]
	return nil
}

// reset sets the number of entries in the file, and removes those in memory.
func (x *sparseIndex) reset(written int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.written, x.tail = written, nil
}

// indexState describes the entries of an index: the size of those in the file, and a copy of the others.
type indexState struct {
	bytes int64
	tail  []byte
}

func (x *sparseIndex) state() indexState {
	x.mu.RLock()
	defer x.mu.RUnlock()
	return indexState{int64(x.written) * int64(x.entryBytes), slices.Clone(x.tail)}
}

// between returns the entries from the number from up to the number to.
func (x *sparseIndex) between(h *handles, from, to int) ([]byte, error) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	p := make([]byte, max(0, min(to, x.written)-from)*x.entryBytes)
	if len(p) > 0 {
		file, err := h.acquire(&x.file, false)
		if err != nil {
			return nil, err
		}
		defer h.release(&x.file)
		if err := readFull(file, p, int64(from)*int64(x.entryBytes)); err != nil {
			return nil, storage("read", x.file.path(), err)
		}
	}
	inTail := func(i int) int { return min(len(x.tail), max(0, i-x.written)*x.entryBytes) }
	return append(p, x.tail[inTail(from):inTail(to)]...), nil
}

// keep truncates the index to its first n entries.
func (x *sparseIndex) keep(h *handles, n int) error {
	x.mu.Lock()
	if n >= x.written {
		x.tail = x.tail[:min(len(x.tail), (n-x.written)*x.entryBytes)]
		x.mu.Unlock()
		return nil
	}
	x.tail, x.written = x.tail[:0], n
	x.mu.Unlock() // do not block searches while writing
	file, err := h.acquire(&x.file, true)
	if err != nil {
		return err
	}
	defer h.release(&x.file)
	if err := file.Truncate(int64(n) * int64(x.entryBytes)); err != nil {
		return storage("truncate", x.file.path(), err)
	}
	return nil
}

// floor finds the last entry for which atMost is true. atMost must be true for the first entries of the index and false
// for all following ones. floor returns the number of entries for which it is true, and a copy of the last of them. The
// copy is nil if the number is 0.
func (x *sparseIndex) floor(h *handles, atMost func(entry []byte) bool) (int, []byte, error) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	if len(x.tail) > 0 && atMost(x.tail[:x.entryBytes]) {
		n := x.search(x.tail, atMost)
		return x.written + n, append([]byte(nil), x.tail[(n-1)*x.entryBytes:n*x.entryBytes]...), nil
	}
	if x.written == 0 {
		return 0, nil, nil
	}
	file, err := h.acquire(&x.file, false)
	if err != nil {
		return 0, nil, err
	}
	defer h.release(&x.file)
	n, entry, err := x.searchFile(file, atMost)
	if err != nil {
		return 0, nil, storage("read", x.file.path(), err)
	}
	return n, entry, nil
}

// ends returns the first entry, the last entry and the number of entries.
func (x *sparseIndex) ends(h *handles) (first, last []byte, n int, err error) {
	x.mu.RLock()
	defer x.mu.RUnlock()
	n = x.written + len(x.tail)/x.entryBytes
	if n == 0 {
		return nil, nil, 0, nil
	}
	if first, err = x.entry(h, 0); err != nil {
		return nil, nil, 0, err
	}
	last, err = x.entry(h, n-1)
	return first, last, n, err
}

func (x *sparseIndex) entry(h *handles, i int) ([]byte, error) {
	e := make([]byte, x.entryBytes)
	if i >= x.written {
		copy(e, x.tail[(i-x.written)*x.entryBytes:])
		return e, nil
	}
	file, err := h.acquire(&x.file, false)
	if err != nil {
		return nil, err
	}
	defer h.release(&x.file)
	return e, storage("read", x.file.path(), readFull(file, e, int64(i)*int64(x.entryBytes)))
}

func (x *sparseIndex) search(p []byte, atMost func(entry []byte) bool) int {
	return sort.Search(len(p)/x.entryBytes, func(i int) bool {
		return !atMost(p[i*x.entryBytes : (i+1)*x.entryBytes])
	})
}

// searchFile does the work of floor for the entries in the file. It does a binary search until the remaining entries
// fit into one read.
func (x *sparseIndex) searchFile(file io.ReaderAt, atMost func(entry []byte) bool) (int, []byte, error) {
	perBlock := indexBlockBytes / x.entryBytes
	var buf [indexBlockBytes]byte
	low, high := 0, x.written // atMost is true for entries below low, and false from high on
	for high-low > perBlock {
		middle := (low + high) / 2
		if err := readFull(file, buf[:x.entryBytes], int64(middle)*int64(x.entryBytes)); err != nil {
			return 0, nil, err
		}
		if atMost(buf[:x.entryBytes]) {
			low = middle
		} else {
			high = middle
		}
	}
	block := buf[:(high-low)*x.entryBytes]
	if err := readFull(file, block, int64(low)*int64(x.entryBytes)); err != nil {
		return 0, nil, err
	}
	n := x.search(block, atMost)
	if n == 0 {
		return low, nil, nil // only if low is 0
	}
	return low + n, append([]byte(nil), block[(n-1)*x.entryBytes:n*x.entryBytes]...), nil
}

// readFull reads len(p) bytes at an offset. If the file is too short, the error is io.ErrUnexpectedEOF.
func readFull(file io.ReaderAt, p []byte, at int64) error {
	n, err := file.ReadAt(p, at)
	if n == len(p) {
		return nil
	}
	if err == nil || err == io.EOF {
		err = io.ErrUnexpectedEOF
	}
	return err
}
