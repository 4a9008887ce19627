package log

import (
	"cmp"
	"slices"
)

// transaction is a producer's transaction in this log.
type transaction struct {
	producerID int64
	// first is the offset of its first record, and last is the offset of the marker that has ended it. last is noOffset
	// while the transaction is open.
	first, last int64
	aborted     bool
	// sinceMs is the broker's time, in milliseconds, at which the first record was appended. After a restart it may be
	// the time of a later record.
	sinceMs int64
}

// unstable contains the transactions that limit the last stable offset: those that are open, and those whose marker may
// be above the high watermark. An abort that is not replicated can still be lost, so it is not an abort yet.
type unstable struct {
	open  []transaction // in the order of their first records
	ended []transaction // in the order of their markers
}

// note adds a transaction that has started or ended.
func (u *unstable) note(t transaction) {
	if t.last == noOffset {
		u.open = append(u.open, t)
		return
	}
	if i, found := slices.BinarySearchFunc(u.open, t, compareFirst); found {
		u.open = slices.Delete(u.open, i, i+1)
	}
	u.ended = append(u.ended, t)
}

func compareFirst(a, b transaction) int { return cmp.Compare(a.first, b.first) }

// forget removes the transactions whose marker is below the high watermark.
func (u *unstable) forget(high int64) {
	n := 0
	for n < len(u.ended) && u.ended[n].last < high {
		n++
	}
	if n > 0 {
		u.ended = slices.Delete(u.ended, 0, n)
	}
}

// before returns the offset of the first record that belongs to an unstable transaction, but at most the high watermark.
func (u *unstable) before(high int64) int64 {
	if len(u.open) > 0 {
		high = min(high, u.open[0].first)
	}
	for _, t := range u.ended {
		high = min(high, t.first)
	}
	return high
}

// Bounds contains the offsets that limit reads, all from one point in time: Start ≤ Stable ≤ High ≤ End.
type Bounds struct {
	// Start is the log start offset, High the high watermark, and End the log end offset.
	Start, High, End int64
	// Stable is the last stable offset: below it, every transaction is committed or aborted.
	Stable int64
}

// Bounds returns the current bounds of the log.
func (l *Log) Bounds() Bounds {
	l.offsets.Lock()
	defer l.offsets.Unlock()
	o := &l.offsets
	stable := o.unstable.before(o.high)
	if o.frozen > 0 {
		stable = min(o.high, o.frozen-1)
	}
	// Retention can remove the beginning of an open transaction.
	return Bounds{Start: o.start, High: o.high, End: o.end, Stable: max(o.start, stable)}
}
