package log

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
)

// checkpointed contains the offsets of one log from the checkpoint files. An offset is -1 if the file does not
// contain the log.
type checkpointed struct {
	recovery, start, high, compacted int64
	// foreign is set if another release or program has written the files, or if this is unknown.
	foreign bool
	// killed is set if only the last process has crashed. The kernel has then kept everything that it wrote.
	killed bool
	// written contains the newest leader epochs of a killed process, from writtenEndsFile.
	written history
}

var notCheckpointed = checkpointed{recovery: -1, start: -1, high: -1, compacted: -1, foreign: true}

// Recovered describes what was found when a log was loaded.
type Recovered struct {
	// Clean is set if the last shutdown was clean, so that the log needed no recovery.
	Clean bool
	// IndexRebuilt is set if an index file was missing or damaged. It was built again from the records.
	IndexRebuilt bool
	// ScannedBytes is the number of bytes that were read and checked.
	ScannedBytes int64
	// CutBytes is the number of bytes that were removed: the first invalid batch and everything after it.
	CutBytes int64
	// SegmentsRemoved is the number of segments that were removed because they came after the first invalid batch.
	SegmentsRemoved int
	// LogEndOffset is the log end offset after loading.
	LogEndOffset int64
	// Lost is the number of offsets from the new log end up to the high watermark in the checkpoint. The log has lost
	// these records. They were acknowledged to clients and must be fetched again.
	Lost int64
	// Unsynced is set if all Lost records were above the recovery point, and the shutdown was not clean. This is normal
	// after a power loss, because the checkpoint of the high watermarks can reach the disk before the records.
	Unsynced bool
	// Dropped is set if only the process has crashed, but CutBytes includes more than an incomplete last write, or the log
	// ends before its last append. The kernel or the disk has then lost records.
	Dropped bool
}

// load loads the log from its directory.
func (l *Log) load(clean bool, c checkpointed) (Recovered, error) {
	r := Recovered{Clean: clean}
	ld := loader{l: l, clean: clean, checkpoint: c, result: &r}
	for _, step := range []func() error{ld.clearLeftovers, ld.removeRetired, ld.loadSegments, ld.closeDamaged, ld.placeEpochs, ld.placeOffsets, ld.loadRemoval} {
		if err := step(); err != nil {
			for _, s := range slices.Concat(ld.segments, *l.segments.Load()) {
				s.close(l.handles)
			}
			return r, err
		}
	}
	r.LogEndOffset = l.LogEndOffset()
	r.Lost = max(0, c.high-r.LogEndOffset)
	r.Unsynced = r.Lost > 0 && !clean && r.LogEndOffset >= ld.checkpoint.recovery
	r.Dropped = ld.notTorn && r.CutBytes > 0
	return r, nil
}

// loader contains the state that is needed while one log is loaded.
type loader struct {
	l          *Log
	clean      bool
	checkpoint checkpointed
	result     *Recovered
	evidence

	bases     []int64 // of the .log files
	files     map[string]bool
	snapshots []int64
	segments  []*segment
	end       int64
	// scannedFrom is the base offset of the first segment that was checked batch by batch, or -1 if there is none.
	scannedFrom int64
	// scanned are the leader epochs of the checked batches.
	scanned []EpochEntry
	// inHoles are the leader epochs that start in unsynced holes, or at their ends.
	inHoles []EpochEntry
}

// Suffixes of temporary files. They remain if a process stops while it writes or replaces a file.
const (
	swapSuffix    = ".swap"
	cleanedSuffix = ".cleaned"
	tmpSuffix     = ".tmp"
)

