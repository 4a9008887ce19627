package controller

import (
	"fmt"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// brokerState is the state of a broker that a heartbeat can change (Kafka: BrokerControlState). It is derived from the
// broker's registration, so it does not change when another controller becomes active. Only stateShutdownNow is not
// stored: it means that the response allows the broker to stop.
type brokerState int

const (
	stateFenced brokerState = iota
	stateUnfenced
	stateControlledShutdown
	stateShutdownNow
)

func (s brokerState) String() string {
	return [...]string{"FENCED", "UNFENCED", "CONTROLLED_SHUTDOWN", "SHUTDOWN_NOW"}[s]
}

func stateOf(b image.Broker) brokerState {
	switch {
	case b.Fenced:
		return stateFenced
	case b.InControlledShutdown:
		return stateControlledShutdown
	default:
		return stateUnfenced
	}
}

// BrokerHeartbeat extends a broker's session and changes its state.
//
// Errors for the whole request, in this order:
//
//	NOT_CONTROLLER      the broker has followed a newer lineage of the log
//	STALE_BROKER_EPOCH  the broker is not registered, or has another epoch, older or newer
//	NOT_CONTROLLER      the broker has applied an offset that this controller does not have
//
// A lineage is the history of the log since its last offline recovery. A metadata offset of an older lineage is
// ignored.
//
// Every other heartbeat extends the session, whatever it requests. Then:
//
//	state                request           condition                              next                 written
//	FENCED               shut down                                                SHUTDOWN_NOW         nothing
//	FENCED               serve             has applied its registration, and not  UNFENCED             unfence, then elections
//	                                       started to shut down in this incarnation
//	FENCED               otherwise                                                FENCED               nothing
//	UNFENCED             fence, shut down                                         SHUTDOWN_NOW         fence
//	UNFENCED             fence                                                    FENCED               fence
//	UNFENCED             shut down         leads a partition                      CONTROLLED_SHUTDOWN  shutdown
//	UNFENCED             shut down         leads none                             SHUTDOWN_NOW         shutdown and fence
//	CONTROLLED_SHUTDOWN  anything          leads a partition                      CONTROLLED_SHUTDOWN  nothing
//	CONTROLLED_SHUTDOWN  anything          an active broker has not applied the   CONTROLLED_SHUTDOWN  nothing
//	                                       record that started the shutdown
//	CONTROLLED_SHUTDOWN  anything          otherwise                              SHUTDOWN_NOW         fence
//
// When a broker is fenced or starts a controlled shutdown, the first records remove it from the ISRs, beginning with
// the partitions that it leads. The last record changes the broker's registration.
//
// A broker in controlled shutdown continues to run until it leads no partition and all other active brokers have
// applied the record that started the shutdown. The offset of this record is stored in the registration. So another
// controller can continue the shutdown.
//
// The caller sets CommittedOffset and ActiveController in the response.
func BrokerHeartbeat(v View, req *controllerpb.BrokerHeartbeatRequest) (Decision[*controllerpb.BrokerHeartbeatResponse], error) {
	var d Decision[*controllerpb.BrokerHeartbeatResponse]
	b, err := checkHeartbeat(v, req)
	if err != nil {
		return d, err
	}
	offset := offsetOf(v.Image, req.GetLineage(), req.GetMetadataOffset())
	liveness := v.Liveness.HeartbeatReceived(b.ID, v.Now, offset, image.Chain(req.GetChain()))
	if v.Image.LeaderlessCount() == 0 {
		liveness = liveness.withoutLogEnds(b.ID)
	}
	current, next := stateOf(b), nextState(v, b, req)
	if next != current {
		d.Records = transition(v, b, current, next, req)
		if len(d.Records) > 0 {
			d.because("broker "+b.ID.String(), "%v after %v%s", next, current, requestedState(req))
		}
		if next == stateUnfenced {
			liveness = liveness.Unfenced(b.ID, v.Now)
		}
		if current != stateFenced && (next == stateFenced || next == stateShutdownNow) {
			liveness = liveness.Settled(b.ID, v.NextOffset+image.MetadataOffset(len(d.Records)-1))
		}
	}
	d.Liveness = &liveness
	d.Response = &controllerpb.BrokerHeartbeatResponse{
		IsCaughtUp:     offset >= b.RegistrationOffset,
		IsFenced:       next == stateFenced || next == stateShutdownNow,
		ShouldShutDown: next == stateShutdownNow,
	}
	return d, nil
}

// LateHeartbeat handles a heartbeat that has waited too long for a decision (KAFKA-15019). It extends the broker's
// session and stores its metadata offset, but does not change the broker's state. The caller returns REQUEST_TIMED_OUT
// to the broker. Errors are those of [BrokerHeartbeat].
func LateHeartbeat(v View, req *controllerpb.BrokerHeartbeatRequest) (Decision[*controllerpb.BrokerHeartbeatResponse], error) {
	var d Decision[*controllerpb.BrokerHeartbeatResponse]
	b, err := checkHeartbeat(v, req)
	if err != nil {
		return d, err
	}
	offset := offsetOf(v.Image, req.GetLineage(), req.GetMetadataOffset())
	liveness := v.Liveness.HeartbeatReceived(b.ID, v.Now, offset, image.Chain(req.GetChain()))
	d.Liveness = &liveness
	return d, nil
}

func checkHeartbeat(v View, req *controllerpb.BrokerHeartbeatRequest) (image.Broker, error) {
	if err := checkLineage(v.Image, image.BrokerID(req.GetBrokerId()), req.GetLineage()); err != nil {
		return image.Broker{}, err
	}
	b, err := checkBrokerEpoch(v.Image, req.GetBrokerId(), req.GetBrokerEpoch())
	if err != nil {
		return b, err
	}
	if offset := offsetOf(v.Image, req.GetLineage(), req.GetMetadataOffset()); offset > v.lastOffset() {
		return b, controllerpb.Refuse(codeNotController,
			"broker %v has applied metadata offset %d, but this controller only %d: find the active controller", b.ID, offset, v.lastOffset())
	}
	return b, nil
}

// checkBrokerEpoch returns the registration of a broker. The error is STALE_BROKER_EPOCH if the broker is not
// registered with exactly this epoch.
func checkBrokerEpoch(im *image.Image, id int32, epoch int64) (image.Broker, error) {
	b, ok := im.Broker(image.BrokerID(id))
	if !ok {
		return b, controllerpb.Refuse(codeStaleBrokerEpoch, "broker %d is not registered: register it", id)
	}
	if b.Epoch != image.BrokerEpoch(epoch) {
		return b, controllerpb.Refuse(codeStaleBrokerEpoch,
			"broker %d is registered with epoch %d, but the request has epoch %d: another process may use the same id", id, b.Epoch, epoch)
	}
	return b, nil
}

// ChangesState reports whether [BrokerHeartbeat] would change the broker's state. Such a decision may change all
// partitions of the broker.
func ChangesState(v View, req *controllerpb.BrokerHeartbeatRequest) bool {
	b, err := checkHeartbeat(v, req)
	return err == nil && nextState(v, b, req) != stateOf(b)
}

func nextState(v View, b image.Broker, req *controllerpb.BrokerHeartbeatRequest) brokerState {
	current := stateOf(b)
	leads := v.Image.LeaderCount(b.ID) > 0
	switch current {
	case stateFenced:
		switch {
		case req.GetWantShutDown():
			return stateShutdownNow
		case req.GetWantFence(), b.InControlledShutdown, offsetOf(v.Image, req.GetLineage(), req.GetMetadataOffset()) < b.RegistrationOffset:
			return stateFenced
		}
		if _, ok := otherKind(v.Image, b); ok { // both have registered while all brokers were fenced
			return stateFenced
		}
		return stateUnfenced
	case stateUnfenced:
		switch {
		case req.GetWantShutDown() && !req.GetWantFence() && leads:
			return stateControlledShutdown
		case req.GetWantShutDown():
			return stateShutdownNow
		case req.GetWantFence():
			return stateFenced
		}
		return stateUnfenced
	}
	if leads || b.ControlledShutdownOffset > v.Liveness.LowestActiveOffset(v.Image, b.ID) {
		return stateControlledShutdown
	}
	return stateShutdownNow
}

func transition(v View, b image.Broker, current, next brokerState, req *controllerpb.BrokerHeartbeatRequest) []*metadatapb.Record {
	e := newElector(v)
	d := brokerRemoval{elector: e, broker: b.ID, leavesISR: true, reason: metadatapb.ChangeReason_CHANGE_REASON_WANT_FENCE}
	if req.GetWantShutDown() || current == stateControlledShutdown {
		d.reason = metadatapb.ChangeReason_CHANGE_REASON_CONTROLLED_SHUTDOWN
	}
	switch next {
	case stateUnfenced:
		return unfencing(e, b, v.nowMs())
	case stateControlledShutdown:
		e.markFenced(b.ID)
		shutdown := true
		return append(d.records(), registrationChange(&metadatapb.BrokerRegistrationChange{
			BrokerId: int32(b.ID), BrokerEpoch: int64(b.Epoch), InControlledShutdown: &shutdown,
			StateSinceMs: v.nowMs(), Reason: d.reason,
		}))
	}
	if current == stateFenced {
		return nil
	}
	e.markFenced(b.ID)
	records := d.fencing(b, v.nowMs())
	if current == stateUnfenced && req.GetWantShutDown() && !req.GetWantFence() {
		records[len(records)-1].GetBrokerRegistrationChange().InControlledShutdown = new(true)
	}
	return records
}

// unfencing returns the records that unfence a broker. Its own record comes first. Then follow elections for the
// partitions that have a replica on this broker and no leader. The broker does not join any other ISR: the partition
// leaders add it when it has caught up.
func unfencing(e *elector, b image.Broker, nowMs int64) []*metadatapb.Record {
	fenced := false
	e.markUnfenced(b.ID)
	return append([]*metadatapb.Record{registrationChange(&metadatapb.BrokerRegistrationChange{
		BrokerId: int32(b.ID), BrokerEpoch: int64(b.Epoch), Fenced: &fenced,
		StateSinceMs: nowMs, Reason: metadatapb.ChangeReason_CHANGE_REASON_UNFENCE,
	})}, e.electLeaders(e.im.LeaderlessOn(b.ID), metadatapb.ChangeReason_CHANGE_REASON_UNFENCE)...)
}

func requestedState(req *controllerpb.BrokerHeartbeatRequest) string {
	return fmt.Sprintf(" (wants fence=%v shutdown=%v, applied %d)", req.GetWantFence(), req.GetWantShutDown(), req.GetMetadataOffset())
}
