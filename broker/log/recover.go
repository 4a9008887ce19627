package log

import (
	"io"
	"math"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/internal/env"
)

// loadSegments opens the segments. After a clean shutdown it trusts all of them, otherwise only those below the
// recovery point. It reads and checks every batch of the other ones. An invalid batch below the recovery point is damage.
// At the first invalid batch above it, the log is truncated.
func (ld *loader) loadSegments() error {
	l := ld.l
	ld.scannedFrom = -1
	for i, base := range ld.bases {
		s, err := l.openSegment(base)
		if err != nil {
			return err
		}
		if ld.scannedFrom >= 0 && base != ld.end {
			return ld.removeFrom(i) // the segments overlap, or the end of the previous segment is lost
		}
		next := int64(noNext)
		if i+1 < len(ld.bases) {
			next = ld.bases[i+1]
		}
		ld.segments = append(ld.segments, s)
		cut, err := ld.loadSegment(s, next)
		if err != nil {
			return err
		}
		if cut {
			return ld.removeFrom(i + 1)
		}
	}
	if len(ld.segments) == 0 {
		return ld.beginAt(max(0, ld.checkpoint.start))
	}
	return nil
}

// removeRetired removes the segments below the log start. Retention does not sync the directory after
// it has renamed their files, so their old names can reappear after a power failure, also without content. Recovery would
// then end the log there.
func (ld *loader) removeRetired() error {
	n := 0
	for n+1 < len(ld.bases) && ld.bases[n+1] <= ld.retired {
		n++
	}
	var list []*segment
	for _, base := range ld.bases[:n] {
		list = append(list, newSegment(ld.l.dir, base, ld.l.env.Now()))
	}
	ld.bases = ld.bases[n:]
	return ld.l.dropSegments(list)
}

// beginAt creates the first segment of an empty log. The name of its file records the offset at which the log starts.
// No file is needed for offset 0, which is the default.
func (ld *loader) beginAt(base int64) error {
	l := ld.l
	s := newSegment(l.dir, base, l.env.Now())
	ld.segments, ld.end = []*segment{s}, base
	if base == 0 {
		return nil
	}
	if err := s.create(l.handles); err != nil {
		return err
	}
	return storage("sync", l.dir, l.env.FS.SyncDir(l.dir))
}

// notSound is the value of sparseIndex.written for a missing or incomplete index file.
const notSound = -1

// openSegment returns the segment with a base offset, after checking which of its files exist and how large they are.
func (l *Log) openSegment(base int64) (*segment, error) {
	s := newSegment(l.dir, base, l.env.Now())
	info, err := l.env.FS.Stat(s.path(kindLog))
	if err != nil {
		return nil, storage("stat", s.path(kindLog), err)
	}
	s.onDisk = true
	s.checked.Store(false)
	s.end.Store(noNext)
	s.created = info.ModTime()
	s.size.Store(info.Size())
	for _, x := range s.indexes() {
		size, there, err := fileSize(l.env.FS, x.file.path())
		if err != nil {
			return nil, err
		}
		x.written = int(size) / x.entryBytes
		if int(size)%x.entryBytes != 0 || !there && info.Size() > 0 {
			x.written = notSound
		}
	}
	return s, nil
}

// noNext is used as the base offset of the next segment if there is none.
const noNext = math.MaxInt64

// loadSegment prepares one segment for use. next is the base offset of the next segment, or noNext. cut reports whether
// the segment was truncated at an invalid batch.
func (ld *loader) loadSegment(s *segment, next int64) (cut bool, err error) {
	if next != noNext && (ld.clean || next <= ld.checkpoint.recovery) {
		return false, ld.loadSynced(s, next)
	}
	if ld.clean {
		if ok, err := ld.loadLast(s); ok || err != nil {
			return false, err
		}
	}
	return ld.recoverSegment(s, next)
}

