package replicas

import (
	"slices"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/logend"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// LogEnd implements [engine.Replica].
func (r hostedLog) LogEnd() *controllerpb.LogEnd {
	_, high, end := r.partitionLog.Offsets()
	out := &controllerpb.LogEnd{EndOffset: end, HighWatermark: high}
	for _, span := range r.partitionLog.Damaged() {
		out.Damaged = true
		if span.End >= end {
			out.DamagedEnd = max(0, end-span.Start)
		}
	}
	epochs := slices.DeleteFunc(r.partitionLog.Epochs(), func(e log.EpochEntry) bool { return e.StartOffset >= end })
	for _, e := range epochs[max(0, len(epochs)-logend.EpochsMax):] {
		out.Epochs, out.EpochStartOffsets = append(out.Epochs, int32(e.Epoch)), append(out.EpochStartOffsets, e.StartOffset)
	}
	return out
}

// RemoveCommitted truncates the log below its high watermark, because the leader does not have these records. It keeps the
// removed batches in files, and reports the loss to the controller. leaderEnd is the end of the leader's log.
func (fl followedLog) RemoveCommitted(offset, leaderEnd int64) error {
	r := fl.r
	return fl.change(func(l *log.Log) error {
		committed := l.HighWatermark()
		loss := r.p.LossFrom(offset, fl.epoch)
		lastEpoch, _ := l.LastRecordEpoch()
		end, err := l.TruncateAndKeep(offset)
		if err != nil {
			return err
		}
		r.deps.metrics.committedRemoved.Inc()
		r.deps.slog.Error("the leader lacks committed records of this replica; their batches are kept in the files *.removed of the log",
			"partition", l.Name().String(), "leaderEpoch", fl.epoch, "from", end, "highWatermark", loss.End)
		if l.Config().Compact && leaderEnd >= loss.End {
			r.replaced = &replacedRecords{loss, committed, lastEpoch}
		} else {
			r.p.ReportLoss(loss)
		}
		return nil
	})
}

// replacedRecords describes committed records that a follower has removed from a compacted log, and that may not be lost.
//
// The compaction of earlier releases can remove the last records of a leader epoch. A leader that has copied such a log
// assigns the gap to the next epoch. The logs then seem to diverge, although nothing is lost. After a real loss, the leader
// has newer records at these offsets, and not a gap.
type replacedRecords struct {
	loss image.Loss
	// committed and lastEpoch are the high watermark and the newest leader epoch of the log before the truncation.
	committed int64
	lastEpoch image.LeaderEpoch
}

// checkReplaced reports the loss in r.replaced if the batches from the leader confirm it. The caller must hold r.p.Changing.
func (r *Replica) checkReplaced(records []byte) {
	old := r.replaced
	if old == nil {
		return
	}
	r.replaced = nil
	if b, _, err := recordbatch.Next(records); err == nil && b.BaseOffset() < old.committed && image.LeaderEpoch(b.LeaderEpoch()) > old.lastEpoch {
		r.p.ReportLoss(old.loss)
	}
}
