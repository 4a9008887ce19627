package log

import (
	"fmt"
	"math"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
)

// recentBatches is how many of a segment's newest batches are kept in memory, so that they are found without the index.
const recentBatches = 8

// segment is one part of a log. It has a file of record batches and two index files. The names of the files contain the
// first offset of the segment.
//
// Only the goroutine that holds the log's writer lock may change a segment. Any number of goroutines may read the
// batches at the same time, up to the position segment.size.
type segment struct {
	dir  string
	base int64

	log     cachedFile
	offsets offsetIndex
	times   timeIndex
	aborted abortedIndex
	gaps    sparseIndex

	// size is the number of bytes of whole batches. The file may contain incomplete bytes after them.
	size atomic.Int64
	// cuts counts the truncations of the file. A [Slice] uses it to detect a truncation after the slice was created.
	cuts *atomic.Int32
	// end is the offset after the last batch or hole. No batch in the file may end after it.
	end   atomic.Int64
	holes atomic.Pointer[[]hole] // ascending, replaced with each change
	// checked is set if gaps is complete: this release has written or examined all batches.
	checked atomic.Bool

	// The following fields may be used only while the log's writer lock is held.
	created        time.Time
	written        time.Time // when the newest batch was appended, or a later time; see keepAppendTimes
	firstTimestamp int64     // NoTimestamp if unknown
	sinceIndex     int64     // bytes since the newest index entry
	lastTime       timeEntry
	onDisk         bool   // the .log file exists
	next           int64  // the offset after the newest batch that was noted
	gapSum         uint32 // the CRC-32C of the entries of gaps
	seal           *seal  // the last description in the checksums, or nil
	replacing      bool   // compaction replaces the files, so the checksums must not describe them
	wrongIndex     bool   // an index file was found to be damaged when the segment was loaded
	mayEndEarly    bool   // see rules.mayEndEarly
	lost           []Span // see rules.lost

	mu sync.Mutex // protects the following fields
	// maxTimestamp is the largest timestamp in the segment. The first batch with this timestamp ends at maxOffset.
	maxTimestamp int64
	maxOffset    int64
	recent       []recentBatch // a ring
	recentAt     int
}

type recentBatch struct {
	base, next int64
	position   int32
	bytes      int32
}

func newSegment(dir string, base int64, created time.Time) *segment {
	s := &segment{
		dir:            dir,
		base:           base,
		created:        created,
		written:        created,
		firstTimestamp: recordbatch.NoTimestamp,
		lastTime:       timeEntry{timestamp: recordbatch.NoTimestamp},
		maxTimestamp:   recordbatch.NoTimestamp,
		maxOffset:      base,
		next:           base,
		cuts:           new(atomic.Int32),
	}
	s.end.Store(base)
	s.checked.Store(true)
	s.gaps.file = cachedFile{seg: s, kind: kindGaps}
	s.gaps.entryBytes = gapEntryBytes
	s.log = cachedFile{seg: s, kind: kindLog}
	s.offsets.file = cachedFile{seg: s, kind: kindOffsetIndex}
	s.offsets.entryBytes = offsetEntryBytes
	s.times.file = cachedFile{seg: s, kind: kindTimeIndex}
	s.aborted.file = cachedFile{seg: s, kind: kindAborted}
	s.times.entryBytes = timeEntryBytes
	return s
}

func (s *segment) path(kind fileKind) string { return segmentPath(s.dir, s.base, kind) }

// segmentPath returns the path of a segment's file with Kafka's name: the offset in 20 digits, and the suffix of the
// kind.
func segmentPath(dir string, offset int64, kind fileKind) string {
	return filepath.Join(dir, fmt.Sprintf("%020d%s", offset, kindSuffix[kind]))
}

// create creates the .log file of the segment. The file name contains the segment's first offset. So an empty log still
// has its start offset after a restart.
func (s *segment) create(h *handles) error {
	if _, err := h.acquire(&s.log, true); err != nil {
		return err
	}
	h.release(&s.log)
	s.onDisk = true
	return nil
}

// fits reports whether a batch with this size and last offset can be added without exceeding the 32 bits that the
// indexes have for positions and relative offsets.
func (s *segment) fits(bytes int, lastOffset int64) bool {
	return s.size.Load()+int64(bytes) <= math.MaxInt32 && lastOffset-s.base <= math.MaxInt32
}

// append writes whole batches in one call and indexes them. Readers do not see the batches until publish is called.
func (s *segment) append(h *handles, p []byte, interval int32) error {
	file, err := h.acquire(&s.log, !s.onDisk)
	if err != nil {
		return err
	}
	defer h.release(&s.log)
	s.onDisk = true
	at := s.size.Load()
	if _, err := file.WriteAt(p, at); err != nil {
		return storage("append to", s.path(kindLog), err)
	}
	for b := range recordbatch.All(p) {
		if err := s.note(h, b, at, interval); err != nil {
			return err
		}
		at += int64(len(b))
	}
	return nil
}

// publish makes n more bytes visible to readers.
func (s *segment) publish(n int) { s.size.Add(int64(n)) }

