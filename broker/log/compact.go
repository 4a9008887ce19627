package log

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
)

// compactionReadBytes is the size of the reads and writes of a compaction. A larger batch is read in one call.
const compactionReadBytes = 1 << 20

// errChanged is returned if a log was truncated, or its segments were removed, while it was being compacted. The next
// compaction starts again.
var errChanged = errors.New("log: the log has changed during its compaction")

// compaction is one pass of the cleaner over one log. It removes the records whose keys have newer records. (Kafka:
// Cleaner.)
//
// First it reads the records since the last pass and finds the newest offset of each key. Then it reads the whole log up
// to the same offset and copies the remaining records to new segments. Both reads need no lock, so appends and other
// reads continue.
type compaction struct {
	log  *Log
	now  time.Time
	pace func(ctx context.Context, bytes int) error // limits the rate of reads and writes

	// sources are the segments from the log start up to the limit of this pass.
	sources []*segment
	limit   int64
	// truncations is Log.truncations at the start of the pass.
	truncations int
	horizonMs   int64 // the new delete horizon of tombstones and markers
	keys        *keyOffsets
	// end is the offset after the last record in keys. It is below limit if the keys need too much memory.
	end int64
	// newest contains the offsets in keys. With it, the keys of the records from newest.from on are needed only once. The
	// records before newest.from were compacted by an earlier pass.
	newest offsetSet
	// last contains the last batch of each producer.
	last    map[int64]lastBatch
	aborted abortedSpans
	// open contains the producers with records in a transaction whose marker follows.
	open map[int64]bool
	// removable is the offset below which tombstones and markers may be removed. waiting is the first one that remains.
	removable int64
	waiting   keptRecord
	// settles is set if the batches of committed transactions become ordinary ones. See [Log.CoordinateRemovals].
	settles bool

	in      []byte
	records []hashedRecord
	kept    []recordbatch.Encoded
}

// hashedRecord is a record with the hash of its key.
type hashedRecord struct {
	hash      keyHash
	offset    int64
	encoded   recordbatch.Encoded
	keyless   bool
	tombstone bool
}

// prefetchRecords is the number of records for which [keyOffsets.prefetch] is called at once. Their slots must fit into the
// cache of the processor.
const prefetchRecords = 256

// lastBatch is the last batch of a producer in a log.
type lastBatch struct {
	// offset is the last offset of the batch. It is noOffset if the batch is a marker and its offset is unknown.
	offset int64
	epoch  int16
}

// compact removes old records of each key from the log. keyBytesMax limits the memory for keys.
func (l *Log) compact(ctx context.Context, keyBytesMax int64, pace func(ctx context.Context, bytes int) error) error {
	c, from, err := l.beginCompaction(pace)
	if err != nil {
		return err
	}
	from = min(from, c.limit) // without new records, the pass removes only tombstones and markers
	c.keys = newKeyOffsets(c.limit-from, keyBytesMax)
	if err := c.readKeys(ctx, from); err != nil {
		return err
	}
	c.newest = c.keys.offsets(from, c.end)
	if err := l.dropSnapshotsBelow(c.end); err != nil {
		return err
	}
	for len(c.sources) > 0 && c.sources[0].base < c.end {
		n := c.group()
		err := c.replace(ctx, c.sources[:n])
		if errors.Is(err, errRetired) && c.endOf(n-1) > l.LogStartOffset() {
			return errChanged // the other segments of the group are not compacted
		}
		if err != nil && !errors.Is(err, errRetired) {
			return err
		}
		c.sources = c.sources[n:]
	}
	return l.compacted(c)
}