// sound reports whether the indexes of a segment are valid. An index must have whole entries, and its last entry must
// be inside the segment and after the first entry. All segments except the last need an entry in the time index.
// (Kafka: OffsetIndex.sanityCheck, TimeIndex.sanityCheck.)
func (s *segment) sound(h *handles, last bool) (bool, error) {
	if s.offsets.written == notSound || s.times.written == notSound {
		return false, nil
	}
	first, newest, n, err := s.offsets.ends(h)
	if err != nil {
		return false, err
	}
	if n > 0 && (newest.relative < 0 || newest.position < 0 || int64(newest.position) >= s.size.Load()) ||
		n > 1 && (newest.relative <= first.relative || newest.position <= first.position) {
		return false, nil
	}
	firstTime, newestTime, n, err := s.times.ends(h)
	if err != nil {
		return false, err
	}
	return (n > 0 || last || s.size.Load() == 0) &&
		(n == 0 || newestTime.relative >= 0 && newestTime.timestamp >= 0) &&
		(n < 2 || newestTime.relative > firstTime.relative && newestTime.timestamp > firstTime.timestamp), nil
}

// loadNewest reads the largest timestamp of a segment from its time index. The time index of the last segment may be
// incomplete, so loadTail must follow for it.
func (s *segment) loadNewest(h *handles) error {
	_, t, n, err := s.times.ends(h)
	if n > 0 {
		s.lastTime = t
		s.maxTimestamp, s.maxOffset = t.timestamp, s.base+int64(t.relative)
	}
	return err
}

// loadTail reads the headers of the batches after the last index entry. It returns the end offset of the segment.
func (s *segment) loadTail(h *handles) (int64, error) {
	if err := s.refresh(h); err != nil {
		return 0, err
	}
	end := s.base
	for _, r := range s.recent {
		end = max(end, r.next)
	}
	return end, nil
}

// recoverSegment reads a segment batch by batch. It checks magic, size and checksum of each batch, that offsets increase
// and are below the next segment, and that leader epochs do not decrease. It truncates the segment at the first invalid
// batch above the recovery point, and builds the indexes again. cut reports whether it truncated the segment.
//
// The checksum does not cover offset and leader epoch, so these need their own checks. Compaction creates gaps between
// batches, so a gap is valid.
func (ld *loader) recoverSegment(s *segment, next int64) (cut bool, err error) {
	l := ld.l
	l.env.At("log.recovery.begin")
	if ld.scannedFrom < 0 {
		ld.scannedFrom = s.base
	}
	s.close(l.handles)
	size := s.size.Load()
	s = newSegment(l.dir, s.base, s.written).like(s)
	ld.segments[len(ld.segments)-1] = s
	valid, err := ld.indexBatches(s, next)
	if err != nil && (!isUnreadable(err) || ld.end >= ld.checkpoint.recovery) {
		return false, err
	}
	ld.result.ScannedBytes += valid
	if err := s.finish(l.handles); err != nil {
		return false, err
	}
	written, err := ld.writtenEnd(s, next, valid)
	if err != nil {
		return false, err
	}
	if ld.end < written {
		kept, ok, err := ld.salvage(s, next, written)
		if err != nil {
			return false, err
		}
		if ok {
			valid = kept
		}
	}
	if z := ld.seals[s.base]; z != nil && z.End <= ld.end {
		s.seal = z
	}
	if valid == size {
		return false, nil
	}
	ld.result.CutBytes += size - valid
	l.env.At("log.recovery.before-cut")
	s.size.Store(valid)
	if err := l.cutLog(s, valid); err != nil {
		return false, err
	}
	l.env.At("log.recovery.cut")
	return true, nil
}

// like copies what openSegment has found out about the .log file of another segment.
func (s *segment) like(other *segment) *segment {
	s.onDisk, s.created = true, other.created
	s.size.Store(other.size.Load())
	return s
}

// indexBatches builds the indexes of a segment from its valid batches at the beginning, and returns their size.
func (ld *loader) indexBatches(s *segment, next int64) (valid int64, err error) {
	l, size := ld.l, s.size.Load()
	ld.end = s.base
	for _, x := range s.indexes() {
		if err := l.clearIndex(x); err != nil {
			return 0, err
		}
	}
	interval := l.config.Load().IndexIntervalBytes
	file, err := l.handles.acquire(&s.log, false)
	if err != nil {
		return 0, err
	}
	defer l.handles.release(&s.log)
	valid, err = wholeBatches(file, size, func(b recordbatch.Batch, position int64) (bool, error) {
		n := len(ld.scanned)
		if b.LeaderEpoch() < 0 || b.BaseOffset() < ld.end || b.NextOffset() > next || !s.fits(0, b.LastOffset()) ||
			n > 0 && int32(ld.scanned[n-1].Epoch) > b.LeaderEpoch() || ld.contradicts(b) {
			return false, nil
		}
		if raised, err := ld.raisedByDamage(b, file, position+int64(len(b)), size); raised || err != nil {
			return false, err
		}
		ld.noteEpoch(b, ld.end)
		ld.end = b.NextOffset()
		return true, s.note(l.handles, b, position, interval)
	})
	return valid, s.readError(err)
}

