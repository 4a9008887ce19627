package coordinator

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/internal/settings"
)

const (
	// batchBytes is the size at which a batch gets no further records.
	batchBytes = 64 << 10
	// recordBytes is an upper bound for the size of a record without its key and value.
	recordBytes = 32
	// retryInterval is the time after which a task is repeated whose records could not be appended.
	retryInterval = 500 * time.Millisecond
)

// batch contains the results of events whose records are appended together.
type batch struct {
	records  []recordbatch.Record
	bytes    int
	producer machine.Producer
	answers  []machine.Answer
	effects  []any
	// timers contains the changes of timers. They take effect when the records are appended.
	timers map[task]time.Time
}

// process handles events in order, in as few batches as possible.
func (p *partition[M]) process(ctx context.Context, events []event, now time.Time) {
	for i := range events {
		if e := &events[i]; e.reply != nil && e.marker == nil {
			if p.calls == nil {
				p.calls = map[machine.CallID]func(any, error){}
			}
			p.calls[e.call.ID] = e.reply
		}
	}
	for len(events) > 0 && !p.broken && ctx.Err() == nil {
		n := p.step(events, now)
		p.countMemory(p.newest.Size(), false)
		for _, e := range events[:n] {
			if e.call.Decided != nil {
				e.call.Decided()
			}
		}
		events = events[n:]
		p.release(ctx) // responses leave before the next events are handled (KAFKA-16374)
	}
	for _, e := range events { // the state is broken, or the partition is not led any more
		if e.marker != nil {
			e.reply(nil, kerr.NotCoordinator)
		}
	}
}

// step handles the first of the events, as many as fit into one batch, and returns their number. If the batch cannot be
// appended, the state from before the batch is restored. Then each event is handled again in a batch of its own, so
// that an event fails only because of its own records.
func (p *partition[M]) step(events []event, now time.Time) int {
	if events[0].marker != nil {
		p.appendMarker(events[0])
		return 1
	}
	before := p.newest.Fork()
	b := batch{producer: machine.NoProducer}
	n := 0
	for n < len(events) && events[n].marker == nil && b.bytes < batchBytes {
		e, size := &events[n], p.newest.Size()
		out, skipped := p.decide(e, &b, now)
		separate := out.Separable && recordbatch.HeaderBytes+sizeOf(out.Records) > p.journal.BatchBytesMax()
		if n > 0 && !skipped && (separate || !b.accepts(out, p.journal.BatchBytesMax())) {
			p.newest = before // the event has changed the state, so the earlier ones are handled again without it
			return p.step(events[:n], now)
		}
		if separate {
			return p.appendParts(*e, out, before, now)
		}
		n++
		if err := p.apply(&b, out, now); err != nil {
			return p.undo(events[:n], before, err, now)
		}
		if err := p.checkMemory(e, out, size); err != nil {
			if n > 1 { // only this event is refused
				p.newest = before
				return p.step(events[:n-1], now)
			}
			return p.undo(events[:n], before, err, now)
		}
	}
	if err := p.append(&b); err != nil {
		return p.undo(events[:n], before, err, now)
	}
	p.finish(&b, now)
	return n
}

// appendParts appends the records of an output in as many batches as necessary. If one of them cannot be appended, the
// event fails, and the earlier batches stay.
func (p *partition[M]) appendParts(e event, out machine.Output, before M, now time.Time) int {
	limit := min(batchBytes, p.journal.BatchBytesMax())
	for len(out.Records) > 0 {
		n, bytes := 0, recordbatch.HeaderBytes
		for n < len(out.Records) && (n == 0 || bytes+sizeOf(out.Records[n:n+1]) <= limit) {
			bytes += sizeOf(out.Records[n : n+1])
			n++
		}
		part := machine.Output{Records: out.Records[:n], Producer: out.Producer}
		if out.Records = out.Records[n:]; len(out.Records) == 0 {
			part.Answers, part.Timers, part.Effects = out.Answers, out.Timers, out.Effects
		}
		var b batch
		err := p.apply(&b, part, now)
		if err == nil {
			err = p.append(&b)
		}
		if err != nil {
			return p.undo([]event{e}, before, err, now)
		}
		p.finish(&b, now)
		before = p.newest.Fork()
	}
	return 1
}

