package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// The decoders of this package read more than those of Kafka's Java client and librdkafka. A batch that only the broker
// can read would stop each consumer at its offset. This file has the additional rules for the batches of producers.

// checkPortable returns an error if compressed records use a feature that common clients cannot decode. It may accept
// damaged data, which the decoder then refuses. For gzip, see firstMember.
func checkPortable(codec Codec, p []byte) error {
	switch codec {
	case CodecSnappy:
		return checkSnappy(p)
	case CodecLZ4:
		return checkLZ4Frame(p)
	}
	return nil
}

// firstMember reads one gzip member, and returns an error if bytes follow it. librdkafka ignores further members.
type firstMember struct {
	member io.Reader
	in     *bytes.Reader
}

func (m *firstMember) Read(p []byte) (int, error) {
	n, err := m.member.Read(p)
	if err == io.EOF && m.in.Len() > 0 {
		err = fmt.Errorf("%d bytes follow the first gzip member: send one member", m.in.Len())
	}
	return n, err
}

// cursor reads from the front of a slice. After a read beyond the end, short is set and all reads return nothing.
type cursor struct {
	p     []byte
	short bool
}

func (c *cursor) take(n int) []byte {
	if n < 0 || n > len(c.p) {
		c.p, c.short = nil, true
		return nil
	}
	taken := c.p[:n]
	c.p = c.p[n:]
	return taken
}

// number reads a little-endian number of at most 4 bytes.
func (c *cursor) number(size int) (n int) {
	for i, b := range c.take(size) {
		n |= int(b) << (8 * i)
	}
	return n
}

func checkSnappy(p []byte) error {
	if !isXerial(p) {
		return checkSnappyBlock(p)
	}
	for c := (cursor{p: p[xerialHeaderBytes:]}); len(c.p) >= 4; {
		if err := checkSnappyBlock(c.take(int(binary.BigEndian.Uint32(c.take(4))))); err != nil {
			return err
		}
	}
	return nil
}

// checkSnappyBlock refuses a copy with the distance 0. It is invalid in snappy, but the decoder also reads the format S2,
// where it repeats the last distance.
func checkSnappyBlock(p []byte) error {
	_, i := binary.Uvarint(p)
	for i > 0 && i < len(p) {
		switch tag := int(p[i]); tag & 3 {
		case 0: // a literal; lengths from 61 on are in the next 1 to 4 bytes
			length := tag >> 2
			if i++; length >= 60 {
				size := length - 59
				c := cursor{p: p[i:]}
				length, i = c.number(size), i+size
			}
			i += length + 1
		case 1: // a copy with a distance of 11 bits
			if tag>>5 == 0 && i+1 < len(p) && p[i+1] == 0 {
				return errors.New("the block has a repeat code of the format S2: use an encoder for snappy")
			}
			i += 2
		case 2:
			i += 3
		default:
			i += 5
		}
	}
	return nil
}

// The bits of the first two bytes after the magic number of an LZ4 frame, and of the size of a block.
const (
	lz4BlockChecksums  = 0x10
	lz4ContentSize     = 0x08
	lz4ContentChecksum = 0x04
	lz4ReservedFlags   = 0x03 // includes the flag for a dictionary, which Kafka does not support
	lz4ReservedSizes   = 0x8f
	lz4Uncompressed    = 1 << 31
)

// checkLZ4Frame accepts exactly one frame that Kafka's Lz4BlockInputStream can read.
func checkLZ4Frame(p []byte) error {
	c := cursor{p: p}
	if !bytes.Equal(c.take(len(lz4Magic)), lz4Magic) {
		return errNotLZ4
	}
	flags, sizes := c.number(1), c.number(1)
	if flags&lz4ReservedFlags != 0 || sizes&lz4ReservedSizes != 0 {
		return errors.New("the LZ4 frame has a dictionary or reserved flags")
	}
	skipIf := func(flag, n int) {
		if flags&flag != 0 {
			c.take(n)
		}
	}
	skipIf(lz4ContentSize, 8)
	c.take(1) // the checksum of the header
	for size := uint32(c.number(4)); size != 0; size = uint32(c.number(4)) {
		block := c.take(int(size &^ lz4Uncompressed))
		switch {
		case c.short:
		case len(block) == 0:
			return errors.New("the LZ4 frame has an empty block, at which Kafka's Java client stops")
		case size&lz4Uncompressed == 0 && !isPortableLZ4Block(block, 1<<(8+2*(sizes>>4))):
			return errors.New("an LZ4 block does not end with 5 literals")
		}
		skipIf(lz4BlockChecksums, 4)
	}
	if skipIf(lz4ContentChecksum, 4); c.short {
		return io.ErrUnexpectedEOF
	}
	if len(c.p) > 0 {
		return fmt.Errorf("%d bytes follow the first LZ4 frame: send one frame", len(c.p))
	}
	return nil
}

// isPortableLZ4Block reports whether a block ends as LZ4_decompress_safe requires for a buffer of plainMax bytes: the last
// sequence has only literals, and no match comes too close to the end of the input or of the buffer.
func isPortableLZ4Block(p []byte, plainMax int) bool {
	const lastLiterals, lastMatch, matchMin, distanceBytes = 5, 12, 4, 2
	i, plain := 0, 0
	length := func(n int) int {
		for more := n == 15; more && i < len(p); i++ {
			n, more = n+int(p[i]), p[i] == 255
		}
		return n
	}
	for i < len(p) {
		token := int(p[i])
		i++
		literals := length(token >> 4)
		if i, plain = i+literals, plain+literals; i+distanceBytes+1+lastLiterals > len(p) || plain+lastMatch > plainMax {
			return i == len(p)
		}
		i += distanceBytes
		if plain += matchMin + length(token&15); plain+lastLiterals > plainMax {
			return false
		}
	}
	return false
}
