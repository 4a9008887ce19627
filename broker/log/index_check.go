package log

import "github.com/quorate/quorate/broker/recordbatch"

// indexCheck compares the indexes of a segment with its batches. Which batches have an entry depends on the settings and
// on restarts, so only the existing entries are checked. After the last batch, no entries may remain.
type indexCheck struct {
	base           int64
	offsets, times []byte // the remaining entries
	aborted        []abortedEntry
	// transactions is set if aborted must be checked.
	transactions bool

	newest int64 // the largest timestamp
	// first contains the first offset in this segment of each open transaction.
	first                                  map[int64]int64
	wrongOffsets, wrongTimes, wrongAborted bool
}

func (c *indexCheck) visit(b recordbatch.Batch, position int64) {
	relative := int32(b.LastOffset() - c.base)
	c.newest = max(c.newest, b.MaxTimestamp())
	for ; len(c.offsets) >= offsetEntryBytes; c.offsets = c.offsets[offsetEntryBytes:] {
		e := readOffsetEntry(c.offsets)
		if int64(e.position) > position {
			break
		}
		c.wrongOffsets = c.wrongOffsets || e != offsetEntry{relative, int32(position)}
	}
	for ; len(c.times) >= timeEntryBytes; c.times = c.times[timeEntryBytes:] {
		e := readTimeEntry(c.times)
		if e.relative > relative {
			break
		}
		c.wrongTimes = c.wrongTimes || e != timeEntry{c.newest, relative} || e.timestamp != b.MaxTimestamp()
	}
	if c.transactions && b.IsTransactional() && b.Count() > 0 {
		c.visitTransaction(b)
	}
}

// visitTransaction checks that each abort marker has its entry. A marker without records has none, which only a replay
// of the earlier segments can confirm.
func (c *indexCheck) visitTransaction(b recordbatch.Batch) {
	id := b.ProducerID()
	first, open := c.first[id]
	if !b.IsControl() {
		if c.first == nil {
			c.first = make(map[int64]int64)
		}
		if !open {
			c.first[id] = b.BaseOffset()
		}
		return
	}
	delete(c.first, id)
	if m, ok := readMarker(b); !ok || m.Commit {
		return
	}
	if len(c.aborted) == 0 {
		c.wrongAborted = true
		return
	}
	e := c.aborted[0]
	c.aborted = c.aborted[1:]
	c.wrongAborted = c.wrongAborted || e.ProducerID != id || e.lastOffset != b.LastOffset() || !open || e.FirstOffset != first ||
		e.stable > e.lastOffset+1
}
