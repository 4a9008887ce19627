package log

import (
	"fmt"
	"math"
	"time"

	"github.com/quorate/quorate/broker/recordbatch"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// ProduceBatch is a batch for [Log.Append]: a client's batch that has passed the checks of [ParseProduce], or a batch of
// the broker itself.
type ProduceBatch struct {
	batch         recordbatch.Batch
	logAppendTime bool // Append sets the timestamp
	own           bool // the batch is from the broker itself, so its sequence numbers have no meaning
	marker        *Marker
	verification  Verification
}

// OwnBatch returns a batch that the broker itself has built. It may have any attributes. [Log.Append] does not check its
// sequence numbers.
func OwnBatch(b recordbatch.Batch) ProduceBatch { return ProduceBatch{batch: b, own: true} }

// Verified returns the transactional batch with the verification of its transaction. See [Log.Verify].
func (p ProduceBatch) Verified(v Verification) ProduceBatch {
	p.verification = v
	return p
}

// Batch returns the record batch.
func (p ProduceBatch) Batch() recordbatch.Batch { return p.batch }

// ParseProduce checks the records that a client has sent for one partition. There must be exactly one batch with base
// offset 0. ParseProduce checks its size, checksum and header, and every record after decompression. It needs no lock
// and is called before [Log.Append].
//
// If the largest timestamp in the header is wrong, ParseProduce replaces it in the bytes of records. [Log.Append]
// changes these bytes, too. No other goroutine may read them until Append has returned.
//
// If config requires another codec, the returned batch is a recompressed copy. Its size must be valid, too.
//
// Errors: INVALID_RECORD, MESSAGE_TOO_LARGE, CORRUPT_MESSAGE, INVALID_TIMESTAMP. (Kafka:
// ProduceRequest.validateRecords, UnifiedLog.analyzeAndValidateRecords, LogValidator.)
func ParseProduce(records []byte, config LogConfig, now time.Time) (ProduceBatch, error) {
	if len(records) == 0 {
		return ProduceBatch{}, refuse(ErrInvalidRecord, "the partition has no record batch: exactly one is required")
	}
	if len(records) >= recordbatch.HeaderBytes && recordbatch.Batch(records).Magic() != recordbatch.Magic {
		return ProduceBatch{}, refuse(ErrInvalidRecord, "record batch has magic %d; only magic %d is accepted", recordbatch.Batch(records).Magic(), recordbatch.Magic)
	}
	b, rest, err := recordbatch.Next(records)
	if err != nil {
		return ProduceBatch{}, err
	}
	if len(rest) > 0 {
		return ProduceBatch{}, refuse(ErrInvalidRecord, "%d bytes follow the first record batch; only one batch per partition is accepted", len(rest))
	}
	if b.BaseOffset() != 0 {
		return ProduceBatch{}, refuse(ErrInvalidRecord, "record batch has base offset %d; a client must send 0", b.BaseOffset())
	}
	if err := checkSize(b, &config); err != nil {
		return ProduceBatch{}, err
	}
	if err := b.CheckCRC(); err != nil {
		return ProduceBatch{}, err
	}
	if err := checkProduceHeader(b); err != nil {
		return ProduceBatch{}, err
	}
	if err := checkRecords(b, &config, now); err != nil {
		return ProduceBatch{}, err
	}
	if config.Recompress && b.Codec() != config.Codec {
		if b, err = b.Recompress(config.Codec, config.CompressionLevel); err != nil {
			return ProduceBatch{}, err
		}
		if err := checkSize(b, &config); err != nil {
			return ProduceBatch{}, err
		}
	}
	return ProduceBatch{batch: b, logAppendTime: config.LogAppendTime}, nil
}

func checkSize(b recordbatch.Batch, config *LogConfig) error {
	if len(b) > int(config.MessageBytesMax) {
		return refuse(ErrMessageTooLarge, "record batch of %d bytes (codec %v); max.message.bytes is %d", len(b), b.Codec(), config.MessageBytesMax)
	}
	return nil
}

func checkProduceHeader(b recordbatch.Batch) error {
	switch {
	case b.IsControl():
		return refuse(ErrInvalidRecord, "record batch is a control batch; clients may not write those")
	case b.IsTransactional() && b.ProducerID() == recordbatch.NoProducerID:
		return refuse(ErrInvalidRecord, "record batch is transactional, but has no producer id")
	case b.HasDeleteHorizon():
		return refuse(ErrInvalidRecord, "record batch has a delete horizon; only brokers set it")
	case b.IsLogAppendTime():
		return refuse(ErrInvalidTimestamp, "record batch has the timestamp type LogAppendTime; only brokers set it")
	case b.Codec() > recordbatch.CodecZstd:
		return refuse(ErrInvalidRecord, "record batch has codec %d; the highest known is %d (zstd)", b.Codec(), recordbatch.CodecZstd)
	case b.Count() <= 0:
		return refuse(ErrInvalidRecord, "record batch has %d records; at least one is needed", b.Count())
	case b.LastOffsetDelta() != b.Count()-1:
		return refuse(ErrInvalidRecord, "record batch of %d records has last offset delta %d instead of %d",
			b.Count(), b.LastOffsetDelta(), b.Count()-1)
	case b.ProducerID() < recordbatch.NoProducerID:
		return refuse(ErrInvalidRecord, "record batch has producer id %d", b.ProducerID())
	case b.ProducerID() != recordbatch.NoProducerID && b.BaseSequence() < 0:
		return refuse(ErrInvalidRecord, "record batch of producer %d has sequence %d; it must not be negative", b.ProducerID(), b.BaseSequence())
	case b.ProducerID() != recordbatch.NoProducerID && b.ProducerEpoch() < 0:
		return refuse(ErrInvalidRecord, "record batch of producer %d has producer epoch %d; it must not be negative", b.ProducerID(), b.ProducerEpoch())
	}
	return nil
}

// recordErrorsMax is the largest number of invalid records that one error describes individually.
const recordErrorsMax = 100

// checkRecords checks the offset and timestamp of each record in a batch with base offset 0. Records without a
// timestamp are accepted. If the largest timestamp in the header is wrong, checkRecords replaces it.
func checkRecords(b recordbatch.Batch, config *LogConfig, now time.Time) error {
	r := recordbatch.NewProduceReader(b)
	defer r.Close()
	nowMs, newest := now.UnixMilli(), recordbatch.NoTimestamp
	var misdated, keyless []recordbatch.RecordError
	for i := int32(0); r.Next(); i++ {
		if r.Record.Offset != int64(i) {
			return refuse(ErrInvalidRecord, "record %d of the batch has offset delta %d; it must be %d", i, r.Record.Offset, i)
		}
		if config.Compact && r.Record.Key == nil && len(keyless) < recordErrorsMax {
			keyless = append(keyless, recordbatch.RecordError{Index: i, Text: "the record has no key, but the topic is compacted"})
		}
		ts := r.Record.Timestamp
		newest = max(newest, ts)
		if config.LogAppendTime || ts == recordbatch.NoTimestamp || len(misdated) == recordErrorsMax {
			continue
		}
		if age := nowMs - max(ts, nowMs-math.MaxInt64); age > config.TimestampBeforeMaxMs {
			misdated = append(misdated, recordbatch.RecordError{Index: i, Text: fmt.Sprintf("timestamp %d is %d ms before the broker's time; message.timestamp.before.max.ms is %d",
				ts, age, config.TimestampBeforeMaxMs)})
		} else if -age > config.TimestampAfterMaxMs {
			misdated = append(misdated, recordbatch.RecordError{Index: i, Text: fmt.Sprintf("timestamp %d is %d ms after the broker's time; message.timestamp.after.max.ms is %d",
				ts, -age, config.TimestampAfterMaxMs)})
		}
	}
	switch {
	case r.Err() != nil:
		return r.Err()
	case len(keyless) > 0:
		return &recordbatch.RecordsError{Err: refuse(ErrInvalidRecord, "record %d of the batch has no key, but the topic is compacted", keyless[0].Index), Records: keyless}
	case len(misdated) > 0:
		first := misdated[0]
		return &recordbatch.RecordsError{Err: refuse(ErrInvalidTimestamp, "record %d of the batch: %s", first.Index, controllerpb.Sentence(first.Text)), Records: misdated}
	case newest != b.MaxTimestamp() && !config.LogAppendTime:
		b.SetMaxTimestamp(newest)
	}
	return nil
}