// clearLeftovers handles the files with a temporary suffix that a stopped process has left. It removes files that are
// incomplete or marked as deleted, and completes the replacement of segments by compaction (.swap). Then it lists the
// files of the log.
func (ld *loader) clearLeftovers() error {
	fs, dir := ld.l.env.FS, ld.l.dir
	entries, err := fs.ReadDir(dir)
	if err != nil {
		return storage("list", dir, err)
	}
	ld.files = make(map[string]bool, len(entries))
	var swaps []string
	for _, e := range entries {
		base := e.Name()
		path := filepath.Join(dir, base)
		switch {
		case strings.HasSuffix(base, deletedSuffix), strings.HasSuffix(base, cleanedSuffix), strings.HasSuffix(base, tmpSuffix):
			if err := removeIfThere(fs, path); err != nil {
				return err
			}
			continue
		case strings.HasSuffix(base, swapSuffix):
			swaps = append(swaps, strings.TrimSuffix(base, swapSuffix))
			continue
		}
		ld.files[base] = true
	}
	if err := ld.completeSwaps(swaps); err != nil {
		return err
	}
	if err := ld.readEvidence(); err != nil {
		return err
	}
	return ld.sortFiles()
}

func (ld *loader) sortFiles() error {
	var indexes []string
	for base := range ld.files {
		offset, kind, ok := parseFile(base)
		switch {
		case !ok:
		case kind == kindLog:
			ld.bases = append(ld.bases, offset)
		case kind == kindSnapshot:
			ld.snapshots = append(ld.snapshots, offset)
		default:
			indexes = append(indexes, base)
		}
	}
	slices.Sort(ld.bases)
	slices.Sort(ld.snapshots)
	slices.Sort(indexes)
	for _, base := range indexes {
		offset, _, _ := parseFile(base)
		if _, found := slices.BinarySearch(ld.bases, offset); !found {
			if err := removeIfThere(ld.l.env.FS, filepath.Join(ld.l.dir, base)); err != nil {
				return err
			}
		}
	}
	return nil
}

// placeEpochs fills the epoch cache. For segments whose batches were checked, it uses the epochs in the batches. For
// the other segments and for holes, it uses the checksums and the epoch file. It removes entries outside the log.
//
// Without checksums, it also corrects the log start if the first entry of the epoch file starts later than the log start
// in the checkpoint. The epoch file is written whenever the log start moves, but the checkpoint may be a minute old.
func (ld *loader) placeEpochs() error {
	l, entries, stored := ld.l, ld.epochs, ld.stored
	if !ld.exactStart && len(entries) > 0 && entries[0].StartOffset <= ld.end {
		ld.checkpoint.start = max(ld.checkpoint.start, entries[0].StartOffset)
	}
	unread := ld.end // the batches below this offset were not read
	if ld.scannedFrom >= 0 {
		if unread = ld.scannedFrom; ld.salvaged {
			unread = max(unread, ld.checkpoint.recovery)
		}
		entries = extended(slices.DeleteFunc(entries, func(e EpochEntry) bool { return e.StartOffset >= unread }), ld.scanned)
	}
	incomplete := len(entries) == 0 || entries[0].StartOffset > ld.start()
	if ld.end > ld.start() && (incomplete || ld.epochsLost && unread > max(ld.sums.Synced, ld.segments[0].base)) {
		scanned, err := ld.scanEpochs() // the file is missing, or its log start is wrong
		if err != nil {
			return err
		}
		entries = extended(ld.sums.Epochs, scanned)
	}
	entries = slices.DeleteFunc(withEpochs(entries, ld.inHoles), func(e EpochEntry) bool { return e.StartOffset >= ld.end })
	entries = cutFromStart(entries, ld.start())
	l.epochs.entries, l.epochs.stored = entries, stored
	confirmed := min(len(ld.sums.Epochs), len(entries))
	if len(stored) > 0 && (len(entries) == 0 || entries[0] != stored[0]) || !slices.Equal(entries[:confirmed], stored[:min(confirmed, len(stored))]) {
		return l.epochs.store() // the next start could read a wrong log start or wrong epochs from the file
	}
	return nil
}

// scanEpochs reads the leader epochs from all batches. It is needed if the epoch file is missing or wrong.
func (ld *loader) scanEpochs() (scanned []EpochEntry, err error) {
	for _, s := range ld.segments {
		e := ld.l.plan(s, reading{})
		if err := e.inspect(); err != nil {
			return nil, err
		}
		scanned = extended(scanned, e.epochs)
	}
	return scanned, nil
}

