package recordbatch

import (
	"encoding/binary"
	"hash/crc32"
	"iter"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Positions of the fields in the header of a record batch of magic 2 (Kafka: DefaultRecordBatch). All numbers are big
// endian.
const (
	atBaseOffset      = 0
	atLength          = 8
	atLeaderEpoch     = 12
	atMagic           = 16
	atCRC             = 17
	atAttributes      = 21
	atLastOffsetDelta = 23
	atBaseTimestamp   = 27
	atMaxTimestamp    = 35
	atProducerID      = 43
	atProducerEpoch   = 51
	atBaseSequence    = 53
	atCount           = 57

	// HeaderBytes is the size of the fixed header of a record batch.
	HeaderBytes = 61
	// lengthPrefixBytes is the size of the fields that the length field does not count.
	lengthPrefixBytes = 12

	attributeCodec         = 0x07
	attributeLogAppendTime = 0x08
	attributeTransactional = 0x10
	attributeControl       = 0x20
	attributeDeleteHorizon = 0x40
)

// Magic is the only version of the record batch format that this package supports.
const Magic = 2

// NoProducerID is the producer ID of a batch whose producer is not idempotent.
const NoProducerID int64 = -1

// NoTimestamp is the timestamp of a record without a timestamp.
const NoTimestamp int64 = -1

const (
	codeCorrupt  = controllerpb.ErrorCode_ERROR_CODE_CORRUPT_MESSAGE
	codeInvalid  = controllerpb.ErrorCode_ERROR_CODE_INVALID_RECORD
	codeTooLarge = controllerpb.ErrorCode_ERROR_CODE_MESSAGE_TOO_LARGE
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Batch contains the bytes of one whole record batch. Its methods read and write the header in place. They need at
// least [HeaderBytes] bytes, which [Next] guarantees.
type Batch []byte

// BaseOffset returns the offset of the first record.
func (b Batch) BaseOffset() int64 { return int64(binary.BigEndian.Uint64(b[atBaseOffset:])) }

// Size returns the size of the whole batch in bytes, according to its header.
func (b Batch) Size() int {
	return int(int32(binary.BigEndian.Uint32(b[atLength:]))) + lengthPrefixBytes
}

// LeaderEpoch returns the epoch of the leader that appended the batch.
func (b Batch) LeaderEpoch() int32 { return int32(binary.BigEndian.Uint32(b[atLeaderEpoch:])) }

// Magic returns the version of the record batch format.
func (b Batch) Magic() byte { return b[atMagic] }

// CRC returns the checksum in the header.
func (b Batch) CRC() uint32 { return binary.BigEndian.Uint32(b[atCRC:]) }

func (b Batch) attributes() uint16 { return binary.BigEndian.Uint16(b[atAttributes:]) }

// Codec returns the codec with which the records are compressed.
func (b Batch) Codec() Codec { return Codec(b.attributes() & attributeCodec) }

// IsLogAppendTime reports whether all records have the timestamp MaxTimestamp, which a broker has set.
func (b Batch) IsLogAppendTime() bool { return b.attributes()&attributeLogAppendTime != 0 }

// IsTransactional reports whether the batch belongs to a transaction.
func (b Batch) IsTransactional() bool { return b.attributes()&attributeTransactional != 0 }

// IsControl reports whether the batch contains a transaction marker, which only brokers write.
func (b Batch) IsControl() bool { return b.attributes()&attributeControl != 0 }

// HasDeleteHorizon reports whether Kafka's log cleaner has set the time after which it may remove the tombstones of the
// batch.
func (b Batch) HasDeleteHorizon() bool { return b.attributes()&attributeDeleteHorizon != 0 }

// LastOffsetDelta returns the difference between the offsets of the last and the first record.
func (b Batch) LastOffsetDelta() int32 { return int32(binary.BigEndian.Uint32(b[atLastOffsetDelta:])) }

// LastOffset returns the offset of the last record.
func (b Batch) LastOffset() int64 { return b.BaseOffset() + int64(b.LastOffsetDelta()) }

// NextOffset returns the offset after the last record.
func (b Batch) NextOffset() int64 { return b.LastOffset() + 1 }

// BaseTimestamp returns the time to which the timestamps of the records are relative, in milliseconds since the Unix
// epoch.
func (b Batch) BaseTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[atBaseTimestamp:])) }

// MaxTimestamp returns the largest timestamp of the records, in milliseconds since the Unix epoch.
func (b Batch) MaxTimestamp() int64 { return int64(binary.BigEndian.Uint64(b[atMaxTimestamp:])) }

// ProducerID returns the ID of an idempotent producer, or [NoProducerID].
func (b Batch) ProducerID() int64 { return int64(binary.BigEndian.Uint64(b[atProducerID:])) }

// ProducerEpoch returns the epoch of the idempotent producer.
func (b Batch) ProducerEpoch() int16 { return int16(binary.BigEndian.Uint16(b[atProducerEpoch:])) }

// BaseSequence returns the sequence number of the first record.
func (b Batch) BaseSequence() int32 { return int32(binary.BigEndian.Uint32(b[atBaseSequence:])) }

// LastSequence returns the sequence number of the last record.
func (b Batch) LastSequence() int32 { return AddSequence(b.BaseSequence(), b.LastOffsetDelta()) }

