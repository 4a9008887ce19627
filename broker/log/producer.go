package log

import (
	"maps"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
)

// producerWindow is the number of batches that the log remembers for each producer, to recognise batches that are sent
// again. The Java client has at most five requests in flight (Kafka: ProducerStateEntry.NUM_BATCHES_TO_RETAIN).
const producerWindow = 5

// noProducerEpoch means that the epoch of a producer is unknown.
const noProducerEpoch int16 = -1

// producerBatch describes a batch in the log that an idempotent producer has sent.
type producerBatch struct {
	lastSequence int32
	offsetDelta  int32
	lastOffset   int64
}

func (b producerBatch) firstSequence() int32 {
	return recordbatch.AddSequence(b.lastSequence, -b.offsetDelta)
}

func (b producerBatch) firstOffset() int64 { return b.lastOffset - int64(b.offsetDelta) }

// producerEntry is the state of one idempotent or transactional producer.
type producerEntry struct {
	epoch   int16
	count   uint8 // number of remembered batches
	suspect bool  // the marker of the open transaction may be lost; see [Log.SuspectTransactions]
	batches [producerWindow]producerBatch
	// lastMs is the broker's time, in milliseconds, at which the newest batch was appended.
	lastMs int64
	// transaction is the first offset of the open transaction, or noOffset.
	transaction int64
	// coordinator is the coordinator epoch of the last marker, or noCoordinator.
	coordinator int32
	// marker is the offset of the last marker. It is noOffset if there is none since the log was loaded.
	marker int64
}

func (e *producerEntry) remembered() []producerBatch { return e.batches[:e.count] }

func (e *producerEntry) add(b producerBatch) {
	if e.count == producerWindow {
		copy(e.batches[:], e.batches[1:])
		e.count--
	}
	e.batches[e.count] = b
	e.count++
}

// producers is the state of the idempotent producers of one log. The log's writer lock protects it. (Kafka:
// ProducerStateManager, ProducerAppendInfo.)
type producers struct {
	byID map[int64]*producerEntry
	// end is the offset after the last batch that the state includes.
	end int64
	// snapshotEnd is the offset of the newest snapshot on disk, or -1.
	snapshotEnd int64
	// blind is set if the state lacks the batches of a hole. It must then not be saved.
	blind bool
	// verifying contains the producers for which the transaction coordinator was asked. See [Log.Verify].
	verifying    map[int64]verifying
	verification uint64 // the last number in verifying
}

func newProducers(end int64) *producers { return &producers{end: end, snapshotEnd: -1} }

// check decides whether a batch may be appended. If duplicate is true, the log already contains the batch, and old
// describes it. hadRecords reports whether the log ever had a record. If so, an unknown producer may start with any
// sequence number, because its state may have expired.
//
// If the broker itself has built the batch, such as a transaction marker, check compares only the epochs.
func (p *producers) check(next ProduceBatch, hadRecords bool) (old producerBatch, duplicate bool, err error) {
	b := next.batch
	id, epoch, first := b.ProducerID(), b.ProducerEpoch(), b.BaseSequence()
	if id == recordbatch.NoProducerID {
		return producerBatch{}, false, nil
	}
	e, known := p.byID[id]
	switch {
	case next.marker != nil:
		return producerBatch{}, false, e.checkMarker(next.marker)
	case known && epoch < e.epoch:
		return producerBatch{}, false, refuse(ErrInvalidProducerEpoch,
			"producer %d has epoch %d; a producer of epoch %d has written already", id, epoch, e.epoch)
	case known && epoch > e.epoch && e.suspect:
		return producerBatch{}, false, refuse(ErrNotVerified, "the previous transaction of producer %d is still open: send the record batch again", id)
	case next.own:
		return producerBatch{}, false, nil
	case known && epoch == e.epoch && e.count > 0:
		if old, duplicate, err = e.checkSequence(b); duplicate || err != nil {
			return old, duplicate, err
		}
	case first != 0 && known:
		return producerBatch{}, false, refuse(ErrOutOfOrderSequence,
			"producer %d begins epoch %d with sequence %d; it must be 0", id, epoch, first)
	case first != 0 && !hadRecords:
		return producerBatch{}, false, refuse(ErrOutOfOrderSequence,
			"producer %d begins with sequence %d in a partition without records; it must be 0", id, first)
	case first != 0 && next.verification.NewEpoch:
		return producerBatch{}, false, refuse(ErrOutOfOrderSequence,
			"producer %d begins a transaction with sequence %d; it must be 0, because each transaction has a new epoch", id, first)
	}
	return producerBatch{}, false, p.checkTransaction(next, e)
}

// checkSequence compares a batch with the remembered batches of its producer, which have the same epoch.
func (e *producerEntry) checkSequence(b recordbatch.Batch) (old producerBatch, duplicate bool, err error) {
	for _, r := range e.remembered() {
		if r.firstSequence() == b.BaseSequence() && r.lastSequence == b.LastSequence() {
			return r, true, nil
		}
	}
	last := e.batches[e.count-1].lastSequence
	if expected := recordbatch.AddSequence(last, 1); b.BaseSequence() != expected {
		return producerBatch{}, false, refuse(ErrOutOfOrderSequence,
			"producer %d of epoch %d: sequence %d does not follow %d and is not one of its last %d batches",
			b.ProducerID(), e.epoch, b.BaseSequence(), last, e.count)
	}
	return producerBatch{}, false, nil
}

// update adds a batch that was written to the log to the state of its producer. It does not check the batch. A control
// batch must be complete, of other batches only the header is used. If the batch has started or ended a transaction,
// update returns the transaction and true.
func (p *producers) update(b recordbatch.Batch, nowMs int64) (t transaction, changed bool) {
	p.end = b.NextOffset()
	id := b.ProducerID()
	if id == recordbatch.NoProducerID {
		return transaction{}, false
	}
	e := p.entry(id)
	e.lastMs = max(e.lastMs, nowMs)
	if b.ProducerEpoch() != e.epoch {
		e.epoch = b.ProducerEpoch()
		e.count = 0
	}
	if b.IsControl() {
		return p.finish(e, b)
	}
	if b.BaseSequence() >= 0 { // batches of coordinators may have no sequence numbers
		e.add(producerBatch{b.LastSequence(), b.LastOffsetDelta(), b.LastOffset()})
	}
	if !b.IsTransactional() || b.Count() == 0 || e.transaction != noOffset {
		return transaction{}, false // compaction can leave a batch without records, but remove its marker
	}
	e.transaction = b.BaseOffset()
	delete(p.verifying, id)
	return transaction{producerID: id, first: e.transaction, last: noOffset, sinceMs: nowMs}, true
}

func (p *producers) entry(id int64) *producerEntry {
	e, ok := p.byID[id]
	if !ok {
		if p.byID == nil {
			p.byID = make(map[int64]*producerEntry)
		}
		e = &producerEntry{epoch: noProducerEpoch, transaction: noOffset, coordinator: noCoordinator, marker: noOffset}
		p.byID[id] = e
	}
	return e
}

// expire removes the producers that have been idle for at least ageMax, and returns their number. It keeps producers with
// an open transaction.
func (p *producers) expire(now time.Time, ageMax time.Duration) int {
	n := 0
	for id, e := range p.byID {
		if now.UnixMilli()-e.lastMs >= ageMax.Milliseconds() && e.transaction == noOffset {
			delete(p.byID, id)
			n++
		}
	}
	maps.DeleteFunc(p.verifying, func(_ int64, v verifying) bool { return now.UnixMilli()-v.sinceMs >= ageMax.Milliseconds() })
	return n
}
