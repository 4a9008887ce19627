package broker

import (
	"context"
	"fmt"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/broker/coordinator"
	"github.com/quorate/quorate/broker/coordinator/group"
	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/coordinator/transaction"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/broker/replicas"
	"github.com/quorate/quorate/broker/transactions"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/forward"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// loadBytes is how much of a log a coordinator reads at once while it loads its state.
const loadBytes = 1 << 20

func (b *Broker) newGroups() *coordinator.Coordinator[*group.State] {
	return newCoordinator(b, image.ConsumerOffsetsTopic, func() *group.State { return group.New(b.cfg.Groups) }, func(partition int32, effect any) {
		switch e := effect.(type) {
		case group.SkippedRecords:
			b.log.Warn("records of unknown types are skipped; a newer version has written them", "topic", image.ConsumerOffsetsTopic, "partition", partition, "types", e.Types)
		case group.Rebalanced:
			b.log.Info("consumer group rebalances", "group", e.Group, "generation", e.Generation, "member", e.Member, "reason", e.Reason)
		}
	})
}

func (b *Broker) newTransactions() *transactions.Manager {
	return transactions.New(transactions.Config{
		Self: b.cfg.ID, Metadata: b.applied, NextProducerID: b.producerIDs.Next, Now: b.env.Now, Logger: b.log,
		NewCoordinator: func(effect func(int32, any)) *coordinator.Coordinator[*transaction.State] {
			return newCoordinator(b, image.TransactionStateTopic, func() *transaction.State { return transaction.New(b.cfg.Transactions) }, effect)
		},
		WriteMarker: func(ctx context.Context, id image.PartitionID, m log.Marker, reply func(error)) {
			b.kafka.WriteMarker(ctx, id, m, reply)
		},
		LedLog: func(id image.PartitionID) *log.Log {
			if r, err := b.replicas.Get(id); err == nil && r.Leads() {
				return r.Log()
			}
			return nil
		},
		CommittedOffset: func(ctx context.Context) (image.MetadataOffset, error) {
			r, err := controllerpb.NewReaderApiClient(b.client).DescribeFeatures(ctx, &controllerpb.DescribeFeaturesRequest{})
			return image.MetadataOffset(r.GetMetadataOffset()), err
		},
		Connect: func(id image.BrokerID) (grpc.ClientConnInterface, error) {
			address, ok := forward.ActiveAddress(b.newest.Image(), id)
			if !ok {
				return nil, fmt.Errorf("broker: broker %d is fenced or not registered", id)
			}
			return b.client.ConnTo(certs.Broker(int32(id)), address)
		},
	})
}

func newCoordinator[M machine.Machine[M]](b *Broker, topic string, empty func() M, effect func(int32, any)) *coordinator.Coordinator[M] {
	return coordinator.New(coordinator.Config[M]{
		Topic: topic, Self: b.cfg.ID, New: empty, Effect: effect, ReplicationMax: b.cfg.OffsetsCommitTimeout, Now: b.env.Now, Logger: b.log,
		Memory: b.coordinatorMemory, Codec: recordbatch.CodecZstd,
		Open: func(id image.PartitionID, epoch image.LeaderEpoch) (coordinator.Log, error) {
			r, err := b.replicas.Get(id)
			return coordinatorLog{r, epoch}, err
		},
	})
}

// coordinate passes each image to the coordinators when it was applied to the replicas. When ctx ends, it stops the
// coordinators, which answer all waiting requests.
func (b *Broker) coordinate(ctx context.Context) {
	defer b.transactions.Close()
	defer b.groups.Close()
	for {
		im, changed := b.applied.Watch()
		b.groups.Apply(im)
		b.transactions.Coordinator().Apply(im)
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// coordinatorLog implements [coordinator.Log] for a replica that this broker leads.
type coordinatorLog struct {
	r     *replicas.Replica
	epoch image.LeaderEpoch
}

func (l coordinatorLog) Offsets() (start, end int64) {
	start, _, end = l.r.Log().Offsets()
	return start, end
}

func (l coordinatorLog) HighWatermark() (int64, error) { return l.r.HighWatermarkIn(l.epoch) }

func (l coordinatorLog) Read(offset int64) ([]byte, error) {
	if _, err := l.HighWatermark(); err != nil {
		return nil, err
	}
	_, end := l.Offsets()
	return l.r.Log().Read(log.Range{Offset: offset, UpperBound: end, BytesMax: loadBytes, AtLeastOne: true})
}

func (l coordinatorLog) Append(b recordbatch.Batch) (int64, error) {
	result, err := l.r.AppendBatch(b, l.epoch)
	return result.FirstOffset, err
}

func (l coordinatorLog) AppendMarker(m log.Marker) (int64, error) {
	result, err := l.r.AppendMarker(m, l.epoch)
	return result.FirstOffset, err
}

func (l coordinatorLog) BatchBytesMax() int { return int(l.r.Log().Config().MessageBytesMax) }
