package log

import (
	"errors"
	"hash/crc32"
	"path/filepath"
	"slices"

	"github.com/quorate/quorate/broker/recordbatch"
)

// evidence is what the files beside the segments say about a log that is being loaded.
type evidence struct {
	// sums are the checksums of the log. They are empty if they are missing, damaged or outdated.
	sums  checksums
	seals map[int64]*seal
	// hints are offsets that were damaged before, or whose .log file is missing.
	hints []Span
	// epochs are the leader epochs. stored is the content of their file, and epochsLost is set if it is missing or invalid.
	epochs, stored []EpochEntry
	epochsLost     bool
	// retired is the offset below which retention has removed all segments.
	retired int64
	// exactStart is set if checkpoint.start is the log start.
	exactStart bool
	// endKnown is set if the log keeps its end at the recovery point, even if the records before it are missing.
	endKnown bool
	// suspects are the segments that must be examined.
	suspects []*segment
	// wrongAborted are the segments with a damaged index of aborted transactions.
	wrongAborted []*segment
	// salvaged is set if the segment with the recovery point has holes.
	salvaged bool
	// notTorn is set if a killed process has left bad bytes that are not an incomplete last write.
	notTorn bool
}

// readEvidence reads the checksums and the leader epochs. It creates an empty file for each segment that is known to be
// missing, so that the other steps find it to be too short.
func (ld *loader) readEvidence() error {
	l, c := ld.l, &ld.checkpoint
	valid := ld.files[checksumsFile]
	if valid {
		var err error
		if valid, err = readChecked(l.env.FS, reading{}, filepath.Join(l.dir, checksumsFile), &ld.sums); err != nil {
			return err
		}
	}
	if valid && ld.sums.TopicID == l.topicID.String() {
		ld.hints = ld.sums.Damaged
	}
	if valid = valid && ld.sums.Generation == l.sums.generation && ld.sums.TopicID == l.topicID.String(); valid {
		l.sums.summary, l.damage.unsure = ld.sums.summary(), ld.sums.Unsure
		c.recovery = max(c.recovery, ld.sums.Synced)
	} else {
		ld.sums = checksums{}
	}
	if ld.sums.Cutting { // the truncation has not lowered the checkpoint yet
		c.recovery = ld.sums.Synced
		if err := l.host.lowerRecovery(l.name, c.recovery); err != nil {
			return err
		}
	}
	// The recovery point can be too high after a crash during a truncation. This release marks a truncation beforehand, but
	// other programs do not.
	reliable := !ld.sums.Cutting && (ld.clean || !c.foreign)
	ld.endKnown = reliable && l.config.Load().KeepDamagedEnd
	if err := ld.readEpochs(); err != nil {
		return err
	}
	if ld.exactStart = valid && !ld.sums.Cutting; ld.exactStart {
		c.start, ld.retired = ld.sums.Start, ld.sums.Start
	} else if len(ld.epochs) > 0 {
		ld.retired = ld.epochs[0].StartOffset
		if ld.exactStart = ld.clean; ld.exactStart { // both files have the log start, so a damaged digit cannot raise it
			first, _ := ld.outerBases()
			ld.retired = min(ld.retired, max(c.start, first))
			c.start = ld.retired
		}
	}
	return ld.createMissing(reliable && (valid || !c.foreign && (len(ld.epochs) > 0 || ld.startsAtZero())))
}

// startsAtZero reports whether a log that was never synced still has its first log start. A new log start would have
// written the checksums, and removed the indexes of the first segment.
func (ld *loader) startsAtZero() bool {
	return !ld.files[checksumsFile] && !ld.files[epochFile] && ld.files[filepath.Base(segmentPath(ld.l.dir, 0, kindTimeIndex))]
}

// outerBases returns the base offsets of the first and the last .log file, or noNext and 0.
func (ld *loader) outerBases() (first, last int64) {
	first = noNext
	for name := range ld.files {
		if offset, kind, ok := parseFile(name); ok && kind == kindLog {
			first, last = min(first, offset), max(last, offset)
		}
	}
	return first, last
}

// readEpochs reads the leader epochs. Those in the checksums replace those in the epoch file.
func (ld *loader) readEpochs() error {
	var err error
	if ld.files[epochFile] {
		ld.stored, err = readEpochs(ld.l.env.FS, ld.l.dir)
	}
	if err != nil && !errors.Is(err, ErrMalformed) && !isUnreadable(err) {
		return err
	}
	ld.epochsLost = len(ld.stored) == 0
	ld.epochs = extended(ld.sums.Epochs, slices.DeleteFunc(slices.Clone(ld.stored), func(e EpochEntry) bool { return e.StartOffset < ld.sums.Synced }))
	if err != nil {
		ld.stored = []EpochEntry{{Epoch: -1}} // will be replaced
	}
	return nil
}

