package kafkatest

import (
	"context"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/coordinator/transaction"
	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/fsm/image"
)

// transactions implements [kafka.Transactions]. The broker coordinates all transactional ids. Markers are not written.
type transactions struct{ b *Backend }

func (t transactions) VerifyOrAdd(_ context.Context, p kafka.TransactionalProducer, partitions []image.PartitionID) []error {
	return t.b.Verify(p, partitions)
}

func (t transactions) Coordinate(_ string, r kmsg.Request, reply func(kmsg.Response, error)) {
	if t.b.RefuseTransactions != nil {
		reply(nil, t.b.RefuseTransactions)
		return
	}
	if _, ok := r.(*kmsg.AddOffsetsToTxnRequest); ok { // not simulated: it always succeeds
		reply(r.ResponseKind(), nil)
		return
	}
	resp := t.b.decide(r)
	if _, ok := resp.(transaction.ProducerIDNeeded); ok {
		id, _ := t.b.Next(context.Background())
		resp = t.b.decide(transaction.WithProducerID{Request: r, ProducerID: id})
	}
	reply(resp.(kmsg.Response), nil)
}

func (b *Backend) decide(request any) any {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.transactions.MetadataChanged(time.Now(), b.im)
	out := b.transactions.Handle(time.Now(), machine.Call{Request: request, HighWatermark: math.MaxInt64})
	for _, r := range out.Records {
		if err := b.transactions.Replay(machine.Entry{Record: r}); err != nil {
			panic(err)
		}
	}
	return out.Answers[0].Response
}

func (t transactions) Describe(id string) kmsg.DescribeTransactionsResponseTransactionState {
	t.b.mu.Lock()
	defer t.b.mu.Unlock()
	return t.b.transactions.Describe(id)
}

func (t transactions) List(r *kmsg.ListTransactionsRequest) (*kmsg.ListTransactionsResponse, error) {
	t.b.mu.Lock()
	defer t.b.mu.Unlock()
	return transaction.List(time.Now(), r, []*transaction.State{t.b.transactions}), t.b.RefuseTransactions
}

// AppendMarker implements [kafka.Partition]. It only ends the transaction of the producer, and stores the coordinator
// epoch.
func (p *Partition) AppendMarker(m log.Marker, _ image.LeaderEpoch) (kafka.AppendResult, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.canAppend(-1); err != nil {
		return kafka.AppendResult{}, err
	}
	if !p.open[m.ProducerID] {
		return kafka.AppendResult{}, kerr.InvalidProducerEpoch
	}
	delete(p.open, m.ProducerID)
	p.coordinators[m.ProducerID] = m.CoordinatorEpoch
	p.end++
	if !p.held {
		p.high = p.end
	}
	return kafka.AppendResult{FirstOffset: p.end - 1, LastOffset: p.end - 1, LeaderEpoch: p.epoch}, nil
}
