package log

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"sync"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// checksumsFile is the name of the file that describes the synced part of a log. Kafka and earlier releases ignore it.
const checksumsFile = "partition.checksums"

// checksums is the content of checksumsFile. The file may describe less than the log contains, but never more: it is
// written before anything that it describes is removed or replaced.
type checksums struct {
	// Generation must equal that of the log directory. Otherwise another program has used the log since.
	Generation string
	TopicID    string
	// Start is the log start offset. Synced is a recovery point, and Epochs are the leader epochs that start below it.
	Start, Synced int64
	Epochs        []EpochEntry
	// Cutting is set during a truncation. The start and the end of the log are then unknown.
	Cutting  bool `json:",omitempty"`
	Segments []seal
	Damaged  []Span `json:",omitempty"`
	// Unsure is damage.unsure.
	Unsure Span `json:",omitzero"`
}

// seal describes a segment whose batches were checked and synced.
type seal struct {
	// End is the offset after the last batch. Next is the base offset of the next segment, or 0 if there is none.
	Base, End, Next int64
	Size            int64
	Newest          int64 // the largest timestamp
	// Entries contains the sizes of the offset index, the time index and the list of gaps.
	Entries    [3]int
	GapSum     uint32 `json:",omitempty"`
	AbortedSum uint32 `json:",omitempty"`
	Holes      []hole `json:",omitempty"`
}

func (s *segment) newSeal(next int64) *seal {
	z := &seal{
		Base: s.base, End: s.end.Load(), Next: next, Size: s.size.Load(), GapSum: s.gapSum,
		AbortedSum: crc32.Checksum(marshalAborted(s.abortedEntries()), castagnoli), Holes: s.holeList(),
	}
	z.Newest, _ = s.newest()
	for i, x := range s.allIndexes() {
		z.Entries[i] = x.entries()
	}
	return z
}

// describes reports whether a seal is up to date. z may be nil.
func (z *seal) describes(s *segment, next int64) bool {
	return z != nil && z.Next == next && z.End == s.end.Load() && z.Size == s.size.Load() && slices.Equal(z.Holes, s.holeList())
}

// marshalChecked returns v as JSON, after a line with its CRC-32C.
func marshalChecked(v any) []byte {
	data, _ := json.Marshal(v) // the types of this package contain nothing that can fail
	return fmt.Appendf(nil, "%08x\n%s", crc32.Checksum(data, castagnoli), data)
}

// readChecked reads a file that contains the result of marshalChecked. ok is false if the file is missing or damaged.
func readChecked(f env.FS, how reading, path string, v any) (ok bool, err error) {
	const lineBytes = 9
	data, ok, err := how.readFile(f, path, -1)
	if !ok || len(data) < lineBytes {
		return false, err
	}
	line, content := data[:lineBytes], data[lineBytes:]
	return string(line) == fmt.Sprintf("%08x\n", crc32.Checksum(content, castagnoli)) && json.Unmarshal(content, v) == nil, nil
}

// checksumsWriter orders the writes of the checksums of one log.
type checksumsWriter struct {
	// generation is that of the log directory.
	generation string
	// taken numbers the descriptions of the log. Log.mu protects it.
	taken int

	mu      sync.Mutex // held while the file is written
	written int        // the number of the newest description that the file matches
	// summary is the content of the file without Synced. It is zero if there is no valid file.
	summary uint64
	closed  bool // the directory may belong to another log
}

func (c checksums) summary() uint64 {
	c.Synced = 0
	data := marshalChecked(c)
	return uint64(len(data))<<32 | uint64(crc32.Checksum(data[9:], castagnoli))
}

// storeReason is why the checksums are written.
type storeReason int

const (
	// storeChanged writes the file only if more than the recovery point has changed.
	storeChanged storeReason = iota
	storeAlways
	// storeClosing also describes the active segment.
	storeClosing
	storeCutting
)

// describe returns the current checksums of the log. The caller must hold l.mu.
func (l *Log) describe(why storeReason) (c checksums, number int) {
	c = checksums{
		Generation: l.sums.generation, TopicID: l.topicID.String(), Start: l.LogStartOffset(), Synced: l.RecoveryPoint(),
		Cutting: why == storeCutting, Damaged: l.damage.known.get(), Unsure: l.damage.unsure,
	}
	c.Epochs = slices.DeleteFunc(l.epochs.all(), func(e EpochEntry) bool { return e.StartOffset >= c.Synced })
	list := *l.segments.Load()
	for i, s := range list {
		switch {
		case !s.onDisk || !s.checked.Load() || s.end.Load() > c.Synced:
		case i+1 < len(list) && s.seal.describes(s, list[i+1].base):
		case i+1 < len(list):
			s.seal = s.newSeal(list[i+1].base)
		case why == storeClosing:
			s.seal = s.newSeal(0)
		}
		if s.seal != nil && s.seal.End <= c.Synced && !s.replacing {
			c.Segments = append(c.Segments, *s.seal)
		}
	}
	l.sums.taken++
	return c, l.sums.taken
}

