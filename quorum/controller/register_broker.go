package controller

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// RegisterBroker starts a new incarnation of a broker, or updates the registration of the current one.
//
// Errors, in this order:
//
//	INCONSISTENT_CLUSTER_ID         the node was formatted for another cluster
//	NOT_CONTROLLER                  the broker has followed a newer lineage of the log
//	INVALID_REGISTRATION            id, incarnation, directory, listeners, rack, names of features or lost replicas are malformed
//	DUPLICATE_BROKER_REGISTRATION   another incarnation has a session and is not shutting down (KAFKA-16952, KAFKA-19047)
//	INVALID_REGISTRATION            the directory belongs to another broker, or changed within one incarnation; or an
//	                                incarnation that is not fenced reports lost replicas
//	INVALID_REGISTRATION            the pool's name is invalid; the probe listener is not a listener; or the id has
//	                                replicas, or data of deleted topics, in another pool
//	UNSUPPORTED_VERSION             a pool other than the default one, while metadata.version is below 3
//	DUPLICATE_BROKER_REGISTRATION   one of Quorate's brokers and one of Apache Kafka's would be in service together
//	INVALID_REGISTRATION            a broker of Kafka has the id of a controller, or cannot use a stored config
//	UNSUPPORTED_VERSION             a finalized feature level is outside the declared range
//	OFFSET_NOT_AVAILABLE            retriable: the broker checked its logs with a metadata image that is too old
//	                                (see checkJudgedOffset) or of an older lineage
//
// If the same incarnation registers again, the new registration replaces the old one, and the registration offset
// changes. The broker epoch, the fenced state, and how the previous incarnation stopped stay the same. If nothing
// differs, nothing is written.
//
// An incarnation also registers again to report lost replicas. A broker loads its logs after the first registration,
// while it is fenced. Only then can it detect that a log has lost acknowledged records. The lost replicas leave ISR,
// ELR and last known ELR. An unfenced broker may not report lost replicas.
//
// A new incarnation is fenced when it starts. Its broker epoch is the metadata offset of its own record. If the
// previous incarnation was not fenced yet, because its session has just expired or it was shutting down, it is fenced
// first (KAFKA-18106).
//
// All logs of the broker count as lost in these cases:
//
//   - The data directory is new, or the broker had another one before.
//   - The data directory is an old copy (see judgeStop).
//   - The id was unregistered, so nothing is known about its last incarnation.
//
// The registration of a new incarnation changes each partition of the broker depending on the state of the replica's
// log:
//
//   - The log is complete: the replica leaves the ISR if the previous incarnation was not fenced yet. Otherwise nothing
//     changes.
//   - The log is lost: the replica leaves ISR, ELR and last known ELR, even if it was the last ISR member. The
//     partition then has no leader, unless another replica can be elected.
//   - The log may lack unsynced records, because the machine crashed, or because it is unknown how the previous
//     incarnation stopped: the replica leaves ISR and ELR. If no other replica can be elected, the partition has no
//     leader, and its last leader is in the last known ELR. If this is the broker's replica, and the ELR is empty, it
//     is elected again when the broker is unfenced. This election counts as unclean, because records may be lost. If
//     the brokers report their logs, the most complete replica is elected instead (see [ReportLogEnds]).
//   - The same, but eligible leader replicas are disabled: the last ISR member stays in the ISR, unless another replica
//     can be elected. It leads again when the broker is unfenced.
//
// The records are in this order: the partitions that the broker leads, its other ISR memberships, its ELR memberships,
// and the broker's own record.
func RegisterBroker(v View, req *controllerpb.RegisterBrokerRequest) (Decision[*controllerpb.RegisterBrokerResponse], error) {
	var d Decision[*controllerpb.RegisterBrokerResponse]
	r, err := checkRegistration(v, req)
	if err != nil {
		return d, err
	}
	if r.known && r.old.IncarnationID == r.incarnation {
		return amendRegistration(v, req, r), nil
	}
	subject := "broker " + r.id.String()
	if r.known && !r.old.Fenced {
		d.because(subject, "the incarnation with epoch %d was not fenced yet: it is fenced first", r.old.Epoch)
	}
	e := newElector(v)
	e.markFenced(r.id)
	brokerRemoval := brokerRemoval{
		elector: e, broker: r.id, leavesISR: r.known && !r.old.Fenced, logState: r.logState,
		reason: metadatapb.ChangeReason_CHANGE_REASON_NEW_INCARNATION,
	}
	d.Records = brokerRemoval.records()
	offset := v.NextOffset + image.MetadataOffset(len(d.Records))
	record := newRegistration(v.Image, req)
	record.BrokerEpoch, record.RegistrationOffset = int64(offset), int64(offset)
	record.Fenced, record.StateSinceMs, record.StopKind = true, v.nowMs(), r.stop
	record.LostReplicas, record.ForeignLogs = int32(min(len(r.lost), 1<<31-1)), r.hasForeignLogs(v.Image, req)
	d.Records = append(d.Records, &metadatapb.Record{Kind: &metadatapb.Record_RegisterBroker{RegisterBroker: record}})
	liveness := v.Liveness.Registered(r.id, v.Now, offset)
	d.Liveness = &liveness
	d.Response = &controllerpb.RegisterBrokerResponse{BrokerEpoch: int64(offset), RegistrationOffset: int64(offset)}
	d.because(subject, "incarnation %v registered: %s, %d replicas reported as lost", r.incarnation, r.before(), len(r.lost))
	return d, nil
}

