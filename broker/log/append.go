package log

import (
	"path/filepath"
	"slices"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
)

// Appended is the result of an append.
type Appended struct {
	// FirstOffset and LastOffset are the offsets of the records. Without records LastOffset is FirstOffset - 1.
	FirstOffset, LastOffset int64
	// LogAppendTimeMs is the timestamp that the broker set for the records, or -1 if the records keep the client's
	// timestamps.
	LogAppendTimeMs int64
	// LogStartOffset is the log start offset at the time of the append.
	LogStartOffset int64
	// Duplicate reports that an idempotent producer has sent a batch again that the log already contains. FirstOffset
	// and LastOffset are then the offsets of the existing batch, and nothing was appended.
	Duplicate bool
}

// Append appends a batch as the leader: it assigns offsets, sets the leader epoch, and writes the batch in one call. It
// does not wait for a sync; see [Log.AwaitingSync]. If an idempotent producer sends a batch
// again, Append returns the offsets of the existing batch and appends nothing.
//
// Errors: MESSAGE_TOO_LARGE, FENCED_LEADER_EPOCH, OUT_OF_ORDER_SEQUENCE_NUMBER, INVALID_PRODUCER_EPOCH. Append may
// change the batch's bytes. The caller may reuse them after Append returns.
func (l *Log) Append(p ProduceBatch, epoch image.LeaderEpoch) (Appended, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return Appended{}, err
	}
	b, config, now := p.batch, l.config.Load(), l.env.Now()
	if len(b) > int(config.SegmentBytesMax) {
		return Appended{}, refuse(ErrMessageTooLarge, "the record batch has %d bytes, but segment.bytes is %d", len(b), config.SegmentBytesMax)
	}
	if newest, ok := l.epochs.latest(); ok && epoch < newest.Epoch {
		return Appended{}, refuse(ErrFencedLeaderEpoch, "append with leader epoch %d, but the log already has leader epoch %d", epoch, newest.Epoch)
	}
	start, _, end := l.Offsets()
	old, duplicate, err := l.producers.check(p, end > 0)
	if err != nil {
		return Appended{}, err
	}
	if duplicate {
		return Appended{old.firstOffset(), old.lastOffset, recordbatch.NoTimestamp, start, true}, nil
	}
	appended := Appended{end, end + int64(b.LastOffsetDelta()), recordbatch.NoTimestamp, start, false}
	b.SetBaseOffset(end)
	b.SetLeaderEpoch(int32(epoch))
	if p.logAppendTime {
		appended.LogAppendTimeMs = now.UnixMilli()
		b.SetLogAppendTime(appended.LogAppendTimeMs)
	}
	return appended, l.check(l.write(b, config, now))
}

// write appends whole batches, of which the first starts at or after the log end. It starts new segments if necessary,
// and makes the records visible to readers.
//
// If there is a gap before the first batch of a leader epoch, the epoch starts at the beginning of the gap. Compaction
// may have removed records of this epoch there, and a replica with records of an older epoch must truncate them.
func (l *Log) write(records []byte, config *LogConfig, now time.Time) error {
	if err := l.identify(); err != nil {
		return err
	}
	if err := l.storeRemovalBeforeWrite(); err != nil {
		return err
	}
	end := l.LogEndOffset()
	for b := range recordbatch.All(records) {
		if newest, ok := l.epochs.latest(); !ok || int32(newest.Epoch) < b.LeaderEpoch() {
			if err := l.epochs.assign(image.LeaderEpoch(b.LeaderEpoch()), end); err != nil {
				return err
			}
		}
		end = b.NextOffset()
	}
	for len(records) > 0 {
		first, _, err := recordbatch.Next(records)
		if err != nil {
			return err
		}
		if l.mustRoll(first, config, now) {
			if err := l.roll(now); err != nil {
				return err
			}
		}
		active := l.active()
		n, end := takeFor(active, records, config)
		l.env.At("log.append.before-write")
		if err := active.append(l.handles, records[:n], config.IndexIntervalBytes); err != nil {
			return err
		}
		l.ends.write(l, end)
		l.env.At("log.append.written")
		for b := range recordbatch.All(records[:n]) {
			if err := l.track(b, active, true, now.UnixMilli()); err != nil {
				return err
			}
		}
		active.publish(n)
		active.written = now
		l.offsets.Lock()
		l.offsets.end, l.offsets.grown = end, now
		l.offsets.Unlock()
		records = records[n:]
	}
	if config := l.config.Load(); config.FlushMessages > 0 || config.FlushInterval > 0 {
		l.scheduleFlush()
	}
	return nil
}