// beginCompaction returns a new pass, and the offset of the first record since the last pass.
func (l *Log) beginCompaction(pace func(context.Context, int) error) (c *compaction, from int64, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return nil, 0, err
	}
	now, config := l.env.Now(), l.config.Load()
	list, limit := l.compactable(now)
	c = &compaction{
		log: l, now: now, pace: pace, sources: list, limit: limit, truncations: l.truncations,
		horizonMs: now.Add(config.DeleteRetention).UnixMilli(), last: l.producers.lastBatches(), open: make(map[int64]bool),
		aborted: l.abortedBelow(limit), removable: l.removalLimit(), settles: l.isCoordinated(),
	}
	// After a restart, followers must still learn below which offset tombstones may be missing.
	return c, max(l.LogStartOffset(), l.compactedTo()), l.check(l.storeRemoval())
}

// dropSnapshotsBelow removes the snapshots of the producers' state below an offset. They may contain open transactions
// whose markers are removed by the compaction. Without a snapshot, the state is restored from the records that remain.
func (l *Log) dropSnapshotsBelow(offset int64) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	snapshots, err := l.listSnapshots()
	for _, at := range snapshots {
		if at < offset && err == nil {
			err = removeIfThere(l.env.FS, segmentPath(l.dir, at, kindSnapshot))
		}
	}
	return l.check(err)
}

// compacted records how far a pass has compacted the log.
func (l *Log) compacted(c *compaction) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.truncations != c.truncations || l.hasKnownDamage() {
		return errChanged
	}
	if err := l.usable(); err != nil {
		return err
	}
	l.offsets.Lock()
	r := &l.offsets.removal
	r.settled, r.kept = min(r.settled, l.offsets.compacted), c.waiting
	if c.settles {
		r.settled = max(r.settled, c.end)
	}
	l.offsets.compacted = max(l.offsets.compacted, c.end)
	l.offsets.Unlock()
	return l.check(l.storeRemoval())
}

// readKeys finds the newest offset of each key between the offset from and c.limit. It sets c.end to the offset at which
// it has stopped.
func (c *compaction) readKeys(ctx context.Context, from int64) error {
	c.end = c.limit
	return c.read(ctx, from, c.limit, func(b recordbatch.Batch) (bool, error) {
		if b.IsControl() || c.aborted.contain(b) {
			return true, nil
		}
		if err := c.readRecords(b, true); err != nil {
			return false, err
		}
		for records := range slices.Chunk(c.records, prefetchRecords) {
			c.keys.prefetch(records)
			for i := range records {
				r := &records[i]
				if r.keyless || r.offset < from { // the last pass may have stopped in this batch
					continue
				}
				if !c.keys.put(r.hash, r.offset) {
					c.end = r.offset
					return false, nil
				}
			}
		}
		return true, nil
	})
}

// readRecords sets c.records to the records of a batch. Their encoded form is valid only if the batch is not compressed.
// Their hashes are set only if hashed is true.
func (c *compaction) readRecords(b recordbatch.Batch, hashed bool) error {
	c.records = c.records[:0]
	r := recordbatch.NewReader(b)
	defer r.Close()
	for r.Next() {
		next := hashedRecord{offset: r.Record.Offset, encoded: r.Encoded(), keyless: r.Record.Key == nil, tombstone: r.Record.Value == nil}
		if hashed {
			next.hash = c.keys.hash(r.Record.Key)
		}
		c.records = append(c.records, next)
	}
	return r.Err()
}

// read calls visit with the batches from one offset up to another one, until visit returns false. Both offsets must be
// at the beginning of segments or batches.
func (c *compaction) read(ctx context.Context, from, upTo int64, visit func(b recordbatch.Batch) (more bool, err error)) error {
	for from < upTo {
		p, err := c.log.read(Range{Offset: from, UpperBound: upTo, BytesMax: compactionReadBytes, AtLeastOne: true}, c.in)
		if errors.Is(err, ErrOffsetOutOfRange) || errors.Is(err, ErrDamaged) {
			return errChanged
		}
		if err != nil || len(p) == 0 {
			return err
		}
		c.in = p
		if err := c.pace(ctx, len(c.in)); err != nil {
			return err
		}
		for b := range recordbatch.All(c.in) {
			from = b.NextOffset()
			if more, err := visit(b); err != nil || !more {
				return err
			}
		}
	}
	return nil
}
