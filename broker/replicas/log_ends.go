package replicas

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/logend"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

const (
	// logEndsRepeat is the time after which log ends are reported again. A new active controller does not have them.
	logEndsRepeat = time.Second
	// logEndsPause is the shortest time between two rounds of reports. It lets changes of the metadata accumulate.
	logEndsPause = 50 * time.Millisecond
	// logEndsTimeout is the time limit of one report.
	logEndsTimeout = 5 * time.Second
)

// losses contains the losses that this broker has found and not reported yet, at most one range for each partition. All
// methods may be called from any goroutine.
type losses struct {
	mu sync.Mutex
	of map[image.PartitionID]image.Loss
}

func (ls *losses) add(l image.Loss) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if old, ok := ls.of[l.Partition]; ok {
		l.First, l.End = min(l.First, old.First), max(l.End, old.End)
	}
	if ls.of == nil {
		ls.of = make(map[image.PartitionID]image.Loss)
	}
	ls.of[l.Partition] = l
}

func (ls *losses) all() []image.Loss {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return slices.SortedFunc(maps.Values(ls.of), func(a, b image.Loss) int { return a.Partition.Compare(b.Partition) })
}

func (ls *losses) has(id image.PartitionID) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	_, ok := ls.of[id]
	return ok
}

// reported removes a loss, unless it has grown since the report.
func (ls *losses) reported(l image.Loss) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.of[l.Partition] == l {
		delete(ls.of, l.Partition)
	}
}

// SendLogEnds sends one request to the active controller.
type SendLogEnds func(context.Context, *controllerpb.ReportLogEndsRequest) error

// ReportLogEnds sends to the active controller the ends of the logs whose partitions wait for an unclean recovery, and the
// losses that this broker has found. It returns when ctx ends.
func (rs *Manager) ReportLogEnds(ctx context.Context, send SendLogEnds) {
	repeat := time.NewTicker(logEndsRepeat)
	defer repeat.Stop()
	defer rs.storeDoubts()
	sent := make(map[image.PartitionID]image.LeaderEpoch)
	for {
		im, changed := rs.applied.Watch()
		worked, err := rs.reportLogEnds(ctx, im, sent, send)
		if err != nil && ctx.Err() == nil {
			rs.log.Warn("the ends of the logs could not be reported; trying again", "error", err)
			changed = nil
		}
		if worked && !env.Sleep(ctx, logEndsPause) {
			return
		}
		select {
		case <-changed:
		case <-repeat.C:
			clear(sent)
			rs.storeDoubts()
		case <-ctx.Done():
			return
		}
	}
}

// storeDoubts writes the doubts that remain, if they have changed. Only the goroutine of ReportLogEnds may call it.
func (rs *Manager) storeDoubts() {
	if err := rs.deps.doubts.store(); err != nil {
		rs.fail("record the logs that are in sync again", err)
	}
}

// reportLogEnds sends the log ends that are not in sent, and all losses. sent contains the leader epoch of each reported
// log. worked reports whether a partition waits for a leader, or there was something to send.
func (rs *Manager) reportLogEnds(ctx context.Context, im *image.Image, sent map[image.PartitionID]image.LeaderEpoch, send SendLogEnds) (worked bool, err error) {
	var ends []*controllerpb.PartitionLogEnd
	for id, p := range im.LeaderlessOn(rs.self) {
		worked = true
		if epoch, ok := sent[id]; ok && epoch == p.LeaderEpoch || !im.NeedsLogEnds(p) {
			continue
		}
		sent[id] = p.LeaderEpoch
		ends = append(ends, &controllerpb.PartitionLogEnd{
			TopicId: id.Topic.Bytes(), Partition: id.Partition, LeaderEpoch: int32(p.LeaderEpoch), Log: rs.logEnd(id, p),
		})
	}
	call := func(r *controllerpb.ReportLogEndsRequest) error {
		ctx, cancel := context.WithTimeout(ctx, logEndsTimeout)
		defer cancel()
		r.BrokerId, r.BrokerEpoch = int32(rs.self), int64(rs.deps.epoch())
		return send(ctx, r)
	}
	for part := range slices.Chunk(ends, logend.ReportMax) {
		if err := call(&controllerpb.ReportLogEndsRequest{Partitions: part}); err != nil {
			return true, err
		}
	}
	for part := range slices.Chunk(rs.deps.losses.all(), logend.ReportMax) {
		var list []*metadatapb.Loss
		for _, l := range part {
			list = append(list, l.Record())
		}
		if err := call(&controllerpb.ReportLogEndsRequest{Losses: list}); err != nil {
			return true, err
		}
		for _, l := range part {
			rs.deps.losses.reported(l)
			rs.deps.doubts.remove(l.Partition)
		}
		rs.storeDoubts() // otherwise the broker would report these losses again after a crash
		worked = true
	}
	return worked, nil
}

