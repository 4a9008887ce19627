package log

import (
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/internal/env"
)

// abortedBytes is the size of an entry in a .txnindex file. The format is Kafka's (AbortedTxn), big endian: version 0
// (int16), producer id, first offset, last offset, last stable offset (int64 each).
const abortedBytes = 2 + 4*8

// AbortedTransaction is a producer's transaction that was aborted. Consumers ignore the producer's records from the
// first offset up to the marker.
type AbortedTransaction struct {
	ProducerID  int64
	FirstOffset int64
}

// abortedEntry is an entry of a .txnindex file.
type abortedEntry struct {
	AbortedTransaction
	lastOffset int64 // of the marker
	// stable is the last stable offset after the marker. All transactions that end later have their records there or
	// above it.
	stable int64
}

// abortedIndex contains the transactions whose abort marker is in one segment, in the order of the markers. The file has
// the same content, and exists only if there are any. segment.mu protects entries.
type abortedIndex struct {
	file    cachedFile
	entries []abortedEntry
}

var errAborted = errors.New("log: not an index of aborted transactions")

// loadAborted reads the .txnindex file of the segment. The error is errAborted if its content is invalid.
func (s *segment) loadAborted(f env.FS) error {
	data, err := env.ReadFile(f, s.aborted.file.path())
	if err != nil {
		return storage("read", s.aborted.file.path(), err)
	}
	if len(data)%abortedBytes != 0 {
		return errAborted
	}
	entries := make([]abortedEntry, 0, len(data)/abortedBytes)
	previous := s.base - 1
	for ; len(data) > 0; data = data[abortedBytes:] {
		at := func(i int) int64 { return int64(binary.BigEndian.Uint64(data[2+8*i:])) }
		e := abortedEntry{AbortedTransaction{at(0), at(1)}, at(2), at(3)}
		if binary.BigEndian.Uint16(data) != 0 || e.lastOffset <= previous || e.FirstOffset > e.lastOffset {
			return errAborted
		}
		previous = e.lastOffset
		entries = append(entries, e)
	}
	s.aborted.entries = entries
	return nil
}

// addAborted adds a transaction whose abort marker was written to the segment.
func (s *segment) addAborted(h *handles, e abortedEntry) error {
	file, err := h.acquire(&s.aborted.file, true)
	if err != nil {
		return err
	}
	defer h.release(&s.aborted.file)
	p := marshalAborted([]abortedEntry{e})
	entries := s.abortedEntries()
	if _, err := file.WriteAt(p, int64(len(entries))*abortedBytes); err != nil {
		return storage("write", s.aborted.file.path(), err)
	}
	s.setAborted(append(entries, e))
	return nil
}

func marshalAborted(entries []abortedEntry) []byte {
	p := make([]byte, 0, len(entries)*abortedBytes)
	for _, e := range entries {
		p = append(p, 0, 0)
		for _, v := range [...]int64{e.ProducerID, e.FirstOffset, e.lastOffset, e.stable} {
			p = binary.BigEndian.AppendUint64(p, uint64(v))
		}
	}
	return p
}

// rewriteAborted replaces all entries of the segment, in memory and on disk.
func (s *segment) rewriteAborted(h *handles, entries []abortedEntry) error {
	s.setAborted(entries)
	s.seal = nil
	h.drop(&s.aborted.file)
	path := s.aborted.file.path()
	if _, there, err := fileSize(h.fs, path); err != nil || !there && len(entries) == 0 {
		return err
	}
	return storage("write", path, env.WriteFileAtomic(h.fs, path, marshalAborted(entries), 0o600))
}

// abortedWithin returns a copy of the entries whose markers are in a span.
func abortedWithin(entries []abortedEntry, span Span) []abortedEntry {
	return slices.DeleteFunc(slices.Clone(entries), func(e abortedEntry) bool { return e.lastOffset < span.Start || e.lastOffset >= span.End })
}

func compareMarkers(a, b abortedEntry) int { return cmp.Compare(a.lastOffset, b.lastOffset) }

// truncateAborted removes the transactions whose marker is at or above an offset.
func (s *segment) truncateAborted(h *handles, offset int64) error {
	entries := s.abortedEntries()
	n := len(entries)
	for n > 0 && entries[n-1].lastOffset >= offset {
		n--
	}
	if n == len(entries) {
		return nil
	}
	s.setAborted(slices.Clone(entries[:n])) // readers may still use the old entries
	return s.cutAborted(h)
}

// cutAborted removes what follows the current entries in the file, and syncs the file. Otherwise, removed entries could
// reappear after a crash, and consumers would ignore new records.
func (s *segment) cutAborted(h *handles) error {
	file, err := h.acquire(&s.aborted.file, true)
	if err != nil {
		return err
	}
	defer h.release(&s.aborted.file)
	if err := file.Truncate(int64(len(s.abortedEntries())) * abortedBytes); err != nil {
		return storage("truncate", s.aborted.file.path(), err)
	}
	return storage("sync", s.aborted.file.path(), file.Sync())
}

func (s *segment) abortedEntries() []abortedEntry {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.aborted.entries
}

func (s *segment) setAborted(entries []abortedEntry) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.aborted.entries = entries
}

// abortedIn returns the aborted transactions that overlap the offsets between from and end. The first segment in list is
// the one that contains from. (Kafka: UnifiedLog.collectAbortedTransactions.)
func abortedIn(list []*segment, from, end int64) []AbortedTransaction {
	var found []AbortedTransaction
	for _, s := range list {
		for _, e := range s.abortedEntries() {
			if e.lastOffset >= from && e.FirstOffset < end {
				found = append(found, e.AbortedTransaction)
			}
			if e.stable >= end {
				return found
			}
		}
	}
	return found
}

// abortedInSlice returns the aborted transactions that overlap the batches of a read. The batches start at the offset
// from in the first segment in list, and end at a position in the file of this segment.
func (l *Log) abortedInSlice(list []*segment, from, upperBound, position int64) ([]AbortedTransaction, error) {
	found := abortedIn(list, from, upperBound)
	if len(found) == 0 {
		return nil, nil
	}
	end := upperBound
	if len(list) > 1 {
		end = min(end, list[1].base)
	}
	err := list[0].look(l.handles, position, func(b recordbatch.Batch, _ int64) (bool, error) {
		end = min(end, b.BaseOffset()) // of the first batch that is not returned
		return false, nil
	})
	if errors.Is(err, ErrCorruptBatch) {
		err = nil // the list may be longer than necessary; the next read finds the damage
	}
	return slices.DeleteFunc(found, func(a AbortedTransaction) bool { return a.FirstOffset >= end }), err
}