// raisedByDamage reports whether damage has raised the offset or the leader epoch of b. Such a batch looks like the first
// one after a gap or an election. But the following batch, at position in a file of this size, then continues the
// batches before b. The last batch is compared with the high watermark instead.
func (ld *loader) raisedByDamage(b recordbatch.Batch, file io.ReaderAt, position, size int64) (bool, error) {
	before := int32(-1) // the leader epoch before b, if it is known
	if n := len(ld.scanned); n > 0 {
		before = int32(ld.scanned[n-1].Epoch)
	}
	if b.BaseOffset() == ld.end && b.LeaderEpoch() == before {
		return false, nil
	}
	if size-position < recordbatch.HeaderBytes {
		return raisedAbove(ld.checkpoint.high, b, ld.end), nil
	}
	following := make(recordbatch.Batch, recordbatch.HeaderBytes)
	if err := readFull(file, following, position); err != nil || needed(following) == 0 {
		return false, err
	}
	offset, epoch := following.BaseOffset(), following.LeaderEpoch()
	return ld.end < offset && offset < b.NextOffset() ||
		offset == b.NextOffset() && 0 <= epoch && epoch < b.LeaderEpoch() && (epoch == before || before < 0), nil
}

func cutFile(file env.File, size int64) error {
	if err := file.Truncate(size); err != nil {
		return err
	}
	return file.Sync()
}

func (l *Log) clearIndex(x *sparseIndex) error {
	if x.written == 0 { // usual for a small log, and thousands of them may be recovered
		x.tail = nil
		return nil
	}
	file, err := l.handles.acquire(&x.file, true)
	if err != nil {
		return err
	}
	defer l.handles.release(&x.file)
	x.written, x.tail = 0, nil
	return storage("truncate", x.file.path(), file.Truncate(0))
}

// removeFrom removes the segment with index i and all later ones, the last one first.
func (ld *loader) removeFrom(i int) error {
	l := ld.l
	var list []*segment
	for _, base := range ld.bases[i:] {
		s, err := l.openSegment(base)
		if err != nil {
			return err
		}
		ld.result.CutBytes += s.size.Load()
		ld.result.SegmentsRemoved++
		list = append(list, s)
	}
	l.env.At("log.recovery.segments-removed")
	return l.dropSegments(list)
}

// wholeBatches reads and checks the batches in the first size bytes of a file, and calls visit for each. It returns the
// position after the last valid batch, or the position of the batch for which visit returned false or an error.
func wholeBatches(file io.ReaderAt, size int64, visit func(b recordbatch.Batch, position int64) (bool, error)) (valid int64, err error) {
	pooled := scanBuffers.Get().(*[scanBytes]byte)
	defer scanBuffers.Put(pooled)
	buf := pooled[:]
	for valid < size {
		chunk := buf[:min(int64(len(buf)), size-valid)]
		if err := readFull(file, chunk, valid); err != nil {
			return valid, err
		}
		used := 0
		for {
			b, _, err := recordbatch.Next(chunk[used:])
			if err != nil {
				break
			}
			if b.Check() != nil {
				return valid, nil
			}
			if more, err := visit(b, valid); err != nil || !more {
				return valid, err
			}
			used += len(b)
			valid += int64(len(b))
		}
		if used > 0 {
			continue
		}
		need := needed(chunk)
		if need <= len(chunk) || int64(need) > size-valid {
			return valid, nil
		}
		buf = make([]byte, need)
	}
	return valid, nil
}

// needed returns the size of the batch whose header is at the start of p, or 0 if there is no valid header.
func needed(p []byte) int {
	if len(p) < recordbatch.HeaderBytes {
		return 0
	}
	size, err := recordbatch.SizeOf(p)
	if err != nil {
		return 0
	}
	return size
}
