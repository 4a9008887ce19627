package log

import (
	"slices"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
)

// appendTimesFile contains base offset, size and time of the last append of each segment whose timestamps do not give
// its age. The modification time of a file is not used, because copies, restores and wrong clocks change it.
const appendTimesFile = ".quorate_append_times"

// skewMax is how far a timestamp may be after the append, without being treated as a time in the future.
const skewMax = time.Minute

// isUndated reports whether the segment has records, but no timestamp or one in the future.
func (s *segment) isUndated() bool {
	ts, _ := s.newest()
	return s.size.Load() > 0 && (ts == recordbatch.NoTimestamp || ts > s.written.Add(skewMax).UnixMilli())
}

// keepAppendTimes makes the times of the last appends to undated segments survive a restart. Its first call with such a
// segment restores the times that an earlier process has stored. A segment without a stored time counts as written when
// it was loaded. The caller must hold l.mu.
func (l *Log) keepAppendTimes() (err error) {
	undated := slices.DeleteFunc(slices.Clone(*l.segments.Load()), func(s *segment) bool { return !s.isUndated() })
	if len(undated) == 0 {
		return nil
	}
	if l.appendTimes == nil {
		if l.appendTimes, err = l.readNumbers(appendTimesFile); err != nil {
			return err
		}
		for e := range slices.Chunk(l.appendTimes, 3) {
			if i := segmentAt(undated, e[0]); len(e) == 3 && i >= 0 && undated[i].base == e[0] && undated[i].size.Load() == e[1] {
				undated[i].written = time.UnixMilli(min(e[2], undated[i].written.UnixMilli()))
			}
		}
	}
	var numbers []int64
	for _, s := range undated {
		numbers = append(numbers, s.base, s.size.Load(), s.written.UnixMilli())
	}
	if slices.Equal(numbers, l.appendTimes) {
		return nil
	}
	l.appendTimes = numbers
	return l.writeNumbers(appendTimesFile, numbers)
}
