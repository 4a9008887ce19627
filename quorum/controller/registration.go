package controller

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// listenersMax and featuresMax limit the number of listeners and features in a registration.
const (
	listenersMax = 16
	featuresMax  = 64
)

// featureNameMax is the maximum length of a feature name in bytes. nodeTextMax is the maximum length of a host name, a
// rack name and a listener name in bytes.
const (
	featureNameMax = 249
	nodeTextMax    = 255
)

// registration is a valid RegisterBroker request.
type registration struct {
	id          image.BrokerID
	incarnation image.UUID
	directory   image.UUID
	stop        metadatapb.StopKind
	// lost contains the replicas that the request reports as lost.
	lost map[image.PartitionID]bool
	// unsyncedLost is set if the broker has found that unsynced records are lost while it loaded its logs.
	unsyncedLost bool
	// old is the previous registration, if there is one.
	old   image.Broker
	known bool
	// forgotten is set if the id was unregistered and is still in an ISR, ELR or last known ELR.
	forgotten bool
	// outdated is set if the data directory is an old copy. Either a newer incarnation has used another directory, or
	// the directory was copied while the registered incarnation was running.
	outdated bool
}

func checkRegistration(v View, req *controllerpb.RegisterBrokerRequest) (*registration, error) {
	if err := checkClusterID(v, req.GetClusterId()); err != nil {
		return nil, err
	}
	if err := checkLineage(v.Image, image.BrokerID(req.GetBrokerId()), req.GetLineage()); err != nil {
		return nil, err
	}
	r, err := readRegistration(req)
	if err != nil {
		return nil, err
	}
	r.old, r.known = v.Image.Broker(r.id)
	sameIncarnation := r.known && r.old.IncarnationID == r.incarnation
	if r.known && !sameIncarnation && !r.old.InControlledShutdown && v.Liveness.HasSession(r.old, v.Now, v.Limits.SessionTimeout) {
		return nil, controllerpb.Refuse(codeDuplicateBrokerRegistration,
			"broker id %v is in use by incarnation %v: stop that process, or wait until its session of %v has expired",
			r.id, r.old.IncarnationID, v.Limits.SessionTimeout)
	}
	if err := checkDirectory(v.Image, r, sameIncarnation); err != nil {
		return nil, err
	}
	if sameIncarnation && (len(r.lost) > 0 || r.unsyncedLost) && !r.old.Fenced {
		return nil, controllerpb.Refuse(codeInvalidRegistration,
			"broker %v reports %d replicas as lost, but is already unfenced: lost replicas must be reported before; restart the broker", r.id, len(r.lost))
	}
	if err := checkBrokerPool(v.Image, req, r); err != nil {
		return nil, err
	}
	if err := checkBrokerKind(v.Image, req); err != nil {
		return nil, err
	}
	if err := checkFeatures(v.Image, req.GetFeatures(), req.GetPool()); err != nil {
		return nil, err
	}
	r.forgotten = !r.known && isCountedOn(v.Image, r.id)
	if r.known && !sameIncarnation {
		r.stop, r.outdated = judgeStop(v.Image.Lineage(), req, r.old)
	}
	if r.known && (!sameIncarnation || len(r.lost) > 0) {
		if err := checkJudgedOffset(v, req, r); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func checkClusterID(v View, id string) error {
	if id != v.ClusterID {
		return controllerpb.Refuse(codeInconsistentClusterID,
			"the node was formatted for cluster %q, but this is cluster %q: correct its controller addresses, or format it again", id, v.ClusterID)
	}
	return nil
}

func readRegistration(req *controllerpb.RegisterBrokerRequest) (*registration, error) {
	r := &registration{id: image.BrokerID(req.GetBrokerId()), stop: req.GetStopKind(), unsyncedLost: req.GetUnsyncedLost()}
	if r.id < 0 {
		return nil, controllerpb.Refuse(codeInvalidRegistration, "node.id is %d, must be 0 or more", req.GetBrokerId())
	}
	var err error
	if r.incarnation, r.directory, err = readNodeIDs(req.GetIncarnationId(), req.GetDirectoryId()); err != nil {
		return nil, err
	}
	if err := checkListeners(req.GetListeners()); err != nil {
		return nil, err
	}
	if n := len(req.GetRack()); n > nodeTextMax {
		return nil, controllerpb.Refuse(codeInvalidRegistration, "broker.rack has %d bytes, the limit is %d", n, nodeTextMax)
	}
	if req.GetStopKind() < 0 || metadatapb.StopKind_name[int32(req.GetStopKind())] == "" {
		return nil, controllerpb.Refuse(codeInvalidRegistration, "stop kind %d is unknown", req.GetStopKind())
	}
	r.lost = make(map[image.PartitionID]bool)
	for _, t := range req.GetLostReplicas() {
		id, err := image.UUIDFrom(t.GetTopicId())
		if err != nil {
			return nil, controllerpb.Refuse(codeInvalidRegistration, "lost replicas: %v", err)
		}
		for _, p := range t.GetPartitions() {
			r.lost[image.PartitionID{Topic: id, Partition: p}] = true
		}
	}
	return r, nil
}

func readNodeIDs(incarnation, directory []byte) (i, d image.UUID, err error) {
	if i, err = image.UUIDFrom(incarnation); err != nil || i.IsZero() {
		return i, d, controllerpb.Refuse(codeInvalidRegistration, "incarnation id must be 16 bytes, not all zero")
	}
	if d, err = image.UUIDFrom(directory); err != nil || d.IsZero() {
		return i, d, controllerpb.Refuse(codeInvalidRegistration, "directory id must be 16 bytes, not all zero")
	}
	return i, d, nil
}

func checkListeners(listeners []*metadatapb.Listener) error {
	if len(listeners) == 0 || len(listeners) > listenersMax {
		return controllerpb.Refuse(codeInvalidRegistration, "the registration has %d listeners, permitted are 1 to %d", len(listeners), listenersMax)
	}
	for i, l := range listeners {
		if n := max(len(l.GetName()), len(l.GetHost()), len(l.GetSecurityProtocol())); n > nodeTextMax {
			return controllerpb.Refuse(codeInvalidRegistration, "name, host or protocol of listener %d has %d bytes, the limit is %d", i+1, n, nodeTextMax)
		}
		if l.GetName() == "" || l.GetHost() == "" || l.GetPort() < 1 || l.GetPort() > 65535 {
			return controllerpb.Refuse(codeInvalidRegistration,
				"listener %q has host %q and port %d: it needs a name, a host and a port from 1 to 65535", l.GetName(), l.GetHost(), l.GetPort())
		}
		for _, other := range listeners[:i] {
			if other.GetName() == l.GetName() {
				return controllerpb.Refuse(codeInvalidRegistration, "listener %s is named twice", l.GetName())
			}
		}
	}
	return nil
}

// checkDirectory checks that the data directory belongs to only one broker, and that an incarnation keeps its
// directory. sameIncarnation is set if this incarnation is already registered.
func checkDirectory(im *image.Image, r *registration, sameIncarnation bool) error {
	if sameIncarnation && r.old.DirectoryID != r.directory {
		return controllerpb.Refuse(codeInvalidRegistration,
			"incarnation %v registered with directory %v, not %v: restart the broker", r.incarnation, r.old.DirectoryID, r.directory)
	}
	for b := range im.Brokers() {
		if b.ID != r.id && b.DirectoryID == r.directory {
			return controllerpb.Refuse(codeInvalidRegistration,
				"directory %v belongs to broker %v, and a data directory cannot be used by two broker ids: format another one", r.directory, b.ID)
		}
	}
	return nil
}

// judgeStop returns how the registered incarnation stopped, and whether the data directory is an old copy. The request
// contains the broker epoch of the last incarnation that used the directory.
//
//   - If this epoch is not the registered epoch, the registered incarnation has used another directory. So this
//     directory is an old copy.
//   - There is one exception: an offline recovery may have lost the registration with this epoch. Then the directory is
//     not an old copy, but it is unknown how the broker stopped.
//   - An incarnation first records in its directory that it will shut down, and then requests a controlled shutdown. If
//     the metadata contains the shutdown but the directory does not, the directory was copied before the shutdown.
//   - If the request contains no epoch, a clean stop is not certain (KAFKA-18635). Older releases send no epoch after a
//     crash of the machine.
func judgeStop(lineage image.Lineage, req *controllerpb.RegisterBrokerRequest, old image.Broker) (stop metadatapb.StopKind, outdated bool) {
	const unknown = metadatapb.StopKind_STOP_KIND_UNSPECIFIED
	last := image.BrokerEpoch(req.GetPreviousBrokerEpoch())
	switch {
	case req.PreviousBrokerEpoch == nil && req.GetStopKind() == metadatapb.StopKind_STOP_KIND_CLEAN:
		return unknown, false
	case last == old.Epoch && old.InControlledShutdown && req.GetBeforeShutdown():
		return unknown, true
	case req.PreviousBrokerEpoch == nil || last == old.Epoch:
		return req.GetStopKind(), false
	default:
		isLostRegistration := last > old.Epoch && image.MetadataOffset(old.Epoch) <= lineage.RecoveredOffset
		return unknown, !isLostRegistration
	}
}

// checkJudgedOffset refuses a broker that has checked its logs with a metadata image that is too old. The list of lost
// replicas in the request would then be unreliable. The image must contain every record that could have added the
// broker to an ISR:
//
//   - If the broker was shutting down: up to the record that started the shutdown.
//   - If it is fenced: up to the record that fenced it.
//   - If its session has expired and it is not fenced yet: up to the newest record.
//
// The image does not matter if the data directory contains no log of this broker id.
func checkJudgedOffset(v View, req *controllerpb.RegisterBrokerRequest, r *registration) error {
	if r.hasNoLogs() {
		return nil
	}
	needed := v.lastOffset()
	switch state, ok := v.Liveness.HeartbeatState(r.id); {
	case r.old.InControlledShutdown:
		needed = r.old.ControlledShutdownOffset
	case r.old.Fenced && ok:
		needed = state.SettledOffset
	}
	if judged := offsetOf(v.Image, req.GetLineage(), req.GetJudgedOffset()); judged < needed {
		return controllerpb.Refuse(codeOffsetNotAvailable,
			"broker %v checked its logs against the metadata at offset %d, but the metadata about it changed up to offset %d: apply the metadata log up to there, check the logs again and register again",
			r.id, judged, needed)
	}
	return nil
}

// isCountedOn reports whether a partition has the broker in its ISR, ELR or last known ELR.
func isCountedOn(im *image.Image, id image.BrokerID) bool {
	for range im.PartitionsWithELR(id) {
		return true
	}
	return im.ISRCount(id) > 0
}

// hasNoLogs reports whether the data directory contains no log of the previous incarnation, as far as the metadata
// shows. It also returns true for an id that was unregistered, because the metadata then no longer contains the
// directory of the id.
func (r *registration) hasNoLogs() bool {
	return r.stop == metadatapb.StopKind_STOP_KIND_NEVER_RAN || r.forgotten || r.known && r.old.DirectoryID != r.directory
}

// allLost reports whether all logs of the broker count as lost. This is the case if the data directory has none, or is
// an old copy.
func (r *registration) allLost() bool { return r.hasNoLogs() || r.outdated }

// hasForeignLogs reports whether the broker must note that the logs in its directory are not those of its previous
// incarnation. If the previous incarnation was never unfenced, it may have ended before it noted this.
func (r *registration) hasForeignLogs(im *image.Image, req *controllerpb.RegisterBrokerRequest) bool {
	if im.Feature(image.FeatureMetadataVersion) < image.DurabilityMetadataVersion || !declares(req.GetFeatures(), image.ReportsLogEnds) {
		return false
	}
	return req.GetStopKind() != metadatapb.StopKind_STOP_KIND_NEVER_RAN && (r.allLost() || !r.known || r.old.ForeignLogs)
}

// logState returns the state of one replica's log.
func (r *registration) logState(id image.PartitionID) logState {
	switch {
	case r.allLost() || r.lost[id]:
		return logLost
	case r.stop == metadatapb.StopKind_STOP_KIND_CLEAN, r.stop == metadatapb.StopKind_STOP_KIND_PROCESS_CRASH:
		return logComplete
	default:
		return logUnsynced
	}
}

// amendedLogState returns the state of one replica's log when an incarnation registers again. Only the replicas that
// the request reports as lost are treated as lost. The other logs were already checked at the first registration of the
// incarnation.
func (r *registration) amendedLogState(id image.PartitionID) logState {
	if r.lost[id] {
		return logLost
	}
	if r.unsyncedLost {
		return logUnsynced
	}
	return logComplete
}

// before describes how the previous incarnation ended.
func (r *registration) before() string {
	switch {
	case r.forgotten:
		return "the id was unregistered, so all its former logs count as lost"
	case !r.known:
		return "the id is new"
	case r.hasNoLogs():
		return "it has another data directory, so all logs of the previous one are lost"
	case r.outdated:
		return fmt.Sprintf("its data directory is an old copy, made before the incarnation with epoch %d stopped: every log in it counts as lost", r.old.Epoch)
	case r.stop == metadatapb.StopKind_STOP_KIND_CLEAN:
		return "the previous incarnation stopped cleanly"
	case r.stop == metadatapb.StopKind_STOP_KIND_PROCESS_CRASH:
		return "the previous process crashed"
	case r.stop == metadatapb.StopKind_STOP_KIND_MACHINE_CRASH:
		return "the machine crashed"
	default:
		return "it is unknown how the previous incarnation stopped"
	}
}

func compareFeatures(a, b *metadatapb.FeatureRange) int { return cmp.Compare(a.GetName(), b.GetName()) }

func sameListeners(old []image.Listener, listeners []*metadatapb.Listener) bool {
	return slices.EqualFunc(old, listeners, func(o image.Listener, l *metadatapb.Listener) bool {
		return o.Name == l.GetName() && o.Host == l.GetHost() && uint32(o.Port) == l.GetPort()
	})
}

func sameFeatures(old []image.FeatureRange, features []*metadatapb.FeatureRange) bool {
	return slices.EqualFunc(old, features, func(o image.FeatureRange, f *metadatapb.FeatureRange) bool {
		return o.Name == f.GetName() && o.Min == f.GetMin() && o.Max == f.GetMax()
	})
}

// plainListeners and plainFeatures copy the fields that this release knows. A node of a newer release may send other
// fields, and a record with them would stop every process that reads the log.
func plainListeners(list []*metadatapb.Listener) []*metadatapb.Listener {
	out := make([]*metadatapb.Listener, len(list))
	for i, l := range list {
		out[i] = &metadatapb.Listener{Name: l.GetName(), Host: l.GetHost(), Port: l.GetPort()}
	}
	return out
}

func plainFeatures(list []*metadatapb.FeatureRange) []*metadatapb.FeatureRange {
	out := make([]*metadatapb.FeatureRange, len(list))
	for i, f := range list {
		out[i] = &metadatapb.FeatureRange{Name: f.GetName(), Min: f.GetMin(), Max: f.GetMax()}
	}
	return out
}
