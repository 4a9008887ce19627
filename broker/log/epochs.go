package log

import (
	"fmt"
	"path/filepath"
	"slices"
	"sort"
	"strconv"
	"sync"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// epochFile is Kafka's name of the file with the leader epochs of one log.
const epochFile = "leader-epoch-checkpoint"

// EpochEntry is a leader epoch and the offset at which it starts.
type EpochEntry struct {
	Epoch       image.LeaderEpoch
	StartOffset int64
}

// epochCache contains the leader epochs of a log, strictly ascending in epoch and start offset. All methods may be
// called from any goroutine. (Kafka: LeaderEpochFileCache.)
//
// New epochs are first recorded only in memory. store writes them to the file before the recovery point passes their
// start offset. A crash before that does no harm. If an epoch has records, recovery reads it from the record batches.
// If it has none, its entry is not needed: the next epoch starts at the same offset and would replace the entry.
type epochCache struct {
	env *env.Env
	dir string

	// storing is held while the file is written. If both mutexes are needed, storing is locked before mu.
	storing sync.Mutex
	stored  []EpochEntry // content of the file
	closed  bool         // the directory may belong to another log

	mu      sync.RWMutex
	entries []EpochEntry // replaced with each change
}

// latest returns the entry of the newest leader epoch.
func (c *epochCache) latest() (EpochEntry, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if len(c.entries) == 0 {
		return EpochEntry{}, false
	}
	return c.entries[len(c.entries)-1], true
}

func (c *epochCache) all() []EpochEntry {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return slices.Clone(c.entries)
}

// history returns the current entries without copying them.
func (c *epochCache) history() history {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return history{c.entries, noNext}
}

// history contains the leader epochs of the offsets below end.
type history struct {
	entries []EpochEntry
	end     int64
}

// at returns the leader epoch of an offset. ok is false if it is unknown.
func (h history) at(offset int64) (epoch int32, ok bool) {
	i := len(h.entries)
	if i > 0 && h.entries[i-1].StartOffset > offset {
		i = sort.Search(i, func(i int) bool { return h.entries[i].StartOffset > offset })
	}
	if i == 0 || offset >= h.end {
		return 0, false
	}
	return int32(h.entries[i-1].Epoch), true
}

// extended returns entries, followed by those of more that have newer epochs.
func extended(entries, more []EpochEntry) []EpochEntry {
	entries = slices.Clone(entries)
	for _, e := range more {
		if n := len(entries); n > 0 {
			if e.Epoch <= entries[n-1].Epoch {
				continue
			}
			e.StartOffset = max(e.StartOffset, entries[n-1].StartOffset+1)
		}
		entries = append(entries, e)
	}
	return entries
}

// correct replaces the epochs of a span by those that its batches have, and writes the file. start is the log start.
func (c *epochCache) correct(found []EpochEntry, span Span, start int64) error {
	c.mu.Lock()
	before := slices.DeleteFunc(slices.Clone(c.entries), func(e EpochEntry) bool { return e.StartOffset >= span.Start || e.Epoch > found[0].Epoch })
	after := slices.DeleteFunc(slices.Clone(c.entries), func(e EpochEntry) bool { return e.StartOffset < span.End })
	c.entries = cutFromStart(extended(extended(before, found), after), start)
	c.mu.Unlock()
	return c.store()
}

// cover adds the epochs of repaired batches that start at an offset, if they are before the first known epoch.
func (c *epochCache) cover(batches []byte, from int64) error {
	c.mu.Lock()
	var found []EpochEntry
	for b := range recordbatch.All(batches) {
		if len(c.entries) == 0 || b.LastOffset() < c.entries[0].StartOffset {
			found = extended(found, []EpochEntry{{image.LeaderEpoch(b.LeaderEpoch()), from}})
		}
		from = b.NextOffset()
	}
	c.entries = extended(found, c.entries)
	c.mu.Unlock()
	return c.store()
}

func (c *epochCache) path() string { return filepath.Join(c.dir, epochFile) }

// assigned adds e to a copy of entries, and returns the copy and true. Old entries are removed from the copy if their
// epoch or their start offset is not lower than in e. If the last entry has the same epoch as e, and the same or a
// lower start offset, no change is needed, and assigned returns entries and false.
func assigned(entries []EpochEntry, e EpochEntry) ([]EpochEntry, bool, error) {
	if e.Epoch < 0 || e.StartOffset < 0 {
		return entries, false, fmt.Errorf("log: leader epoch %d at offset %d: neither may be negative", e.Epoch, e.StartOffset)
	}
	if n := len(entries); n > 0 && entries[n-1].Epoch == e.Epoch && e.StartOffset >= entries[n-1].StartOffset {
		return entries, false, nil
	}
	kept := make([]EpochEntry, 0, len(entries)+1)
	for _, old := range entries {
		if old.Epoch < e.Epoch && old.StartOffset < e.StartOffset {
			kept = append(kept, old)
		}
	}
	return append(kept, e), true, nil
}

// assign records in memory that an epoch starts at an offset.
func (c *epochCache) assign(epoch image.LeaderEpoch, start int64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	entries, changed, err := assigned(c.entries, EpochEntry{epoch, start})
	if changed {
		c.entries = entries
	}
	return err
}

// store writes the entries to the file and syncs it, unless the file already contains them. After close it does
// nothing.
func (c *epochCache) store() error {
	c.storing.Lock()
	defer c.storing.Unlock()
	entries := c.all()
	if c.closed || slices.Equal(entries, c.stored) {
		return nil
	}
	c.env.At("log.epoch.before-store")
	if err := c.write(entries); err != nil {
		return err
	}
	c.stored = entries
	c.env.At("log.epoch.stored")
	return nil
}

// close waits for a call of store that is in progress. Later calls of store do nothing.
func (c *epochCache) close() {
	c.storing.Lock()
	defer c.storing.Unlock()
	c.closed = true
}

func (c *epochCache) write(entries []EpochEntry) error {
	lines := make([]string, len(entries))
	for i, e := range entries {
		lines[i] = strconv.Itoa(int(e.Epoch)) + " " + strconv.FormatInt(e.StartOffset, 10)
	}
	return writeCheckpoint(c.env.FS, c.path(), lines)
}

// end returns the end of a leader epoch in a log that ends at logEnd, as described at [Log.EndOffsetForEpoch]. ok is
// false if the epoch is negative or newer than all known epochs, or if no epochs are known.
func (c *epochCache) end(epoch image.LeaderEpoch, logEnd int64) (partition.EpochEnd, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	n := len(c.entries)
	if epoch < 0 || n == 0 {
		return partition.EpochEnd{}, false
	}
	if c.entries[n-1].Epoch == epoch {
		return partition.EpochEnd{Epoch: epoch, EndOffset: logEnd}, true
	}
	higher := slices.IndexFunc(c.entries, func(e EpochEntry) bool { return e.Epoch > epoch })
	switch higher {
	case -1:
		return partition.EpochEnd{}, false
	case 0:
		return partition.EpochEnd{Epoch: epoch, EndOffset: c.entries[0].StartOffset}, true
	default:
		return partition.EpochEnd{Epoch: c.entries[higher-1].Epoch, EndOffset: c.entries[higher].StartOffset}, true
	}
}

// truncateFromEnd removes the entries that start at or after an offset. It changes only the memory.
func (c *epochCache) truncateFromEnd(offset int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries = slices.DeleteFunc(slices.Clone(c.entries), func(e EpochEntry) bool { return e.StartOffset >= offset })
}

// truncateFromStart adapts the entries to a new log start. It removes the epochs that end at or before the offset. The
// first remaining epoch then starts at the offset, unless it starts later.
//
// The file is written at once. After a crash, the log start in the checkpoint may be too low. The next start of the
// process then uses the start offset of the first entry instead.
func (c *epochCache) truncateFromStart(offset int64) error {
	c.mu.Lock()
	c.entries = cutFromStart(c.entries, offset)
	c.mu.Unlock()
	return c.store()
}

func cutFromStart(entries []EpochEntry, offset int64) []EpochEntry {
	covering := -1
	for i, e := range entries {
		if e.StartOffset <= offset {
			covering = i
		}
	}
	if covering < 0 {
		return entries
	}
	kept := slices.Clone(entries[covering:])
	kept[0].StartOffset = offset
	return kept
}

// lastRecordEpoch returns the leader epoch of the last record in a log that ends at end. Newer epochs without records
// are ignored. If all records were removed, it returns the first known epoch. ok is false if the log never had a
// record.
func lastRecordEpoch(entries []EpochEntry, end int64) (epoch image.LeaderEpoch, ok bool) {
	if end == 0 {
		return 0, false
	}
	for i, e := range slices.Backward(entries) {
		if e.StartOffset < end || i == 0 {
			return e.Epoch, true
		}
	}
	return 0, false
}

// readEpochs reads the leader epochs of a log from epochFile. For a missing file it returns no entries.
func readEpochs(fs env.FS, dir string) ([]EpochEntry, error) {
	path := filepath.Join(dir, epochFile)
	lines, err := readCheckpoint(fs, path)
	if err != nil {
		return nil, err
	}
	var entries []EpochEntry
	for _, fields := range lines {
		if len(fields) != 2 {
			return nil, malformed(path, "a line has %d fields instead of 2", len(fields))
		}
		epoch, err1 := strconv.ParseInt(fields[0], 10, 32)
		start, err2 := strconv.ParseInt(fields[1], 10, 64)
		if err1 != nil || err2 != nil || epoch < 0 || start < 0 {
			return nil, malformed(path, "%q and %q are not a leader epoch and a start offset", fields[0], fields[1])
		}
		e := EpochEntry{image.LeaderEpoch(epoch), start}
		if n := len(entries); n > 0 && (entries[n-1].Epoch >= e.Epoch || entries[n-1].StartOffset >= e.StartOffset) {
			return nil, malformed(path, "epoch %d at %d does not follow epoch %d at %d", e.Epoch, e.StartOffset, entries[n-1].Epoch, entries[n-1].StartOffset)
		}
		entries = append(entries, e)
	}
	return entries, nil
}