// logEnd describes the log of a partition without a leader.
func (rs *Manager) logEnd(id image.PartitionID, p image.Partition) *controllerpb.LogEnd {
	r, err := rs.Get(id)
	if err != nil {
		return &controllerpb.LogEnd{Unusable: true}
	}
	r.awaitChange() // a former leader may still append
	end := r.logEnd()
	// A former member has been in the ISR with this log. The power may have failed before the doubt was removed from the disk.
	end.Unusable = end.Unusable && !image.Contains(p.LastKnownELR, rs.self)
	return end
}

func (r *Replica) logEnd() *controllerpb.LogEnd {
	_, high, end := r.partitionLog.Offsets()
	doubt := r.deps.doubts.get(r.id)
	out := &controllerpb.LogEnd{EndOffset: end, HighWatermark: max(high, doubt.High), Unusable: doubt.Foreign}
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

// settleDoubts ends the doubts about the replicas that are in an ISR again, or no longer on this broker. A member of the ISR
// has all records that the partition still has. So if its log ends below its old high watermark, the rest is lost. The
// caller must not have made the replica the leader yet, because new records would hide this.
func (rs *Manager) settleDoubts(im *image.Image, local *image.BrokerChanges) {
	for _, id := range local.Deletes {
		rs.deps.doubts.remove(id)
	}
	for _, l := range slices.Concat(local.Leaders, local.Followers) {
		doubt, p := rs.deps.doubts.get(l.ID), l.Partition
		if doubt.High == 0 && !doubt.Foreign || p.Leader == image.NoBroker || !image.Contains(p.ISR, rs.self) || rs.deps.losses.has(l.ID) {
			continue
		}
		if _, r, err := rs.host(im, l.ID); err == nil && r.partitionLog.LogEndOffset() < doubt.High {
			rs.deps.losses.add(image.Loss{Partition: l.ID, First: r.partitionLog.LogEndOffset(), End: doubt.High, LeaderEpoch: p.LeaderEpoch})
		} else {
			rs.deps.doubts.remove(l.ID)
		}
	}
}

// RemoveCommitted truncates the log below its high watermark, because the leader does not have these records. It keeps the
// removed batches in files, and reports the loss to the controller. leaderEnd is the end of the leader's log.
func (fl followedLog) RemoveCommitted(offset, leaderEnd int64) error {
	r := fl.r
	return fl.change(func(l *log.Log) error {
		committed := l.HighWatermark()
		high := max(committed, r.deps.doubts.get(r.id).High)
		lastEpoch, _ := l.LastRecordEpoch()
		end, err := l.TruncateAndKeep(offset)
		if err != nil {
			return err
		}
		r.deps.metrics.committedRemoved.Inc()
		r.deps.slog.Error("the leader lacks committed records of this replica; their batches are kept in the files *.removed of the log",
			"partition", l.Name().String(), "leaderEpoch", fl.epoch, "from", end, "highWatermark", high)
		if r.deps.brokers().Feature(image.FeatureMetadataVersion) < image.DurabilityMetadataVersion {
			return nil
		}
		loss := image.Loss{Partition: r.id, First: offset, End: high, LeaderEpoch: fl.epoch}
		if l.Config().Compact && leaderEnd >= high {
			r.replaced = &replacedRecords{loss, committed, lastEpoch}
		} else {
			r.deps.losses.add(loss)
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

// checkReplaced reports the loss in r.replaced if the batches from the leader confirm it. The caller must hold r.changing.
func (r *Replica) checkReplaced(records []byte) {
	old := r.replaced
	if old == nil {
		return
	}
	r.replaced = nil
	if b, _, err := recordbatch.Next(records); err == nil && b.BaseOffset() < old.committed && image.LeaderEpoch(b.LeaderEpoch()) > old.lastEpoch {
		r.deps.losses.add(old.loss)
	}
}