// track adds a batch that was written to segment s to the state of its producer. If the batch has started or ended a
// transaction, track also updates the last stable offset, and adds an aborted transaction to the index of the segment if
// index is set.
//
// The log end does not include the batch yet. So no read finds the records of an aborted transaction before the
// transaction is in the index.
func (l *Log) track(b recordbatch.Batch, s *segment, index bool, nowMs int64) error {
	t, changed := l.producers.update(b, nowMs)
	if !changed {
		return nil
	}
	l.offsets.Lock()
	l.offsets.unstable.note(t)
	entry := l.offsets.unstable.abortedEntry(t)
	l.offsets.Unlock()
	if !t.aborted || !index {
		return nil
	}
	return s.addAborted(l.handles, entry)
}

// takeFor returns how many bytes of the batches in records still fit into segment s, and the offset after these
// batches. It always takes the first batch.
func takeFor(s *segment, records []byte, config *LogConfig) (n int, end int64) {
	for b := range recordbatch.All(records) {
		total := n + len(b)
		if n > 0 && (s.size.Load()+int64(total) > int64(config.SegmentBytesMax) || !s.fits(total, b.LastOffset())) {
			break
		}
		n, end = total, b.NextOffset()
	}
	return n, end
}

// mustRoll reports whether a batch must start a new segment. (Kafka: LogSegment.shouldRoll.)
func (l *Log) mustRoll(b recordbatch.Batch, config *LogConfig, now time.Time) bool {
	s := l.active()
	size := s.size.Load()
	return size > 0 && (size+int64(len(b)) > int64(config.SegmentBytesMax) ||
		s.age(b.MaxTimestamp(), now) > config.SegmentAgeMax ||
		s.full(config.IndexBytesMax) ||
		!s.fits(len(b), b.LastOffset()))
}

// roll starts a new segment at the log end. The previous segment is flushed in the background.
func (l *Log) roll(now time.Time) error {
	l.env.At("log.roll.begin")
	if err := l.active().finish(l.handles); err != nil {
		return err
	}
	l.env.At("log.roll.indexes-written")
	if err := l.producers.save(l.env.FS, l.dir); err != nil {
		return err
	}
	l.env.At("log.roll.snapshot-taken")
	if err := l.syncBeforeRoll(); err != nil {
		return err
	}
	next := newSegment(l.dir, l.LogEndOffset(), now)
	if err := next.create(l.handles); err != nil {
		return err
	}
	l.env.At("log.roll.segment-created")
	l.setSegments(append(slices.Clone(*l.segments.Load()), next))
	l.host.flushSoon(l)
	return nil
}

// identify makes the topic id of the log durable. It syncs the file partition.metadata, which contains the topic id,
// and then the log's directory and its parent directory. This must happen before the first record is written: after a
// crash, records without a topic id could not be assigned to a topic.
func (l *Log) identify() error {
	if l.identified {
		return nil
	}
	// The kernel may have dropped the first write and forgotten the error. Without a truncation, a crash cannot remove a good id.
	if err := writeTopicID(l.env.FS, l.dir, l.topicID, 0); err != nil {
		return err
	}
	if err := syncFile(l.env.FS, filepath.Join(l.dir, partitionMetadataFile)); err != nil {
		return err
	}
	for _, dir := range []string{l.dir, filepath.Dir(l.dir)} {
		if err := l.env.FS.SyncDir(dir); err != nil {
			return storage("sync", dir, err)
		}
	}
	l.identified = true
	l.env.At("log.append.identified")
	return nil
}
