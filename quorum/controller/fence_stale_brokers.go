package controller

import (
	"fmt"
	"time"

	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// fencedMembershipsMax limits the work of one decision. The brokers that the decision fences have together at most this
// many ISR memberships, unless it fences only one broker. A decision of this size takes about a second and writes about
// ten megabytes.
const fencedMembershipsMax = 200_000

// StaleBrokers returns the unfenced brokers whose session has expired, ordered by their last heartbeat.
func StaleBrokers(v View) []image.BrokerID {
	return v.Liveness.Stale(v.Image, v.Now, v.Limits.SessionTimeout)
}

// nextToFence returns the brokers that the next decision fences, and all brokers whose session has expired. The brokers
// in next have together at most max ISR memberships. If the first broker alone has more, next contains only
// this broker.
func nextToFence(v View, max int) (next, all []image.BrokerID) {
	all = StaleBrokers(v)
	memberships := 0
	for i, id := range all {
		memberships += v.Image.ISRCount(id)
		if i > 0 && memberships > max {
			return all[:i], all
		}
	}
	return all, all
}

// FenceStaleBrokers fences brokers whose session has expired, starting with the oldest last heartbeat. The brokers that
// one decision fences have together at most 200,000 ISR memberships, unless it fences only one broker. The caller
// repeats the call until no such broker is left.
//
//   - Only unfenced brokers have sessions, including those in controlled shutdown.
//   - The records for one broker are, in this order: the partitions that it leads, its other ISR memberships, and the
//     broker's own record. The records for the next broker follow.
//   - A broker whose session has expired becomes leader only if no other replica can lead. This also applies to the
//     brokers that a later decision will fence.
//   - A partition whose last in-sync replica is fenced has no leader. With eligible leader replicas, the replica moves
//     to the ELR (KIP-966). Otherwise it stays in the ISR.
func FenceStaleBrokers(v View) (Decision[Done], error) {
	return fenceStale(v, fencedMembershipsMax), nil
}

func fenceStale(v View, max int) Decision[Done] {
	next, stale := nextToFence(v, max)
	return fence(v, next, stale, func(id image.BrokerID) string {
		state, _ := v.Liveness.HeartbeatState(id)
		return fmt.Sprintf("silent for %v, broker.session.timeout.ms is %d",
			v.Now.Sub(state.LastContact).Round(time.Millisecond), v.Limits.SessionTimeout.Milliseconds())
	})
}

// FenceRefusingBroker fences a broker before its session expires, because its address refuses connections. It does
// nothing if the broker is already fenced or has another epoch. A broker that is alive returns with its next heartbeat.
func FenceRefusingBroker(v View, id image.BrokerID, epoch image.BrokerEpoch, address string) (Decision[Done], error) {
	return fenceProcess(v, id, epoch, address+" refuses connections"), nil
}

// FenceRestartedBroker is like [FenceRefusingBroker], for a broker whose process has ended and was started again.
func FenceRestartedBroker(v View, id image.BrokerID, epoch image.BrokerEpoch) (Decision[Done], error) {
	return fenceProcess(v, id, epoch, "its process has ended, and a new one registers"), nil
}

func fenceProcess(v View, id image.BrokerID, epoch image.BrokerEpoch, why string) Decision[Done] {
	if b, ok := v.Image.Broker(id); !ok || b.Epoch != epoch || b.Fenced {
		return Decision[Done]{}
	}
	return fence(v, []image.BrokerID{id}, append(StaleBrokers(v), id), func(image.BrokerID) string { return why })
}

// fence fences the brokers in next. The brokers in leaving will be fenced soon, so they become leaders only if no other
// replica can lead. why returns the reason for the log.
func fence(v View, next, leaving []image.BrokerID, why func(image.BrokerID) string) Decision[Done] {
	var d Decision[Done]
	if len(next) == 0 {
		return d
	}
	e := newElector(v)
	e.markLeaving(leaving)
	var before *changedPartitions
	if len(next) > 1 {
		before = newChangedPartitions()
	}
	liveness := v.Liveness
	for _, id := range next {
		b, _ := v.Image.Broker(id)
		e.markFenced(id)
		brokerRemoval := brokerRemoval{
			elector: e, broker: id, leavesISR: true, before: before,
			reason: metadatapb.ChangeReason_CHANGE_REASON_SESSION,
		}
		d.Records = append(d.Records, brokerRemoval.fencing(b, v.nowMs())...)
		liveness = liveness.Settled(id, v.NextOffset+image.MetadataOffset(len(d.Records)-1))
		d.because("broker "+id.String(), "fenced: %s", why(id))
	}
	d.Liveness = &liveness
	return d
}