func amendRegistration(v View, req *controllerpb.RegisterBrokerRequest, r *registration) Decision[*controllerpb.RegisterBrokerResponse] {
	var d Decision[*controllerpb.RegisterBrokerResponse]
	old := r.old
	brokerRemoval := brokerRemoval{
		elector: newElector(v), broker: r.id, logState: r.amendedLogState,
		reason: metadatapb.ChangeReason_CHANGE_REASON_LOST_LOG,
	}
	brokerRemoval.elector.markFenced(r.id)
	if len(r.lost) > 0 || r.unsyncedLost {
		d.Records = brokerRemoval.records()
	}
	left := len(d.Records)
	d.Response = &controllerpb.RegisterBrokerResponse{BrokerEpoch: int64(old.Epoch), RegistrationOffset: int64(old.RegistrationOffset)}
	if left == 0 && sameRegistration(old, req) && old.ProbeListener == probeListener(v.Image, req) {
		return d
	}
	record := newRegistration(v.Image, req)
	offset := v.NextOffset + image.MetadataOffset(left)
	record.BrokerEpoch, record.RegistrationOffset = int64(old.Epoch), int64(offset)
	record.Fenced, record.InControlledShutdown = old.Fenced, old.InControlledShutdown
	record.StopKind, record.PreviousBrokerEpoch = old.StopKind, nil
	record.LostReplicas = int32(min(int64(old.LostReplicas)+int64(left), 1<<31-1))
	if old.PreviousEpoch != image.NoBrokerEpoch {
		previous := int64(old.PreviousEpoch)
		record.PreviousBrokerEpoch = &previous
	}
	record.StateSinceMs, record.ForeignLogs = old.StateSinceMs, old.ForeignLogs
	if old.ControlledShutdownOffset != image.NoOffset {
		shutdown := int64(old.ControlledShutdownOffset)
		record.ControlledShutdownOffset = &shutdown
	}
	d.Records = append(d.Records, &metadatapb.Record{Kind: &metadatapb.Record_RegisterBroker{RegisterBroker: record}})
	d.Response.RegistrationOffset = int64(offset)
	state, _ := v.Liveness.HeartbeatState(r.id)
	liveness := v.Liveness.Registered(r.id, v.Now, state.SettledOffset).Unfenced(r.id, state.UnfencedSince) // it continues to serve
	d.Liveness = &liveness
	what := "registration amended"
	if left > 0 && len(r.lost) == 0 {
		what = fmt.Sprintf("registration changed: loading the logs showed that %d replicas may lack unsynced records", left)
	} else if left > 0 {
		what = fmt.Sprintf("registration changed: loading the logs showed that %d replicas are lost", left)
	}
	d.because("broker "+r.id.String(), "%s", what)
	return d
}

func newRegistration(im *image.Image, req *controllerpb.RegisterBrokerRequest) *metadatapb.RegisterBroker {
	features := plainFeatures(req.GetFeatures())
	slices.SortFunc(features, compareFeatures)
	listeners := plainListeners(req.GetListeners())
	if im.Feature(image.FeatureMetadataVersion) >= image.SecurityMetadataVersion {
		for i, l := range req.GetListeners() {
			listeners[i].SecurityProtocol = l.GetSecurityProtocol()
		}
	}
	return &metadatapb.RegisterBroker{
		BrokerId: req.GetBrokerId(), IncarnationId: req.GetIncarnationId(), DirectoryId: req.GetDirectoryId(),
		Listeners: listeners, Rack: req.Rack, Features: features, Pool: req.GetPool(), ProbeListener: probeListener(im, req),
		StopKind: req.GetStopKind(), PreviousBrokerEpoch: req.PreviousBrokerEpoch,
	}
}

func sameRegistration(old image.Broker, req *controllerpb.RegisterBrokerRequest) bool {
	if (old.Rack == nil) != (req.Rack == nil) || old.Rack != nil && *old.Rack != req.GetRack() {
		return false
	}
	features := slices.Clone(req.GetFeatures())
	slices.SortFunc(features, compareFeatures)
	return sameListeners(old.Listeners, req.GetListeners()) && sameFeatures(old.Features, features)
}