// noteEpoch adds the leader epoch of a batch to ld.scanned, if it is a new one. end is the end of the previous batch,
// where the epoch starts. See [Log.write].
func (ld *loader) noteEpoch(b recordbatch.Batch, end int64) {
	e := EpochEntry{image.LeaderEpoch(b.LeaderEpoch()), end}
	if n := len(ld.scanned); n == 0 || ld.scanned[n-1].Epoch < e.Epoch {
		ld.scanned = append(ld.scanned, e)
	}
}

// start returns the log start offset: the offset in the checkpoint, but at least the base offset of the first segment.
func (ld *loader) start() int64 { return max(ld.checkpoint.start, ld.segments[0].base) }

// placeOffsets sets the log's start, end, high watermark and recovery point, and restores the state of the producers.
func (ld *loader) placeOffsets() error {
	l := ld.l
	l.setSegments(ld.segments)
	l.identified = l.Size() > 0
	start := ld.start()
	if ld.end < start {
		l.offsets.recovery = max(start, ld.checkpoint.recovery)
		return l.restartAt(start)
	}
	l.offsets.high = ld.checkpoint.high
	if ld.checkpoint.compacted <= ld.end { // otherwise the log was replaced
		l.offsets.compacted = max(0, ld.checkpoint.compacted)
	}
	l.offsets.recovery = ld.end
	if !ld.clean {
		l.offsets.recovery = max(ld.checkpoint.recovery, ld.segments[0].base)
	}
	if l.moveEnd(start, ld.end) {
		if err := l.host.lowerRecovery(l.name, ld.end); err != nil {
			return err
		}
	}
	if ld.scannedFrom < 0 {
		ld.scannedFrom = noNext
	}
	if err := ld.dropSnapshots(min(ld.end, ld.scannedFrom)); err != nil {
		return err
	}
	l.cutting = ld.sums.Cutting || ld.end < ld.sums.Synced
	if err := ld.examineSuspects(); err != nil {
		return err
	}
	if err := l.reloadProducersFrom(ld.listSnapshots, ld.end, ld.scannedFrom); err != nil {
		return err
	}
	return ld.storeAborted()
}

// listSnapshots lists the directory again only if it had a snapshot, because thousands of small logs may be loaded.
func (ld *loader) listSnapshots() ([]int64, error) {
	if len(ld.snapshots) == 0 {
		return nil, nil
	}
	return ld.l.listSnapshots()
}

// storeAborted syncs the aborted transactions of the segments that were checked batch by batch. The recovery point may
// already be above them. Until then, the files still have their old content: reloadProducers has only overwritten it.
func (ld *loader) storeAborted() error {
	l := ld.l
	changed := false
	for _, s := range *l.segments.Load() {
		if s.base < ld.scannedFrom || len(s.abortedEntries()) == 0 && !ld.files[filepath.Base(s.aborted.file.path())] {
			continue
		}
		if err := s.cutAborted(l.handles); err != nil {
			return err
		}
		changed = true
	}
	if !changed {
		return nil
	}
	return storage("sync", l.dir, l.env.FS.SyncDir(l.dir))
}

// dropSnapshots removes the snapshots of the producers' state that are not needed. These are the snapshots above the
// given offset, and those that are neither at the base offset of a segment nor the newest one.
func (ld *loader) dropSnapshots(trusted int64) error {
	for i, offset := range ld.snapshots {
		atSegment := slices.ContainsFunc(ld.segments, func(s *segment) bool { return s.base == offset })
		newest := i+1 == len(ld.snapshots) || ld.snapshots[i+1] > trusted
		if offset <= trusted && (atSegment || newest) {
			continue
		}
		if err := removeIfThere(ld.l.env.FS, segmentPath(ld.l.dir, offset, kindSnapshot)); err != nil {
			return err
		}
	}
	return nil
}
