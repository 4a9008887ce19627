package log

// IsInOlderSegment reports whether offset is in an older segment than bound. A read returns the batches of one segment,
// so further appends cannot make a read from offset larger.
func (l *Log) IsInOlderSegment(offset, bound int64) bool {
	list := *l.segments.Load()
	return max(0, segmentAt(list, offset)) < segmentAt(list, bound)
}
