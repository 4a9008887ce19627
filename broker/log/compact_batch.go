package log

import (
	"slices"

	"github.com/quorate/quorate/broker/recordbatch"
)

// appendCompacted appends a batch to out, without the records that compaction removes. It appends nothing if no record
// remains and the batch is not needed otherwise.
func (c *compaction) appendCompacted(out []byte, b recordbatch.Batch) ([]byte, error) {
	if b.BaseOffset() >= c.end {
		return append(out, b...), nil
	}
	if b.IsControl() {
		return c.appendMarker(out, b)
	}
	begin := len(out)
	out, err := c.appendRecords(out, b)
	if err != nil || len(c.kept) == 0 || !b.IsTransactional() {
		return out, err
	}
	if c.settles && b.NextOffset() <= c.end { // it is below the last stable offset and not aborted
		recordbatch.Batch(out[begin:]).ClearTransactional()
	} else {
		c.open[b.ProducerID()] = true
	}
	return out, nil
}

// appendRecords appends a batch that is not a control batch, with the records that remain.
func (c *compaction) appendRecords(out []byte, b recordbatch.Batch) ([]byte, error) {
	plain, tombstone, err := c.keep(b)
	if err != nil {
		return nil, err
	}
	if len(c.kept) == 0 {
		return c.appendEmpty(out, b)
	}
	horizon := tombstone && !b.HasDeleteHorizon()
	if len(c.kept) == int(b.Count()) && !horizon {
		return append(out, b...), nil
	}
	begin := len(out)
	if out, err = plain.AppendReduced(out, c.kept); err != nil || !horizon && b.Codec() == recordbatch.CodecNone {
		return out, err
	}
	reduced := recordbatch.Batch(out[begin:])
	if horizon {
		if reduced, err = reduced.WithDeleteHorizon(c.horizonMs); err != nil {
			return nil, err
		}
	}
	if reduced, err = reduced.Recompress(b.Codec(), b.Codec().DefaultLevel()); err != nil {
		return nil, err
	}
	return append(out[:begin], reduced...), nil
}

// keep sets c.kept to the records of a batch that remain. tombstone reports whether one of them has no value. plain is the
// batch without compression, which contains the bytes of the records. It is nil if no record remains.
func (c *compaction) keep(b recordbatch.Batch) (plain recordbatch.Batch, tombstone bool, err error) {
	c.kept = c.kept[:0]
	if b.NextOffset() <= c.end && c.aborted.contain(b) {
		return nil, false, nil
	}
	compacted := b.BaseOffset() < c.newest.from
	if !compacted && b.NextOffset() <= c.end && !c.newest.containsAny(b.BaseOffset(), b.LastOffset()) {
		return nil, false, nil // all its keys have newer records
	}
	if plain, err = b.Recompress(recordbatch.CodecNone, 0); err != nil {
		return nil, false, err
	}
	if err := c.readRecords(plain, compacted); err != nil {
		return nil, false, err
	}
	for records := range slices.Chunk(c.records, prefetchRecords) {
		if compacted {
			c.keys.prefetch(records)
		}
		for i := range records {
			r := &records[i]
			if r.offset < c.end && (r.keyless || c.isOutdated(r) || r.tombstone && c.expires(b, r.offset)) {
				continue
			}
			tombstone = tombstone || r.tombstone
			c.kept = append(c.kept, r.encoded)
		}
	}
	return plain, tombstone, nil
}

// expires reports whether the tombstone or marker at an offset of b is removed now: its delete horizon has passed, and
// all replicas have compacted it. Otherwise, it notes the first one for a later pass.
func (c *compaction) expires(b recordbatch.Batch, offset int64) bool {
	horizonMs, hasHorizon := b.DeleteHorizon()
	if !hasHorizon {
		horizonMs = c.horizonMs
	}
	k := keptRecord{offset + 1, horizonMs}
	if hasHorizon && k.isExpired(c.now) && offset < c.removable {
		return true
	}
	if c.waiting.next == 0 {
		c.waiting = k
	}
	return false
}

// isOutdated reports whether there is a newer record with the key of r.
func (c *compaction) isOutdated(r *hashedRecord) bool {
	if r.offset >= c.newest.from {
		return !c.newest.contains(r.offset)
	}
	return c.keys.newest(r.hash) > r.offset
}

// appendEmpty appends a batch without its records if it is the last one of its producer. It contains the last sequence
// number of the producer.
func (c *compaction) appendEmpty(out []byte, b recordbatch.Batch) ([]byte, error) {
	last, ok := c.last[b.ProducerID()]
	if !ok || last.offset != b.LastOffset() && (last.offset != noOffset || !b.IsControl() || last.epoch != b.ProducerEpoch()) {
		return out, nil
	}
	return b.AppendReduced(out, nil)
}

// appendMarker appends the batch with a transaction marker. The marker remains as long as the log has records of its
// transaction, and then until it expires. Otherwise, readers could see a transaction without an end.
func (c *compaction) appendMarker(out []byte, b recordbatch.Batch) ([]byte, error) {
	if b.Count() == 0 {
		return c.appendEmpty(out, b)
	}
	if _, ok := readMarker(b); !ok {
		return append(out, b...), nil
	}
	open := c.open[b.ProducerID()]
	delete(c.open, b.ProducerID())
	switch {
	case open:
		return append(out, b...), nil
	case c.expires(b, b.BaseOffset()):
		return c.appendEmpty(out, b)
	case b.HasDeleteHorizon():
		return append(out, b...), nil
	}
	marked, err := b.WithDeleteHorizon(c.horizonMs)
	return append(out, marked...), err
}
