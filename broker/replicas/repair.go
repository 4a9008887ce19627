package replicas

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/replica"
	"github.com/quorate/quorate/fsm/image"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

const (
	// repairPauseMin and repairPauseMax limit the pause after a round that has left damage. Between them, the pause is
	// four times the duration of the round.
	repairPauseMin, repairPauseMax = 500 * time.Millisecond, 10 * time.Second
	// copyTimeout limits one request to another replica.
	copyTimeout = 10 * time.Second
	// roundBytesMax limits the bytes that one replica copies in a round, so that a large repair does not delay the others.
	roundBytesMax = 256 << 20
)

// errRoundOver is returned when a replica has copied roundBytesMax.
var errRoundOver = errors.New("replicas: the repair continues in the next round")

// Repair reports the damage of logs to the controller, and replaces damaged offsets by copies from the other replicas.
// It returns when ctx ends.
func (rs *Manager) Repair(ctx context.Context, controller controllerpb.BrokerApiClient) {
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { rs.reportDamage(ctx, controller) })
	rp := &repairer{rs: rs, conns: make(map[source]replica.Conn)}
	defer rp.disconnect()
	for {
		var again <-chan time.Time
		if pause, unfinished := rp.round(ctx); unfinished {
			again = time.After(pause)
		} else {
			rp.disconnect()
		}
		select {
		case <-again:
		case <-rs.damaged.repair:
		case <-ctx.Done():
			return
		}
	}
}

// repairer is the state of the goroutine that repairs logs.
type repairer struct {
	rs    *Manager
	conns map[source]replica.Conn
	// silent contains the brokers that have not answered in this round. They are not asked again until the next one.
	silent map[source]error
	// copied is the number of bytes that the current replica has copied in this round.
	copied int
}

// source is another replica of a partition.
type source struct {
	id      image.BrokerID
	address string
}

// sourcesOf returns the other replicas of a partition: the members of the ISR, then the others in service, then the fenced
// ones. Unregistered brokers are not sources: by removing a registration, the operator states that its data is gone.
func sourcesOf(im *image.Image, p image.Partition, self image.BrokerID) []source {
	var inSync, behind, fenced []source
	for _, id := range image.Without(p.Replicas, self) {
		switch b, ok := im.Broker(id); {
		case !ok:
		case b.Fenced:
			fenced = append(fenced, source{id, b.Address("GRPC")})
		case image.Contains(p.ISR, id):
			inSync = append(inSync, source{id, b.Address("GRPC")})
		default:
			behind = append(behind, source{id, b.Address("GRPC")})
		}
	}
	return slices.Concat(inSync, behind, fenced)
}

// round tries to repair each damaged replica. If damage remains, it returns the time until the next round.
func (rp *repairer) round(ctx context.Context) (pause time.Duration, unfinished bool) {
	list := rp.rs.damagedReplicas()
	if len(list) == 0 {
		return repairPauseMin, rp.rs.damaged.isWaiting() // a log reports its damage before it is hosted
	}
	rp.rs.AwaitDamageReport(ctx) // so a whole replica leads during the repair, and the history shows the damage
	began, more := rp.rs.deps.now(), false
	rp.silent = make(map[source]error)
	for _, r := range list {
		if ctx.Err() != nil {
			return 0, false
		}
		more = rp.repair(ctx, r) || more
	}
	if more {
		return 0, true
	}
	return min(max(4*rp.rs.deps.now().Sub(began), repairPauseMin), repairPauseMax), true
}

// repair asks all other replicas for the damaged offsets of r, and records the offsets that none of them has. more is
// true if it has stopped at roundBytesMax.
func (rp *repairer) repair(ctx context.Context, r *Replica) (more bool) {
	im := rp.rs.applied.Image()
	p, ok := im.Partition(r.id)
	if !ok {
		return false
	}
	wanted := r.damage().Damaged
	r.noteFound(wanted)
	rp.copied = 0
	var failed error
	for _, s := range sourcesOf(im, p, rp.rs.self) {
		err := rp.copyFrom(ctx, s, r, wanted.Intersect(r.damagedOffsets()))
		if errors.Is(err, errRoundOver) {
			return true
		}
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("broker %v: %w", s.id, err))
		}
	}
	left := wanted.Intersect(r.damagedOffsets())
	var lost image.OffsetRanges
	if failed == nil && image.Contains(p.ISR, rp.rs.self) { // a replica outside the ISR may still have to truncate these offsets
		lost = left
	}
	if ctx.Err() == nil {
		rp.conclude(r, wanted.Without(left), left, lost, failed)
		rp.skip(im, r, lost)
	}
	return false
}

