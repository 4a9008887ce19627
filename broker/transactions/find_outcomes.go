package transactions

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/coordinator/transaction"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
)

const (
	// outcomesMax is the largest number of transactions in one request for their outcomes.
	outcomesMax = 5000
	// searchBytes is how much of a log a search for outcomes reads at once.
	searchBytes = 1 << 20
)

// FindOutcomes returns what the named partitions of __transaction_state contain about open transactions. It fails unless
// this broker has loaded all of them in their newest leader epoch.
func (s service) FindOutcomes(ctx context.Context, r *brokerpb.FindOutcomesRequest) (*brokerpb.FindOutcomesResponse, error) {
	if n := len(r.Transactions); n > outcomesMax {
		return nil, fmt.Errorf("transactions: the request has %d transactions, the limit is %d: split it", n, outcomesMax)
	}
	im, err := s.m.cfg.Metadata.WaitOffset(ctx, image.MetadataOffset(r.MetadataOffset))
	if err != nil {
		return nil, err
	}
	topic, ok := im.TopicByName(image.TransactionStateTopic)
	if !ok || s.m.cfg.LedLog == nil || len(r.Coordinators) > topic.Len() {
		return nil, errors.New("transactions: this broker is not the coordinator")
	}
	list := make([]*transaction.Open, len(r.Transactions))
	for i, t := range r.Transactions {
		list[i] = &transaction.Open{
			Producer: machine.Producer{ID: t.ProducerId, Epoch: int16(t.ProducerEpoch)}, Topic: t.Topic, Partition: t.Partition, FirstMs: t.FirstTimestamp,
		}
	}
	for _, index := range r.Coordinators {
		p, _ := topic.Partition(index)
		current := s.m.coordinator.LeadsSince(index, p.LeaderEpoch)
		state, err := s.m.coordinator.View(index)
		l := s.m.cfg.LedLog(image.PartitionID{Topic: topic.ID(), Partition: index})
		if err != nil || l == nil || !current {
			return nil, fmt.Errorf("transactions: broker %d has not loaded %s-%d in leader epoch %d", s.m.cfg.Self, topic.Name(), index, p.LeaderEpoch)
		}
		if search := state.Search(list); search != nil {
			if err := readAll(ctx, l, search.Add); err != nil {
				return nil, err
			}
		}
	}
	resp := &brokerpb.FindOutcomesResponse{}
	for _, o := range list {
		resp.Outcomes = append(resp.Outcomes, int32(o.Outcome))
	}
	return resp, nil
}

// readAll passes the committed records of a log to take.
func readAll(ctx context.Context, l *log.Log, take func(machine.Record)) error {
	for offset, high, _ := l.Offsets(); offset < high && ctx.Err() == nil; {
		data, err := l.Read(log.Range{Offset: offset, UpperBound: high, BytesMax: searchBytes, AtLeastOne: true})
		if err != nil || len(data) == 0 {
			return err
		}
		for b, err := range recordbatch.All(data) {
			if err == nil {
				err = b.Check()
			}
			if err != nil {
				return fmt.Errorf("transactions: read %s at offset %d: %w", l.Name(), offset, err)
			}
			r := recordbatch.NewReader(b)
			for r.Next() {
				take(machine.Record{Key: r.Record.Key, Value: r.Record.Value})
			}
			r.Close()
			offset = max(offset+1, b.NextOffset())
		}
	}
	return ctx.Err()
}
