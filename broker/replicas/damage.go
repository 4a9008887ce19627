package replicas

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// damageReportInterval is the minimum time between two comparisons of the damage with the metadata.
	damageReportInterval = 100 * time.Millisecond
	// damageReportWaitMax limits how long other work waits until the metadata contains new damage.
	damageReportWaitMax = time.Second
	// damagedReplicasMax is the number of replicas that the controller accepts in one report.
	damagedReplicasMax = 100
)

// damagedLogs lists the partitions whose logs have reported damage. Its methods may be called from any goroutine.
type damagedLogs struct {
	mu  sync.Mutex
	ids map[image.PartitionID]struct{}
	// report and repair wake the goroutines that report and repair the damage. Each has room for one element.
	report, repair chan struct{}
}

func newDamagedLogs() *damagedLogs {
	return &damagedLogs{ids: make(map[image.PartitionID]struct{}), report: make(chan struct{}, 1), repair: make(chan struct{}, 1)}
}

// changed is called when the damage of a log has changed. It does not block.
func (dl *damagedLogs) changed(l *log.Log) {
	id := image.PartitionID{Topic: l.TopicID(), Partition: l.Name().Partition}
	dl.mu.Lock()
	_, known := dl.ids[id]
	dl.ids[id] = struct{}{}
	dl.mu.Unlock()
	wake(dl.report)
	if !known {
		wake(dl.repair)
	}
}

func wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// damagedReplicas returns the hosted replicas that have damage, ordered by partition.
func (rs *Manager) damagedReplicas() (list []*Replica) {
	dl, im := rs.damaged, rs.Image() // the image is empty while the logs are loaded
	dl.mu.Lock()
	defer dl.mu.Unlock()
	for _, id := range slices.SortedFunc(maps.Keys(dl.ids), image.PartitionID.Compare) {
		switch r, err := rs.Get(id); {
		case err == nil && len(r.partitionLog.Damaged()) > 0:
			list = append(list, r)
		case err == nil || im.Offset() > image.Empty().Offset() && !rs.isAssigned(im)(id): // otherwise the log is about to be hosted
			delete(dl.ids, id)
		}
	}
	return list
}

// damagedOffsets returns the offsets that the log cannot read.
func (r *Replica) damagedOffsets() (set image.OffsetRanges) {
	for _, s := range r.partitionLog.Damaged() {
		set = append(set, image.OffsetRange(s))
	}
	return set
}

// damage returns the state of the replica as the metadata should contain it.
func (r *Replica) damage() image.Damage {
	d := image.Damage{Partition: r.id, Broker: r.deps.self, Damaged: firstRanges(r.damagedOffsets())}
	if lost := r.lost.Load(); lost != nil {
		d.Lost = firstRanges(lost.Intersect(d.Damaged))
	}
	return d
}

func firstRanges(set image.OffsetRanges) image.OffsetRanges {
	return set[:min(len(set), image.DamagedRangesMax)]
}

// unreportedDamage returns the replicas whose damage differs from the image.
func (rs *Manager) unreportedDamage(im *image.Image) (list []image.Damage) {
	if im.Feature(image.FeatureMetadataVersion) < image.DurabilityMetadataVersion {
		return nil
	}
	for _, r := range rs.damagedReplicas() {
		d := r.damage()
		if known, _ := im.Damage(r.id, rs.self); !slices.Equal(d.Damaged, known.Damaged) || !slices.Equal(d.Lost, known.Lost) {
			list = append(list, d)
		}
	}
	for known := range im.AllDamage() {
		if known.Broker != rs.self || len(list) >= damagedReplicasMax {
			continue
		}
		isListed := func(d image.Damage) bool { return d.Partition == known.Partition }
		if r, err := rs.Get(known.Partition); err == nil && len(r.partitionLog.Damaged()) == 0 && !slices.ContainsFunc(list, isListed) {
			list = append(list, image.Damage{Partition: known.Partition, Broker: rs.self}) // it was repaired
		}
	}
	return list[:min(len(list), damagedReplicasMax)]
}

// reportDamage keeps the damage in the metadata equal to that of the logs, until ctx ends.
func (rs *Manager) reportDamage(ctx context.Context, controller controllerpb.BrokerApiClient) {
	for {
		im, changed := rs.applied.Watch()
		if list := rs.unreportedDamage(im); len(list) > 0 {
			err := rs.sendDamage(ctx, controller, list)
			if err != nil && ctx.Err() == nil {
				rs.log.Warn("damage could not be reported; trying again", "replicas", len(list), "error", err)
				env.Sleep(ctx, reportInterval)
			}
			wake(rs.damaged.report)
		}
		if !env.Sleep(ctx, damageReportInterval) {
			return
		}
		select {
		case <-changed:
		case <-rs.damaged.report:
		case <-ctx.Done():
			return
		}
	}
}

// sendDamage sends one report, and waits until the broker has applied its records.
func (rs *Manager) sendDamage(ctx context.Context, controller controllerpb.BrokerApiClient, list []image.Damage) error {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	request := &controllerpb.ReportDamageRequest{BrokerId: int32(rs.self), BrokerEpoch: int64(rs.deps.epoch())}
	for _, d := range list {
		request.Replicas = append(request.Replicas, d.Record())
	}
	answer, err := controller.ReportDamage(ctx, request)
	if err == nil {
		_, err = rs.applied.WaitOffset(ctx, image.MetadataOffset(answer.GetMetadataOffset()))
	}
	return err
}

// AwaitDamageReport waits until the metadata names every damaged replica of this broker, but at most one second. A
// broker calls it before it asks to be unfenced, so that its damaged replicas do not become leaders. [Manager.Repair]
// must be running.
func (rs *Manager) AwaitDamageReport(ctx context.Context) {
	list := rs.damagedReplicas()
	ctx, cancel := context.WithTimeout(ctx, damageReportWaitMax)
	defer cancel()
	_, _ = rs.applied.Wait(ctx, func(im *image.Image) bool {
		return im.Feature(image.FeatureMetadataVersion) < image.DurabilityMetadataVersion || !slices.ContainsFunc(list, func(r *Replica) bool {
			_, known := im.Damage(r.id, rs.self)
			return !known && len(r.partitionLog.Damaged()) > 0
		})
	})
}

// isWaiting reports whether any log is listed. A log stays listed until damagedReplicas finds it whole or removed.
func (dl *damagedLogs) isWaiting() bool {
	dl.mu.Lock()
	defer dl.mu.Unlock()
	return len(dl.ids) > 0
}

// explainDamage returns the error for a consumer's read at an offset. While the offset may be repaired, the error is
// retriable, and the client looks for a new leader. If the offset is lost, the application must see an error.
func (r *Replica) explainDamage(offset int64, err error) error {
	lost := r.damage().Lost
	if len(lost.Intersect(image.OffsetRanges{{Start: offset, End: offset + 1}})) == 0 {
		return err
	}
	return controllerpb.Refuse(controllerpb.ErrorCode_ERROR_CODE_CORRUPT_MESSAGE, "no replica has a good copy of offsets %v: %v", lost, err)
}
