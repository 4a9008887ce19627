package log

import (
	"encoding/binary"
	"hash/crc32"
	"os"
	"slices"
	"sync"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// writtenEndsFile contains the end offset of each log that has unsynced records. It is written after each append and never
// synced. So it is exact after a crash of only the process, and means nothing after any other stop.
//
// Without it, a segment that was removed or shortened since the last checkpoint would look like a complete log. Its broker
// would stay eligible, and the other replicas would truncate acknowledged records. The file also has the leader epochs
// of unsynced batches that are damaged.
const writtenEndsFile = ".quorate_ends"

// A slot of writtenEndsFile contains the topic id, the partition, the end offset, the newest leader epochs, and a CRC of
// them. An epoch is stored with 1 added, and is followed by its start offset. Unused places contain zeros.
const (
	atSlotPartition = 16
	atSlotEnd       = 20
	atSlotEpochs    = 28
	slotEpochsMax   = 8
	slotEpochBytes  = 12
	atSlotCRC       = atSlotEpochs + slotEpochsMax*slotEpochBytes
	slotBytes       = atSlotCRC + 4
)

// writtenEnds manages writtenEndsFile. Its errors are ignored: a missing or low end only removes this check, and a high one
// only causes a needless comparison of the replicas. All methods may be called from any goroutine.
type writtenEnds struct {
	files env.FS
	path  string

	mu     sync.Mutex
	file   env.File // nil until the first write
	closed bool
	// slots is the number of slots in the file. free contains the unused ones.
	slots int
	free  []int
	// inherited contains the slots of the previous process until their logs are loaded.
	inherited map[image.PartitionID]inheritedEnd
	// short contains the logs that were loaded with a lower end than in their slot.
	short []*Log
}

type inheritedEnd struct {
	slot int
	history
}

// start reads the ends of the previous process if they are exact. Otherwise it removes them.
func (w *writtenEnds) start(files env.FS, path string, exact bool) {
	w.files, w.path = files, path
	if !exact {
		_ = files.Remove(path)
		return
	}
	data, _ := env.ReadFile(files, path)
	w.inherited = make(map[image.PartitionID]inheritedEnd)
	for ; len(data) >= slotBytes; data, w.slots = data[slotBytes:], w.slots+1 {
		id := image.PartitionID{Topic: image.TopicID(data), Partition: int32(binary.BigEndian.Uint32(data[atSlotPartition:]))}
		_, repeated := w.inherited[id]
		if repeated || binary.BigEndian.Uint32(data[atSlotCRC:]) != crc32.Checksum(data[:atSlotCRC], castagnoli) {
			w.free = append(w.free, w.slots)
			continue
		}
		h := history{end: int64(binary.BigEndian.Uint64(data[atSlotEnd:]))}
		for p := range slices.Chunk(data[atSlotEpochs:atSlotCRC], slotEpochBytes) {
			if epoch := image.LeaderEpoch(binary.BigEndian.Uint32(p) - 1); epoch >= 0 {
				h.entries = append(h.entries, EpochEntry{epoch, int64(binary.BigEndian.Uint64(p[4:]))})
			}
		}
		w.inherited[id] = inheritedEnd{w.slots, h}
	}
}

// epochsOf returns the newest leader epochs that the previous process has written to a log that is not loaded yet.
func (w *writtenEnds) epochsOf(l *Log) history {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.inherited[image.PartitionID{Topic: l.topicID, Partition: l.name.Partition}].history
}

// loaded gives a log its slot of the previous process, and reports whether the log has lost records that were written.
// The slot keeps the old end until [writtenEnds.settle], so that another crash does not hide the loss.
func (w *writtenEnds) loaded(l *Log) (short bool) {
	id, end := image.PartitionID{Topic: l.topicID, Partition: l.name.Partition}, l.LogEndOffset()
	w.mu.Lock()
	old, ok := w.inherited[id]
	delete(w.inherited, id)
	if ok {
		l.endSlot = old.slot + 1
	}
	if short = ok && end < old.end; short {
		w.short = append(w.short, l)
	}
	w.mu.Unlock()
	if !ok && end > l.RecoveryPoint() {
		w.write(l, end)
	}
	return short
}

// settle lowers the ends of the short logs, and frees the slots of logs that were not loaded.
func (w *writtenEnds) settle() {
	w.mu.Lock()
	short, unused := w.short, w.inherited
	w.short, w.inherited = nil, nil
	w.mu.Unlock()
	for _, l := range short {
		l.mu.Lock()
		w.lower(l)
		l.mu.Unlock()
	}
	for _, old := range unused {
		w.release(old.slot)
	}
}

// write records the end of a log. The caller must hold l.mu.
func (w *writtenEnds) write(l *Log, end int64) {
	if l.endSlot == 0 && !l.config.Load().KeepDamagedEnd {
		return // before this level of the metadata, the controller does not compare replicas
	}
	w.mu.Lock()
	if n := len(w.free); l.endSlot == 0 && n > 0 {
		l.endSlot, w.free = w.free[n-1]+1, w.free[:n-1]
	} else if l.endSlot == 0 {
		w.slots++
		l.endSlot = w.slots
	}
	w.mu.Unlock()
	slot := make([]byte, slotBytes)
	copy(slot, l.topicID[:])
	binary.BigEndian.PutUint32(slot[atSlotPartition:], uint32(l.name.Partition))
	binary.BigEndian.PutUint64(slot[atSlotEnd:], uint64(end))
	epochs := l.epochs.history().entries
	for i, e := range epochs[max(0, len(epochs)-slotEpochsMax):] {
		p := slot[atSlotEpochs+i*slotEpochBytes:]
		binary.BigEndian.PutUint32(p, uint32(e.Epoch)+1)
		binary.BigEndian.PutUint64(p[4:], uint64(e.StartOffset))
	}
	binary.BigEndian.PutUint32(slot[atSlotCRC:], crc32.Checksum(slot[:atSlotCRC], castagnoli))
	w.put(l.endSlot-1, slot)
}

// lower records the end of a log that has a slot. It must be called before a truncation changes files, with l.mu held.
func (w *writtenEnds) lower(l *Log) {
	if l.endSlot > 0 {
		w.write(l, l.LogEndOffset())
	}
}

// forget frees the slot of a log that is removed. The caller must hold l.mu.
func (w *writtenEnds) forget(l *Log) {
	if l.endSlot > 0 {
		w.release(l.endSlot - 1)
		l.endSlot = 0
	}
}

func (w *writtenEnds) release(slot int) {
	w.put(slot, make([]byte, slotBytes))
	w.mu.Lock()
	defer w.mu.Unlock()
	w.free = append(w.free, slot)
}

func (w *writtenEnds) put(slot int, content []byte) {
	w.mu.Lock()
	file, closed := w.file, w.closed
	w.mu.Unlock()
	if file == nil && !closed {
		file = w.open()
	}
	if file != nil {
		_, _ = file.WriteAt(content, int64(slot)*slotBytes)
	}
}

// open returns the file, or nil if it cannot be opened. No lock is held while the disk is used.
func (w *writtenEnds) open() env.File {
	opened, err := w.files.OpenFile(w.path, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil
	}
	w.mu.Lock()
	if w.file == nil && !w.closed {
		w.file = opened
	}
	file := w.file
	w.mu.Unlock()
	if file != opened {
		_ = opened.Close()
	}
	return file
}

func (w *writtenEnds) close() {
	w.mu.Lock()
	file := w.file
	w.file, w.closed = nil, true
	w.mu.Unlock()
	if file != nil {
		_ = file.Close()
	}
}