// storeChecksums writes the checksums of the log. The caller must hold l.mu.
func (l *Log) storeChecksums(why storeReason) error {
	c, number := l.describe(why)
	return l.writeChecksums(c, number, why == storeAlways)
}

// updateChecksums writes the checksums of the log if they have changed. Appends continue meanwhile.
func (l *Log) updateChecksums() error {
	l.mu.Lock()
	if err := l.usable(); err != nil {
		l.mu.Unlock()
		return err
	}
	c, number := l.describe(storeChanged)
	l.mu.Unlock()
	return l.check(l.writeChecksums(c, number, false))
}

func (l *Log) writeChecksums(c checksums, number int, always bool) error {
	w := &l.sums
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.closed || number < w.written {
		return nil
	}
	summary := c.summary()
	needless := w.summary == 0 && c.Synced == 0 && c.Start == 0 && len(c.Damaged) == 0 && !c.Cutting
	if w.written = number; needless || summary == w.summary && !always {
		return nil
	}
	path := filepath.Join(l.dir, checksumsFile)
	if err := env.WriteFileAtomic(l.env.FS, path, marshalChecked(c), 0o600); err != nil {
		return storage("write", path, err)
	}
	w.summary = summary
	l.env.At("log.checksums.written")
	return nil
}

// close waits for a write that is in progress. Later writes do nothing.
func (w *checksumsWriter) close() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.closed = true
}

// beforeCut must be called after a truncation has changed the log in memory, and before it changes the files. needed is
// set if the truncation removes synced records or moves the log start. Without this call, a crash during the truncation
// would look like damage. [Log.reloadProducers] ends the truncation.
func (l *Log) beforeCut(needed bool) error {
	l.ends.lower(l)
	l.active().seal = nil
	if l.cutting = needed || len(l.damage.known.get()) > 0; !l.cutting {
		return nil
	}
	return l.storeChecksums(storeCutting)
}

// beforeSwap removes segments from the checksums before compaction replaces their files.
func (l *Log) beforeSwap(old []*segment) error {
	for _, s := range old {
		s.replacing = true
	}
	return l.storeChecksums(storeChanged)
}

// afterSwap adds the result of a compaction to the checksums.
func (l *Log) afterSwap(s *segment) error {
	if s.gaps.entries() == 0 {
		l.handles.drop(&s.gaps.file)
		if err := removeIfThere(l.env.FS, s.gaps.file.path()); err != nil {
			return err
		}
	}
	l.collectHoles()
	return l.storeChecksums(storeChanged)
}

// topicIDOf returns the topic id in the directory of a log, or zero. If partition.metadata is missing or damaged, it
// writes the file again with the id in the checksums.
func (m *Manager) topicIDOf(dir string) (image.TopicID, error) {
	id, err := readPartitionMetadata(m.env.FS, dir)
	if err != nil && !isUnreadable(err) {
		return id, err
	}
	if !id.IsZero() && m.wasRead(dir, id) {
		return id, err
	}
	var c struct{ Generation, TopicID string }
	if ok, _ := readChecked(m.env.FS, reading{}, filepath.Join(dir, checksumsFile), &c); !ok || c.Generation != m.sums.generation() {
		return id, err
	}
	known, invalid := image.ParseUUID(c.TopicID)
	if invalid != nil || known == id || !id.IsZero() && !almostEqual(known, id) {
		return id, err
	}
	m.wasRead(dir, known) // the wrong id must not count as compared
	m.rebuilt(filepath.Join(dir, partitionMetadataFile))
	return known, rewritePartitionMetadata(m.env.FS, dir, known)
}

// wasRead reports whether the previous call for a directory had the same id, which was then compared with the checksums. A
// start reads each id three times. After the start, it returns false.
func (m *Manager) wasRead(dir string, id image.TopicID) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.loaded || m.idsRead[dir] == id {
		return !m.loaded
	}
	if m.idsRead == nil {
		m.idsRead = make(map[string]image.TopicID)
	}
	m.idsRead[dir] = id
	return false
}

// almostEqual reports whether two ids differ as after a change of one character. The ids of two topics are random, so
// they differ in nearly all bytes.
func almostEqual(a, b image.TopicID) bool {
	different := 0
	for i := range a {
		if a[i] != b[i] {
			different++
		}
	}
	return different <= 2
}

func rewritePartitionMetadata(f env.FS, dir string, id image.TopicID) error {
	if err := writePartitionMetadata(f, dir, id); err != nil {
		return err
	}
	if err := syncFile(f, filepath.Join(dir, partitionMetadataFile)); err != nil {
		return err
	}
	return storage("sync", dir, f.SyncDir(dir))
}
