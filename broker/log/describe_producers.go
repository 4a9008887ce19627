package log

import (
	"cmp"
	"slices"
	"time"
)

// Producer is the state of an idempotent or transactional producer in a log.
type Producer struct {
	ID    int64
	Epoch int16
	// LastSequence is -1 if the producer is known only from a marker.
	LastSequence int32
	// LastMs is the broker's time, in milliseconds, at which the producer's newest batch or marker was appended.
	LastMs int64
	// CoordinatorEpoch is the coordinator epoch of the last marker, or -1.
	CoordinatorEpoch int32
	// TransactionStart is the first offset of the open transaction, or -1.
	TransactionStart int64
}

// Producers returns the state of all producers in the log, ordered by their ids.
func (l *Log) Producers() ([]Producer, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return nil, err
	}
	list := make([]Producer, 0, len(l.producers.byID))
	for id, e := range l.producers.byID {
		list = append(list, e.describe(id))
	}
	slices.SortFunc(list, func(a, b Producer) int { return cmp.Compare(a.ID, b.ID) })
	return list, nil
}

func (e *producerEntry) describe(id int64) Producer {
	p := Producer{ID: id, Epoch: e.epoch, LastSequence: noSequence, LastMs: e.lastMs, CoordinatorEpoch: e.coordinator, TransactionStart: e.transaction}
	if e.count > 0 {
		p.LastSequence = e.batches[e.count-1].lastSequence
	}
	return p
}

// TransactionAge returns the age of the oldest open transaction, or 0 if there is none. After a restart, the age may
// count from a later batch of the transaction.
func (l *Log) TransactionAge() time.Duration {
	now := l.env.Now()
	l.offsets.Lock()
	defer l.offsets.Unlock()
	var age time.Duration
	for _, t := range l.offsets.unstable.open {
		age = max(age, now.Sub(time.UnixMilli(t.sinceMs)))
	}
	return age
}
