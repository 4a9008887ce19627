package engine

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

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
type SendLogEnds = func(context.Context, *controllerpb.ReportLogEndsRequest) error

// ReportLogEnds sends to the active controller the ends of the logs whose partitions wait for an unclean recovery, and the
// losses that this broker has found. It returns when ctx ends.
func (h *Host) ReportLogEnds(ctx context.Context, send SendLogEnds) {
	repeat := time.NewTicker(logEndsRepeat)
	defer repeat.Stop()
	defer h.storeDoubts()
	sent := make(map[image.PartitionID]image.LeaderEpoch)
	for {
		im, changed := h.cfg.Applied.Watch()
		worked, err := h.reportLogEnds(ctx, im, sent, send)
		if err != nil && ctx.Err() == nil {
			h.log.Warn("the ends of the logs could not be reported; trying again", "error", err)
			changed = nil
		}
		if worked && !env.Sleep(ctx, logEndsPause) {
			return
		}
		select {
		case <-changed:
		case <-repeat.C:
			clear(sent)
			h.storeDoubts()
		case <-ctx.Done():
			return
		}
	}
}

// storeDoubts writes the doubts that remain, if they have changed. Only the goroutine of ReportLogEnds may call it.
func (h *Host) storeDoubts() {
	if err := h.doubts.store(); err != nil {
		h.cfg.Fail("record the logs that are in sync again", err)
	}
}

// reportLogEnds sends the log ends that are not in sent, and all losses. sent contains the leader epoch of each reported
// log. worked reports whether a partition waits for a leader, or there was something to send.
func (h *Host) reportLogEnds(ctx context.Context, im *image.Image, sent map[image.PartitionID]image.LeaderEpoch, send SendLogEnds) (worked bool, err error) {
	var ends []*controllerpb.PartitionLogEnd
	for id, p := range im.LeaderlessOn(h.cfg.ID) {
		worked = true
		if epoch, ok := sent[id]; ok && epoch == p.LeaderEpoch || !im.NeedsLogEnds(p) {
			continue
		}
		sent[id] = p.LeaderEpoch
		ends = append(ends, &controllerpb.PartitionLogEnd{
			TopicId: id.Topic.Bytes(), Partition: id.Partition, LeaderEpoch: int32(p.LeaderEpoch), Log: h.logEnd(id, p),
		})
	}
	call := func(r *controllerpb.ReportLogEndsRequest) error {
		ctx, cancel := context.WithTimeout(ctx, logEndsTimeout)
		defer cancel()
		r.BrokerId, r.BrokerEpoch = int32(h.cfg.ID), int64(h.cfg.Epoch())
		return send(ctx, r)
	}
	for part := range slices.Chunk(ends, logend.ReportMax) {
		if err := call(&controllerpb.ReportLogEndsRequest{Partitions: part}); err != nil {
			return true, err
		}
	}
	for part := range slices.Chunk(h.losses.all(), logend.ReportMax) {
		var list []*metadatapb.Loss
		for _, l := range part {
			list = append(list, l.Record())
		}
		if err := call(&controllerpb.ReportLogEndsRequest{Losses: list}); err != nil {
			return true, err
		}
		for _, l := range part {
			h.losses.reported(l)
			h.doubts.remove(l.Partition)
		}
		h.storeDoubts() // otherwise the broker would report these losses again after a crash
		worked = true
	}
	return worked, nil
}

// logEnd describes the log of a partition without a leader.
func (h *Host) logEnd(id image.PartitionID, p image.Partition) *controllerpb.LogEnd {
	r, _ := h.Get(id)
	if r == nil || r.Replica.Failure() != nil {
		return &controllerpb.LogEnd{Unusable: true}
	}
	r.AwaitChange() // a former leader may still append
	end := r.LogEnd()
	// A former member has been in the ISR with this log. The power may have failed before the doubt was removed from the disk.
	end.Unusable = end.Unusable && !image.Contains(p.LastKnownELR, h.cfg.ID)
	return end
}

// LogEnd describes the log for an unclean recovery. It includes what earlier processes have recorded about the log.
func (p *Partition) LogEnd() *controllerpb.LogEnd {
	end, doubt := p.Replica.LogEnd(), p.host.doubts.get(p.ID)
	end.HighWatermark, end.Unusable = max(end.HighWatermark, doubt.High), doubt.Foreign
	return end
}

// LossFrom returns what is lost if a follower removes the committed records from an offset on, because the leader of this
// epoch lacks them. It must be called before the truncation.
func (p *Partition) LossFrom(offset int64, epoch image.LeaderEpoch) image.Loss {
	return image.Loss{Partition: p.ID, First: offset, End: max(p.Replica.HighWatermark(), p.host.doubts.get(p.ID).High), LeaderEpoch: epoch}
}

// ReportLoss queues a loss for [Host.ReportLogEnds], if the metadata can record it.
func (p *Partition) ReportLoss(l image.Loss) {
	if p.host.cfg.Received.Image().Feature(image.FeatureMetadataVersion) >= image.DurabilityMetadataVersion {
		p.host.losses.add(l)
	}
}

// settleDoubts ends the doubts about the replicas that are in an ISR again, or no longer on this broker. A member of the ISR
// has all records that the partition still has. So if its log ends below its old high watermark, the rest is lost. The
// caller must not have made the replica the leader yet, because new records would hide this.
func (h *Host) settleDoubts(im *image.Image, local *image.BrokerChanges) {
	for _, id := range local.Deletes {
		h.doubts.remove(id)
	}
	for _, l := range slices.Concat(local.Leaders, local.Followers) {
		doubt, p := h.doubts.get(l.ID), l.Partition
		if doubt.High == 0 && !doubt.Foreign || p.Leader == image.NoBroker || !image.Contains(p.ISR, h.cfg.ID) || h.losses.has(l.ID) {
			continue
		}
		if r, err := h.host(im, l.ID); err == nil && r.end() < doubt.High {
			h.losses.add(image.Loss{Partition: l.ID, First: r.end(), End: doubt.High, LeaderEpoch: p.LeaderEpoch})
		} else {
			h.doubts.remove(l.ID)
		}
	}
}
