package transaction

import (
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/fsm/image"
)

// Partitions is a request of a broker. It adds partitions to a producer's transaction, or with VerifyOnly checks that
// they are in it. The response is an error code of type int16:
//
//   - INVALID_PRODUCER_ID_MAPPING: the transactional id does not exist, or belongs to another producer id.
//   - PRODUCER_FENCED: it has another epoch.
//   - CONCURRENT_TRANSACTIONS: the markers of the last transaction are not all written. Before this error, a request that
//     adds partitions waits a short time for them.
//   - TRANSACTION_ABORTABLE: a partition is not in the transaction (only with VerifyOnly).
type Partitions struct {
	TransactionalID string
	Producer        machine.Producer
	Topics          []kmsg.TxnMetadataValueTopic
	VerifyOnly      bool
	// TransactionVersion is 2 if the client lets the brokers add the partitions, otherwise less.
	TransactionVersion int16
}

func (s *State) partitions(now time.Time, r Partitions, call machine.CallID) (machine.Output, any) {
	t, err := s.lookup(r.TransactionalID, r.Producer)
	if err == kerr.ConcurrentTransactions && !r.VerifyOnly {
		return s.park(now, r, call), parked{}
	}
	if err != nil {
		return machine.Output{}, err.Code
	}
	all := merge(t.Topics, r.Topics)
	switch {
	case all == nil:
		return machine.Output{}, int16(0)
	case r.VerifyOnly:
		return machine.Output{}, kerr.TransactionAbortable.Code
	}
	return s.write(now, t.with(now, all, r.TransactionVersion)), int16(0)
}

// with returns the transaction with the partitions all. The first partition starts the transaction.
//
// A request that adds partitions does not wait until the last record of the transactional id is replicated, because
// several partition leaders can add partitions at the same time.
func (t txn) with(now time.Time, all []kmsg.TxnMetadataValueTopic, version int16) txn {
	if t.State != kmsg.TransactionStateOngoing {
		t.State, t.StartTimestamp = kmsg.TransactionStateOngoing, max(now.UnixMilli(), t.LastUpdateTimestamp+1)
	}
	t.setPrevious(machine.NoProducer)
	t.Topics, t.ClientTransactionVersion = all, version
	return t
}

// addPartitionsToTxn adds partitions for a client. If one of them is internal or does not exist, it adds none.
func (s *State) addPartitionsToTxn(now time.Time, r *kmsg.AddPartitionsToTxnRequest) (machine.Output, any) {
	var out machine.Output
	resp := r.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	var topics []kmsg.TxnMetadataValueTopic
	refused := false
	for _, rt := range r.Topics {
		topics = append(topics, kmsg.TxnMetadataValueTopic{Topic: rt.Topic, Partitions: rt.Partitions})
		topic, ok := s.image.DefaultPool().TopicByName(rt.Topic)
		result := kmsg.AddPartitionsToTxnResponseTopic{Topic: rt.Topic}
		for _, p := range rt.Partitions {
			item := kmsg.AddPartitionsToTxnResponseTopicPartition{Partition: p, ErrorCode: kerr.OperationNotAttempted.Code}
			if image.IsInternalTopic(rt.Topic) {
				item.ErrorCode, refused = kerr.TopicAuthorizationFailed.Code, true
			} else if !ok || p < 0 || int(p) >= topic.Len() {
				item.ErrorCode, refused = kerr.UnknownTopicOrPartition.Code, true
			}
			result.Partitions = append(result.Partitions, item)
		}
		resp.Topics = append(resp.Topics, result)
	}
	if refused {
		return out, resp
	}
	t, err := s.lookup(r.TransactionalID, machine.Producer{ID: r.ProducerID, Epoch: r.ProducerEpoch})
	if err == nil {
		if all := merge(t.Topics, topics); all != nil {
			out = s.write(now, t.with(now, all, 0))
		}
	}
	for _, topic := range resp.Topics {
		for i := range topic.Partitions {
			topic.Partitions[i].ErrorCode = code(err, r.Version, 2)
		}
	}
	return out, resp
}

// merge returns the partitions of both lists, sorted, or nil if old contains all partitions of more. It changes neither
// of them.
func merge(old, more []kmsg.TxnMetadataValueTopic) []kmsg.TxnMetadataValueTopic {
	all, changed := slices.Clone(old), false
	for _, m := range more {
		i, ok := slices.BinarySearchFunc(all, m.Topic, func(t kmsg.TxnMetadataValueTopic, name string) int {
			return strings.Compare(t.Topic, name)
		})
		if !ok {
			all = slices.Insert(all, i, kmsg.TxnMetadataValueTopic{Topic: m.Topic})
		}
		partitions := slices.Concat(all[i].Partitions, m.Partitions)
		slices.Sort(partitions)
		partitions = slices.Compact(partitions)
		changed = changed || len(partitions) != len(all[i].Partitions)
		all[i].Partitions = partitions
	}
	if !changed {
		return nil
	}
	return all
}