// Count returns the number of records.
func (b Batch) Count() int32 { return int32(binary.BigEndian.Uint32(b[atCount:])) }

// SetBaseOffset writes the offset of the first record. The checksum does not cover it.
func (b Batch) SetBaseOffset(offset int64) {
	binary.BigEndian.PutUint64(b[atBaseOffset:], uint64(offset))
}

// SetLeaderEpoch writes the epoch of the leader that appends the batch. The checksum does not cover it.
func (b Batch) SetLeaderEpoch(epoch int32) {
	binary.BigEndian.PutUint32(b[atLeaderEpoch:], uint32(epoch))
}

// SetMaxTimestamp writes the largest timestamp of the records and the new checksum.
func (b Batch) SetMaxTimestamp(ms int64) {
	binary.BigEndian.PutUint64(b[atMaxTimestamp:], uint64(ms))
	b.SealCRC()
}

// SetLogAppendTime replaces the timestamps of all records by the broker's time (message.timestamp.type=LogAppendTime)
// and writes the new checksum.
func (b Batch) SetLogAppendTime(ms int64) {
	binary.BigEndian.PutUint16(b[atAttributes:], b.attributes()|attributeLogAppendTime)
	b.SetMaxTimestamp(ms)
}

// ClearTransactional turns a batch of a committed transaction into one that needs no marker, and writes the new
// checksum.
func (b Batch) ClearTransactional() {
	binary.BigEndian.PutUint16(b[atAttributes:], b.attributes()&^attributeTransactional)
	b.SealCRC()
}

// SealCRC computes the checksum of the batch and writes it into the header.
func (b Batch) SealCRC() {
	binary.BigEndian.PutUint32(b[atCRC:], crc32.Checksum(b[atAttributes:], castagnoli))
}

// AddSequence adds delta to a sequence number. After 2147483647, sequence numbers continue with 0.
func AddSequence(sequence, delta int32) int32 {
	return int32((int64(sequence) + int64(delta)) & 0x7fffffff)
}

// Next returns the first batch in p and the bytes after it. It checks only the length and the magic. [Batch.Check]
// checks the rest of the header, and [Reader] the records. The error code is CORRUPT_MESSAGE.
func Next(p []byte) (b Batch, rest []byte, err error) {
	if len(p) < HeaderBytes {
		return nil, nil, controllerpb.Refuse(codeCorrupt, "only %d bytes are left, but the header of a record batch has %d", len(p), HeaderBytes)
	}
	size, err := SizeOf(p)
	if err != nil {
		return nil, nil, err
	}
	if size > len(p) {
		return nil, nil, controllerpb.Refuse(codeCorrupt, "record batch of %d bytes is cut off after %d", size, len(p))
	}
	return Batch(p[:size:size]), p[size:], nil
}

// SizeOf returns the size of the batch whose header is at the start of p. p may contain only a part of the batch.
func SizeOf(p []byte) (int, error) {
	b := Batch(p[:HeaderBytes])
	if b.Magic() != Magic {
		return 0, controllerpb.Refuse(codeCorrupt, "record batch has magic %d; only magic %d is served", b.Magic(), Magic)
	}
	size := b.Size()
	if size < HeaderBytes {
		return 0, controllerpb.Refuse(codeCorrupt, "record batch has length %d, less than its header of %d bytes", size, HeaderBytes)
	}
	return size, nil
}

// All iterates over the batches in p. If a batch is invalid, the iteration ends with its error.
func All(p []byte) iter.Seq2[Batch, error] {
	return func(yield func(Batch, error) bool) {
		for len(p) > 0 {
			b, rest, err := Next(p)
			if !yield(b, err) || err != nil {
				return
			}
			p = rest
		}
	}
}

// CheckCRC returns an error if the checksum in the header does not match the bytes of the batch. The error code is
// CORRUPT_MESSAGE.
func (b Batch) CheckCRC() error {
	if got := crc32.Checksum(b[atAttributes:], castagnoli); got != b.CRC() {
		return controllerpb.Refuse(codeCorrupt, "record batch at offset %d has checksum %08x; its header says %08x", b.BaseOffset(), got, b.CRC())
	}
	return nil
}

// Check returns an error if the checksum, the offsets, the record count or the codec of a stored batch is invalid. It
// does not read the records. The error code is CORRUPT_MESSAGE.
func (b Batch) Check() error {
	if err := b.CheckCRC(); err != nil {
		return err
	}
	if b.BaseOffset() < 0 || b.LastOffsetDelta() < 0 {
		return controllerpb.Refuse(codeCorrupt, "record batch at offset %d has last offset delta %d", b.BaseOffset(), b.LastOffsetDelta())
	}
	if b.Count() < 0 || int64(b.Count()) > int64(b.LastOffsetDelta())+1 {
		return controllerpb.Refuse(codeCorrupt, "record batch at offset %d has %d records and last offset delta %d",
			b.BaseOffset(), b.Count(), b.LastOffsetDelta())
	}
	if b.Codec() > CodecZstd {
		return controllerpb.Refuse(codeCorrupt, "record batch at offset %d has the unknown codec %d", b.BaseOffset(), b.Codec())
	}
	return nil
}