// createMissing creates an empty .log file for each segment that the checksums or an index file name, and that is missing.
// If startKnown is set, the log start is reliable, so a first file that starts above it shows a missing segment too.
func (ld *loader) createMissing(startKnown bool) error {
	var bases []int64
	ld.seals = make(map[int64]*seal, len(ld.sums.Segments))
	for i, z := range ld.sums.Segments {
		if ld.seals[z.Base] = &ld.sums.Segments[i]; z.End > ld.retired {
			bases = append(bases, z.Base)
		}
	}
	first, last := ld.outerBases()
	for name := range ld.files { // only at the ends of the log can a crash leave an index without its segment
		offset, kind, ok := parseFile(name)
		if ok && kind == kindOffsetIndex && (ld.clean || first < offset && offset < last) && offset >= ld.retired && offset < ld.checkpoint.recovery &&
			!ld.files[filepath.Base(segmentPath(ld.l.dir, offset, kindLog))] && !ld.isInsideSeal(offset) {
			bases = append(bases, offset)
		}
	}
	first = slices.Min(append(bases, first))
	if start := max(ld.retired, ld.checkpoint.start); startKnown && start < first && (first != noNext || start < ld.checkpoint.recovery) {
		bases = append(bases, start)
	}
	slices.Sort(bases)
	for _, base := range bases {
		s := newSegment(ld.l.dir, base, ld.l.env.Now())
		if name := filepath.Base(s.path(kindLog)); !ld.files[name] {
			if err := ld.l.createMissing(s); err != nil {
				return err
			}
			ld.files[name], ld.hints = true, append(ld.hints, Span{base, base + 1})
		}
	}
	return nil
}

// isInsideSeal reports whether the checksums show that no segment starts at an offset. An index file with this offset can
// exist anyway, if a flush has created it again while a truncation removed its segment.
func (ld *loader) isInsideSeal(offset int64) bool {
	return slices.ContainsFunc(ld.sums.Segments, func(z seal) bool { return z.Base < offset && offset < z.End })
}

// loadSynced prepares a segment that ends at the offset next and is synced completely. It reads no batches, unless the
// segment has no checksums. If anything is wrong, the segment becomes a suspect.
func (ld *loader) loadSynced(s *segment, next int64) error {
	h := ld.l.handles
	defer s.close(h)
	z := ld.seals[s.base]
	span, sealed := Span{s.base, next}, z != nil && (z.End == next || z.Next == next)
	sound, err := ld.loadIndexes(s, false)
	if err != nil {
		return err
	}
	s.end.Store(next)
	ld.end = next
	if sealed {
		sound = ld.applySeal(s, z) && sound
	} else {
		hinted := slices.ContainsFunc(ld.hints, span.overlaps)
		if ld.l.config.Load().Compact || ld.checkpoint.compacted > s.base {
			s.mayEndEarly = z == nil && !hinted && (s.size.Load() > 0 || s.times.entries() == 0)
			s.lost = merged(ld.sums.Damaged, span) // without the list of gaps, a wrong offset there could look right
		}
		if sound = sound && !hinted; sound && !s.mayEndEarly {
			end, _, err := s.endBefore(h, next)
			if err != nil && suspected(s.suspect(err)) == nil {
				return err
			}
			sound = err == nil && end == next
		}
	}
	if !sound {
		ld.suspects = append(ld.suspects, s)
	}
	return ld.loadAborted(s, z, sealed, span)
}

// loadIndexes reports whether the indexes of a segment look valid, and reads its largest timestamp.
func (ld *loader) loadIndexes(s *segment, last bool) (sound bool, err error) {
	if sound, err = s.sound(ld.l.handles, last); sound && err == nil {
		err = s.loadNewest(ld.l.handles)
	}
	if err != nil && !isUnreadable(err) {
		return false, err
	}
	if s.wrongIndex = !sound || err != nil; s.wrongIndex {
		ld.result.IndexRebuilt = true
		for _, x := range s.indexes() {
			x.reset(max(0, x.written))
		}
	}
	return !s.wrongIndex, nil
}

// applySeal copies what a seal says to its segment. It reports whether the files have the same sizes.
func (ld *loader) applySeal(s *segment, z *seal) bool {
	s.seal, s.gapSum, s.next = z, z.GapSum, z.End
	s.checked.Store(true)
	s.end.Store(z.End)
	s.setHoles(z.Holes)
	s.gaps.reset(z.Entries[2])
	if newest, _ := s.newest(); newest != z.Newest || s.offsets.entries() != z.Entries[0] || s.times.entries() != z.Entries[1] {
		s.maxTimestamp, s.wrongIndex, ld.result.IndexRebuilt = z.Newest, true, true
	}
	gapsThere := z.Entries[2] == 0 || ld.files[filepath.Base(s.gaps.file.path())]
	return !s.wrongIndex && gapsThere && s.size.Load() == z.Size && len(z.Holes) == 0
}

// loadAborted reads the aborted transactions of a segment with the offsets in span. If they are wrong, they are built
// again after all segments are loaded.
func (ld *loader) loadAborted(s *segment, z *seal, sealed bool, span Span) error {
	var err error
	if ld.files[filepath.Base(s.aborted.file.path())] {
		err = s.loadAborted(ld.l.env.FS)
	}
	if err != nil && err != errAborted && !isUnreadable(err) {
		return err
	}
	entries := s.abortedEntries()
	wrong := err != nil || len(entries) > 0 && entries[len(entries)-1].lastOffset >= span.End ||
		sealed && crc32.Checksum(marshalAborted(entries), castagnoli) != z.AbortedSum
	if wrong {
		s.setAborted(nil)
		ld.result.IndexRebuilt = true
		ld.wrongAborted = append(ld.wrongAborted, s)
	}
	if wrong || z != nil && !sealed { // the seal is older than the end of the segment
		ld.l.damage.unsure = ld.l.damage.unsure.hull(span)
	}
	return nil
}

