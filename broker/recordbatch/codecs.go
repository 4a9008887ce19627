package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
)

func newDecoder(codec Codec) decoder {
	switch codec {
	case CodecGzip:
		return new(gzipDecoder)
	case CodecSnappy:
		return new(snappyDecoder)
	case CodecLZ4:
		return lz4Decoder{lz4.NewReader(nil)}
	default:
		return new(zstdDecoder)
	}
}

type gzipDecoder struct {
	gzip.Reader
	first firstMember
}

func (d *gzipDecoder) open(s *source, _ []byte) (io.Reader, error) {
	if err := d.Reset(&s.in); err != nil || !s.portable {
		return &d.Reader, err
	}
	d.Multistream(false)
	d.first = firstMember{&d.Reader, &s.in}
	return &d.first, nil
}

// lz4IndependentBlocks is a flag in the first byte after the magic number of an LZ4 frame.
const lz4IndependentBlocks = 0x20

var lz4Magic = []byte{0x04, 0x22, 0x4d, 0x18}

var errNotLZ4 = errors.New("not an LZ4 frame")

type lz4Decoder struct{ *lz4.Reader }

// open returns a reader of the decompressed records. It returns an error for LZ4 frames that Kafka's Java client cannot
// read (Kafka: Lz4BlockInputStream).
func (d lz4Decoder) open(s *source, p []byte) (io.Reader, error) {
	if len(p) <= len(lz4Magic) || !bytes.HasPrefix(p, lz4Magic) {
		return nil, errNotLZ4
	}
	if p[len(lz4Magic)]&lz4IndependentBlocks == 0 {
		return nil, errors.New("the blocks of an LZ4 frame must be independent")
	}
	d.Reset(&s.in)
	return d.Reader, nil
}

const (
	// zstdWindowBytes is the largest window for which a stream decoder gets memory. Compression levels up to 19 need no
	// larger one.
	zstdWindowBytes = 8 << 20
	// zstdWindowBytesMax is the window of the highest compression level, 22.
	zstdWindowBytesMax = 128 << 20
)

type zstdDecoder struct{ stream *zstd.Decoder }

// open returns a reader of the decompressed records. If all frames have small windows, the records are decompressed
// while they are read. This needs memory for the whole window, even if there are few records. If the window is large,
// open decompresses all records at once, which needs memory only for the records.
func (d *zstdDecoder) open(s *source, p []byte) (io.Reader, error) {
	window, err := largestZstdWindow(p)
	if err != nil {
		return nil, err
	}
	if window <= zstdWindowBytes {
		if d.stream == nil {
			d.stream, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdWindowBytes))
			if err != nil {
				return nil, err
			}
		}
		return d.stream, d.stream.Reset(&s.in)
	}
	s.takeLarge(zstdWindowBytes)
	// The decoder refuses a window above its limit for memory, so s.Read must check the size of the records.
	whole, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(zstdWindowBytesMax),
		zstd.WithDecoderMaxMemory(max(uint64(s.left), min(window, zstdWindowBytesMax))))
	if err != nil {
		return nil, err
	}
	defer whole.Close()
	plain, err := whole.DecodeAll(p, nil)
	if errors.Is(err, zstd.ErrDecoderSizeExceeded) {
		err = errTooLarge
	}
	return bytes.NewReader(plain), err
}

// largestZstdWindow returns the largest window of the frames in p (RFC 8878, section 3.1).
func largestZstdWindow(p []byte) (window uint64, err error) {
	const repeatedByte = 1 // the type of a block that stores one byte, whatever its size is
	for c := (cursor{p: p}); len(c.p) > 0; {
		var h zstd.Header
		if err := h.Decode(c.p); err != nil {
			return 0, err
		}
		if window = max(window, h.WindowSize); h.SingleSegment {
			window = max(window, h.FrameContentSize)
		}
		c.take(h.HeaderSize + int(h.SkippableSize))
		for last := h.Skippable; !last && !c.short; {
			block := c.number(3)
			if last = block&1 != 0; block>>1&3 == repeatedByte {
				c.take(1)
			} else {
				c.take(block >> 3)
			}
		}
		if h.HasCheckSum {
			c.take(4)
		}
	}
	return window, nil
}

// xerialHeader is the magic number at the start of data from the library snappy-java. Two version numbers follow, and
// then blocks, each with its length.
var xerialHeader = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const (
	xerialHeaderBytes = 16
	// snappyRatioMax is the largest ratio of decompressed to compressed bytes that the format allows.
	snappyRatioMax = 64
)

func isXerial(p []byte) bool { return bytes.HasPrefix(p, xerialHeader) && len(p) >= xerialHeaderBytes }

// snappyDecoder decompresses the snappy codec: a single snappy block, or several blocks in the format of the library
// snappy-java.
type snappyDecoder struct {
	s      *source
	rest   []byte // blocks that are not decompressed yet
	framed bool
	block  []byte // the buffer of the current block
	plain  []byte // what is left of it
}

func (d *snappyDecoder) open(s *source, p []byte) (io.Reader, error) {
	d.s, d.rest, d.plain = s, p, nil
	if d.framed = isXerial(p); d.framed {
		d.rest = p[xerialHeaderBytes:]
	}
	return d, nil
}

func (d *snappyDecoder) Read(p []byte) (int, error) {
	for len(d.plain) == 0 {
		if len(d.rest) == 0 {
			return 0, io.EOF
		}
		if err := d.next(); err != nil {
			return 0, err
		}
	}
	n := copy(p, d.plain)
	d.plain = d.plain[n:]
	return n, nil
}

// next decompresses the next block.
func (d *snappyDecoder) next() error {
	size := len(d.rest)
	if d.framed {
		if len(d.rest) < 4 {
			return io.ErrUnexpectedEOF
		}
		length := binary.BigEndian.Uint32(d.rest)
		d.rest = d.rest[4:]
		if int64(length) > int64(len(d.rest)) {
			return io.ErrUnexpectedEOF
		}
		size = int(length)
	}
	block := d.rest[:size]
	n, err := snappy.DecodedLen(block)
	switch {
	case err != nil:
		return err
	case n > snappyRatioMax*len(block):
		return snappy.ErrCorrupt
	case n > d.s.left:
		return errTooLarge
	}
	d.s.takeLarge(n)
	d.plain, err = snappy.Decode(d.block[:cap(d.block)], block)
	d.block, d.rest = d.plain, d.rest[size:]
	return err
}
