package logend

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// EpochsMax is the largest number of leader epochs in the description of a log.
	EpochsMax = 32
	// ReportMax is the largest number of log ends and losses in one request of a broker.
	ReportMax = 5000
)

// Log is the log of one replica.
type Log struct {
	Broker image.BrokerID
	// Member is set if the replica is in the last known ELR. Before the power loss it had all committed records.
	Member bool
	*controllerpb.LogEnd
}

// Check returns an error if a broker's description of a log is impossible. The other functions need valid descriptions.
func Check(l *controllerpb.LogEnd) error {
	epochs, starts := l.GetEpochs(), l.GetEpochStartOffsets()
	switch {
	case l == nil:
		return errors.New("the log is not described")
	case l.HighWatermark < 0 || l.DamagedEnd < 0 || l.DamagedEnd > l.EndOffset:
		return fmt.Errorf("end offset %d, high watermark %d and damaged end %d must not be negative, and the damaged end must be within the log",
			l.EndOffset, l.HighWatermark, l.DamagedEnd)
	case len(epochs) != len(starts) || len(epochs) > EpochsMax:
		return fmt.Errorf("%d leader epochs have %d start offsets, permitted are equal numbers up to %d", len(epochs), len(starts), EpochsMax)
	}
	for i := range epochs {
		if epochs[i] < 0 || starts[i] < 0 || starts[i] >= l.EndOffset || i > 0 && (epochs[i] <= epochs[i-1] || starts[i] <= starts[i-1]) {
			return fmt.Errorf("leader epoch %d at offset %d does not follow the previous one within a log that ends at %d", epochs[i], starts[i], l.EndOffset)
		}
	}
	return nil
}

// whole returns the offset after the last readable record. A damaged end does not count in any comparison.
func (l Log) whole() int64 { return l.EndOffset - l.DamagedEnd }

// epochBefore returns the leader epoch of the record before an offset, and the first offset of this epoch. The epoch is
// -1 if the description does not reach back to the record.
func (l Log) epochBefore(offset int64) (epoch int32, start int64) {
	i, _ := slices.BinarySearch(l.EpochStartOffsets, offset)
	if i == 0 {
		return -1, 0
	}
	return l.Epochs[i-1], l.EpochStartOffsets[i-1]
}

func (l Log) lastEpoch() int32 {
	epoch, _ := l.epochBefore(l.whole())
	return epoch
}

// common returns the offset up to which two logs have the same records. Two logs with the same leader epoch at an offset
// are equal up to there. Records before the described epochs count as equal.
func common(a, b Log) int64 {
	n := min(a.whole(), b.whole())
	for {
		x, xStart := a.epochBefore(n)
		y, yStart := b.epochBefore(n)
		if x == y || x < 0 || y < 0 {
			return n
		}
		n = max(xStart, yStart)
	}
}

// extends reports whether l has all records of base.
func (l Log) extends(base Log) bool {
	end := base.whole()
	if l.whole() < end {
		return false
	}
	own, _ := l.epochBefore(end)
	if other := base.lastEpoch(); own < 0 || other < 0 {
		// Retention has removed the record from one log. Then only committed records are known to be equal.
		return l.HighWatermark >= end && (l.lastEpoch() < 0 || l.lastEpoch() >= other)
	}
	return own == base.lastEpoch()
}

// committed returns the offset up to which the high watermark of any replica shows that the records of l are committed.
func (l Log) committed(all []Log) (offset int64) {
	for _, other := range all {
		if !other.Unusable {
			offset = max(offset, min(other.HighWatermark, common(l, other)))
		}
	}
	return offset
}

// Best returns the most complete log. ok is false if no log is usable. Of equal logs it prefers one without damage, then
// a member, then the first in the list.
//
// The highest leader epoch does not show the best log. A deposed leader can have an uncommitted record of a higher epoch
// than the committed record at the same offset (Raft's Figure 8). So Best has two steps:
//
//  1. It finds the longest log of a member. Each member has either all committed records, or only committed ones.
//  2. It compares the logs that extend this one. If they diverge, the newest record that is known to be committed
//     decides, then the leader epoch of the last record, then the length.
func Best(logs []Log) (best Log, ok bool) {
	var base *Log
	for i, l := range logs {
		if l.Member && !l.Unusable && (base == nil || cmp.Or(cmp.Compare(l.whole(), base.whole()), cmp.Compare(l.lastEpoch(), base.lastEpoch())) > 0) {
			base = &logs[i]
		}
	}
	var highest []int64
	for _, l := range logs {
		if l.Unusable || base != nil && l.Broker != base.Broker && !l.extends(*base) {
			continue
		}
		if r := l.rank(logs); !ok || slices.Compare(r, highest) > 0 {
			best, highest, ok = l, r, true
		}
	}
	return best, ok
}

// rank returns the values by which [Best] compares logs in its second step, the most important one first.
func (l Log) rank(all []Log) []int64 {
	committed := l.committed(all)
	return []int64{
		l.epochUpTo(committed, all), committed, l.epochUpTo(l.whole(), all), l.whole(), one(!l.Damaged), one(l.Member),
	}
}

// epochUpTo returns the leader epoch of the record before an offset. If retention has removed the record from l, it
// returns the highest epoch that another log has up to there.
func (l Log) epochUpTo(offset int64, all []Log) int64 {
	epoch, _ := l.epochBefore(offset)
	if epoch >= 0 {
		return int64(epoch)
	}
	for _, other := range all {
		e, _ := other.epochBefore(offset)
		epoch = max(epoch, e)
	}
	return int64(epoch)
}

func one(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

// Loss returns the offsets, from first up to end, that are below the high watermark of a replica, and whose records the
// new leader does not have. If there are none, first equals end.
func Loss(logs []Log, leader Log) (first, end int64) {
	for _, l := range logs {
		if l.Unusable {
			continue
		}
		from := leader.EndOffset
		if n := common(l, leader); n < min(l.whole(), leader.whole()) {
			// The logs diverge. Below the leader's own high watermark, only compaction has moved the start of an epoch.
			from = min(from, max(n, leader.HighWatermark))
		}
		if from >= l.HighWatermark {
			continue
		}
		if first == end || from < first {
			first = from
		}
		end = max(end, l.HighWatermark)
	}
	return first, end
}
