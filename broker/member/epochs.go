package member

import (
	"slices"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/logend"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// epochs finds the leader epochs of the records below end. Epochs never decrease within a log, so it uses a binary search,
// and a Store needs no index of its epochs.
type epochs struct {
	log Log
	end int64
}

// before returns the epoch of the record before an offset, or [partition.NoLeaderEpoch].
func (e epochs) before(offset int64) image.LeaderEpoch {
	if offset == 0 {
		return partition.NoLeaderEpoch
	}
	return e.log.EpochAt(offset - 1)
}

// after returns the offset of the first record with a higher epoch, or end.
func (e epochs) after(epoch image.LeaderEpoch) int64 {
	if e.end == 0 || e.before(e.end) <= epoch {
		return e.end
	}
	low, high := int64(0), e.end-1
	for low < high {
		if middle := low + (high-low)/2; e.log.EpochAt(middle) > epoch {
			high = middle
		} else {
			low = middle + 1
		}
	}
	return low
}

// EndOffsetForEpoch implements [partition.Epochs]. It always has a result, because the current leader epoch need not have
// a record.
func (e epochs) EndOffsetForEpoch(epoch image.LeaderEpoch) (partition.EpochEnd, bool) {
	end := e.after(epoch)
	if last := e.before(end); last >= 0 {
		epoch = last
	}
	return partition.EpochEnd{Epoch: epoch, EndOffset: end}, true
}

// describe returns the end of the log with its newest epochs, for an unclean recovery.
func (e epochs) describe(highWatermark int64) *controllerpb.LogEnd {
	out := &controllerpb.LogEnd{EndOffset: e.end, HighWatermark: highWatermark}
	for epoch := e.before(e.end); epoch >= 0 && len(out.Epochs) < logend.EpochsMax; epoch = e.before(e.end) {
		e.end = e.after(epoch - 1)
		out.Epochs, out.EpochStartOffsets = append(out.Epochs, int32(epoch)), append(out.EpochStartOffsets, e.end)
	}
	slices.Reverse(out.Epochs)
	slices.Reverse(out.EpochStartOffsets)
	return out
}
