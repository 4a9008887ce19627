package image

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// rangesOf returns the set with the offsets whose bits are set.
func rangesOf(bits uint16) (s OffsetRanges) {
	for i := int64(15); i >= 0; i-- {
		if bits>>i&1 == 1 {
			s = s.With(OffsetRange{i, i + 1})
		}
	}
	return s
}

func TestOffsetRangesAreSets(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		a, b := rapid.Uint16().Draw(t, "a"), rapid.Uint16().Draw(t, "b")
		x, y := rangesOf(a), rangesOf(b)
		for name, c := range map[string][2]OffsetRanges{
			"With": {x.With(y...), rangesOf(a | b)}, "Without": {x.Without(y), rangesOf(a &^ b)}, "Intersect": {x.Intersect(y), rangesOf(a & b)},
		} {
			if again, err := OffsetRangesFrom(c[0].Records()); err != nil || !slices.Equal(again, c[1]) {
				t.Fatalf("(%v).%s(%v) = %v, %v; want %v", x, name, y, c[0], err, c[1])
			}
		}
	})
}

func TestOffsetRangesText(t *testing.T) {
	if got := rangesOf(0b1_0001_0111).String(); got != "0-2, 4, 8" {
		t.Errorf("got %q", got)
	}
	for _, bad := range []OffsetRanges{{{-1, 2}}, {{2, 2}}, {{3, 2}}, {{0, 2}, {2, 4}}, {{5, 6}, {0, 1}}} {
		if _, err := OffsetRangesFrom(bad.Records()); err == nil {
			t.Errorf("%#v was accepted", bad)
		}
	}
}
