package kraft

import (
	"encoding/binary"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/quorate/quorate/fsm/image"
)

// This file has Kafka's flexible encoding (KIP-482). Numbers are big endian. A string or an array begins with its length
// plus one as an unsigned varint, and 0 means null. Each structure ends with its tagged fields.

// writer appends fields. Each method returns the longer writer.
type writer []byte

func (w writer) uvarint(v uint64) writer { return binary.AppendUvarint(w, v) }
func (w writer) int8(v int32) writer     { return append(w, byte(v)) }
func (w writer) int16(v int32) writer    { return binary.BigEndian.AppendUint16(w, uint16(v)) }
func (w writer) int32(v int32) writer    { return binary.BigEndian.AppendUint32(w, uint32(v)) }
func (w writer) int64(v int64) writer    { return binary.BigEndian.AppendUint64(w, uint64(v)) }
func (w writer) length(n int) writer     { return w.uvarint(uint64(n) + 1) }
func (w writer) string(s string) writer  { return append(w.length(len(s)), s...) }
func (w writer) bytes(b []byte) writer   { return append(w.length(len(b)), b...) }

func (w writer) bool(v bool) writer {
	if v {
		return append(w, 1)
	}
	return append(w, 0)
}

func (w writer) nullable(s *string) writer {
	if s == nil {
		return append(w, 0)
	}
	return w.string(*s)
}

func (w writer) uuid(b []byte) writer {
	var id image.UUID
	copy(id[:], b)
	return append(w, id[:]...)
}

func (w writer) ids(ids []int32) writer {
	w = w.length(len(ids))
	for _, id := range ids {
		w = w.int32(id)
	}
	return w
}

// tagged ends a structure. The index of a field is its tag, and nil fields are absent.
func (w writer) tagged(fields ...writer) writer {
	at := len(w)
	w = append(w, 0)
	for tag, f := range fields {
		if f != nil {
			w[at]++
			w = append(w.uvarint(uint64(tag)).uvarint(uint64(len(f))), f...)
		}
	}
	return w
}

// reader reads fields. After the first error, its methods return zero values.
type reader struct {
	rest []byte
	err  error
}

var errShort = errors.New("it ends within a field")

func (r *reader) fail(err error) {
	if r.err == nil {
		r.rest, r.err = nil, err
	}
}

// end returns the first error, or an error if bytes are left.
func (r *reader) end() error {
	if len(r.rest) > 0 {
		r.fail(fmt.Errorf("%d bytes follow the last field", len(r.rest)))
	}
	return r.err
}

func (r *reader) take(n int) []byte {
	if n > len(r.rest) {
		r.fail(errShort)
		return make([]byte, n) // count limits all lengths, so n is the size of a number or an id
	}
	b := r.rest[:n:n]
	r.rest = r.rest[n:]
	return b
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.fail(errShort)
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) bool() bool   { return r.int8() != 0 }
func (r *reader) int8() int32  { return int32(int8(r.take(1)[0])) }
func (r *reader) int16() int32 { return int32(int16(r.port())) }
func (r *reader) port() uint16 { return binary.BigEndian.Uint16(r.take(2)) }
func (r *reader) int32() int32 { return int32(binary.BigEndian.Uint32(r.take(4))) }
func (r *reader) int64() int64 { return int64(binary.BigEndian.Uint64(r.take(8))) }

func (r *reader) uuid() image.UUID { return image.UUID(r.take(16)) }

// count checks that n elements of at least size bytes can follow, and returns n.
func (r *reader) count(n uint64, size int) int {
	if n > uint64(len(r.rest)/size) {
		r.fail(errShort)
		return 0
	}
	return int(n)
}

// null skips a null string or array, and reports whether there was one.
func (r *reader) null() bool {
	if len(r.rest) == 0 || r.rest[0] != 0 {
		return false
	}
	r.rest = r.rest[1:]
	return true
}

// length reads the length of a string or an array that is not null. Each element has at least size bytes.
func (r *reader) length(size int) int {
	if r.null() {
		r.fail(errors.New("a required field is null"))
	}
	return r.count(max(r.uvarint(), 1)-1, size)
}

func (r *reader) bytes() []byte { return append([]byte(nil), r.take(r.length(1))...) }

func (r *reader) string() string {
	b := r.take(r.length(1))
	if !utf8.Valid(b) {
		r.fail(errors.New("a string is not UTF-8"))
	}
	return string(b)
}

func (r *reader) nullable() *string {
	if r.null() {
		return nil
	}
	return new(r.string())
}

// array reads an array with elements of at least size bytes. An empty array is nil.
func array[T any](r *reader, size int, element func() T) []T {
	n := r.length(size)
	if n == 0 {
		return nil
	}
	out := make([]T, n)
	for i := range out {
		out[i] = element()
	}
	return out
}

func (r *reader) ids() []int32        { return array(r, 4, r.int32) }
func (r *reader) uuids() []image.UUID { return array(r, 16, r.uuid) }

// tagged reads the end of a structure. It calls fields[tag] for each tagged field, and this function reads it. A missing
// or nil function means that the tag is unknown.
func (r *reader) tagged(fields ...func()) {
	for n, next := r.count(r.uvarint(), 2), uint64(0); n > 0 && r.err == nil; n-- {
		tag := r.uvarint()
		value := r.take(r.count(r.uvarint(), 1))
		if tag < next || tag >= uint64(len(fields)) || fields[tag] == nil {
			r.fail(fmt.Errorf("the tagged field %d is unknown or out of order", tag))
			return
		}
		rest := r.rest
		r.rest, next = value, tag+1
		fields[tag]()
		if r.end() == nil {
			r.rest = rest
		}
	}
}
