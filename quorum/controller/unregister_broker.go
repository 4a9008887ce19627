package controller

import (
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// UnregisterBroker removes a registration. The broker may be running and may have replicas. The replica lists do not
// change, and a running process gets STALE_BROKER_EPOCH from then on.
//
//	BROKER_ID_NOT_REGISTERED  the id is not registered
//
// The broker leaves every ISR and ELR, because it is unknown which logs a later registration of the id will have. But
// it may stay in the last known ELR or, if eligible leader replicas are disabled, in an ISR as the last member. It
// leaves these lists when the id is registered again. The broker's own record comes last, so the decision may be split
// between any two records.
func UnregisterBroker(v View, req *controllerpb.UnregisterBrokerRequest) (Decision[*controllerpb.UnregisterBrokerResponse], error) {
	var d Decision[*controllerpb.UnregisterBrokerResponse]
	id := image.BrokerID(req.GetBrokerId())
	b, ok := brokerFor(req, v.Image, id)
	if !ok {
		return d, &controllerpb.RefusedError{Err: notRegistered(id)}
	}
	e := newElector(v)
	e.markFenced(id)
	brokerRemoval := brokerRemoval{
		elector: e, broker: id, leavesISR: true,
		logState: func(image.PartitionID) logState { return logUnsynced },
		reason:   metadatapb.ChangeReason_CHANGE_REASON_UNREGISTER,
	}
	records := append(brokerRemoval.records(), &metadatapb.Record{Kind: &metadatapb.Record_UnregisterBroker{
		UnregisterBroker: &metadatapb.UnregisterBroker{BrokerId: int32(id), BrokerEpoch: int64(b.Epoch)},
	}})
	d.Response = &controllerpb.UnregisterBrokerResponse{}
	if req.GetValidateOnly() {
		d.Response.Records = records
		return d, nil
	}
	d.Records = records
	d.because("broker "+id.String(), "unregistered with epoch %d; %d replicas stay assigned to it", b.Epoch, v.Image.ReplicaCount(id))
	liveness := v.Liveness.Forgotten(id)
	d.Liveness = &liveness
	return d, nil
}
