package broker

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/quorate/quorate/broker/metadata"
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
	if err := b.prepare(); err != nil {
		return errors.Join(err, ls.close())
	}
	s := b.start(ctx, ls.grpc)
	b.attend(ctx, s, ls)
	return b.stop(s, ls)
}

// prepare reads what the previous process left in the data directory: the applied metadata position, the way it ended,
// and the list of logs. It does not open the logs.
func (b *Broker) prepare() error {
	kept, err := b.kept.Load()
	if err != nil {
		return err
	}
	b.replicas.LoadUsedLogs()
	b.keptAt.Store(&kept)
	if kept.Offset >= 0 { // an operator who removes the position releases the broker from its quorum too
		b.quorum.Load()
	}
	if b.stopped, err = b.logs.Start(b.incarnation); err != nil {
		return err
	}
	list, err := b.logs.Scan()
	if err != nil {
		return err
	}
	b.onDisk, b.unwritten = liveLogs(list), unwrittenLogs(list, b.stopped)
	b.log.Info("broker starts", "incarnationId", b.incarnation.String(), "stopKind", b.stopped.Kind.String(),
		"previousBrokerEpoch", b.stopped.PreviousBrokerEpoch, "keptLineage", int32(kept.Lineage), "keptOffset", kept.Offset, "logs", len(b.onDisk))
	return nil
}

// stages contains the groups of goroutines that the broker runs.
type stages struct {
	ended    <-chan struct{} // the lifecycle is SHUTTING_DOWN
	life     *stage
	groups   *stage // the coordinators of groups
	clients  *stage // the client listeners
	metadata *stage // metadata follower, replicas, writes of the applied position
	work     *stage // lag checks, deletion reports, repairs, producer ids
	fetches  *stage // replica fetches as leader and follower; the GRPC listener
	alter    *stage
	logs     *stage
}

// start starts the goroutines that run before the logs are opened: they follow the metadata log and register the
// broker.
func (b *Broker) start(ctx context.Context, grpcLn net.Listener) *stages {
	s := &stages{
		life: newStage(ctx), groups: newStage(ctx), clients: newStage(ctx), metadata: newStage(ctx), work: newStage(ctx),
		fetches: newStage(ctx), alter: newStage(ctx), logs: newStage(ctx),
	}
	if grpcLn != nil {
		s.fetches.run(func(ctx context.Context) {
			if err := b.server.run(ctx, grpcLn); err != nil {
				b.fail("GRPC listener", err)
			}
		})
	}
	s.metadata.run(func(ctx context.Context) {
		if err := b.follower.Run(ctx, *b.keptAt.Load()); err != nil {
			b.fail("metadata", err)
		}
	})
	s.metadata.run(b.kept.Run)
	s.metadata.run(b.quorum.Run)
	ended := make(chan struct{})
	s.ended = ended
	s.life.run(func(context.Context) {
		defer close(ended)
		b.lifecycle.Run(ctx)
	})
	return s
}

// attend starts the remaining services when the broker is registered and its logs are recovered. It returns when the
// lifecycle has ended.
func (b *Broker) attend(ctx context.Context, s *stages, ls listeners) {
	recovery, begun, failed := b.recovery.Done(), b.begun.Done(), b.failed.Done()
	for {
		select {
		case <-recovery:
			recovery = nil
			s.metadata.run(func(ctx context.Context) {
				if err := b.replicas.Run(ctx, b.newest, b.begun.Fire); err != nil && ctx.Err() == nil {
					b.fail("recovery", err)
				}
			})
		case <-begun:
			begun = nil
			b.serve(s, ls)
		case <-failed:
			failed = nil
			err := b.firstFailure()
			b.log.Error("the broker stops because of a failure", "error", err)
			if errors.Is(err, metadata.ErrNewLineage) { // the broker no longer applies metadata, so it cannot hand over leaderships
				b.lifecycle.Stop()
			} else {
				b.lifecycle.Shutdown()
			}
		case <-s.ended:
			return
		}
	}
}

// serve starts the services that need the first applied image. Then it requests that the controller unfences the
// broker. So the broker already serves requests when it is unfenced.
func (b *Broker) serve(s *stages, ls listeners) {
	s.logs.run(func(ctx context.Context) {
		if err := b.logs.Run(ctx); err != nil {
			b.fail("log directory", err)
		}
	})
	s.logs.run(b.logs.RunCleaner)
	s.logs.run(b.logs.RunScrubber)
	s.alter.run(b.alter.Run)
	s.work.run(b.replicas.CheckLags)
	s.work.run(b.producerIDs.run)
	s.work.run(func(ctx context.Context) { b.replicas.ReportDeletions(ctx, b.reportDeletions) })
	s.work.run(func(ctx context.Context) { b.replicas.ReportLogEnds(ctx, b.reportLogEnds) })
	s.groups.run(b.coordinate)
	s.groups.run(func(ctx context.Context) { b.transactions.EndLostTransactions(ctx, b.applied.Watch) })
	s.clients.run(func(ctx context.Context) {
		if err := b.kafka.Run(ctx, ls.clients...); err != nil {
			b.fail("client listener", err)
		}
	})
	b.serving.Store(true)
	s.work.run(func(ctx context.Context) {
		if b.awaitRoom(ctx) {
			s.work.run(func(ctx context.Context) { b.replicas.Repair(ctx, b.grpc.broker) })
			b.replicas.AwaitDamageReport(ctx)
			s.fetches.run(b.replicas.Fetch)
			b.lifecycle.Serving()
		}
	})
}

// stop stops all stages in order. The coordinators stop first, so that no request of a client waits for a consumer
// group. The Kafka server stops before the metadata stream, because the broker must apply
// metadata as long as it serves clients (KAFKA-14296). Then all users of the logs stop, and then the logs. Last, the
// broker writes the marker of a clean shutdown.
func (b *Broker) stop(s *stages, ls listeners) error {
	b.server.setReady(false)
	s.groups.stop()
	s.clients.stop()
	if !b.serving.Load() {
		_ = ls.closeClients()
	}
	s.metadata.stop()
	b.kept.Flush() // write the position of the last applied image
	s.work.stop()
	b.replicas.StopServing()
	s.fetches.stop()
	b.replicas.Close()
	s.alter.stop()
	s.logs.stop()
	s.life.stop()
	b.env.At("broker.stop.before-logs-closed")
	if err := b.logs.Shutdown(b.epoch()); err != nil {
		b.fail("close the logs", err)
	}
	err := b.firstFailure()
	b.log.Info("broker stopped", "brokerEpoch", b.epoch(), "error", err)
	return err
}

func (b *Broker) firstFailure() error {
	b.failure.Lock()
	defer b.failure.Unlock()
	return b.failure.err
}

// Shutdown requests a controlled shutdown and waits until Run has returned. If ctx ends first, the broker stops without
// waiting for the controller.
func (b *Broker) Shutdown(ctx context.Context) error {
	b.lifecycle.Shutdown()
	select {
	case <-b.done:
		return nil
	case <-ctx.Done():
		b.lifecycle.Stop()
	}
	<-b.done
	return fmt.Errorf("broker: stopped without the controller's leave: %w", context.Cause(ctx))
}
