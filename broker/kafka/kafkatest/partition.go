package kafkatest

import (
	"errors"
	"fmt"
	"math"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/kafka"
	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
)

// sequencesKept is the number of recent batches of each producer that are compared with a new batch to find duplicates.
const sequencesKept = 5

// Partition simulates a replica in memory.
type Partition struct {
	changed func()

	mu        sync.Mutex
	batches   []recordbatch.Batch
	bytes     int
	end, high int64
	start     int64
	followers int64 // log start of the other in-sync replicas
	held      bool  // the high watermark does not move
	damaged   int   // see DamageReads
	leads     bool
	since     image.LeaderEpoch // has led without interruption since this epoch
	epoch     image.LeaderEpoch
	isr       int
	minISR    int
	producers map[int64][]producerBatch
	open      map[int64]bool // producers with an open transaction
	// coordinators contains the coordinator epoch of the last marker of each producer.
	coordinators map[int64]int32
	appends      []int64 // first offsets in order of appending
}

type producerBatch struct {
	epoch       int16
	first, last int32
	offset, end int64
}

// Size implements [kafka.Partition].
func (p *Partition) Size() (bytes, lag int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return int64(p.bytes), max(0, p.high-p.end)
}

// Hold stops the high watermark, as a slow follower does, until Release is called.
func (p *Partition) Hold() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held = true
}

// DamageReads simulates a log that is truncated while it is being read. Of the records that each later Read returns,
// only the first size bytes can be read.
func (p *Partition) DamageReads(size int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.damaged = size
}

// Release moves the high watermark to the end of the log, and lets it follow the end again.
func (p *Partition) Release() {
	p.mu.Lock()
	p.held, p.high, p.followers = false, p.end, p.start
	p.mu.Unlock()
	p.changed()
}

// SetISR sets the size of the ISR and the value of min.insync.replicas.
func (p *Partition) SetISR(size, minimum int) {
	p.mu.Lock()
	p.isr, p.minISR = size, minimum
	p.mu.Unlock()
	p.changed()
}

// End returns the log end offset.
func (p *Partition) End() int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.end
}

// Batches returns the stored batches.
func (p *Partition) Batches() []recordbatch.Batch {
	p.mu.Lock()
	defer p.mu.Unlock()
	return append([]recordbatch.Batch(nil), p.batches...)
}

func (p *Partition) setLeader(leads bool, epoch image.LeaderEpoch) {
	p.mu.Lock()
	if leads && !p.leads {
		p.since = epoch
	}
	p.leads, p.epoch = leads, epoch
	p.mu.Unlock()
	p.changed()
}

// Resign makes the replica refuse requests as a follower does, although the image still contains it as the leader.
func (p *Partition) Resign() {
	p.mu.Lock()
	p.leads = false
	p.mu.Unlock()
	p.changed()
}

// CanAppend implements [kafka.Partition].
func (p *Partition) CanAppend(acks int16) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.canAppend(acks)
}

func (p *Partition) canAppend(acks int16) error {
	switch {
	case !p.leads:
		return kerr.NotLeaderForPartition
	case acks == -1 && p.isr < p.minISR:
		return fmt.Errorf("%w: ISR has %d members, min.insync.replicas is %d", kerr.NotEnoughReplicas, p.isr, p.minISR)
	}
	return nil
}

// AppendAsLeader implements [kafka.Partition].
func (p *Partition) AppendAsLeader(records []byte, acks int16) (kafka.AppendResult, error) {
	parsed, err := log.ParseProduce(records, log.DefaultLogConfig(), time.Now())
	if err != nil {
		return kafka.AppendResult{}, err
	}
	p.mu.Lock()
	res, err := p.append(parsed.Batch(), acks)
	p.mu.Unlock()
	if err == nil {
		p.changed()
	}
	return res, err
}

