package transaction

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
)

const (
	// keyType is the first field of a record key. Records with other types are ignored.
	keyType = 0
	// valueVersion is the version in which records are written. Version 0 has no tagged fields.
	valueVersion = 1
	// previousEpochTag is a tagged field that Apache Kafka does not have. See txn.previousEpoch.
	previousEpochTag = 1000
)

// none is a producer id or epoch that is not set.
const none = -1

// txn is the last record of a transactional id. It never changes.
type txn struct {
	id     string
	offset int64
	// previousEpoch and PreviousProducerID identify the producer before its epoch was raised. A request with them is
	// repeated, because its response was lost. Both are none after a change that fences the earlier producer.
	previousEpoch int16
	kmsg.TxnMetadataValue
}

func newTxn(id string) txn {
	t := txn{id: id, previousEpoch: none, TxnMetadataValue: kmsg.NewTxnMetadataValue()}
	t.StartTimestamp = none
	return t
}

// producer returns the producer id and epoch of the client's next request. While markers are written, they can differ
// from those in the markers.
func (t *txn) producer() machine.Producer {
	if t.NextProducerID != none {
		return machine.Producer{ID: t.NextProducerID}
	}
	return machine.Producer{ID: t.ProducerID, Epoch: t.ProducerEpoch}
}

func (t *txn) previous() machine.Producer {
	return machine.Producer{ID: t.PreviousProducerID, Epoch: t.previousEpoch}
}

func (t *txn) setPrevious(p machine.Producer) { t.PreviousProducerID, t.previousEpoch = p.ID, p.Epoch }

// preparing reports whether the transaction has ended and its markers are not all written.
func (t *txn) preparing() bool {
	return t.State == kmsg.TransactionStatePrepareCommit || t.State == kmsg.TransactionStatePrepareAbort
}

// deadline returns the time at which an open transaction is aborted, or an unused transactional id is deleted. It is
// zero while markers are written.
//
// Stored times are in the future if the clock of a coordinator was ahead. They then count as now. The result is derived
// from now, so that it has a monotonic clock reading, and later changes of the time of day do not move it.
func (t *txn) deadline(now time.Time, expiration time.Duration) time.Time {
	since := func(ms int64) time.Duration { return max(0, now.Sub(time.UnixMilli(ms))) }
	switch {
	case t.preparing():
		return time.Time{}
	case t.State == kmsg.TransactionStateOngoing:
		return now.Add(time.Duration(t.TimeoutMillis)*time.Millisecond - since(t.StartTimestamp))
	}
	return now.Add(expiration - since(t.LastUpdateTimestamp))
}

func (t *txn) markers() Markers {
	return Markers{
		TransactionalID:    t.id,
		Producer:           machine.Producer{ID: t.ProducerID, Epoch: t.ProducerEpoch},
		Commit:             t.State == kmsg.TransactionStatePrepareCommit,
		TransactionVersion: t.ClientTransactionVersion,
		StartMs:            t.StartTimestamp,
		Topics:             t.Topics,
	}
}

func keyOf(id string) []byte {
	k := kmsg.TxnMetadataKey{Version: keyType, TransactionalID: id}
	return k.AppendTo(nil)
}

func (t *txn) record() machine.Record {
	v := t.TxnMetadataValue
	v.Version, v.UnknownTags = valueVersion, kmsg.Tags{}
	if t.previousEpoch != none {
		v.UnknownTags.Set(previousEpochTag, binary.BigEndian.AppendUint16(nil, uint16(t.previousEpoch)))
	}
	return machine.Record{Key: keyOf(t.id), Value: v.AppendTo(nil)}
}

// Replay implements [machine.Machine].
func (s *State) Replay(e machine.Entry) error {
	if len(e.Key) >= 2 && binary.BigEndian.Uint16(e.Key) != keyType {
		return nil // written by a newer version
	}
	var k kmsg.TxnMetadataKey
	if err := k.ReadFrom(e.Key); err != nil {
		return fmt.Errorf("key of a transactional id at offset %d: %w", e.Offset, err)
	}
	t := newTxn(k.TransactionalID)
	if e.Value == nil {
		s.ids.Delete(&t)
		return nil
	}
	if err := t.ReadFrom(e.Value); err != nil {
		return fmt.Errorf("transactional id %q at offset %d: %w", t.id, e.Offset, err)
	}
	t.UnknownTags.Each(func(tag uint32, b []byte) {
		if tag == previousEpochTag && len(b) == 2 {
			t.previousEpoch = int16(binary.BigEndian.Uint16(b))
		}
	})
	t.UnknownTags = kmsg.Tags{}
	t.offset = e.Offset
	s.ids.ReplaceOrInsert(&t)
	return nil
}

// ReplayMarker implements [machine.Machine]. The log contains no records of transactions.
func (s *State) ReplayMarker(machine.Marker) {}
