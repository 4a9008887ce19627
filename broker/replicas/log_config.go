package replicas

import (
	"math"
	"strings"
	"time"
	"weak"

	"github.com/quorate/quorate/broker/log"
	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
)

// logConfig returns the configuration of a topic's logs. For each setting, it uses the first value that it finds: the
// topic's config, the config of all brokers, this broker's configuration file, the default. Fields that no topic
// setting can change are copied from base.
//
// The error names the values that cannot be parsed. The defaults are used for them.
func logConfig(im *image.Image, topic string, base log.LogConfig, file settings.Lookup) (log.LogConfig, error) {
	v := settings.From(func(name string) (string, bool) { return im.EffectiveConfig(topic, name) }, file)
	c := base
	c.SegmentBytesMax = int32(v.Int("segment.bytes"))
	c.SegmentAgeMax = v.Duration("segment.ms")
	c.IndexBytesMax = int32(v.Int("segment.index.bytes"))
	c.IndexIntervalBytes = int32(v.Int("index.interval.bytes"))
	c.MessageBytesMax = int32(v.Int("max.message.bytes"))
	c.RetentionAgeMax = v.Duration("retention.ms")
	c.RetentionBytesMax = v.Int("retention.bytes")
	c.FileDeleteDelay = v.Duration("file.delete.delay.ms")
	c.TimestampBeforeMaxMs = v.Int("message.timestamp.before.max.ms")
	c.TimestampAfterMaxMs = v.Int("message.timestamp.after.max.ms")
	c.LogAppendTime = v.Text("message.timestamp.type") == "LogAppendTime"
	c.Recompress, c.Codec, c.CompressionLevel = compression(v)
	cleanup(v, &c)
	c.FlushMessages, c.FlushInterval = flush(v, topic)
	return c, v.Err()
}

// flush returns the limits after which the logs of a topic are synced. The settings use the largest number for "no
// limit", and the results use 0.
func flush(v *settings.Values, topic string) (messages int64, interval time.Duration) {
	messages = v.Int("flush.messages")
	if image.IsInternalTopic(topic) {
		messages = min(messages, v.Int("internal.topics.flush.messages"))
	}
	if messages == math.MaxInt64 {
		messages = 0
	}
	if v.Int("flush.ms") != math.MaxInt64 {
		interval = max(v.Duration("flush.ms"), time.Nanosecond)
	}
	return messages, interval
}

// cleanup reads the settings about compaction. If cleanup.policy does not contain delete, records have no retention. If
// it contains compact, a segment must end in time for max.compaction.lag.ms (Kafka: LogConfig.maxSegmentMs).
func cleanup(v *settings.Values, c *log.LogConfig) {
	c.MinCompactionLag, c.MaxCompactionLag = v.Duration("min.compaction.lag.ms"), v.Duration("max.compaction.lag.ms")
	c.DeleteRetention, c.DirtyRatioMin = v.Duration("delete.retention.ms"), v.Float("min.cleanable.dirty.ratio")
	policy := v.Text("cleanup.policy")
	if !strings.Contains(policy, "delete") {
		c.RetentionAgeMax, c.RetentionBytesMax = -1, -1
	}
	if c.Compact = strings.Contains(policy, "compact"); c.Compact {
		c.SegmentAgeMax = min(c.SegmentAgeMax, c.MaxCompactionLag)
	}
}

// compression returns the codec and level of compression.type. recompress is false if batches stay as the producer
// compressed them.
func compression(v *settings.Values) (recompress bool, codec recordbatch.Codec, level int) {
	switch v.Text("compression.type") {
	case "uncompressed":
		return true, recordbatch.CodecNone, 0
	case "gzip":
		return true, recordbatch.CodecGzip, int(v.Int("compression.gzip.level"))
	case "snappy":
		return true, recordbatch.CodecSnappy, 0
	case "lz4":
		return true, recordbatch.CodecLZ4, int(v.Int("compression.lz4.level"))
	case "zstd":
		return true, recordbatch.CodecZstd, int(v.Int("compression.zstd.level"))
	}
	return false, recordbatch.CodecNone, 0
}

// topicConfig is the settings of a topic's logs in one image.
type topicConfig struct {
	im     weak.Pointer[image.Image]
	topic  string
	config log.LogConfig
}

// configOf returns the settings of a topic's logs. Callers ask for one partition after the other, so it caches the last
// result.
func (rs *Manager) configOf(im *image.Image, topic string) log.LogConfig {
	if last := rs.lastConfig.Load(); last != nil && last.im.Value() == im && last.topic == topic {
		return last.config
	}
	c, err := logConfig(im, topic, rs.base, rs.settings)
	if err != nil {
		rs.log.Error("unreadable topic setting", "topic", topic, "error", err)
	}
	c.KeepDamagedEnd = im.Feature(image.FeatureMetadataVersion) >= image.DurabilityMetadataVersion
	rs.lastConfig.Store(&topicConfig{weak.Make(im), topic, c})
	return c
}
