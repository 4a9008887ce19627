package model

import (
	"fmt"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// heartbeat sends a heartbeat of a fenced broker, which requests to be unfenced, or of a broker in a controlled
// shutdown. For other brokers heartbeat returns nil, because their heartbeats have no effect in the model.
func (w *World) heartbeat(id image.BrokerID) *World {
	b := w.broker(id)
	if b.stopping {
		return w.heartbeatToStop(b)
	}
	known, ok := w.newest.im.Broker(id)
	if !b.begun || !ok || known.Epoch != b.epoch || !known.Fenced {
		return nil
	}
	at := w.at[id-1].im.Offset()
	return w.decide(request{kind: doHeartbeat, a: int8(id), at: at}, func(n *node) decided {
		d, err := controller.BrokerHeartbeat(n.view(n.live, begin), &controllerpb.BrokerHeartbeatRequest{
			BrokerId: int32(id), BrokerEpoch: int64(b.epoch), MetadataOffset: int64(at),
		})
		return plain(d, err)
	})
}

// heartbeatToStop sends the heartbeat with which a broker requests a controlled shutdown. If the broker leads
// partitions, the controller waits until the other brokers have applied the metadata with the new leaders.
// heartbeatToStop therefore also reports the current metadata offsets of the other brokers to the controller.
func (w *World) heartbeatToStop(b *broker) *World {
	r := request{kind: doHeartbeat, a: int8(b.id), b: 1, at: w.at[b.id-1].im.Offset()}
	for i, other := range w.brokers {
		r.offsets[i] = image.NoOffset
		if known, ok := w.newest.im.Broker(other.id); ok && known.Epoch == other.epoch && other.begun {
			r.offsets[i] = w.at[i].im.Offset()
		}
	}
	return w.decide(r, func(n *node) decided {
		live := n.live
		for i, offset := range r.offsets {
			if offset != image.NoOffset {
				live = live.HeartbeatReceived(brokerIDs[i], begin, offset, w.at[i].im.Chain())
			}
		}
		d, err := controller.BrokerHeartbeat(n.view(live, begin), &controllerpb.BrokerHeartbeatRequest{
			BrokerId: int32(b.id), BrokerEpoch: int64(b.epoch), MetadataOffset: int64(r.at), WantShutDown: true,
		})
		out := plain(d, err)
		if err == nil && d.Response.ShouldShutDown {
			out.answer = &answer{broker: int(b.id), life: b.life, exits: true}
		}
		return out
	})
}

// stop starts the controlled shutdown of a broker. From then on the broker may exit at any time, even if it still leads
// partitions: a real broker also exits when the controller takes too long to elect other leaders.
func (w *World) stop(id image.BrokerID) *World {
	next := w.fork()
	if b := w.broker(id); !b.begun || b.stopping || !next.spend(Stop) {
		return nil
	}
	next.edit(id).stopping = true
	return next
}

// exit ends the process of a broker after a controlled shutdown. All its logs are synced.
func (w *World) exit(id image.BrokerID) *World {
	if !w.broker(id).stopping {
		return nil
	}
	next := w.fork()
	next.edit(id).end(metadatapb.StopKind_STOP_KIND_CLEAN)
	return next
}

// register registers a broker that has started again. The session of its previous process has ended. With answerLost
// the response is lost.
func (w *World) register(id image.BrokerID, answerLost bool) *World {
	b := w.broker(id)
	if b.epoch != image.NoBrokerEpoch || w.isAnswering(id) {
		return nil
	}
	start := w.fork()
	r := request{kind: doRegister, a: int8(id), b: b.life, stop: b.stop, previous: b.previous, wiped: b.wiped, directory: b.directory}
	r.sum = uint64(max(0, b.parts[0].log.claimed-b.parts[0].log.end()))
	if answerLost {
		if !start.spend(Lost) {
			return nil
		}
		r.kind = doRegisterLost
	}
	at := w.at[id-1].im
	r.at = at.Offset()
	return start.decide(r, func(n *node) decided {
		live, now := n.expired(func(other image.BrokerID) bool { return other == id })
		d, err := controller.RegisterBroker(n.view(live, now), w.m.registration(b, at))
		out := plain(d, err)
		if err == nil && !answerLost {
			out.answer = &answer{
				broker: int(id), life: b.life, epoch: image.BrokerEpoch(d.Response.BrokerEpoch),
				offset: image.MetadataOffset(d.Response.RegistrationOffset),
			}
		}
		return out
	})
}

// isAnswering reports whether the controller has accepted a registration of the broker's current process, but has not
// committed it yet. The broker receives the response after the commit.
func (w *World) isAnswering(id image.BrokerID) bool {
	for d := w.newest; d != w.tip; d = d.parent {
		if d.answer != nil && d.answer.broker == int(id) && d.answer.life == w.broker(id).life {
			return true
		}
	}
	return false
}

func incarnation(id image.BrokerID, life int8) image.UUID {
	return uuid(fmt.Sprintf("inc-%d.%d", id, life))
}

// registration returns the registration request of a starting broker. at is the metadata that the broker has applied.
func (m *model) registration(b *broker, at *image.Image) *controllerpb.RegisterBrokerRequest {
	i, d := incarnation(b.id, b.life), uuid(fmt.Sprintf("dir-%v.%d", b.id, b.directory))
	r := &controllerpb.RegisterBrokerRequest{
		ClusterId: clusterID, BrokerId: int32(b.id), IncarnationId: i[:], DirectoryId: d[:], StopKind: b.stop, JudgedOffset: int64(at.Offset()),
		Listeners: []*metadatapb.Listener{{Name: "KAFKA", Host: "localhost", Port: uint32(9000 + b.id)}},
		Features:  image.DeclaredFeatures(),
	}
	if b.previous != image.NoBrokerEpoch {
		previous := int64(b.previous)
		r.PreviousBrokerEpoch = &previous
	}
	if m.cfg.recovers() {
		r.Features = append(r.Features, &metadatapb.FeatureRange{Name: image.ReportsLogEnds, Max: 1})
	}
	if known, ok := at.Broker(b.id); ok && b.wiped && m.bug == NewDirectoryUnnoticed {
		r.DirectoryId, r.StopKind = known.DirectoryID.Bytes(), metadatapb.StopKind_STOP_KIND_MACHINE_CRASH
		return r
	}
	if !b.wiped && (m.bug != ShortLogLost || len(b.parts) == 0 || b.parts[0].log.claimed <= b.parts[0].log.end()) {
		return r
	}
	lost := map[image.PartitionID]bool{}
	for id := range at.PartitionsWithISR(b.id) {
		lost[id] = true
	}
	for id := range at.PartitionsWithELR(b.id) {
		lost[id] = true
	}
	for id := range lost {
		r.LostReplicas = append(r.LostReplicas, &controllerpb.LostReplica{TopicId: id.Topic.Bytes(), Partitions: []int32{id.Partition}})
	}
	return r
}

// crashKind describes which data a crash destroys.
type crashKind int8

const (
	// crashProcess destroys no data. crashMachine destroys the unsynced ends of the logs, and crashDisk destroys all
	// logs. crashDirectory destroys the whole data directory, including the directory id.
	crashProcess crashKind = iota
	crashMachine
	crashDisk
	crashDirectory
	crashKinds
)

// crash ends the process of a broker. The broker is down until it registers again.
func (w *World) crash(id image.BrokerID, how crashKind) *World {
	next := w.fork()
	if w.broker(id).epoch == image.NoBrokerEpoch || !next.spend(Crash) {
		return nil
	}
	if how != crashProcess && !slices.ContainsFunc(w.broker(id).parts, func(r replica) bool { return r.log.end() > r.log.synced }) {
		return nil // the crash would destroy no data
	}
	w.m.trace("broker %d is down", id)
	b := next.edit(id)
	b.crash(how)
	return next
}

// end ends the process of the broker. how is the kind of stop that the broker reports in its next registration.
func (b *broker) end(how metadatapb.StopKind) {
	b.stop, b.previous = how, image.NoBrokerEpoch
	if how == metadatapb.StopKind_STOP_KIND_CLEAN {
		b.previous = b.epoch
	}
	b.life++
	b.epoch, b.registered, b.begun, b.stopping = image.NoBrokerEpoch, 0, false, false
	for i := range b.parts {
		r := newReplica()
		r.log = b.parts[i].log
		if how == metadatapb.StopKind_STOP_KIND_CLEAN {
			r.log.synced = r.log.end()
		}
		r.log.reload(r.log.end())
		b.parts[i] = r
	}
}

func (b *broker) crash(how crashKind) {
	switch how {
	case crashMachine:
		b.end(metadatapb.StopKind_STOP_KIND_MACHINE_CRASH)
	case crashDirectory:
		b.end(metadatapb.StopKind_STOP_KIND_NEVER_RAN)
		b.directory++
	default:
		b.end(metadatapb.StopKind_STOP_KIND_PROCESS_CRASH)
	}
	for i := range b.parts {
		l := &b.parts[i].log
		end := l.end()
		switch how {
		case crashMachine:
			l.reload(l.synced)
			l.high = 0
		case crashDisk, crashDirectory:
			*l, b.wiped = plog{}, true
		}
		b.short = b.short || l.end() < end
	}
}
