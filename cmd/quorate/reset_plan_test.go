package main

import (
	"math"
	"slices"
	"strings"
	"testing"
)

func TestResetIsSplitIntoRequests(t *testing.T) {
	for _, group := range []string{"g", strings.Repeat("g", 30_000)} {
		var plan resetPlan
		for i := range int32(16_000) {
			plan = append(plan, &resetPartition{partitionName: partitionName{strings.Repeat("t", 42), i}})
		}
		plan[0].failed = &failure{}
		parts := plan.requests(group)
		if !slices.Equal(slices.Concat(parts...), plan[1:]) {
			t.Error("the requests do not contain each valid partition once")
		}
		if most := (128 << 10) / (80 + 42 + len(group)); slices.ContainsFunc(parts, func(p resetPlan) bool { return len(p) > most }) || len(parts[0]) != most {
			t.Errorf("the first request has %d offsets; want %d, and no larger request", len(parts[0]), most)
		}
	}
}

func TestLargestShiftsEndAtTheLimitsOfTheLog(t *testing.T) {
	for shift, want := range map[int64]int64{math.MaxInt64: 9, math.MinInt64: 2} {
		p := resetPartition{before: 5, start: 2, end: 9}
		if p.set(&offsetReset{kind: "shift-by", shift: shift}, 0); p.offset != want {
			t.Errorf("--shift-by %d: offset %d, want %d", shift, p.offset, want)
		}
	}
}
