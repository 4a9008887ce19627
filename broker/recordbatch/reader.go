package recordbatch

import (
	"encoding/binary"
	"errors"
	"io"
	"math"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Record is one record of a batch.
type Record struct {
	Offset int64
	// Timestamp is the time of the record in milliseconds since the Unix epoch, or [NoTimestamp].
	Timestamp int64
	// Key and Value are nil if the record has no key or no value. They are valid until the next call of [Reader.Next]
	// or [Reader.Close].
	Key, Value []byte
	// Headers contains the encoded headers of the record: first their number, then each key and value. It is nil if there
	// are none. It is valid as long as Key and Value.
	Headers []byte
}

// Reader reads the records of one batch in order. It checks the structure of each record. It also checks that the
// number of records is as in the header, and that no bytes follow the last record.
//
// A goroutine must close its Reader before it opens another one. Otherwise goroutines could block each other, because
// [NewReader] waits while too many compressed batches are open.
type Reader struct {
	// Record is the record that the last call of [Reader.Next] has read.
	Record Record

	batch   Batch
	read    int32   // records
	encoded []byte  // the last record, with its length
	plain   []byte  // what is decompressed and not read yet
	source  *source // nil if the batch is not compressed
	err     error
}

// NewReader returns a reader of the records in b. The caller must close it.
func NewReader(b Batch) Reader { return newReader(b, false) }

// NewProduceReader is like [NewReader], for a batch from a producer. It also refuses compressed records that Kafka's Java
// client or librdkafka could not decompress.
func NewProduceReader(b Batch) Reader { return newReader(b, true) }

func newReader(b Batch, portable bool) Reader {
	if b.Codec() == CodecNone {
		return Reader{batch: b, plain: b[HeaderBytes:]}
	}
	s, err := openSource(b.Codec(), b[HeaderBytes:], plainBytesMax+len(b), portable)
	r := Reader{batch: b, source: s}
	r.fail(err)
	return r
}

// Next reads the next record into r.Record. It returns false at the end of the batch or after an error. See
// [Reader.Err].
func (r *Reader) Next() bool {
	if r.err != nil {
		return false
	}
	if r.read >= r.batch.Count() {
		if r.fill(1); r.err == nil && len(r.plain) > 0 {
			r.refuse("%d records, but bytes follow the last one", r.batch.Count())
		}
		return false
	}
	r.fill(binary.MaxVarintLen32)
	length, n := varint(r.plain)
	if n <= 0 || length < 0 {
		r.refuse("an invalid length for record %d", r.read)
		return false
	}
	end := n + int(length)
	if r.fill(end); len(r.plain) < end {
		r.refuse("%d bytes for record %d, but only %d are left", length, r.read, len(r.plain)-n)
		return false
	}
	if !r.parse(r.plain[n:end]) {
		r.refuse("fields that do not match the %d bytes of record %d", length, r.read)
		return false
	}
	r.encoded, r.plain = r.plain[:end:end], r.plain[end:]
	r.read++
	return true
}

// Err returns the error that has ended the reading, or nil. The error code is INVALID_RECORD, or MESSAGE_TOO_LARGE if
// the decompressed records exceed the size limit.
func (r *Reader) Err() error { return r.err }

// Close releases the decompression buffer. Key and Value of the last record are then no longer valid.
func (r *Reader) Close() {
	if r.source != nil {
		r.source.close()
		r.source = nil
	}
}

// fill decompresses more records until r.plain contains at least n bytes or there are no more records.
func (r *Reader) fill(n int) {
	if r.source == nil || r.err != nil || len(r.plain) >= n {
		return
	}
	var err error
	r.plain, err = r.source.fill(r.plain, n)
	r.fail(err)
}

// fail sets r.err after an error of decompression. It ignores io.EOF, which only means the end of the records.
func (r *Reader) fail(err error) {
	codec, size := r.batch.Codec(), len(r.batch)
	switch {
	case err == nil || err == io.EOF:
	case errors.Is(err, errTooLarge):
		r.err = controllerpb.Refuse(codeTooLarge, "the records of a batch of %d bytes take more than %d bytes decompressed: send smaller batches",
			size, plainBytesMax+size)
	default:
		r.err = controllerpb.Refuse(codeInvalid, "the record batch has codec %d (%v), but its records cannot be decompressed: %v", codec, codec, err)
	}
}

// refuse sets r.err to an INVALID_RECORD error, unless r.err is already set.
func (r *Reader) refuse(what string, args ...any) {
	if r.err == nil {
		r.err = controllerpb.Refuse(codeInvalid, "the record batch has "+what, args...)
	}
}

// parse decodes a record into r.Record. p contains the record without its length field. parse returns false if the
// record is invalid or does not use all bytes of p.
func (r *Reader) parse(p []byte) bool {
	if len(p) == 0 {
		return false
	}
	p = p[1:] // attributes, which are not in use
	timestampDelta, n := binary.Varint(p)
	if n <= 0 {
		return false
	}
	p = p[n:]
	offsetDelta, n := varint(p)
	if n <= 0 {
		return false
	}
	r.Record.Offset = r.batch.BaseOffset() + int64(offsetDelta)
	r.Record.Timestamp = r.batch.BaseTimestamp() + timestampDelta
	if r.batch.IsLogAppendTime() {
		r.Record.Timestamp = r.batch.MaxTimestamp()
	}
	var ok bool
	if r.Record.Key, p, ok = field(p[n:]); !ok {
		return false
	}
	if r.Record.Value, p, ok = field(p); !ok {
		return false
	}
	r.Record.Headers = nil
	headers, n := varint(p)
	if n <= 0 || headers < 0 {
		return false
	}
	if headers > 0 {
		r.Record.Headers = p
	}
	p = p[n:]
	for range headers {
		var key []byte
		if key, p, ok = field(p); !ok || key == nil {
			return false
		}
		if _, p, ok = field(p); !ok {
			return false
		}
	}
	return len(p) == 0
}

// field decodes a field with a length at the start of p, and returns its bytes and the rest of p. For a null field, f
// is nil. ok is false if the field is invalid.
func field(p []byte) (f, rest []byte, ok bool) {
	length, n := varint(p)
	switch {
	case n <= 0 || length < -1 || int(length) > len(p)-n:
		return nil, nil, false
	case length == -1:
		return nil, p[n:], true
	}
	end := n + int(length)
	return p[n:end:end], p[end:], true
}

// varint decodes a signed 32-bit number at the start of p. n is the number of bytes that it takes. If there is no valid
// number, n is zero or negative.
func varint(p []byte) (v int32, n int) {
	if len(p) > 0 && p[0] < 0x80 {
		return int32(p[0]>>1) ^ -int32(p[0]&1), 1
	}
	u, n := binary.Uvarint(p[:min(len(p), binary.MaxVarintLen32)])
	if u > math.MaxUint32 {
		return 0, 0
	}
	return int32(uint32(u)>>1) ^ -int32(u&1), n
}
