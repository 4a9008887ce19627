package engine

import (
	"context"
	"errors"
	"time"

	"github.com/quorate/quorate/broker/lifecycle"
	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/stopkind"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Service is the part of a broker that differs between programs. [Member.Run] calls its methods in this order. Only Open is
// called if Open fails. Serve is not called if the broker stops before it has applied metadata.
type Service interface {
	// Open records the new process in the data directory and lists the logs. It opens no log.
	Open(incarnation image.UUID) (Found, error)
	// Start starts what must run before the registration. ctx provides only values.
	Start(ctx context.Context)
	// Serve starts what needs the first applied image. It must not block. When the service calls ready, the broker asks to be
	// unfenced.
	Serve(ready func())
	// StopClients stops serving clients. Metadata is applied until it returns (KAFKA-14296).
	StopClients()
	// StopReplication stops all other users of the logs.
	StopReplication()
	// Close syncs and closes the logs, and then marks the stop as clean. epoch may be [image.NoBrokerEpoch].
	Close(epoch image.BrokerEpoch) error

	// Entered is called with each new state, on the goroutine of the lifecycle.
	Entered(lifecycle.State)
}

// Found describes what the previous process has left in the data directory.
type Found struct {
	Stop stopkind.Stop
	// Logs is the number of logs.
	Logs int
	// Has reports whether the log of a replica existed at the start. Any goroutine may call it.
	Has func(*image.Image, image.PartitionID) bool
}

// Directory has the methods of [stopkind.Record] that the registration needs.
type Directory interface {
	MayHaveRegistered(incarnation image.UUID) bool
	StopReported(image.BrokerEpoch) error
	RecordShutdown() error
}

// Replicas has the methods of [Host] that a Member calls.
type Replicas interface {
	LoadUsedLogs()
	NeverUsed(image.LineageNumber, image.PartitionID) bool
	Run(ctx context.Context, newest *metadata.Cell, begun func()) error
	CheckLags(context.Context)
	ReportDeletions(context.Context, SendDeletions)
	ReportLogEnds(context.Context, SendLogEnds)
	StopFollowing()
	Close()
}

// stages contains the groups of goroutines that a Member runs.
type stages struct {
	life     *Stage
	metadata *Stage // metadata follower, replicas, writes of the applied position
	work     *Stage // lag checks, reports
	alter    *Stage
}

// Run runs the broker until it has stopped, and must be called only once. When ctx ends, the broker does a controlled
// shutdown, and Run returns nil. After a failure Run returns the error.
func (m *Member) Run(ctx context.Context, service Service, replicas Replicas, dir Directory) error {
	m.service, m.replicas, m.dir = service, replicas, dir
	if err := m.prepare(); err != nil {
		return err
	}
	s := stages{life: NewStage(ctx), metadata: NewStage(ctx), work: NewStage(ctx), alter: NewStage(ctx)}
	m.attend(s, m.start(ctx, s))
	return m.stop(s)
}

// prepare reads what the previous process left in the data directory: the applied metadata position, the way it ended,
// and the list of logs. It does not open the logs.
func (m *Member) prepare() error {
	kept, err := m.kept.Load()
	if err != nil {
		return err
	}
	m.replicas.LoadUsedLogs()
	m.keptAt.Store(&kept)
	if kept.Offset >= 0 { // an operator who removes the position releases the broker from its quorum too
		m.quorum.Load()
	}
	if m.found, err = m.service.Open(m.Incarnation); err != nil {
		return err
	}
	m.log.Info("broker starts", "incarnationId", m.Incarnation.String(), "stopKind", m.found.Stop.Kind.String(),
		"previousBrokerEpoch", m.found.Stop.PreviousBrokerEpoch, "keptLineage", int32(kept.Lineage), "keptOffset", kept.Offset, "logs", m.found.Logs)
	return nil
}

// start starts the goroutines that run before the logs are opened: they follow the metadata log and register the
// broker. The returned channel is closed when the lifecycle has ended.
func (m *Member) start(ctx context.Context, s stages) <-chan struct{} {
	m.service.Start(ctx)
	s.metadata.Run(func(ctx context.Context) {
		if err := m.Follower.Run(ctx, *m.keptAt.Load()); err != nil {
			m.Fail("metadata", err)
		}
	})
	s.metadata.Run(m.kept.Run)
	s.metadata.Run(m.quorum.Run)
	ended := make(chan struct{})
	s.life.Run(func(context.Context) {
		defer close(ended)
		m.Lifecycle.Run(ctx)
	})
	return ended
}

// attend starts the remaining services when the broker is registered and its logs are recovered. It returns when the
// lifecycle has ended.
func (m *Member) attend(s stages, ended <-chan struct{}) {
	recovery, begun, failed := m.recovery.Done(), m.begun.Done(), m.failed.Done()
	for {
		select {
		case <-recovery:
			recovery = nil
			s.metadata.Run(func(ctx context.Context) {
				if err := m.replicas.Run(ctx, m.Newest, m.begun.Fire); err != nil && ctx.Err() == nil {
					m.Fail("recovery", err)
				}
			})
		case <-begun:
			begun = nil
			m.serve(s)
		case <-failed:
			failed = nil
			err := m.firstFailure()
			m.log.Error("the broker stops because of a failure", "error", err)
			if errors.Is(err, metadata.ErrNewLineage) { // the broker no longer applies metadata, so it cannot hand over leaderships
				m.Lifecycle.Stop()
			} else {
				m.Lifecycle.Shutdown()
			}
		case <-ended:
			return
		}
	}
}

// serve starts the services that need the first applied image. The broker asks to be unfenced when they are ready. So it
// already serves requests when it is unfenced.
func (m *Member) serve(s stages) {
	s.alter.Run(m.alter.Run)
	s.work.Run(m.replicas.CheckLags)
	s.work.Run(func(ctx context.Context) {
		m.replicas.ReportDeletions(ctx, func(ctx context.Context, r *controllerpb.ReportDeletionsRequest) (*controllerpb.ReportDeletionsResponse, error) {
			return m.api.ReportDeletions(ctx, r)
		})
	})
	s.work.Run(func(ctx context.Context) {
		m.replicas.ReportLogEnds(ctx, func(ctx context.Context, r *controllerpb.ReportLogEndsRequest) error {
			_, err := m.api.ReportLogEnds(ctx, r)
			return err
		})
	})
	if m.cfg.Pool != "" { // commands ask a Kafka broker directly
		s.work.Run(m.announce)
	}
	m.serving.Store(true)
	m.service.Serve(m.Lifecycle.Serving)
}

// announcePause is the shortest time between two heartbeats that are sent because metadata was applied.
const announcePause = 50 * time.Millisecond

// announce requests a heartbeat after each applied image, because commands wait for the offset in it.
func (m *Member) announce(ctx context.Context) {
	for im := m.Applied.Image(); ; {
		var err error
		if im, err = m.Applied.WaitOffset(ctx, im.Offset()+1); err != nil {
			return
		}
		m.Lifecycle.Heartbeat()
		if !env.Sleep(ctx, announcePause) {
			return
		}
	}
}

// stop stops all stages in order. Clients are stopped before the metadata stream, then all users of the logs, and then the
// logs.
func (m *Member) stop(s stages) error {
	m.service.StopClients()
	s.metadata.Stop()
	m.kept.Flush() // write the position of the last applied image
	s.work.Stop()
	m.service.StopReplication()
	m.replicas.Close()
	s.alter.Stop()
	s.life.Stop()
	if err := m.service.Close(m.Epoch()); err != nil {
		m.Fail("close the logs", err)
	}
	err := m.firstFailure()
	m.log.Info("broker stopped", "brokerEpoch", m.Epoch(), "error", err)
	return err
}