// loadLast prepares the last segment after a clean shutdown. ok is false if it must be recovered.
func (ld *loader) loadLast(s *segment) (ok bool, err error) {
	z, synced := ld.seals[s.base], ld.checkpoint.recovery
	sealed := z != nil && z.End == synced
	if ok, err = ld.loadIndexes(s, true); err != nil {
		return false, err
	}
	end := s.base
	if ok {
		if end, err = s.loadTail(ld.l.handles); err != nil && suspected(s.suspect(err)) == nil {
			return false, err
		}
		ok = err == nil && (end == synced || !sealed && (synced <= s.base || end > synced && !ld.endKnown))
	}
	if ok && sealed {
		ok = ld.applySeal(s, z)
	}
	if !ok && sealed && ld.endKnown && synced > s.base {
		err := ld.loadSynced(s, synced)
		if !slices.Contains(ld.suspects, s) {
			ld.suspects = append(ld.suspects, s)
		}
		return true, err
	}
	if !ok {
		return false, nil
	}
	ld.end, s.next = end, end
	s.end.Store(end)
	return true, ld.loadAborted(s, z, sealed, Span{s.base, end})
}

// salvage keeps the good batches of a segment in which recovery has found damage below synced, the result of
// [loader.writtenEnd]. next is the base offset of the next segment. It returns the new size of the file, and sets ld.end. If
// ok is false, nothing is good after the damage and the log ends before it.
func (ld *loader) salvage(s *segment, next, synced int64) (size int64, ok bool, err error) {
	e, err := ld.inspect(s, next, synced)
	if err != nil {
		return 0, false, err
	}
	d := e.draft()
	size, end := d.size.Load(), d.end.Load()
	for _, h := range d.holeList() {
		if h.End > synced || h.To == size && !ld.endKnown { // above the recovery point, a hole is the end of the log
			size, end = h.From, h.Start
			break
		}
	}
	if end < synced && ld.endKnown {
		size, end = d.size.Load(), synced
	}
	if end == ld.end {
		return 0, false, nil
	}
	ld.scanned = extended(ld.scanned, e.epochs)
	ld.end, ld.salvaged, ld.suspects = end, true, append(ld.suspects, s)
	s.checked.Store(false)
	s.end.Store(end)
	return size, true, nil
}

// inspect finds the holes of a segment that is being recovered. next is the base offset of the next segment, and boundary
// is an offset at which a batch ends.
func (ld *loader) inspect(s *segment, next, boundary int64) (*examination, error) {
	e := ld.l.plan(s, reading{})
	e.checked, e.span.End, e.boundary, e.high, e.history = false, next, boundary, ld.checkpoint.high, ld.sealedHistory()
	return e, e.inspect()
}

// sealedHistory returns the leader epochs that the checksums confirm. If the epoch file has no newer ones, they are valid
// up to the recovery point.
func (ld *loader) sealedHistory() history {
	if slices.Equal(ld.stored, ld.sums.Epochs) {
		return history{ld.sums.Epochs, ld.checkpoint.recovery}
	}
	return history{ld.sums.Epochs, ld.sums.Synced}
}

// contradicts reports whether a batch that follows the offset ld.end contradicts what is known about the synced records.
func (ld *loader) contradicts(b recordbatch.Batch) bool {
	epoch, known := ld.sealedHistory().at(b.BaseOffset())
	synced := ld.checkpoint.recovery
	return known && epoch != b.LeaderEpoch() || ld.end < synced && synced < b.NextOffset() && b.BaseOffset() != ld.end
}

// closeDamaged starts a new segment if the last one is a suspect. Its name preserves the log end.
func (ld *loader) closeDamaged() error {
	l, last := ld.l, ld.segments[len(ld.segments)-1]
	if !slices.Contains(ld.suspects, last) || ld.end == last.base {
		return nil
	}
	s := newSegment(l.dir, ld.end, l.env.Now())
	ld.segments = append(ld.segments, s)
	if err := s.create(l.handles); err != nil {
		return err
	}
	return storage("sync", l.dir, l.env.FS.SyncDir(l.dir))
}

// examineSuspects finds the holes of the suspects, and builds their indexes again.
func (ld *loader) examineSuspects() error {
	l := ld.l
	for _, s := range ld.wrongAborted {
		if err := s.rewriteAborted(l.handles, nil); err != nil {
			return err
		}
	}
	l.collectHoles()
	for _, s := range ld.suspects {
		ld.result.ScannedBytes += s.size.Load()
		if _, err := l.examine(s, locked{}, reading{fromDisk: true}); err != nil {
			return err
		}
	}
	l.damage.stale = true
	return nil
}