// undo restores the state from before a batch that could not be appended.
func (p *partition[M]) undo(events []event, before M, err error, now time.Time) int {
	p.newest = before
	if len(events) == 1 {
		p.fail(events[0], err, now)
		return 1
	}
	for i := range events {
		if p.broken {
			return i
		}
		p.step(events[i:i+1], now)
	}
	return len(events)
}

// decide passes an event to the machine. It skips a timer that an earlier event has changed.
func (p *partition[M]) decide(e *event, b *batch, now time.Time) (out machine.Output, skipped bool) {
	if e.reply != nil {
		e.call.HighWatermark, e.call.BatchBytesMax = p.high, p.recordBytesMax()
		return p.newest.Handle(now, e.call), false
	}
	switch e.task.kind {
	case start:
		return p.newest.Start(now, p.epoch), false
	case metadataChanged:
		p.mu.Lock()
		old := p.seen
		p.seen = p.image
		p.mu.Unlock()
		p.solvedBy(old, p.seen)
		return p.newest.MetadataChanged(now, p.seen), false
	default:
		if _, changed := b.timers[e.task]; changed || !p.timers.firing[e.task] {
			return machine.Output{}, true
		}
		if m, ok := any(p.newest).(machine.Limited); ok {
			m.SetBatchBytesMax(p.recordBytesMax())
		}
		return p.newest.Expire(now, e.task.key), false
	}
}

// recordBytesMax returns the largest size of the key and the value of a record that needs no compression.
func (p *partition[M]) recordBytesMax() int {
	return p.journal.BatchBytesMax() - recordbatch.HeaderBytes - recordBytes
}

// accepts reports whether the records of an output can be added to the batch. All records of a batch have the same
// producer. An empty batch accepts every output.
func (b *batch) accepts(out machine.Output, bytesMax int) bool {
	if len(out.Records) == 0 || len(b.records) == 0 {
		return true
	}
	return recordbatch.HeaderBytes+b.bytes+sizeOf(out.Records) <= bytesMax && b.producer == producerOf(out)
}

// sizeOf returns an upper bound for the size of records in a batch.
func sizeOf(records []machine.Record) int {
	bytes := 0
	for _, r := range records {
		bytes += recordBytes + len(r.Key) + len(r.Value)
	}
	return bytes
}

func producerOf(out machine.Output) machine.Producer {
	if out.Producer == nil {
		return machine.NoProducer
	}
	return *out.Producer
}

// apply adds an output to the batch and applies its records to the state. The log has only one writer, so the offsets
// are known before the append.
func (p *partition[M]) apply(b *batch, out machine.Output, now time.Time) error {
	if len(out.Records) > 0 {
		b.producer = producerOf(out)
	}
	if out.TooLarge != nil {
		p.reportTooLarge(*out.TooLarge)
	}
	b.bytes += sizeOf(out.Records)
	for _, r := range out.Records {
		offset := p.end + int64(len(b.records))
		b.records = append(b.records, recordbatch.Record{Offset: offset, Timestamp: now.UnixMilli(), Key: r.Key, Value: r.Value})
		if err := p.newest.Replay(machine.Entry{Record: r, Offset: offset, Producer: b.producer}); err != nil {
			return fmt.Errorf("a new record cannot be applied: %w", err)
		}
	}
	b.answers = append(b.answers, out.Answers...)
	b.effects = append(b.effects, out.Effects...)
	for _, t := range out.Timers {
		if b.timers == nil {
			b.timers = map[task]time.Time{}
		}
		b.timers[task{kind: expire, key: t.Key}] = t.At
	}
	return nil
}

