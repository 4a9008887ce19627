package transaction

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
)

// earlyRecordMs is how long before the start of its transaction a producer may have created a record.
const earlyRecordMs = 10_000

// Outcome is what a coordinator can say about a transaction that is open in a partition.
type Outcome int32

// The outcomes. Their numbers are a part of the protocol between brokers.
const (
	// OutcomeUnknown means that the coordinator has no record of the transaction.
	OutcomeUnknown Outcome = iota
	// OutcomeRunning means that the coordinator will write a marker into the partition.
	OutcomeRunning
	// OutcomeCommitted and OutcomeAborted mean that the coordinator has already written the marker, so it was lost.
	OutcomeCommitted
	OutcomeAborted
)

// Open is a transaction that is open in a partition.
type Open struct {
	Producer  machine.Producer
	Topic     string
	Partition int32
	// FirstMs is the timestamp of its first batch in the partition, or -1.
	FirstMs int64
	// Outcome is set by a [Search].
	Outcome Outcome
}

// Search finds the outcomes of open transactions in one partition of __transaction_state.
type Search struct {
	// wanted contains the transactions that have ended, by the key of their transactional id.
	wanted map[string][]*Open
	// prepared contains the keys whose last record has stored an outcome.
	prepared map[string]bool
}

// Search sets [OutcomeRunning] for the transactions in the list that this coordinator will end. The state contains only the
// newest transaction of each producer. So if other transactions in the list belong to this coordinator, Search returns a
// value to which the caller must pass all records of the log. Otherwise it returns nil.
func (s *State) Search(list []*Open) *Search {
	byProducer := make(map[int64][]*Open)
	for _, o := range list {
		byProducer[o.Producer.ID] = append(byProducer[o.Producer.ID], o)
	}
	search := &Search{wanted: make(map[string][]*Open), prepared: make(map[string]bool)}
	s.ids.Ascend(func(t *txn) bool {
		for _, o := range byProducer[t.ProducerID] {
			raised := int(t.ProducerEpoch) - int(o.Producer.Epoch)
			if t.includes(o) && (t.State == kmsg.TransactionStateOngoing && raised == 0 || t.preparing() && (raised == 0 || raised == 1)) {
				o.Outcome = OutcomeRunning
			} else {
				key := string(keyOf(t.id))
				search.wanted[key] = append(search.wanted[key], o)
			}
		}
		return true
	})
	if len(search.wanted) == 0 {
		return nil
	}
	return search
}

func (t *txn) includes(o *Open) bool {
	return slices.ContainsFunc(t.Topics, func(topic kmsg.TxnMetadataValueTopic) bool {
		return topic.Topic == o.Topic && slices.Contains(topic.Partitions, o.Partition)
	})
}

// Add takes the next record of the log. The first record that ends a wanted transaction sets its outcome.
func (s *Search) Add(r machine.Record) {
	wanted := s.wanted[string(r.Key)]
	t := newTxn("")
	if len(wanted) == 0 || r.Value == nil || t.ReadFrom(r.Value) != nil {
		return
	}
	// The record that completes a transaction has no partitions, and a later time than its outcome. It is used only if
	// compaction has removed the record before it.
	repeats := s.prepared[string(r.Key)] && !t.preparing()
	s.prepared[string(r.Key)] = t.preparing()
	if repeats || !t.endsTransaction() {
		return
	}
	for _, o := range wanted {
		if o.Outcome != OutcomeUnknown || !t.ends(o) {
			continue
		}
		o.Outcome = OutcomeAborted
		if t.State == kmsg.TransactionStatePrepareCommit || t.State == kmsg.TransactionStateCompleteCommit {
			o.Outcome = OutcomeCommitted
		}
	}
}

// ends reports whether t, which stores an outcome, belongs to the transaction o. From transaction version 2 on, the epoch
// identifies a transaction. Before, only the timestamp of its first batch does.
func (t *txn) ends(o *Open) bool {
	if t.ProducerID != o.Producer.ID || t.preparing() && !t.includes(o) {
		return false
	}
	if t.ClientTransactionVersion >= 2 {
		return int(t.ProducerEpoch) == int(o.Producer.Epoch)+1
	}
	return t.ProducerEpoch == o.Producer.Epoch && t.StartTimestamp-earlyRecordMs <= o.FirstMs && o.FirstMs <= t.LastUpdateTimestamp
}
