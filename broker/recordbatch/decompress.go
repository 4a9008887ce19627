package recordbatch

import (
	"bytes"
	"errors"
	"io"
	"runtime"
	"sync"
)

// Codec is the codec with which the records of a batch are compressed.
type Codec uint8

// The codecs that Kafka supports.
const (
	CodecNone Codec = iota
	CodecGzip
	CodecSnappy
	CodecLZ4
	CodecZstd
)

// String returns the name of the codec in Kafka's compression.type.
func (c Codec) String() string {
	if names := [...]string{"none", "gzip", "snappy", "lz4", "zstd"}; int(c) < len(names) {
		return names[c]
	}
	return "unknown"
}

// Limits for decompression. They are necessary because a compressed batch of a few hundred bytes can contain many
// gigabytes of records.
const (
	// plainBytesMax limits the decompressed size of a batch's records: it may exceed the compressed size by this number
	// of bytes.
	plainBytesMax = 64 << 20
	// bufferBytes is the initial size of the buffer for decompressed records. It grows to the size of the largest record.
	bufferBytes = 64 << 10
	// largeBytes is the smallest size of a large buffer. Large buffers are not pooled.
	largeBytes = 1 << 20
	// largeMax is the number of batches that may have large buffers at the same time.
	largeMax = 2
	// decompressingMin is the number of batches that may be decompressed at the same time on a machine with few
	// processors.
	decompressingMin = 4
)

var (
	decompressing = make(chan struct{}, max(decompressingMin, runtime.GOMAXPROCS(0)))
	large         = make(chan struct{}, largeMax)
	sources       [CodecZstd + 1]sync.Pool
)

// errTooLarge means that the decompressed records of a batch exceed the size limit.
var errTooLarge = errors.New("recordbatch: decompressed records exceed the limit")

// decoder decompresses records that are compressed with one codec.
type decoder interface {
	// open returns a reader of the decompressed records. p contains the compressed records, and s.in reads the same
	// bytes.
	open(s *source, p []byte) (io.Reader, error)
}

// source decompresses the records of one batch at a time.
type source struct {
	codec   Codec
	decoder decoder
	in      bytes.Reader
	plain   io.Reader
	buf     []byte // holds what fill returned last
	left    int    // decompressed bytes that the batch may still have
	large   bool   // takes one of largeMax places
	// portable is set if the records must be readable for clients: see checkPortable.
	portable bool
}

// openSource starts to decompress the records in p. bytesMax limits their size after decompression. openSource waits
// while too many other batches are being decompressed. The caller must close the source.
func openSource(codec Codec, p []byte, bytesMax int, portable bool) (*source, error) {
	if codec > CodecZstd {
		return nil, errors.New("unknown codec")
	}
	if portable {
		if err := checkPortable(codec, p); err != nil {
			return nil, err
		}
	}
	decompressing <- struct{}{}
	s, _ := sources[codec].Get().(*source)
	if s == nil {
		s = &source{codec: codec, decoder: newDecoder(codec), buf: make([]byte, 0, bufferBytes)}
	}
	s.in.Reset(p)
	s.left, s.portable = bytesMax, portable
	var err error
	if s.plain, err = s.decoder.open(s, p); err != nil {
		s.close()
		return nil, err
	}
	return s, nil
}

// Read reads decompressed bytes. It returns errTooLarge when the batch exceeds its size limit.
func (s *source) Read(p []byte) (int, error) {
	n, err := s.plain.Read(p)
	if s.left -= n; s.left < 0 {
		return 0, errTooLarge
	}
	return n, err
}

// fill decompresses more bytes until it has at least n unread bytes, and returns all unread bytes. rest contains the
// bytes that the caller has not used from the previous result. If there are fewer than n bytes, fill also returns an
// error, which is io.EOF at the end of the records.
func (s *source) fill(rest []byte, n int) ([]byte, error) {
	s.buf = append(s.buf[:0], rest...)
	for len(s.buf) < n {
		if len(s.buf) == cap(s.buf) {
			s.takeLarge(2 * cap(s.buf))
			s.buf = append(make([]byte, 0, 2*cap(s.buf)), s.buf...)
		}
		more, err := s.Read(s.buf[len(s.buf):cap(s.buf)])
		s.buf = s.buf[:len(s.buf)+more]
		if err != nil {
			return s.buf, err
		}
	}
	return s.buf, nil
}

// takeLarge must be called before a buffer of n bytes is allocated. If the buffer is large, takeLarge waits until fewer
// than largeMax other batches have large buffers.
func (s *source) takeLarge(n int) {
	if n >= largeBytes && !s.large {
		large <- struct{}{}
		s.large = true
	}
}

func (s *source) close() {
	s.in.Reset(nil)
	if s.large {
		<-large
	} else {
		sources[s.codec].Put(s)
	}
	<-decompressing
}
