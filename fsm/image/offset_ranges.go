package image

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// OffsetRange is the offsets of a partition from Start up to, but not including, End.
type OffsetRange struct{ Start, End int64 }

// OffsetRanges is a set of offsets. Its ranges are ascending, not empty, and do not touch. No method changes it.
type OffsetRanges []OffsetRange

// OffsetRangesFrom returns the set that a record or a request contains. It returns an error if the list is not a set.
func OffsetRangesFrom(list []*metadatapb.OffsetRange) (OffsetRanges, error) {
	var set OffsetRanges
	end := int64(-1)
	for _, r := range list {
		if r.GetStart() <= end || r.GetEnd() <= r.GetStart() {
			return nil, fmt.Errorf("the range of offsets [%d, %d) is empty, negative, or does not follow the previous one", r.GetStart(), r.GetEnd())
		}
		set, end = append(set, OffsetRange{r.GetStart(), r.GetEnd()}), r.GetEnd()
	}
	return set, nil
}

// Records returns the set in the form of a record.
func (s OffsetRanges) Records() []*metadatapb.OffsetRange {
	var list []*metadatapb.OffsetRange
	for _, r := range s {
		list = append(list, &metadatapb.OffsetRange{Start: r.Start, End: r.End})
	}
	return list
}

// With returns the offsets that are in s or in one of the other ranges. These may overlap, and may be in any order.
func (s OffsetRanges) With(others ...OffsetRange) OffsetRanges {
	all := slices.Concat(s, others)
	slices.SortFunc(all, func(a, b OffsetRange) int { return cmp.Compare(a.Start, b.Start) })
	var union OffsetRanges
	for _, r := range all {
		switch last := len(union) - 1; {
		case r.End <= r.Start:
		case last >= 0 && r.Start <= union[last].End:
			union[last].End = max(union[last].End, r.End)
		default:
			union = append(union, r)
		}
	}
	return union
}

// Without returns the offsets that are in s and not in other.
func (s OffsetRanges) Without(other OffsetRanges) OffsetRanges {
	var rest OffsetRanges
	for _, r := range s {
		for len(other) > 0 && other[0].End <= r.Start {
			other = other[1:]
		}
		for _, o := range other {
			if o.Start >= r.End {
				break
			}
			if o.Start > r.Start {
				rest = append(rest, OffsetRange{r.Start, o.Start})
			}
			r.Start = o.End
		}
		if r.Start < r.End {
			rest = append(rest, r)
		}
	}
	return rest
}

// Intersect returns the offsets that are in both sets.
func (s OffsetRanges) Intersect(other OffsetRanges) OffsetRanges { return s.Without(s.Without(other)) }

// rangesNamedMax limits the ranges that [OffsetRanges.String] lists.
const rangesNamedMax = 10

// String returns the first and the last offset of each range, for example "0-99, 150".
func (s OffsetRanges) String() string {
	var parts []string
	for _, r := range s[:min(len(s), rangesNamedMax)] {
		text := strconv.FormatInt(r.Start, 10)
		if r.End > r.Start+1 {
			text += "-" + strconv.FormatInt(r.End-1, 10)
		}
		parts = append(parts, text)
	}
	if more := len(s) - rangesNamedMax; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more ranges", more))
	}
	return strings.Join(parts, ", ")
}
