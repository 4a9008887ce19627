package log

import (
	"fmt"
	"math"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
)

// LogConfig configures one partition log. It may be changed while the log is open ([Log.SetConfig]).
type LogConfig struct {
	// SegmentBytesMax is the size in bytes at which a new segment starts (segment.bytes). Default 1 GiB.
	SegmentBytesMax int32
	// SegmentAgeMax is the age at which a segment is complete and the log starts a new one (segment.ms). The age counts
	// from the first record of the segment. Default 7 days.
	SegmentAgeMax time.Duration
	// IndexIntervalBytes is the minimum number of bytes of records between two index entries (index.interval.bytes).
	// Default 4096.
	IndexIntervalBytes int32
	// IndexBytesMax is the largest size of an index file in bytes (segment.index.bytes). When a file reaches it, the
	// log starts a new segment. Default 10 MiB.
	IndexBytesMax int32
	// MessageBytesMax is the largest record batch in bytes that a client may send (max.message.bytes).
	// Default 1 MiB + 12; at most SegmentBytesMax.
	MessageBytesMax int32
	// RetentionAgeMax is how long a segment is kept after its newest record (retention.ms). Negative means for ever.
	// Default 7 days.
	RetentionAgeMax time.Duration
	// RetentionBytesMax is how many bytes of segments are kept (retention.bytes). Negative means no limit. Default -1.
	RetentionBytesMax int64
	// FileDeleteDelay is how long the files of a segment stay on disk after retention has removed the segment from the
	// log (file.delete.delay.ms). Default 60 s.
	FileDeleteDelay time.Duration
	// ProducerAgeMax is how long the state of an idle producer is kept (producer.id.expiration.ms). Default 24 h.
	ProducerAgeMax time.Duration
	// LogAppendTime replaces the timestamps of all records by the broker's time (message.timestamp.type). By default,
	// records keep the client's timestamps.
	LogAppendTime bool
	// TimestampBeforeMaxMs is how far, in milliseconds, a client's timestamp may be before the broker's time
	// (message.timestamp.before.max.ms). Default: no limit.
	TimestampBeforeMaxMs int64
	// TimestampAfterMaxMs is how far, in milliseconds, a client's timestamp may be after the broker's time
	// (message.timestamp.after.max.ms). Default 1 h.
	TimestampAfterMaxMs int64
	// Compact makes the cleaner remove records whose keys have newer records (cleanup.policy=compact). The log then
	// refuses records without a key. Retention applies as well, if it is configured.
	Compact bool
	// MinCompactionLag is the age that a segment must have before it is compacted (min.compaction.lag.ms). Default 0.
	MinCompactionLag time.Duration
	// MaxCompactionLag is the age of a record after which the log is compacted, whatever its dirty ratio is
	// (max.compaction.lag.ms). Default [NoCompactionLag].
	MaxCompactionLag time.Duration
	// DeleteRetention is how long a compaction keeps tombstones and transaction markers that are not needed any more, so
	// that slow consumers read them (delete.retention.ms). Default 24 h.
	DeleteRetention time.Duration
	// DirtyRatioMin is a limit for the size of the segments with new records, divided by the size of the whole log. Above
	// it, the log is compacted (min.cleanable.dirty.ratio). Default 0.5.
	DirtyRatioMin float64
	// Recompress makes the leader compress the records of each batch with Codec at CompressionLevel, unless the producer
	// has used the same codec (compression.type). By default, batches stay as the producer compressed them.
	Recompress       bool
	Codec            recordbatch.Codec
	CompressionLevel int
	// FlushMessages is the number of unsynced offsets at which the log is synced (flush.messages). They must not be
	// acknowledged until then; see [Log.AwaitingSync]. Default 0, which means no limit.
	FlushMessages int64
	// FlushInterval is the time after an append at which its sync starts at the latest (flush.ms). Default 0, which means
	// no limit.
	FlushInterval time.Duration
	// KeepDamagedEnd keeps the log end if synced records before it are damaged or missing when the log is loaded. They
	// are then damaged offsets. By default, the log ends before them, and [Recovered] reports them as lost.
	KeepDamagedEnd bool
}

// NoCompactionLag means that MaxCompactionLag of [LogConfig] has no effect. It is the longest duration in milliseconds.
const NoCompactionLag = math.MaxInt64 / time.Millisecond * time.Millisecond