// Producers implements [kafka.Partition]. It returns the last sequence number of each producer.
func (p *Partition) Producers() ([]kafka.ActiveProducer, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.leads {
		return nil, kerr.NotLeaderForPartition
	}
	var list []kafka.ActiveProducer
	for id, batches := range p.producers {
		last := batches[len(batches)-1]
		coordinator, ok := p.coordinators[id]
		if !ok {
			coordinator = -1
		}
		list = append(list, kafka.ActiveProducer{ID: id, Epoch: last.epoch, LastSequence: last.last, CoordinatorEpoch: coordinator, TransactionStart: -1})
	}
	return list, nil
}

// VerifyTransaction implements [kafka.Partition].
func (p *Partition) VerifyTransaction(producerID int64, _ int16) (v kafka.Verification, needed bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return kafka.Verification{Number: uint64(producerID)}, !p.open[producerID]
}

// AppendTransactional implements [kafka.Partition]. The transaction of the producer then stays open.
func (p *Partition) AppendTransactional(records []byte, acks int16, v kafka.Verification) (kafka.AppendResult, error) {
	res, err := p.AppendAsLeader(records, acks)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.open == nil {
		p.open, p.coordinators = map[int64]bool{}, map[int64]int32{}
	}
	p.open[int64(v.Number)] = err == nil
	return res, err
}

func (p *Partition) append(b recordbatch.Batch, acks int16) (kafka.AppendResult, error) {
	res := kafka.AppendResult{LogAppendTimeMs: -1, LeaderEpoch: p.epoch}
	if err := p.canAppend(acks); err != nil {
		return res, err
	}
	entry := producerBatch{b.ProducerEpoch(), b.BaseSequence(), b.LastSequence(), p.end, p.end + int64(b.LastOffsetDelta())}
	if id := b.ProducerID(); id != recordbatch.NoProducerID {
		known := p.producers[id]
		for _, k := range known {
			if k.epoch == entry.epoch && k.first == entry.first && k.last == entry.last {
				res.FirstOffset, res.LastOffset = k.offset, k.end
				return res, nil
			}
		}
		if n := len(known); n > 0 && known[n-1].epoch == entry.epoch && entry.first != int32((int64(known[n-1].last)+1)&math.MaxInt32) {
			return res, kerr.OutOfOrderSequenceNumber
		}
		known = append(known, entry)
		p.producers[id] = known[max(0, len(known)-sequencesKept):]
	}
	own := recordbatch.Batch(append([]byte(nil), b...))
	own.SetBaseOffset(p.end)
	own.SetLeaderEpoch(int32(p.epoch))
	p.batches = append(p.batches, own)
	p.bytes += len(own)
	p.appends = append(p.appends, p.end)
	res.FirstOffset, res.LastOffset = entry.offset, entry.end
	p.end = entry.end + 1
	if !p.held {
		p.high = p.end
	}
	return res, nil
}

// DeleteRecords implements [kafka.Partition]. After Hold, the followers delete nothing until Release is called.
func (p *Partition) DeleteRecords(offset int64) (int64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if offset == -1 {
		offset = p.high
	}
	if offset < 0 || offset > p.high {
		return 0, kerr.OffsetOutOfRange
	}
	p.start = max(p.start, offset)
	if !p.held {
		p.followers = p.start
	}
	return offset, nil
}

// LowWatermark implements [kafka.Partition].
func (p *Partition) LowWatermark() (int64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.leads {
		return 0, kerr.NotLeaderForPartition
	}
	return p.followers, nil
}

// IsReplicated implements [kafka.Partition].
func (p *Partition) IsReplicated(offset int64, epoch image.LeaderEpoch) (bool, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case !p.leads || epoch < p.since:
		return false, kerr.NotLeaderForPartition
	case p.high < offset:
		return false, nil
	case p.isr < p.minISR:
		return false, kerr.NotEnoughReplicasAfterAppend
	}
	return true, nil
}

func (p *Partition) check(epoch image.LeaderEpoch, leaderOnly bool) error {
	switch {
	case epoch != partition.NoLeaderEpoch && epoch < p.epoch:
		return kerr.FencedLeaderEpoch
	case epoch > p.epoch:
		return kerr.UnknownLeaderEpoch
	case leaderOnly && !p.leads:
		return kerr.NotLeaderForPartition
	}
	return nil
}

