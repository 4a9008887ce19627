package broker

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/broker/lifecycle"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/replicas"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/engine"
	"github.com/quorate/quorate/internal/stopkind"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Run runs the broker until it has stopped. When ctx ends or [Broker.Shutdown] is called, the broker does a controlled
// shutdown, and Run returns nil. After a failure Run returns the error.
func (b *Broker) Run(ctx context.Context) error {
	if !b.running.CompareAndSwap(false, true) {
		return ErrRunning
	}
	defer close(b.done)
	defer b.client.Close()
	ls, err := b.listen(ctx)
	if err != nil {
		return err
	}
	s := &service{b: b, listeners: ls}
	err = b.member.Run(ctx, s, hostedReplicas{b.replicas}, b.logs)
	if !s.started {
		return errors.Join(err, ls.close())
	}
	return err
}

// hostedReplicas implements [engine.Replicas].
type hostedReplicas struct{ *replicas.Manager }

func (r hostedReplicas) ReportLogEnds(ctx context.Context, send engine.SendLogEnds) {
	r.Manager.ReportLogEnds(ctx, send)
}

// service implements [engine.Service]: it starts and stops what only a Kafka broker has.
type service struct {
	b                *Broker
	listeners        listeners
	started, serving bool

	groups  *engine.Stage // the coordinators of groups
	clients *engine.Stage // the client listeners
	work    *engine.Stage // repairs, producer ids
	fetches *engine.Stage // replica fetches as leader and follower; the GRPC listener
	logs    *engine.Stage
}

func (s *service) Open(incarnation image.UUID) (engine.Found, error) {
	stop, err := s.b.logs.Start(incarnation)
	if err != nil {
		return engine.Found{}, err
	}
	list, err := s.b.logs.Scan()
	if err != nil {
		return engine.Found{}, err
	}
	onDisk, unwritten := liveLogs(list), unwrittenLogs(list, stop)
	return engine.Found{Stop: stopkind.Stop(stop), Logs: len(onDisk), Has: func(im *image.Image, id image.PartitionID) bool {
		_, ok := onDisk[id]
		if t, exists := im.TopicByID(id.Topic); exists && !ok {
			ok = unwritten[log.Name{Topic: t.Name(), Partition: id.Partition}]
		}
		return ok
	}}, nil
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

func (s *service) Start(ctx context.Context) {
	s.started = true
	s.groups, s.clients, s.work = engine.NewStage(ctx), engine.NewStage(ctx), engine.NewStage(ctx)
	s.fetches, s.logs = engine.NewStage(ctx), engine.NewStage(ctx)
	if s.listeners.grpc == nil {
		return
	}
	s.fetches.Run(func(ctx context.Context) {
		if err := s.b.server.run(ctx, s.listeners.grpc); err != nil {
			s.b.member.Fail("GRPC listener", err)
		}
	})
}

func (s *service) Entered(state lifecycle.State) { s.b.server.setReady(state == lifecycle.Running) }

func (s *service) Serve(ready func()) {
	b := s.b
	s.serving = true
	s.logs.Run(func(ctx context.Context) {
		if err := b.logs.Run(ctx); err != nil {
			b.member.Fail("log directory", err)
		}
	})
	s.logs.Run(b.logs.RunCleaner)
	s.logs.Run(b.logs.RunScrubber)
	s.work.Run(b.producerIDs.run)
	s.groups.Run(b.coordinate)
	s.groups.Run(func(ctx context.Context) { b.transactions.EndLostTransactions(ctx, b.applied.Watch) })
	s.clients.Run(func(ctx context.Context) {
		if err := b.kafka.Run(ctx, s.listeners.clients...); err != nil {
			b.member.Fail("client listener", err)
		}
	})
	s.work.Run(func(ctx context.Context) {
		if b.awaitRoom(ctx) {
			s.work.Run(func(ctx context.Context) { b.replicas.Repair(ctx, b.grpc.broker) })
			b.replicas.AwaitDamageReport(ctx)
			s.fetches.Run(b.replicas.Fetch)
			ready()
		}
	})
}

// StopClients stops the coordinators first, so that no request of a client waits for a consumer group.
func (s *service) StopClients() {
	s.b.server.setReady(false)
	s.groups.Stop()
	s.clients.Stop()
	if !s.serving {
		_ = s.listeners.closeClients()
	}
}

func (s *service) StopReplication() {
	s.work.Stop()
	s.b.replicas.StopServing()
	s.fetches.Stop()
}

func (s *service) Close(epoch image.BrokerEpoch) error {
	s.logs.Stop()
	s.b.env.At("broker.stop.before-logs-closed")
	return s.b.logs.Shutdown(epoch)
}

// Shutdown requests a controlled shutdown and waits until Run has returned. If ctx ends first, the broker stops without
// waiting for the controller.
func (b *Broker) Shutdown(ctx context.Context) error {
	b.member.Lifecycle.Shutdown()
	select {
	case <-b.done:
		return nil
	case <-ctx.Done():
		b.member.Lifecycle.Stop()
	}
	<-b.done
	return fmt.Errorf("broker: stopped without the controller's leave: %w", context.Cause(ctx))
}