// DefaultLogConfig returns Kafka's defaults.
func DefaultLogConfig() LogConfig {
	return LogConfig{
		SegmentBytesMax:      1 << 30,
		SegmentAgeMax:        7 * 24 * time.Hour,
		IndexIntervalBytes:   4096,
		IndexBytesMax:        10 << 20,
		MessageBytesMax:      1<<20 + 12,
		RetentionAgeMax:      7 * 24 * time.Hour,
		RetentionBytesMax:    -1,
		FileDeleteDelay:      time.Minute,
		ProducerAgeMax:       24 * time.Hour,
		TimestampBeforeMaxMs: math.MaxInt64,
		TimestampAfterMaxMs:  time.Hour.Milliseconds(),
		MaxCompactionLag:     NoCompactionLag,
		DeleteRetention:      24 * time.Hour,
		DirtyRatioMin:        0.5,
	}
}

// Validate returns an error that names the first invalid field with its limit and value.
func (c LogConfig) Validate() error {
	switch {
	case c.SegmentBytesMax < recordbatch.HeaderBytes:
		return fmt.Errorf("log: SegmentBytesMax is %d, must be at least %d", c.SegmentBytesMax, recordbatch.HeaderBytes)
	case c.SegmentAgeMax < time.Millisecond:
		return fmt.Errorf("log: SegmentAgeMax is %v, must be at least 1ms", c.SegmentAgeMax)
	case c.IndexIntervalBytes < 0:
		return fmt.Errorf("log: IndexIntervalBytes is %d, must be at least 0", c.IndexIntervalBytes)
	case c.IndexBytesMax < timeEntryBytes:
		return fmt.Errorf("log: IndexBytesMax is %d, must be at least %d", c.IndexBytesMax, timeEntryBytes)
	case c.MessageBytesMax < recordbatch.HeaderBytes:
		return fmt.Errorf("log: MessageBytesMax is %d, must be at least %d", c.MessageBytesMax, recordbatch.HeaderBytes)
	case c.FileDeleteDelay < 0:
		return fmt.Errorf("log: FileDeleteDelay is %v, must be at least 0", c.FileDeleteDelay)
	case c.ProducerAgeMax < time.Millisecond:
		return fmt.Errorf("log: ProducerAgeMax is %v, must be at least 1ms", c.ProducerAgeMax)
	case c.TimestampBeforeMaxMs < 0:
		return fmt.Errorf("log: TimestampBeforeMaxMs is %d, must be at least 0", c.TimestampBeforeMaxMs)
	case c.TimestampAfterMaxMs < 0:
		return fmt.Errorf("log: TimestampAfterMaxMs is %d, must be at least 0", c.TimestampAfterMaxMs)
	case c.FlushMessages < 0:
		return fmt.Errorf("log: FlushMessages is %d, must be at least 0", c.FlushMessages)
	case c.FlushInterval < 0:
		return fmt.Errorf("log: FlushInterval is %v, must be at least 0", c.FlushInterval)
	}
	return nil
}

