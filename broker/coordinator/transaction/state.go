package transaction

import (
	"math"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/fsm/image"
)

// Config contains the limits of transactional ids.
type Config struct {
	// TimeoutMax is the longest timeout that a producer can request (transaction.max.timeout.ms).
	TimeoutMax time.Duration
	// Expiration is the time after which an unused transactional id is deleted (transactional.id.expiration.ms).
	Expiration time.Duration
}

// State contains the transactional ids of one partition of __transaction_state. It implements [machine.Machine].
type State struct {
	config Config
	ids    *machine.Tree[*txn]
	// waiting contains requests without a response. It is not in the log.
	waiting *machine.Tree[*waiting]
	epoch   image.LeaderEpoch
	image   *image.Image
}

// New returns the state of an empty log.
func New(c Config) *State {
	return &State{
		config: c, image: image.Empty(),
		ids:     machine.NewTree(func(a, b *txn) bool { return a.id < b.id }),
		waiting: machine.NewTree(func(a, b *waiting) bool { return a.id < b.id }),
	}
}

// Fork implements [machine.Machine].
func (s *State) Fork() *State {
	f := *s
	f.ids, f.waiting = s.ids.Clone(), s.waiting.Clone()
	return &f
}

// Markers is an effect: the coordinator must write a marker into each of the partitions, and then send
// [MarkersWritten]. It must repeat this until it succeeds, because the markers that are already written are not stored.
// Partitions of deleted topics are omitted.
type Markers struct {
	TransactionalID string
	// Producer contains the producer id and epoch that the markers have.
	Producer         machine.Producer
	CoordinatorEpoch image.LeaderEpoch
	Commit           bool
	// TransactionVersion is 2 if the producer's epoch was raised at the end of the transaction, otherwise less.
	TransactionVersion int16
	// StartMs is the time when the transaction was started. It is unique among the transactions of a producer epoch.
	StartMs int64
	Topics  []kmsg.TxnMetadataValueTopic
}

// MarkersWritten reports that all markers of a transaction are replicated. The response is nil.
type MarkersWritten struct{ Markers }

// WithProducerID is an InitProducerId or EndTxn request with a new producer id. A coordinator sends it after it has
// received the response [ProducerIDNeeded] to the request alone.
type WithProducerID struct {
	Request    kmsg.Request
	ProducerID int64
}

// ProducerIDNeeded is the response to a request that needs a new producer id. Nothing was changed.
type ProducerIDNeeded struct{}

// Handle implements [machine.Machine].
func (s *State) Handle(now time.Time, c machine.Call) machine.Output {
	request, id := c.Request, int64(none)
	if r, ok := request.(WithProducerID); ok {
		request, id = r.Request, r.ProducerID
	}
	var out machine.Output
	var response any
	switch r := request.(type) {
	case *kmsg.InitProducerIDRequest:
		out, response = s.initProducerID(now, r, id, c.HighWatermark)
	case *kmsg.AddPartitionsToTxnRequest:
		out, response = s.addPartitionsToTxn(now, r)
	case *kmsg.EndTxnRequest:
		out, response = s.endTxn(now, r, id, c.HighWatermark)
	case Partitions:
		out, response = s.partitions(now, r, c.ID)
	case MarkersWritten:
		out = s.markersWritten(now, r)
	}
	if _, ok := response.(parked); !ok {
		out.Answers = append(out.Answers, machine.Answer{Call: c.ID, Response: response})
	}
	return out
}

// Query implements [machine.Machine]. Use [List] and [State.Describe] instead.
func (s *State) Query(time.Time, machine.Call) (response any, ok bool) { return nil, false }

// MetadataChanged implements [machine.Machine].
func (s *State) MetadataChanged(_ time.Time, im *image.Image) machine.Output {
	s.image = im
	return machine.Output{}
}

// Start implements [machine.Machine]. It requests the markers of all transactions whose markers may be missing.
func (s *State) Start(now time.Time, epoch image.LeaderEpoch) machine.Output {
	s.epoch = epoch
	var out machine.Output
	s.ids.Ascend(func(t *txn) bool {
		s.follow(now, t, &out)
		return true
	})
	return out
}

// Expire implements [machine.Machine]. The key is parkedKey or deadlineKey, and a transactional id.
func (s *State) Expire(now time.Time, key string) machine.Output {
	if id, ok := strings.CutPrefix(key, parkedKey); ok {
		return s.refuseParked(id)
	}
	id := strings.TrimPrefix(key, deadlineKey)
	t, ok := s.ids.Get(&txn{id: id})
	switch {
	case !ok || t.preparing():
		return machine.Output{}
	case t.State == kmsg.TransactionStateOngoing:
		return s.fence(now, t, t.producer())
	}
	return machine.Output{Records: []machine.Record{{Key: keyOf(id)}}}
}

// write returns the output that stores t. Its time does not decrease if the clock does.
func (s *State) write(now time.Time, t txn) machine.Output {
	t.LastUpdateTimestamp = max(now.UnixMilli(), t.LastUpdateTimestamp, t.StartTimestamp)
	out := machine.Output{Records: []machine.Record{t.record()}}
	s.follow(now, &t, &out)
	return out
}

// follow adds what the state of t requires: a timer, or its markers.
func (s *State) follow(now time.Time, t *txn, out *machine.Output) {
	if t.preparing() {
		m := t.markers()
		m.CoordinatorEpoch = s.epoch
		out.Effects = append(out.Effects, m)
	}
	out.Timers = append(out.Timers, machine.Timer{Key: deadlineKey + t.id, At: t.deadline(now, s.config.Expiration)})
}

// lastEpoch is the highest epoch that a producer receives. A transaction of this epoch can still be aborted with the
// next one.
const lastEpoch = math.MaxInt16 - 1

// raise increases the epoch of an idle producer. If no higher epoch is available, the producer gets the new producer id
// and epoch 0. raise returns false if it needs a new producer id and id is none.
func (t *txn) raise(id int64) bool {
	if t.ProducerEpoch < lastEpoch {
		t.ProducerEpoch++
		return true
	}
	t.ProducerID, t.ProducerEpoch = id, 0
	return id != none
}

// fence aborts an open transaction with a higher epoch. Requests of the producer previous are accepted as repeated
// ones.
func (s *State) fence(now time.Time, t *txn, previous machine.Producer) machine.Output {
	next := *t
	next.State = kmsg.TransactionStatePrepareAbort
	next.ProducerEpoch++
	next.setPrevious(previous)
	return s.write(now, next)
}

// lookup returns the state of a transactional id for a request of its producer.
func (s *State) lookup(id string, p machine.Producer) (*txn, *kerr.Error) {
	if id == "" {
		return nil, kerr.InvalidRequest
	}
	t, ok := s.ids.Get(&txn{id: id})
	switch {
	case !ok, p.ID != t.producer().ID:
		return t, kerr.InvalidProducerIDMapping
	case p.Epoch != t.producer().Epoch:
		return t, kerr.ProducerFenced
	case t.preparing():
		return t, kerr.ConcurrentTransactions
	}
	return t, nil
}

// code returns the error code for a client. Versions before since do not know PRODUCER_FENCED.
func code(err *kerr.Error, version, since int16) int16 {
	switch {
	case err == nil:
		return 0
	case err == kerr.ProducerFenced && version < since:
		return kerr.InvalidProducerEpoch.Code
	}
	return err.Code
}