// Read implements [kafka.Partition].
func (p *Partition) Read(r kafka.ReadRequest) (kafka.ReadResult, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	res := kafka.ReadResult{HighWatermark: p.high, LastStableOffset: p.high}
	if err := p.check(r.CurrentLeaderEpoch, r.LeaderOnly); err != nil {
		return res, err
	}
	if r.Offset < 0 || r.Offset > p.end {
		return res, kerr.OffsetOutOfRange
	}
	var found []byte
	for _, b := range p.batches {
		if b.LastOffset() < r.Offset || b.LastOffset() >= p.high {
			continue
		}
		if fits := len(found)+len(b) <= r.BytesMax; !fits && (len(found) > 0 || !r.OneBatch) {
			break
		}
		if found == nil {
			found = b[:len(b):len(b)] // like a log, a read of one batch copies nothing
		} else {
			found = append(found, b...)
		}
	}
	if len(found) > 0 {
		res.Records = &records{bytes: found, damaged: p.damaged}
	}
	return res, nil
}

// records implements [kafka.Records] with batches in memory.
type records struct {
	bytes   []byte
	damaged int // position of the first byte that cannot be read, 0 for none
	err     error
}

var errDamaged = errors.New("kafkatest: the records are damaged")

func (r *records) Len() int { return len(r.bytes) }

func (r *records) ReadAt(p []byte, off int64) (int, error) {
	return copy(p, r.bytes[off:]), r.check(int(off) + len(p))
}

func (r *records) SendTo(c net.Conn, off, max int) (int, error) {
	end := min(off+max, len(r.bytes))
	if err := r.check(end); err != nil {
		return 0, err
	}
	return c.Write(r.bytes[off:end])
}

func (r *records) check(end int) error {
	if r.damaged > 0 && end > r.damaged {
		r.err = errDamaged
	}
	return r.err
}

func (r *records) Err() error { return r.err }

func (r *records) Release() {}

// Readable implements [kafka.Partition].
func (p *Partition) Readable(r kafka.ReadRequest) (int, error) {
	r.OneBatch = true
	res, err := p.Read(r)
	if res.Records == nil {
		return 0, err
	}
	return res.Records.Len(), err
}

// ListOffset implements [kafka.Partition].
func (p *Partition) ListOffset(r kafka.ListOffsetRequest) (kafka.TimestampedOffset, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	none := kafka.TimestampedOffset{Offset: -1, TimestampMs: -1, LeaderEpoch: -1}
	if err := p.check(r.CurrentLeaderEpoch, true); err != nil {
		return none, err
	}
	switch r.Timestamp {
	case kafka.EarliestTimestamp:
		return kafka.TimestampedOffset{Offset: p.start, TimestampMs: -1, LeaderEpoch: p.epoch}, nil
	case kafka.LatestTimestamp:
		if p.held && p.high < p.end {
			return none, kerr.OffsetNotAvailable
		}
		return kafka.TimestampedOffset{Offset: p.high, TimestampMs: -1, LeaderEpoch: p.epoch}, nil
	}
	found := none
	for _, b := range p.batches {
		switch ts := b.MaxTimestamp(); {
		case r.Timestamp == kafka.MaxTimestamp && ts > found.TimestampMs:
			found = kafka.TimestampedOffset{Offset: b.LastOffset(), TimestampMs: ts, LeaderEpoch: p.epoch}
		case r.Timestamp >= 0 && ts >= r.Timestamp:
			return kafka.TimestampedOffset{Offset: b.BaseOffset(), TimestampMs: ts, LeaderEpoch: p.epoch}, nil
		}
	}
	return found, nil
}

// EpochEnd implements [kafka.Partition].
func (p *Partition) EpochEnd(current, epoch image.LeaderEpoch) (partition.EpochEnd, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.check(current, true); err != nil {
		return partition.EpochEnd{}, err
	}
	if epoch < p.epoch {
		return partition.EpochEnd{Epoch: partition.NoLeaderEpoch, EndOffset: -1}, nil
	}
	return partition.EpochEnd{Epoch: p.epoch, EndOffset: p.end}, nil
}
