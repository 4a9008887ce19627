package transactions

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"google.golang.org/grpc"

	"github.com/quorate/quorate/broker/coordinator"
	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/coordinator/transaction"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Config configures a [Manager]. Its functions may be called from any goroutine.
type Config struct {
	// Self is the id of this broker.
	Self image.BrokerID
	// NewCoordinator returns a coordinator for the partitions of __transaction_state. effect carries out the effects of
	// its machines.
	NewCoordinator func(effect func(partition int32, effect any)) *coordinator.Coordinator[*transaction.State]
	// Metadata contains the newest image that the broker has applied to its replicas.
	Metadata Metadata
	// WriteMarker writes a marker into a partition that this broker leads. It does not block. It calls reply at most
	// once, with nil when the marker is replicated. After ctx has ended, it need not call reply.
	WriteMarker func(ctx context.Context, id image.PartitionID, m log.Marker, reply func(error))
	// Connect returns a connection to another broker. It fails if the broker is fenced.
	Connect func(id image.BrokerID) (grpc.ClientConnInterface, error)
	// NextProducerID returns a new producer id.
	NextProducerID func(ctx context.Context) (int64, error)
	// LedLog returns the log of a partition if this broker leads it, otherwise nil. CommittedOffset returns the newest
	// committed offset of the metadata log. Only [Manager.EndLostTransactions] and its requests need them.
	LedLog          func(id image.PartitionID) *log.Log
	CommittedOffset func(ctx context.Context) (image.MetadataOffset, error)
	Now             func() time.Time
	Logger          *slog.Logger
}

// Metadata provides the cluster metadata.
type Metadata interface {
	Image() *image.Image
	// WaitOffset waits for an image whose offset is at least offset.
	WaitOffset(ctx context.Context, offset image.MetadataOffset) (*image.Image, error)
}

// Manager runs the transaction coordinator of a broker. Create it with [New].
type Manager struct {
	cfg         Config
	coordinator *coordinator.Coordinator[*transaction.State]
	sender      *sender
	ctx         context.Context
	cancel      context.CancelFunc
	wg          sync.WaitGroup // requests that wait for a producer id
}

// New returns a Manager. It coordinates nothing until the first call of Apply of its Coordinator.
func New(cfg Config) *Manager {
	m := &Manager{cfg: cfg}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.coordinator = cfg.NewCoordinator(func(index int32, effect any) { m.sender.end(index, effect.(transaction.Markers)) })
	m.sender = &sender{
		image: cfg.Metadata.Image, current: m.isCurrent, write: m.writeMarkers, written: m.reportWritten, log: cfg.Logger, ctx: m.ctx,
		queues: map[image.BrokerID][]target{}, requests: map[image.BrokerID]int{},
	}
	return m
}

// Coordinator returns the coordinator of the partitions of __transaction_state that this broker leads.
func (m *Manager) Coordinator() *coordinator.Coordinator[*transaction.State] { return m.coordinator }

// Close stops the coordinator, and waits until all goroutines have ended.
func (m *Manager) Close() {
	m.coordinator.Close()
	m.cancel()
	m.sender.close()
	m.wg.Wait()
}

// place returns the partition of __transaction_state that contains a transactional id, and its leader. ok is false if
// the topic does not exist.
func place(im *image.Image, id string) (index int32, p image.Partition, ok bool) {
	t, ok := im.TopicByName(image.TransactionStateTopic)
	if !ok || t.Len() == 0 {
		return 0, image.Partition{}, false
	}
	index = coordinator.PartitionOf(id, t.Len())
	p, ok = t.Partition(index)
	return index, p, ok
}

// isCurrent reports whether this broker still leads the partition of __transaction_state in the leader epoch in which the
// transaction has ended.
func (m *Manager) isCurrent(im *image.Image, e *ending) bool {
	_, p, ok := place(im, e.TransactionalID)
	return ok && p.Leader == m.cfg.Self && p.LeaderEpoch == e.CoordinatorEpoch
}

func (m *Manager) reportWritten(e *ending, reply func(error)) {
	m.coordinator.Call(e.index, machine.Call{Request: transaction.MarkersWritten{Markers: e.Markers}}, func(_ any, err error) { reply(err) })
}

// Coordinate passes an InitProducerId, AddPartitionsToTxn, AddOffsetsToTxn or EndTxn request to this broker's coordinator
// of a transactional id. It calls reply exactly once, with the response or with an error for the client. It does not
// block.
func (m *Manager) Coordinate(id string, r kmsg.Request, reply func(kmsg.Response, error)) {
	im := m.cfg.Metadata.Image()
	index, _, ok := place(im, id)
	if !ok {
		reply(nil, kerr.NotCoordinator)
		return
	}
	offsets, ok := r.(*kmsg.AddOffsetsToTxnRequest)
	if !ok {
		m.call(index, r, func(response any, err error) {
			resp, _ := response.(kmsg.Response)
			reply(resp, err)
		})
		return
	}
	topic, ok := im.TopicByName(image.ConsumerOffsetsTopic)
	if !ok {
		reply(nil, kerr.CoordinatorNotAvailable)
		return
	}
	request := transaction.Partitions{
		TransactionalID: id, Producer: machine.Producer{ID: offsets.ProducerID, Epoch: offsets.ProducerEpoch},
		Topics: []kmsg.TxnMetadataValueTopic{{Topic: topic.Name(), Partitions: []int32{coordinator.PartitionOf(offsets.Group, topic.Len())}}},
	}
	m.call(index, request, func(response any, err error) {
		resp := r.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
		resp.ErrorCode, _ = response.(int16)
		if resp.ErrorCode == kerr.ProducerFenced.Code && r.GetVersion() < 2 {
			resp.ErrorCode = kerr.InvalidProducerEpoch.Code
		}
		reply(resp, err)
	})
}

// call passes a request to this broker's coordinator. If the request needs a new producer id, call repeats it with one.
func (m *Manager) call(index int32, request any, reply func(any, error)) {
	m.coordinator.Call(index, machine.Call{Request: request}, func(response any, err error) {
		if _, ok := response.(transaction.ProducerIDNeeded); !ok {
			reply(response, err)
			return
		}
		m.wg.Go(func() {
			id, err := m.cfg.NextProducerID(m.ctx)
			if err != nil {
				reply(nil, kerr.CoordinatorLoadInProgress)
				return
			}
			m.call(index, transaction.WithProducerID{Request: request.(kmsg.Request), ProducerID: id}, reply)
		})
	})
}

// Describe returns the state of a transactional id.
func (m *Manager) Describe(id string) kmsg.DescribeTransactionsResponseTransactionState {
	err := error(kerr.NotCoordinator)
	if index, _, ok := place(m.cfg.Metadata.Image(), id); ok {
		var s *transaction.State
		if s, err = m.coordinator.View(index); err == nil {
			return s.Describe(id)
		}
	}
	out := kmsg.NewDescribeTransactionsResponseTransactionState()
	out.TransactionalID, out.ErrorCode = id, controllerpb.KafkaCode(err)
	return out
}

// List returns the transactional ids that this broker coordinates. The error is COORDINATOR_LOAD_IN_PROGRESS if some of
// them are not loaded yet.
func (m *Manager) List(r *kmsg.ListTransactionsRequest) (*kmsg.ListTransactionsResponse, error) {
	var states []*transaction.State
	for _, index := range m.coordinator.Led() {
		s, err := m.coordinator.View(index)
		if errors.Is(err, kerr.NotCoordinator) {
			continue
		}
		if err != nil {
			return nil, err
		}
		states = append(states, s)
	}
	return transaction.List(m.cfg.Now(), r, states), nil
}