// Config configures a [Manager].
type Config struct {
	// Dir is the log directory (log.dirs). It must exist, and the caller must have locked it against other processes.
	Dir string
	// Log is the default configuration of logs.
	Log LogConfig
	// OpenFilesMax is how many files all logs together keep open. The number is exceeded only while more files are in
	// use at the same time. Default 4096.
	OpenFilesMax int
	// LoadsMax is how many logs are loaded or closed at the same time (num.recovery.threads.per.data.dir). Default 4.
	LoadsMax int
	// HighWatermarkInterval is the time between two writes of the high watermark checkpoint
	// (replica.high.watermark.checkpoint.interval.ms). Default 5 s.
	HighWatermarkInterval time.Duration
	// RecoveryPointInterval is the time between two writes of the recovery point and log start checkpoints
	// (log.flush.offset.checkpoint.interval.ms). Default 60 s.
	RecoveryPointInterval time.Duration
	// RetentionInterval is the time between two retention checks (log.retention.check.interval.ms). Default 5 min.
	RetentionInterval time.Duration
	// ProducerSweepInterval is the time between two searches for expired producers
	// (producer.id.expiration.check.interval.ms). Default 10 min.
	ProducerSweepInterval time.Duration
	// CleanerInterval is the time between two searches for logs that must be compacted (log.cleaner.backoff.ms).
	// Default 15 s.
	CleanerInterval time.Duration
	// CleanerKeyBytesMax is the memory that a compaction may use for keys, 24 bytes for each
	// (log.cleaner.dedupe.buffer.size). Default 128 MiB.
	CleanerKeyBytesMax int64
	// CleanerBytesPerSecondMax limits the bytes that compactions read and write in a second
	// (log.cleaner.io.max.bytes.per.second). By default there is no limit.
	CleanerBytesPerSecondMax float64
	// ScrubInterval is the time between the starts of two checks of all logs (log.scrub.interval.ms). 0 turns
	// [Manager.RunScrubber] off. Default 24 h.
	ScrubInterval time.Duration
	// ScrubBytesPerSecondMax limits the bytes that these checks read in a second (log.scrub.io.max.bytes.per.second). 0
	// means no limit. Default 32 MiB.
	ScrubBytesPerSecondMax int64
	// StrayDelay is how long the directory of a stray log is kept. A log is stray if the metadata does not contain its
	// partition. Negative means for ever. Default -1.
	StrayDelay time.Duration
	// OnFailure is called once for each log that goes offline, by the goroutine that found the failure. That goroutine
	// may hold the log's locks, so OnFailure must neither block nor call the log. It may be nil.
	OnFailure func(name Name, err error)
	// OnDamage is called after [Log.Damaged] of a log has changed, and for a log that is loaded with damage. No lock of
	// the log is held. It runs on the goroutine of any caller of the log, so it must not block. It may be nil.
	OnDamage func(l *Log)
	// OnRemoved is called for each directory of a deleted or stray log that [Manager.Run] has removed or failed to
	// remove. It may be nil.
	OnRemoved func(Removal)
}

// DefaultConfig returns Kafka's defaults for a log directory.
func DefaultConfig(dir string) Config {
	return Config{
		Dir:                   dir,
		Log:                   DefaultLogConfig(),
		OpenFilesMax:          4096,
		LoadsMax:              4,
		HighWatermarkInterval: 5 * time.Second,
		RecoveryPointInterval: time.Minute,
		RetentionInterval:     5 * time.Minute,
		ProducerSweepInterval: 10 * time.Minute,
		CleanerInterval:       15 * time.Second,
		CleanerKeyBytesMax:    128 << 20,
		StrayDelay:            -1,

		CleanerBytesPerSecondMax: math.MaxFloat64,
		ScrubInterval:            24 * time.Hour,
		ScrubBytesPerSecondMax:   32 << 20,
	}
}

// Validate returns an error that names the first invalid field with its limit and value.
func (c Config) Validate() error {
	switch {
	case c.Dir == "":
		return fmt.Errorf("log: Dir is empty")
	case c.OpenFilesMax < 1 || c.OpenFilesMax > math.MaxInt32:
		return fmt.Errorf("log: OpenFilesMax is %d, must be at least 1", c.OpenFilesMax)
	case c.LoadsMax < 1:
		return fmt.Errorf("log: LoadsMax is %d, must be at least 1", c.LoadsMax)
	case c.CleanerKeyBytesMax < keySlotBytes:
		return fmt.Errorf("log: CleanerKeyBytesMax is %d, must be at least %d", c.CleanerKeyBytesMax, keySlotBytes)
	case c.ScrubInterval < 0:
		return fmt.Errorf("log: ScrubInterval is %v, must be at least 0", c.ScrubInterval)
	case c.ScrubBytesPerSecondMax < 0:
		return fmt.Errorf("log: ScrubBytesPerSecondMax is %d, must be at least 0", c.ScrubBytesPerSecondMax)
	case !(c.CleanerBytesPerSecondMax > 0):
		return fmt.Errorf("log: CleanerBytesPerSecondMax is %v, must be above 0", c.CleanerBytesPerSecondMax)
	}
	for _, f := range []struct {
		name  string
		value time.Duration
	}{
		{"HighWatermarkInterval", c.HighWatermarkInterval},
		{"RecoveryPointInterval", c.RecoveryPointInterval},
		{"RetentionInterval", c.RetentionInterval},
		{"ProducerSweepInterval", c.ProducerSweepInterval},
		{"CleanerInterval", c.CleanerInterval},
	} {
		if f.value < time.Millisecond {
			return fmt.Errorf("log: %s is %v, must be at least 1ms", f.name, f.value)
		}
	}
	return c.Log.Validate()
}
