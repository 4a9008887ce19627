package log

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// Span is a range of offsets. It includes Start and excludes End.
type Span struct{ Start, End int64 }

// Empty reports whether the span contains no offset.
func (s Span) Empty() bool { return s.End <= s.Start }

func (s Span) intersect(o Span) Span { return Span{max(s.Start, o.Start), min(s.End, o.End)} }

func (s Span) overlaps(o Span) bool { return !s.intersect(o).Empty() }

// hull returns the smallest span that contains both spans.
func (s Span) hull(o Span) Span {
	if s.Empty() {
		return o
	}
	if o.Empty() {
		return s
	}
	return Span{min(s.Start, o.Start), max(s.End, o.End)}
}

// merged returns the parts of the spans that are inside limit, sorted, with neighbours joined.
func merged(spans []Span, limit Span) (out []Span) {
	if len(spans) == 0 {
		return nil
	}
	for _, s := range slices.SortedFunc(slices.Values(spans), func(a, b Span) int { return cmp.Compare(a.Start, b.Start) }) {
		switch s = s.intersect(limit); {
		case s.Empty():
		case len(out) > 0 && s.Start <= out[len(out)-1].End:
			out[len(out)-1] = out[len(out)-1].hull(s)
		default:
			out = append(out, s)
		}
	}
	return out
}

// firstAfter returns the first of the sorted spans that ends after an offset.
func firstAfter(spans []Span, offset int64) (Span, bool) {
	for _, s := range spans {
		if s.End > offset {
			return s, true
		}
	}
	return Span{}, false
}

// hole is a damaged part of a segment. It contains the offsets between two good batches, and the bytes between them. It
// has no bytes if the end of the file is missing, and no offsets if the bytes were added.
type hole struct {
	Span
	// From and To are positions in the .log file.
	From, To int64
	// Newest is an upper limit of the timestamps of the lost records.
	Newest int64
	// Final is set if the bytes cannot be checked again by themselves, because the gaps between their batches are not known any more.
	Final bool `json:",omitempty"`
	// GapSum is that of the segment before it was damaged. It recognises a file that is whole again.
	GapSum uint32 `json:",omitempty"`
}

func (s *segment) holeList() []hole {
	if list := s.holes.Load(); list != nil {
		return *list
	}
	return nil
}

func (s *segment) setHoles(list []hole) { s.holes.Store(&list) }

// newestWithHoles returns an upper limit of the timestamps of the segment, including those of its lost records.
func (s *segment) newestWithHoles() int64 {
	ts, _ := s.newest()
	for _, h := range s.holeList() {
		ts = max(ts, h.Newest)
	}
	return ts
}

// spanSet is a sorted list of spans that any goroutine may read.
type spanSet struct{ list atomic.Pointer[[]Span] }

func (s *spanSet) get() []Span {
	if list := s.list.Load(); list != nil {
		return *list
	}
	return nil
}

func (s *spanSet) set(list []Span) {
	list = merged(list, Span{0, noNext})
	s.list.Store(&list)
}

// damage is the state of a log that concerns its damaged offsets.
type damage struct {
	// known contains the offsets of the holes of all segments, also below the log start.
	known spanSet
	// doubt contains good records of transactions whose result is unknown, because their marker may be in a hole.
	doubt spanSet
	// unsure contains the offsets of the markers for which the indexes of aborted transactions may be wrong. stale is set
	// if these indexes must be built again. Log.mu protects both.
	unsure Span
	stale  bool
	// investigating is held while the cause of a failed read is searched, so that concurrent readers share one search.
	investigating sync.Mutex

	announcing sync.Mutex
	announced  []Span // the result of Damaged at the last call of OnDamage
}

// ErrDamaged is wrapped by the error of a read that needs damaged offsets. The log stays usable. The Kafka error code is
// KAFKA_STORAGE_ERROR, after which clients look for a new leader and try again.
var ErrDamaged = errors.New("log: damaged")

type damageError struct {
	span Span
	path string
}

func (e *damageError) Error() string {
	return fmt.Sprintf("log: offsets %d to %d are damaged in %s: they can be read again after a repair from another replica", e.span.Start, e.span.End-1, e.path)
}

func (e *damageError) Is(target error) bool {
	return target == ErrDamaged || target == error(ErrCorruptBatch)
}

// errDamaged returns the error for a read that needs the first damaged offset at or after the given one.
func (l *Log) errDamaged(offset int64) error {
	span, ok := firstAfter(l.Damaged(), offset)
	if !ok {
		span = Span{offset, offset + 1} // it was repaired a moment ago
	}
	list := *l.segments.Load()
	return &damageError{span, list[max(0, segmentAt(list, max(offset, span.Start)))].path(kindLog)}
}

// Damaged returns the ranges of offsets that this log cannot read, in ascending order and with neighbours joined. It
// does not use the disk.
func (l *Log) Damaged() []Span {
	known := l.damage.known.get()
	if len(known) == 0 {
		return nil
	}
	start, _, end := l.Offsets()
	return merged(known, Span{start, end})
}

// isDamaged reports whether an offset is in a hole.
func (l *Log) isDamaged(offset int64) bool {
	span, ok := firstAfter(l.damage.known.get(), offset)
	return ok && span.Start <= offset
}

// collectHoles updates the damaged offsets after a change of the segments. The caller must hold l.mu.
func (l *Log) collectHoles() {
	var spans []Span
	for _, s := range *l.segments.Load() {
		for _, h := range s.holeList() {
			spans = append(spans, h.Span)
		}
	}
	l.damage.known.set(spans)
}

// announce notifies the host if the damaged offsets have changed. The caller must hold no lock of the log.
func (l *Log) announce() {
	d := &l.damage
	d.announcing.Lock()
	now := l.Damaged()
	changed := !slices.Equal(now, d.announced)
	d.announced = now
	d.announcing.Unlock()
	if changed {
		l.host.damageChanged(l, now)
	}
}

// damageChanged logs the damaged offsets of a log and calls Config.OnDamage. It implements the interface host.
func (m *Manager) damageChanged(l *Log, damaged []Span) {
	if len(damaged) == 0 {
		m.logger.Info("log has no damage any more", "log", l.name.String())
	} else {
		m.logger.Warn("log is damaged", "log", l.name.String(), "ranges", len(damaged), "err", l.errDamaged(damaged[0].Start))
	}
	if l.isCoordinated() {
		m.syncs.notify(l.notifyProgress) // the caller may be a fetch, for which the function waits
	}
	if m.config.OnDamage != nil {
		m.config.OnDamage(l)
	}
}

// rebuilt logs that a file was built again from the records or from memory. It implements the interface host.
func (m *Manager) rebuilt(path string) {
	m.updateScrubberStats(func(s *ScrubberStats) { s.FilesRebuilt++ })
	m.logger.Warn("file rebuilt: it was missing or damaged", "file", path)
}
