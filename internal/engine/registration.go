package engine

import (
	"context"

	"github.com/quorate/quorate/broker/lifecycle"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// callbacks returns the functions that the lifecycle calls.
func (m *Member) callbacks() lifecycle.Callbacks {
	return lifecycle.Callbacks{
		Controller:        controller{m.api},
		Registration:      m.registration,
		Position:          func() image.Position { return m.Present().Position() },
		Registered:        m.registered,
		BeforeShutdown:    func() error { return m.dir.RecordShutdown() },
		IsForgotten:       m.isForgotten,
		HeartbeatAnswered: m.answered,
		StateChanged:      m.entered,
	}
}

// controller implements [lifecycle.Controller].
type controller struct{ api controllerpb.BrokerApiClient }

func (c controller) RegisterBroker(ctx context.Context, r *controllerpb.RegisterBrokerRequest) (*controllerpb.RegisterBrokerResponse, error) {
	return c.api.RegisterBroker(ctx, r)
}

func (c controller) BrokerHeartbeat(ctx context.Context, r *controllerpb.BrokerHeartbeatRequest) (*controllerpb.BrokerHeartbeatResponse, error) {
	return c.api.BrokerHeartbeat(ctx, r)
}

// registration returns a registration request. The request reports as lost each replica whose log should be on disk
// according to the newest image, but is missing. It does not report a replica that was assigned to this
// broker but never started here, because such a replica had no records.
//
// registration is called again for each attempt, because the controller refuses a list of lost replicas that is based
// on an old image. The list of logs on disk is read only once, when the process starts. It stays correct, because the
// process creates and deletes no logs before it is registered.
func (m *Member) registration() (*controllerpb.RegisterBrokerRequest, error) {
	im := m.Newest.Image()
	m.requestLineage.Store(int32(im.Lineage().Number))
	r := m.registrationBy(im, func(id image.PartitionID) bool {
		return m.found.Has(im, id) || m.replicas.NeverUsed(im.Lineage().Number, id)
	})
	if epoch := m.directoryEpoch(im); epoch != image.NoBrokerEpoch {
		r.PreviousBrokerEpoch = (*int64)(&epoch)
	}
	r.BeforeShutdown = m.found.Stop.BeforeShutdown
	return r, nil
}

// directoryEpoch returns the broker epoch of the last registration with this data directory. Normally the directory
// contains this epoch. But a process may end after its registration and before it has written the epoch to the
// directory. In this case directoryEpoch returns the epoch in the image.
//
// If the image shows that the registered process has requested a controlled shutdown, directoryEpoch always returns the
// epoch in the directory. A process writes its epoch before it requests a controlled shutdown. So if the directory
// contains an older epoch, the directory is an old copy. The controller needs the older epoch to detect this.
func (m *Member) directoryEpoch(im *image.Image) image.BrokerEpoch {
	if r, ok := im.Broker(m.cfg.ID); ok && !r.InControlledShutdown && m.dir.MayHaveRegistered(r.IncarnationID) {
		return r.Epoch
	}
	return m.found.Stop.PreviousBrokerEpoch
}

// isForgotten reports whether an offline recovery of the quorum has lost the broker's registration with this epoch: the
// newest image has a newer lineage than the registration, and does not contain the registration.
func (m *Member) isForgotten(epoch image.BrokerEpoch) bool {
	im := m.Newest.Image()
	if int32(im.Lineage().Number) <= m.registeredLineage.Load() {
		return false
	}
	r, ok := im.Broker(m.cfg.ID)
	return !ok || r.IncarnationID != m.Incarnation || r.Epoch != epoch
}

// registrationBy returns a registration request. It reports as lost each replica that is in the ISR, the ELR or the
// last known ELR according to im, but for which isWhole returns false.
func (m *Member) registrationBy(im *image.Image, isWhole func(image.PartitionID) bool) *controllerpb.RegisterBrokerRequest {
	r := &controllerpb.RegisterBrokerRequest{
		ClusterId: m.cfg.ClusterID, BrokerId: int32(m.cfg.ID),
		IncarnationId: m.Incarnation.Bytes(), DirectoryId: m.cfg.DirectoryID.Bytes(),
		Rack: m.cfg.Rack, Pool: m.cfg.Pool, ProbeListener: m.cfg.ProbeListener, Features: image.DeclaredFeatures(), StopKind: m.found.Stop.Kind,
		JudgedOffset: int64(im.Offset()), Lineage: int32(im.Lineage().Number),
		LostReplicas: Lost(im, m.cfg.ID, isWhole),
	}
	for _, f := range r.Features {
		if f.Name == image.FeatureMetadataVersion && m.cfg.Pool != "" {
			f.Min = image.DurabilityMetadataVersion // older controllers would ignore the pool, so they must refuse the broker
		}
	}
	r.Features = append(r.Features, &metadatapb.FeatureRange{Name: image.ReportsLogEnds, Max: 1})
	for _, l := range m.cfg.Listeners {
		r.Listeners = append(r.Listeners, &metadatapb.Listener{Name: l.Name, Host: l.Host, Port: uint32(l.Port), SecurityProtocol: l.SecurityProtocol})
	}
	return r
}

// registered is called after each successful registration. It records two facts in the data directory: the new broker
// epoch, and that a controller has received the report about how the previous process ended. So the next process does
// not repeat this report.
func (m *Member) registered(epoch image.BrokerEpoch, _ image.MetadataOffset) error {
	m.metrics.epoch.Set(float64(epoch))
	m.registeredLineage.Store(m.requestLineage.Load())
	if m.reported == epoch {
		return nil
	}
	m.cfg.Env.At("broker.registered.before-stop-reported")
	if err := m.dir.StopReported(epoch); err != nil {
		m.Fail("record the registration", err)
		return err
	}
	m.reported = epoch
	return nil
}

// answered is called with each response to a heartbeat. It passes the committed offset and the active controller to the
// [metadata.Follower].
func (m *Member) answered(a *controllerpb.BrokerHeartbeatResponse) {
	m.quorum.Confirm()
	m.Follower.Observe(image.LineageNumber(a.Lineage), image.MetadataOffset(a.CommittedOffset), a.ActiveController)
	fenced := 0.0
	if a.IsFenced {
		fenced = 1
	}
	m.metrics.fenced.Set(fenced)
}

// entered is called when the lifecycle has entered a new state.
func (m *Member) entered(s lifecycle.State) {
	m.metrics.state.Set(float64(s))
	switch s {
	case lifecycle.Recovery:
		m.recovery.Fire()
	case lifecycle.PendingControlledShutdown, lifecycle.ShuttingDown:
		m.replicas.StopFollowing()
	}
	m.service.Entered(s)
}
