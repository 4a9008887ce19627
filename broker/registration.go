package broker

import (
	"context"
	"time"

	"github.com/quorate/quorate/broker/lifecycle"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/replicas"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// lifecycleInputs returns the functions of the broker that the lifecycle calls.
func (b *Broker) lifecycleInputs() lifecycle.Callbacks {
	return lifecycle.Callbacks{
		Controller:        b,
		Registration:      b.registration,
		Position:          b.position,
		Registered:        b.registered,
		BeforeShutdown:    func() error { return b.logs.RecordShutdown() },
		IsForgotten:       b.isForgotten,
		HeartbeatAnswered: b.answered,
		StateChanged:      b.entered,
	}
}

// RegisterBroker implements [lifecycle.Controller].
func (b *Broker) RegisterBroker(ctx context.Context, r *controllerpb.RegisterBrokerRequest) (*controllerpb.RegisterBrokerResponse, error) {
	return b.grpc.broker.RegisterBroker(ctx, r)
}

// BrokerHeartbeat implements [lifecycle.Controller].
func (b *Broker) BrokerHeartbeat(ctx context.Context, r *controllerpb.BrokerHeartbeatRequest) (*controllerpb.BrokerHeartbeatResponse, error) {
	return b.grpc.broker.BrokerHeartbeat(ctx, r)
}

// registration returns a registration request. The request reports as lost each replica whose log should be on disk
// according to the newest image, but is missing. It does not report a replica that was assigned to this
// broker but never started here, because such a replica had no records.
//
// registration is called again for each attempt, because the controller refuses a list of lost replicas that is based
// on an old image. The list of logs on disk is read only once, when the process starts. It stays correct, because the
// process creates and deletes no logs before it is registered.
func (b *Broker) registration() (*controllerpb.RegisterBrokerRequest, error) {
	im := b.newest.Image()
	b.requestLineage.Store(int32(im.Lineage().Number))
	r := b.registrationBy(im, func(id image.PartitionID) bool {
		_, ok := b.onDisk[id]
		if t, exists := im.TopicByID(id.Topic); exists && !ok {
			ok = b.unwritten[log.Name{Topic: t.Name(), Partition: id.Partition}]
		}
		return ok || b.replicas.NeverUsed(im.Lineage().Number, id)
	})
	if epoch := b.directoryEpoch(im); epoch != image.NoBrokerEpoch {
		r.PreviousBrokerEpoch = (*int64)(&epoch)
	}
	r.BeforeShutdown = b.stopped.BeforeShutdown
	return r, nil
}

// unwrittenLogs returns the logs whose topic id has not reached the disk. A topic id is synced only before the first record
// is written. So these logs never had records, and they do not count as lost. Only a crash of the machine can remove the
// whole file. Without such a crash, something else has emptied the directory.
func unwrittenLogs(list []log.OnDisk, stop log.Stop) map[log.Name]bool {
	crashed := stop.Kind == metadatapb.StopKind_STOP_KIND_MACHINE_CRASH
	names := make(map[log.Name]bool)
	for _, d := range list {
		if d.State == log.DirLive && (d.Unwritten || crashed && d.Empty) {
			names[d.Name] = true
		}
	}
	return names
}

// directoryEpoch returns the broker epoch of the last registration with this data directory. Normally the directory
// contains this epoch. But a process may end after its registration and before it has written the epoch to the
// directory. In this case directoryEpoch returns the epoch in the image.
//
// If the image shows that the registered process has requested a controlled shutdown, directoryEpoch always returns the
// epoch in the directory. A process writes its epoch before it requests a controlled shutdown. So if the directory
// contains an older epoch, the directory is an old copy. The controller needs the older epoch to detect this.
func (b *Broker) directoryEpoch(im *image.Image) image.BrokerEpoch {
	if r, ok := im.Broker(b.cfg.ID); ok && !r.InControlledShutdown && b.logs.MayHaveRegistered(r.IncarnationID) {
		return r.Epoch
	}
	return b.stopped.PreviousBrokerEpoch
}

// isForgotten reports whether an offline recovery of the quorum has lost the broker's registration with this epoch: the
// newest image has a newer lineage than the registration, and does not contain the registration.
func (b *Broker) isForgotten(epoch image.BrokerEpoch) bool {
	im := b.newest.Image()
	if int32(im.Lineage().Number) <= b.registeredLineage.Load() {
		return false
	}
	r, ok := im.Broker(b.cfg.ID)
	return !ok || r.IncarnationID != b.incarnation || r.Epoch != epoch
}

// liveLogs returns the logs in a directory that are in use and have a topic id. It omits logs that are being deleted
// and stray logs.
func liveLogs(list []log.OnDisk) map[image.PartitionID]struct{} {
	out := make(map[image.PartitionID]struct{}, len(list))
	for _, d := range list {
		if d.State == log.DirLive && !d.TopicID.IsZero() {
			out[replicas.PartitionOf(d)] = struct{}{}
		}
	}
	return out
}

// registrationBy returns a registration request. It reports as lost each replica that is in the ISR, the ELR or the
// last known ELR according to im, but for which isWhole returns false.
func (b *Broker) registrationBy(im *image.Image, isWhole func(image.PartitionID) bool) *controllerpb.RegisterBrokerRequest {
	r := &controllerpb.RegisterBrokerRequest{
		ClusterId: b.cfg.ClusterID, BrokerId: int32(b.cfg.ID),
		IncarnationId: b.incarnation.Bytes(), DirectoryId: b.cfg.DirectoryID.Bytes(),
		Rack: b.cfg.Rack, Features: image.DeclaredFeatures(), StopKind: b.stopped.Kind,
		JudgedOffset: int64(im.Offset()), Lineage: int32(im.Lineage().Number),
		LostReplicas: replicas.Lost(im, b.cfg.ID, isWhole),
	}
	r.Features = append(r.Features, &metadatapb.FeatureRange{Name: image.ReportsLogEnds, Max: 1})
	for _, l := range b.cfg.Listeners {
		r.Listeners = append(r.Listeners, &metadatapb.Listener{Name: l.Name, Host: l.Host, Port: uint32(l.Port), SecurityProtocol: l.SecurityProtocol})
	}
	return r
}

// Metadata returns the newest image that the broker has received.
func (b *Broker) Metadata() *image.Image { return b.newest.Image() }

// present returns the newest image that the broker has applied. Before the broker has applied any image, it returns the
// newest received one.
func (b *Broker) present() *image.Image {
	if b.serving.Load() {
		return b.applied.Image()
	}
	return b.newest.Image()
}

// position returns the metadata position for heartbeats.
func (b *Broker) position() image.Position { return b.present().Position() }

// registered is called after each successful registration. It records two facts in the data directory: the new broker
// epoch, and that a controller has received the report about how the previous process ended. So the next process does
// not repeat this report.
func (b *Broker) registered(epoch image.BrokerEpoch, _ image.MetadataOffset) error {
	b.metrics.epoch.Set(float64(epoch))
	b.registeredLineage.Store(b.requestLineage.Load())
	if b.reported == epoch {
		return nil
	}
	b.env.At("broker.registered.before-stop-reported")
	if err := b.logs.StopReported(epoch); err != nil {
		b.fail("record the registration", err)
		return err
	}
	b.reported = epoch
	return nil
}

// answered is called with each response to a heartbeat. It passes the committed offset and the active controller to the
// [metadata.Follower].
func (b *Broker) answered(a *controllerpb.BrokerHeartbeatResponse) {
	b.quorum.Confirm()
	b.follower.Observe(image.LineageNumber(a.Lineage), image.MetadataOffset(a.CommittedOffset), a.ActiveController)
	fenced := 0.0
	if a.IsFenced {
		fenced = 1
	}
	b.metrics.fenced.Set(fenced)
}

// entered is called when the lifecycle has entered a new state.
func (b *Broker) entered(s lifecycle.State) {
	b.metrics.state.Set(float64(s))
	switch s {
	case lifecycle.Recovery:
		b.recovery.Fire()
	case lifecycle.PendingControlledShutdown, lifecycle.ShuttingDown:
		b.replicas.StopFollowing()
	}
	b.server.setReady(s == lifecycle.Running)
}

// controllerRetryMin and controllerRetryMax limit the pause between two attempts of a request to the controller.
const (
	controllerRetryMin = 100 * time.Millisecond
	controllerRetryMax = time.Second
)

// callTimeout is the timeout of requests to the controller that have no other deadline.
const callTimeout = 5 * time.Second

func (b *Broker) allocateProducerIDs(ctx context.Context) (idBlock, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	a, err := b.grpc.broker.AllocateProducerIds(ctx, &controllerpb.AllocateProducerIdsRequest{
		BrokerId: int32(b.cfg.ID), BrokerEpoch: int64(b.epoch()),
	})
	if err != nil {
		return idBlock{}, err
	}
	return idBlock{first: a.FirstProducerId, end: a.FirstProducerId + int64(a.Count)}, nil
}

func (b *Broker) reportDeletions(ctx context.Context, r *controllerpb.ReportDeletionsRequest) (*controllerpb.ReportDeletionsResponse, error) {
	return b.grpc.broker.ReportDeletions(ctx, r)
}

func (b *Broker) reportLogEnds(ctx context.Context, r *controllerpb.ReportLogEndsRequest) error {
	_, err := b.grpc.broker.ReportLogEnds(ctx, r)
	return err
}