// conclude stores and logs the result of a round for one replica. A result that has not changed is not logged again.
func (rp *repairer) conclude(r *Replica, repaired, left, lost image.OffsetRanges, failed error) {
	name, logger := r.partitionLog.Name().String(), rp.rs.log
	if len(repaired) > 0 {
		logger.Info("damaged offsets were repaired", "partition", name, "offsets", repaired.String())
	}
	old := r.lost.Swap(&lost)
	changed := old == nil || !slices.Equal(*old, lost)
	switch {
	case len(left) == 0:
		r.lost.Store(nil)
	case changed && len(lost) > 0:
		logger.Error("no replica has a good copy of damaged offsets; `quorate partition skip-lost` gives them up", "partition", name, "offsets", lost.String())
	case changed && failed != nil:
		logger.Warn("damaged offsets are not repaired yet", "partition", name, "offsets", left.String(), "error", failed)
	}
	if changed {
		wake(rp.rs.damaged.report)
		r.deps.changed(r.id)
	}
}

// skip gives up the lost offsets for which an operator has permitted it. Only the leader does so, because it may have to
// replace lost markers of transactions. The other replicas then copy the gap from it.
func (rp *repairer) skip(im *image.Image, r *Replica, lost image.OffsetRanges) {
	var permitted image.OffsetRanges
	for _, d := range im.DamageOf(r.id) {
		permitted = permitted.With(d.Skipped...)
	}
	if !r.Leads() {
		return
	}
	for _, gap := range lost.Intersect(permitted) {
		name, offsets := r.partitionLog.Name().String(), image.OffsetRanges{gap}.String()
		if err := r.partitionLog.Skip(log.Span(gap)); err != nil {
			rp.rs.log.Error("lost offsets could not be skipped", "partition", name, "offsets", offsets, "error", err)
			return
		}
		rp.rs.log.Warn("lost offsets were skipped", "partition", name, "offsets", offsets)
		rp.rs.metrics.skippedOffsets.Add(float64(gap.End - gap.Start))
		r.deps.changed(r.id)
	}
}

// copyFrom repairs those of the wanted offsets of which a source has a good copy.
func (rp *repairer) copyFrom(ctx context.Context, s source, r *Replica, wanted image.OffsetRanges) error {
	for _, rest := range wanted {
		for rest.Start < rest.End {
			if rp.copied >= roundBytesMax {
				return errRoundOver
			}
			answer, err := rp.ask(ctx, s, &brokerpb.ReadCopyRequest{
				SourceId: int32(s.id), TopicId: r.id.Topic.Bytes(), Partition: r.id.Partition,
				Offsets: &metadatapb.OffsetRange{Start: rest.Start, End: rest.End},
				Epochs:  epochsFrom(r.partitionLog.Epochs(), rest.Start, r.partitionLog.LogEndOffset()),
			})
			if err != nil {
				return err
			}
			if answer.GetCovered() == nil {
				break
			}
			covered := log.Span{Start: answer.GetCovered().GetStart(), End: answer.GetCovered().GetEnd()}
			if covered.End <= max(covered.Start, rest.Start) || covered.Start >= rest.End {
				return fmt.Errorf("offsets [%d, %d) were requested, but the answer has [%d, %d)", rest.Start, rest.End, covered.Start, covered.End)
			}
			if err := r.partitionLog.Repair(covered, answer.GetRecords()); err != nil {
				return err
			}
			rest.Start, rp.copied = covered.End, rp.copied+len(answer.GetRecords())
			rp.rs.metrics.repairedBytes.Add(float64(len(answer.GetRecords())))
			r.deps.changed(r.id)
		}
	}
	return nil
}

func (rp *repairer) ask(ctx context.Context, s source, request *brokerpb.ReadCopyRequest) (*brokerpb.ReadCopyResponse, error) {
	if err := rp.silent[s]; err != nil {
		return nil, err
	}
	if rp.conns[s] == nil {
		conn, err := rp.rs.dialer.Dial(s.id, s.address)
		if err != nil {
			return nil, err
		}
		rp.conns[s] = conn
	}
	ctx, cancel := context.WithTimeout(ctx, copyTimeout)
	defer cancel()
	answer, err := brokerpb.NewRepairApiClient(rp.conns[s]).ReadCopy(ctx, request)
	if err != nil {
		rp.silent[s] = err
		_ = rp.conns[s].Close() // the broker may return with another address
		delete(rp.conns, s)
		return nil, err
	}
	if answer.GetError() != nil {
		return nil, &controllerpb.RefusedError{Err: answer.GetError()}
	}
	return answer, nil
}

func (rp *repairer) disconnect() {
	for conn := range maps.Values(rp.conns) {
		_ = conn.Close() // no call is in progress
	}
	clear(rp.conns)
}
