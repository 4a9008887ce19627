package history

import (
	"cmp"
	"slices"

	"github.com/quorate/quorate/fsm/image"
)

// span is a run and the segment that contains it. A run is a part of a segment in which no entries are missing. An
// empty segment has one span, whose run is empty.
type span struct {
	segment *segment
	run     run
	// reason explains the gap before this span. It has no meaning if there is no gap.
	reason Reason
}

// view is a copy of the list of segments. It describes the content of the history at one time.
type view struct {
	spans []span
	floor image.MetadataOffset
}

// view returns a copy of the current content.
func (s *store) view() view {
	s.mu.Lock()
	defer s.mu.Unlock()
	v := view{floor: s.floor}
	for _, seg := range s.list {
		if len(seg.runs) == 0 {
			v.spans = append(v.spans, span{seg, run{before: seg.header.before, after: seg.header.before}, seg.header.reason})
		}
		for i, r := range seg.runs {
			reason := ReasonDamage
			if i == 0 && r.before == seg.header.before && seg.header.reason != ReasonNone {
				reason = seg.header.reason
			}
			v.spans = append(v.spans, span{seg, r, reason})
		}
	}
	// A file that fills a gap in the middle of a damaged segment follows that segment in the list.
	slices.SortStableFunc(v.spans, func(a, b span) int { return cmp.Compare(a.run.before.Offset, b.run.before.Offset) })
	return v
}

// each calls f for each gap and each non-empty span, in the order of offsets.
func (v view) each(f func(*Gap, *span) error) error {
	previous := begin
	for i := range v.spans {
		sp := &v.spans[i]
		if sp.run.after.Offset <= previous.Offset {
			continue // an earlier file already contains it
		}
		if sp.run.before.Chain != previous.Chain || sp.run.before.Offset < previous.Offset {
			if from := max(previous.Offset+1, v.floor); from <= sp.run.before.Offset {
				if err := f(&Gap{from, sp.run.before.Offset, sp.reason}, nil); err != nil {
					return err
				}
			}
		}
		if sp.run.entries > 0 {
			if err := f(nil, sp); err != nil {
				return err
			}
		}
		previous = sp.run.after
	}
	return nil
}

// gaps returns the gaps in order.
func (v view) gaps() []Gap {
	var out []Gap
	_ = v.each(func(g *Gap, _ *span) error { // the function never returns an error
		if g != nil {
			out = append(out, *g)
		}
		return nil
	})
	return out
}

// edges returns the log positions before and after a gap. leftKnown is false if the entry before the gap is also
// missing, for example because retention has removed it.
func (v view) edges(g Gap) (left Mark, leftKnown bool, right Mark) {
	previous := begin
	for _, sp := range v.spans {
		if sp.run.before.Offset == g.To && previous.Offset < g.To {
			return previous, previous.Offset+1 == g.From, sp.run.before
		}
		if sp.run.after.Offset > previous.Offset {
			previous = sp.run.after
		}
	}
	return begin, false, begin
}
