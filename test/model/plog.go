package model

import (
	"slices"
	"strconv"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
)

// entry is one record in the log of a partition: its leader epoch and its value.
type entry struct {
	epoch image.LeaderEpoch
	value int8
}

// plog simulates the log of a partition in package broker/log, without storing bytes. Several worlds share the slices
// of a plog, so the elements of these slices must not be changed.
type plog struct {
	entries []entry
	epochs  []partition.EpochStart
	high    int64
	// synced is the log end offset that survives a crash of the machine.
	synced int64
	// claimed is the high watermark from before a power loss. unreadable contains damaged records after the last entry.
	claimed    int64
	unreadable []entry
}

func (l *plog) end() int64 { return int64(len(l.entries)) }

// append adds a record. If its leader epoch is new, append also adds the epoch to the epoch cache.
func (l *plog) append(e entry) {
	if n := len(l.epochs); n == 0 || l.epochs[n-1].Epoch < e.epoch {
		l.assign(partition.EpochStart{Epoch: e.epoch, Offset: l.end()})
	}
	l.entries = append(slices.Clip(l.entries), e)
}

// assign adds the start offset of a leader epoch to the epoch cache, with the same rules as broker/log.
func (l *plog) assign(e partition.EpochStart) {
	if n := len(l.epochs); n > 0 && l.epochs[n-1].Epoch == e.Epoch && e.Offset >= l.epochs[n-1].Offset {
		return
	}
	kept := make([]partition.EpochStart, 0, len(l.epochs)+1)
	for _, old := range l.epochs {
		if old.Epoch < e.Epoch && old.Offset < e.Offset {
			kept = append(kept, old)
		}
	}
	l.epochs = append(kept, e)
}

// cut truncates the log to offset and syncs it. It also removes the leader epochs that start at offset or later.
func (l *plog) cut(offset int64) {
	offset = min(offset, l.end())
	if offset < l.end() {
		l.entries = slices.Clip(l.entries[:offset])
		l.synced = offset
	}
	l.epochs = slices.DeleteFunc(slices.Clone(l.epochs), func(e partition.EpochStart) bool { return e.Offset >= offset })
	l.high = min(l.high, offset)
}

// reload truncates the log to the records that remain after a restart. It also removes leader epochs without a record.
func (l *plog) reload(offset int64) {
	synced := l.synced
	l.cut(offset)
	l.synced = min(synced, offset)
}

// latest returns the newest leader epoch in the epoch cache, even if it has no records.
func (l *plog) latest() image.LeaderEpoch {
	if n := len(l.epochs); n > 0 {
		return l.epochs[n-1].Epoch
	}
	return partition.NoLeaderEpoch
}

// EndOffsetForEpoch implements [partition.Epochs].
func (l *plog) EndOffsetForEpoch(epoch image.LeaderEpoch) (partition.EpochEnd, bool) {
	n := len(l.epochs)
	if epoch < 0 || n == 0 {
		return partition.EpochEnd{}, false
	}
	if l.epochs[n-1].Epoch == epoch {
		return partition.EpochEnd{Epoch: epoch, EndOffset: l.end()}, true
	}
	switch higher := slices.IndexFunc(l.epochs, func(e partition.EpochStart) bool { return e.Epoch > epoch }); higher {
	case -1:
		return partition.EpochEnd{}, false
	case 0:
		return partition.EpochEnd{Epoch: epoch, EndOffset: l.epochs[0].Offset}, true
	default:
		return partition.EpochEnd{Epoch: l.epochs[higher-1].Epoch, EndOffset: l.epochs[higher].Offset}, true
	}
}

// holds reports whether the log starts with these records.
func (l *plog) holds(records []entry) bool {
	return len(l.entries) >= len(records) && slices.Equal(l.entries[:len(records)], records)
}

// common returns the number of records with which both logs start.
func common(a, b []entry) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

func (l *plog) appendTo(b []byte) []byte {
	b = append(b, "log="...)
	b = appendEntries(b, l.entries)
	b = append(b, " epochs=["...)
	for i, e := range l.epochs {
		if i > 0 {
			b = append(b, ' ')
		}
		b = strconv.AppendInt(b, int64(e.Epoch), 10)
		b = append(b, '@')
		b = strconv.AppendInt(b, e.Offset, 10)
	}
	b = append(b, "] high="...)
	b = strconv.AppendInt(b, l.high, 10)
	if l.claimed > 0 || len(l.unreadable) > 0 {
		b = appendEntries(append(appendInt(b, " claimed=", l.claimed), " unreadable="...), l.unreadable)
	}
	b = append(b, " synced="...)
	return strconv.AppendInt(b, l.synced, 10)
}

// appendEntries writes each record in the form value@epoch.
func appendEntries(b []byte, entries []entry) []byte {
	b = append(b, '[')
	for i, e := range entries {
		if i > 0 {
			b = append(b, ' ')
		}
		b = append(b, 'a'+byte(e.value))
		b = append(b, '@')
		b = strconv.AppendInt(b, int64(e.epoch), 10)
	}
	return append(b, ']')
}