// append appends the records of a batch, if there are any.
func (p *partition[M]) append(b *batch) error {
	if len(b.records) == 0 {
		return nil
	}
	h := recordbatch.Header{ProducerID: b.producer.ID, ProducerEpoch: b.producer.Epoch, LeaderEpoch: int32(p.epoch)}
	h.Transactional = b.producer != machine.NoProducer
	encoded, err := recordbatch.Build(h, b.records)
	if err != nil {
		return err
	}
	limit := p.journal.BatchBytesMax()
	if len(encoded) > limit && len(encoded) <= settings.RecordBatchBytesMax { // a larger batch could not be decompressed
		if encoded, err = encoded.Recompress(p.c.cfg.Codec, p.c.cfg.Codec.DefaultLevel()); err != nil {
			return err
		}
	}
	if len(encoded) > limit {
		return &sizeError{machine.TooLarge{ID: ownerOf(b.records[0].Key), Bytes: len(encoded)}}
	}
	offset, err := p.journal.Append(encoded)
	if p.reportAppend(err); err != nil {
		return err
	}
	if offset != p.end {
		p.broken = true
		p.logger.Error("the log has returned an unexpected offset; the coordinator's state is loaded again", "offset", offset, "expected", p.end)
		return kerr.NotCoordinator
	}
	p.end += int64(len(b.records))
	return nil
}

// finish sets the timers of an appended batch, and keeps its answers until the records are replicated. A batch without
// records waits too: it was decided on the earlier records.
func (p *partition[M]) finish(b *batch, now time.Time) {
	for t, at := range b.timers {
		p.timers.set(t, at)
	}
	var answers []answer
	for _, a := range b.answers {
		if reply, ok := p.calls[a.Call]; ok {
			delete(p.calls, a.Call)
			answers = append(answers, answer{reply, a.Response, p.end, now.Add(p.c.cfg.ReplicationMax)})
		}
	}
	p.waiting.add(answers, outcome[M]{p.end, b.effects, p.newest.Fork()})
}

// fail ends an event whose records could not be appended. A task is repeated later.
func (p *partition[M]) fail(e event, err error, now time.Time) {
	var size *sizeError
	if errors.As(err, &size) {
		p.reportTooLarge(size.TooLarge)
	}
	if e.reply == nil {
		p.c.warnings.Warn(fmt.Sprint("task ", p.id.Partition), "records of the coordinator could not be appended; it will be retried",
			"topic", p.c.cfg.Topic, "partition", p.id.Partition, "error", err)
		p.timers.set(e.task, now.Add(retryInterval))
		return
	}
	delete(p.calls, e.call.ID)
	refusal := appendError(err)
	if refusal == kerr.UnknownServerError && size == nil { // the client does not receive the reason
		p.c.warnings.Warn(fmt.Sprint(p.id.Partition), "records of the coordinator could not be appended; the request failed",
			"topic", p.c.cfg.Topic, "partition", p.id.Partition, "request", fmt.Sprintf("%T", e.call.Request), "error", err)
	}
	e.reply(nil, refusal)
}

// appendMarker appends the end of a transaction and applies it to the state.
func (p *partition[M]) appendMarker(e event) {
	offset, err := p.journal.AppendMarker(*e.marker)
	if p.reportAppend(err); err != nil {
		e.reply(nil, err)
		return
	}
	if offset != p.end {
		p.broken = true
		e.reply(nil, kerr.NotCoordinator)
		return
	}
	p.end++
	p.newest.ReplayMarker(machine.Marker{
		Producer: machine.Producer{ID: e.marker.ProducerID, Epoch: e.marker.ProducerEpoch}, Commit: e.marker.Commit, Offset: offset,
	})
	done := answer{reply: e.reply, offset: p.end, deadline: p.c.cfg.Now().Add(p.c.cfg.ReplicationMax)}
	p.waiting.add([]answer{done}, outcome[M]{offset: p.end, state: p.newest.Fork()})
}
