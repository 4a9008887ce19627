package recordbatch_test

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"

	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/broker/recordbatch"
)

func readProduced(b recordbatch.Batch) error {
	r := recordbatch.NewProduceReader(b)
	defer r.Close()
	for r.Next() {
	}
	return r.Err()
}

// inHalves compresses each half of the input by itself.
func inHalves(first, second func([]byte) []byte) func([]byte) []byte {
	return func(p []byte) []byte { return append(first(p[:len(p)/2]), second(p[len(p)/2:])...) }
}

func usual(codec recordbatch.Codec) func([]byte) []byte {
	return func(p []byte) []byte { return logtest.Compress(codec, p) }
}

// lz4Frame returns a frame without checksums. Each block begins with its size.
func lz4Frame(blocks ...[]byte) []byte {
	return slices.Concat([]byte{4, 0x22, 0x4d, 0x18, 0x60, 0x40, 0x82}, slices.Concat(blocks...), make([]byte, 4))
}

func lz4Block(flag uint32, p []byte) []byte {
	return append(binary.LittleEndian.AppendUint32(nil, flag|uint32(len(p))), p...)
}

// zstdStream returns a frame of uncompressed data that declares a window and no size, as a stream encoder does.
func zstdStream(windowLog byte) func([]byte) []byte {
	return func(p []byte) []byte {
		block := binary.LittleEndian.AppendUint32(nil, uint32(len(p))<<3|1)[:3]
		return slices.Concat([]byte{0x28, 0xb5, 0x2f, 0xfd, 0, (windowLog - 10) << 3}, block, p)
	}
}

// A producer cannot send what Kafka's Java client or librdkafka cannot read. Logs of earlier releases can contain it.
func TestProducedRecordsMustBePortable(t *testing.T) {
	const gzip, snappy, lz = recordbatch.CodecGzip, recordbatch.CodecSnappy, recordbatch.CodecLZ4
	repeats := func(p []byte) []byte { return s2.Encode(nil, p) }
	for name, b := range map[string]logtest.Batch{
		"two gzip members": {Codec: gzip, Compress: inHalves(usual(gzip), usual(gzip))},
		"S2":               {Codec: snappy, Compress: repeats},
		"S2 in a later block": {Codec: snappy, Compress: inHalves(xerial, func(p []byte) []byte {
			return append(binary.BigEndian.AppendUint32(nil, uint32(len(repeats(p)))), repeats(p)...)
		})},
		"two LZ4 frames": {Codec: lz, Compress: inHalves(usual(lz), usual(lz))},
		"empty LZ4 block": {Codec: lz, Compress: func(p []byte) []byte {
			return lz4Frame(lz4Block(1<<31, p[:9]), lz4Block(1<<31, nil), lz4Block(1<<31, p[9:]))
		}},
		"LZ4 block that ends with a match": {Codec: lz, Compress: func(p []byte) []byte {
			return lz4Frame(lz4Block(1<<31, p[:100]), lz4Block(0, []byte{0x10, 0, 1, 0}), lz4Block(1<<31, p[105:]))
		}},
	} {
		b.Values = [][]byte{make([]byte, 900)}
		if err := readProduced(b.Bytes()); codeOf(err) != invalid {
			t.Errorf("%s from a producer: %v, want INVALID_RECORD", name, err)
		}
		if _, err := readAll(b.Bytes()); err != nil {
			t.Errorf("%s in a log: %v", name, err)
		}
	}
}

func TestZstdWindows(t *testing.T) {
	skippable := func(p []byte) []byte {
		return append([]byte{0x50, 0x2a, 0x4d, 0x18, 1, 0, 0, 0, 9}, zstdStream(27)(p)...)
	}
	for name, c := range map[string]struct {
		compress func([]byte) []byte
		valid    bool
	}{
		"the window of level 22":  {zstdStream(27), true},
		"in the second frame":     {inHalves(usual(recordbatch.CodecZstd), zstdStream(27)), true},
		"after a skippable frame": {skippable, true},
		"too large for clients":   {zstdStream(28), false},
	} {
		err := readProduced(logtest.Batch{Codec: recordbatch.CodecZstd, Compress: c.compress}.Bytes())
		if c.valid && err != nil || !c.valid && codeOf(err) != invalid {
			t.Errorf("%s: %v, want valid=%v", name, err, c.valid)
		}
	}
}

// Whatever the encoders write with their options is accepted.
func TestOutputOfEncodersIsPortable(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	withOptions := func(p []byte) []byte {
		var b bytes.Buffer
		w := lz4.NewWriter(&b)
		_ = w.Apply(lz4.BlockSizeOption(lz4.Block64Kb), lz4.BlockChecksumOption(random.IntN(2) == 0), lz4.ChecksumOption(random.IntN(2) == 0),
			lz4.SizeOption(uint64(random.IntN(2)*len(p))), lz4.CompressionLevelOption([]lz4.CompressionLevel{lz4.Fast, lz4.Level1}[random.IntN(2)]))
		_, _ = w.Write(p)
		_ = w.Close()
		return b.Bytes()
	}
	whole, _ := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	for i := range 40 {
		var value []byte
		for size := random.IntN(1 << random.IntN(19)); len(value) < size; {
			if from := random.IntN(len(value) + 1); random.IntN(2) == 0 {
				value = append(value, value[from:min(len(value), from+random.IntN(3000))]...)
				continue
			}
			for range random.IntN(400) {
				value = append(value, byte(random.Uint32()))
			}
		}
		for _, b := range []logtest.Batch{
			{Codec: recordbatch.CodecGzip}, {Codec: recordbatch.CodecSnappy}, {Codec: recordbatch.CodecSnappy, Compress: xerial},
			{Codec: recordbatch.CodecLZ4, Compress: withOptions}, {Codec: recordbatch.CodecZstd, Compress: func(p []byte) []byte { return whole.EncodeAll(p, nil) }},
		} {
			b.Values = [][]byte{value}
			if err := readProduced(b.Bytes()); err != nil {
				t.Errorf("value %d of %d bytes, %v: %v", i, len(value), b.Codec, err)
			}
		}
	}
}

// What a producer may send can be read from the log.
func FuzzProduceReader(f *testing.F) {
	for _, c := range codecs[1:6] {
		f.Add(uint8(c.codec), logtest.Batch{Codec: c.codec, Compress: c.compress}.Bytes()[recordbatch.HeaderBytes:])
	}
	f.Fuzz(func(t *testing.T, codec uint8, p []byte) {
		b := logtest.Batch{Codec: recordbatch.Codec(1 + (codec-1)%4), Compress: func([]byte) []byte { return p }}.Bytes()
		if _, err := readAll(b); readProduced(b) == nil && err != nil {
			t.Errorf("accepted, but unreadable: %v", err)
		}
	})
}