// note adds the batch at a position to the indexes and to the newest batches in memory. It uses only the header of the
// batch. The indexes get a new entry only after interval bytes of records.
func (s *segment) note(h *handles, b recordbatch.Batch, position int64, interval int32) error {
	if err := s.noteOffsets(h, b); err != nil {
		return err
	}
	s.noteTimestamp(b)
	last := int32(b.LastOffset() - s.base)
	if s.sinceIndex > int64(interval) {
		if err := s.offsets.add(h, last, int32(position)); err != nil {
			return err
		}
		if err := s.noteTime(h); err != nil {
			return err
		}
		s.sinceIndex = 0
	}
	s.sinceIndex += int64(b.Size())
	s.noteRecent(recentBatch{b.BaseOffset(), b.NextOffset(), int32(position), int32(b.Size())})
	return nil
}

func (s *segment) noteTimestamp(b recordbatch.Batch) {
	ts := b.MaxTimestamp()
	if s.firstTimestamp == recordbatch.NoTimestamp {
		s.firstTimestamp = ts
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if ts > s.maxTimestamp {
		s.maxTimestamp, s.maxOffset = ts, b.LastOffset()
	}
}

// noteTime adds the segment's largest timestamp to the time index, if it is larger than in the newest entry.
func (s *segment) noteTime(h *handles) error {
	ts, offset := s.newest()
	if ts <= s.lastTime.timestamp {
		return nil
	}
	s.lastTime = timeEntry{ts, int32(offset - s.base)}
	return s.times.add(h, s.lastTime)
}

func (s *segment) noteRecent(r recentBatch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.recent) < recentBatches {
		s.recent = append(s.recent, r)
		return
	}
	s.recent[s.recentAt] = r
	s.recentAt = (s.recentAt + 1) % recentBatches
}

// recentAtOffset searches the newest batches, which are kept in memory, for the one that contains an offset.
func (s *segment) recentAtOffset(offset int64) (recentBatch, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.recent {
		if r.base <= offset && offset < r.next {
			return r, true
		}
	}
	return recentBatch{}, false
}

// recentEnd returns the file position of the last batch boundary that is not after the offset upperBound and not after
// the file position limit. It searches only the newest batches, which are kept in memory. ok is false if it finds none.
func (s *segment) recentEnd(upperBound, limit int64) (end int64, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.recent {
		for _, at := range [...]struct{ offset, position int64 }{{r.base, int64(r.position)}, {r.next, int64(r.position + r.bytes)}} {
			if at.offset <= upperBound && at.position <= limit && (!ok || at.position > end) {
				end, ok = at.position, true
			}
		}
	}
	return end, ok
}

// newest returns the largest timestamp of the segment and the last offset of the first batch that contains it.
func (s *segment) newest() (timestamp, offset int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.maxTimestamp, s.maxOffset
}

// finish writes the index entries that are still in memory to the files. It is called when the segment is complete or
// the log is closed.
func (s *segment) finish(h *handles) error {
	if !s.onDisk {
		return nil
	}
	if err := s.noteTime(h); err != nil {
		return err
	}
	for _, x := range s.indexes() {
		if err := x.write(h); err != nil {
			return err
		}
		if _, err := h.acquire(&x.file, true); err != nil { // an empty index needs a file too
			return err
		}
		h.release(&x.file)
	}
	return s.gaps.write(h)
}

// allIndexes returns the indexes and the list of gaps.
func (s *segment) allIndexes() [3]*sparseIndex {
	return [3]*sparseIndex{&s.offsets.sparseIndex, &s.times.sparseIndex, &s.gaps}
}

func (s *segment) indexes() [2]*sparseIndex {
	return [2]*sparseIndex{&s.offsets.sparseIndex, &s.times.sparseIndex}
}

// full reports whether another entry would make an index file larger than indexBytesMax.
func (s *segment) full(indexBytesMax int32) bool {
	return (s.offsets.entries()+1)*offsetEntryBytes > int(indexBytesMax) ||
		(s.times.entries()+1)*timeEntryBytes > int(indexBytesMax)
}

// age returns the time between the first batch of the segment and the next batch to append, by their timestamps. If one
// of them has no timestamp, or if the first one is later, it returns the time since the segment was created.
func (s *segment) age(nextTimestamp int64, now time.Time) time.Duration {
	if s.firstTimestamp != recordbatch.NoTimestamp && nextTimestamp >= s.firstTimestamp {
		return time.Duration(min(uint64(nextTimestamp-s.firstTimestamp), math.MaxInt64/uint64(time.Millisecond))) * time.Millisecond
	}
	return now.Sub(s.created)
}

// sync syncs the .log file and the aborted transactions, and the index files if withIndexes is set. The index files of
// the active segment need no sync, because they are built again after a crash. The aborted transactions always need it,
// because a missing file has the same meaning as an empty one.
func (s *segment) sync(h *handles, withIndexes bool) error {
	files := []*cachedFile{&s.log}
	if withIndexes {
		files = append(files, &s.offsets.file, &s.times.file)
	}
	if withIndexes && s.gaps.entries() > 0 {
		files = append(files, &s.gaps.file)
	}
	if len(s.abortedEntries()) > 0 {
		files = append(files, &s.aborted.file)
	}
	for _, f := range files {
		file, err := h.acquire(f, f.kind != kindLog)
		if err != nil {
			return err
		}
		err = file.Sync()
		h.release(f)
		if err != nil {
			return storage("sync", f.path(), err)
		}
	}
	return nil
}

// close closes the files of the segment.
func (s *segment) close(h *handles) {
	for _, f := range s.files() {
		h.drop(f)
	}
}

func (s *segment) files() [5]*cachedFile {
	return [5]*cachedFile{&s.log, &s.offsets.file, &s.times.file, &s.aborted.file, &s.gaps.file}
}
