package log

import (
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
)

// Verification shows that the transaction coordinator has confirmed a producer's transaction for this partition. Its
// zero value is enough if the producer already has an open transaction in the log.
type Verification struct {
	// Number identifies the verification in this log.
	Number uint64
	// NewEpoch is set if each transaction of the producer has a new epoch (KIP-890).
	NewEpoch bool
}

// verifying is a producer for which the coordinator was asked.
type verifying struct {
	number  uint64
	sinceMs int64
}

// Verify must be called before the transaction coordinator is asked whether a producer's transaction includes this
// partition. It returns the value for [ProduceBatch.Verified]. needed is false if the producer has an open transaction
// in this log. The coordinator then does not have to be asked.
//
// A marker for the producer makes the verification invalid. Otherwise a batch could arrive after the marker of its
// transaction, and start a transaction that no coordinator ends (KAFKA-14884).
func (l *Log) Verify(producerID int64, epoch int16) (v Verification, needed bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.producers.verify(l.env.Now(), producerID, epoch)
}

func (p *producers) verify(at time.Time, producerID int64, epoch int16) (v Verification, needed bool) {
	if p.byID[producerID].isIn(epoch) {
		return Verification{}, false
	}
	now, ok := p.verifying[producerID]
	if !ok {
		p.verification++
		now = verifying{p.verification, at.UnixMilli()}
		if p.verifying == nil {
			p.verifying = make(map[int64]verifying)
		}
		p.verifying[producerID] = now
	}
	return Verification{Number: now.number}, true
}

// isIn reports whether the producer has an open transaction with this epoch. e may be nil.
func (e *producerEntry) isIn(epoch int16) bool {
	return e != nil && e.transaction != noOffset && e.epoch == epoch
}

// checkTransaction returns these errors for a client's batch:
//
//   - ErrInvalidTxnState if the batch is not transactional, but its producer has an open transaction
//   - ErrNotVerified if the batch is transactional, but its transaction may have ended
//
// e is the state of the producer, or nil if the log has none.
func (p *producers) checkTransaction(next ProduceBatch, e *producerEntry) error {
	b := next.batch
	switch {
	case !b.IsTransactional():
		if e != nil && e.transaction != noOffset {
			return refuse(ErrInvalidTxnState, "producer %d has an open transaction, but the record batch is not transactional", b.ProducerID())
		}
	case !e.isIn(b.ProducerEpoch()) && !next.verification.NewEpoch:
		// If each transaction has a new epoch, a late batch has an old one. The marker of the previous transaction, which
		// can arrive at any time until the coordinator confirms the new one, is irrelevant then.
		if v, ok := p.verifying[b.ProducerID()]; !ok || v.number != next.verification.Number {
			return refuse(ErrNotVerified, "the transaction of producer %d may have ended: send the record batch again", b.ProducerID())
		}
	}
	return nil
}

// checkMarker checks whether a marker may be written. e is the state of its producer, or nil. A marker that was already
// written is accepted again, because the coordinator repeats it if the response was lost (KAFKA-19999).
func (e *producerEntry) checkMarker(m *Marker) error {
	switch {
	case e == nil:
	case m.ProducerEpoch < e.epoch:
		return refuse(ErrInvalidProducerEpoch, "marker with epoch %d of producer %d; its epoch is already %d", m.ProducerEpoch, m.ProducerID, e.epoch)
	case m.TransactionVersion >= newEpochVersion && m.ProducerEpoch == e.epoch && e.transaction != noOffset:
		return refuse(ErrInvalidProducerEpoch, "marker with epoch %d of producer %d; it must be higher than the epoch of the open transaction",
			m.ProducerEpoch, m.ProducerID)
	case m.CoordinatorEpoch < e.coordinator:
		return refuse(ErrCoordinatorFenced, "marker of coordinator epoch %d for producer %d; epoch %d has already written one",
			m.CoordinatorEpoch, m.ProducerID, e.coordinator)
	}
	return nil
}

// finish applies a control batch. If it has a marker that ends a transaction, finish returns the transaction and true.
func (p *producers) finish(e *producerEntry, b recordbatch.Batch) (t transaction, changed bool) {
	e.marker = b.LastOffset()
	m, ok := readMarker(b)
	if !ok {
		return transaction{}, false
	}
	delete(p.verifying, m.ProducerID)
	e.coordinator = m.CoordinatorEpoch
	t = transaction{producerID: m.ProducerID, first: e.transaction, last: b.LastOffset(), aborted: !m.Commit}
	e.transaction, e.suspect = noOffset, false
	return t, t.first != noOffset
}
