package coordinator

import (
	"context"
	"fmt"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/coordinator/machine"
	"github.com/quorate/quorate/broker/recordbatch"
)

// load builds the state from the whole log. It also reads the records above the high watermark: this broker is the
// leader, so they are replicated later. Offsets may be missing, because the log is compacted.
func (p *partition[M]) load(ctx context.Context) (err error) {
	began := p.c.cfg.Now()
	if p.journal, err = p.c.cfg.Open(p.id, p.epoch); err != nil {
		return err
	}
	p.newest = p.c.cfg.New()
	start, end := p.journal.Offsets()
	offset := start
	p.end = end
	records := 0
	for offset < end {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		batches, err := p.journal.Read(offset)
		if err != nil {
			return fmt.Errorf("read offset %d: %w", offset, err)
		}
		if len(batches) == 0 {
			break // the last records were removed (KAFKA-9065)
		}
		for b, err := range recordbatch.All(batches) {
			if err == nil {
				err = checkBatch(b, offset, end, offset == start)
			}
			if err != nil {
				return fmt.Errorf("read offset %d: %w", offset, err)
			}
			n, err := p.replay(b, offset)
			if err != nil {
				return fmt.Errorf("the batch at offset %d: %w", b.BaseOffset(), err)
			}
			offset = b.NextOffset()
			records += n
		}
	}
	p.countMemory(p.newest.Size(), true)
	level := slog.LevelInfo
	if records == 0 {
		level = slog.LevelDebug // a new topic has many empty partitions
	}
	p.logger.Log(ctx, level, "coordinator loaded", "records", records, "endOffset", end, "duration", p.c.cfg.Now().Sub(began))
	return nil
}

// checkBatch returns an error if a batch is damaged. The checksum does not cover the offsets, so the batch must lie
// between offset and end. Only the first batch of a log can begin earlier.
func checkBatch(b recordbatch.Batch, offset, end int64, first bool) error {
	if b.BaseOffset() < offset && !first || b.NextOffset() <= offset || b.NextOffset() > end {
		return fmt.Errorf("the batch has the offsets %d to %d, outside of %d to %d", b.BaseOffset(), b.LastOffset(), offset, end-1)
	}
	return b.CheckCRC()
}

// replay applies the records of a batch from offset on, and returns their number.
func (p *partition[M]) replay(b recordbatch.Batch, offset int64) (records int, err error) {
	producer := machine.NoProducer
	if b.IsTransactional() {
		producer = machine.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch()}
	}
	r := recordbatch.NewReader(b)
	defer r.Close()
	for r.Next() {
		if r.Record.Offset < offset {
			continue
		}
		records++
		if b.IsControl() {
			p.replayMarker(r.Record, producer)
			continue
		}
		e := machine.Entry{Record: machine.Record{Key: slices.Clone(r.Record.Key), Value: slices.Clone(r.Record.Value)}, Offset: r.Record.Offset, Producer: producer}
		if err := p.newest.Replay(e); err != nil {
			return records, fmt.Errorf("offset %d: %w", e.Offset, err)
		}
	}
	return records, r.Err()
}

// replayMarker applies a control record. Other types than the end of a transaction are skipped.
func (p *partition[M]) replayMarker(r recordbatch.Record, producer machine.Producer) {
	var key kmsg.ControlRecordKey
	if key.ReadFrom(r.Key) != nil {
		return
	}
	if key.Type == kmsg.ControlRecordKeyTypeCommit || key.Type == kmsg.ControlRecordKeyTypeAbort {
		p.newest.ReplayMarker(machine.Marker{Producer: producer, Commit: key.Type == kmsg.ControlRecordKeyTypeCommit, Offset: r.Offset})
	}
}
