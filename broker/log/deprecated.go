package log

import (
	"iter"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/broker/recordbatch"
)

// This file keeps the names of release 0.1.0 that have moved or changed.

type (
	// Deprecated: Use [recordbatch.Batch].
	Batch = recordbatch.Batch
	// Deprecated: Use [recordbatch.Codec].
	Codec = recordbatch.Codec
	// Deprecated: Use [partition.EpochEnd].
	EpochEnd = partition.EpochEnd
	// Deprecated: Use [Range].
	ReadRequest = Range
)

const (
	// Deprecated: Use [recordbatch.CodecNone].
	CodecNone = recordbatch.CodecNone
	// Deprecated: Use [recordbatch.CodecGzip].
	CodecGzip = recordbatch.CodecGzip
	// Deprecated: Use [recordbatch.CodecSnappy].
	CodecSnappy = recordbatch.CodecSnappy
	// Deprecated: Use [recordbatch.CodecLZ4].
	CodecLZ4 = recordbatch.CodecLZ4
	// Deprecated: Use [recordbatch.CodecZstd].
	CodecZstd = recordbatch.CodecZstd
	// Deprecated: Use [recordbatch.HeaderBytes].
	HeaderBytes = recordbatch.HeaderBytes
	// Deprecated: Use [recordbatch.NoProducerID].
	NoProducerID = recordbatch.NoProducerID
	// Deprecated: Use [recordbatch.NoTimestamp].
	NoTimestamp = recordbatch.NoTimestamp
)

// Batches returns the batches in p. It ends after the first error.
//
// Deprecated: Use [recordbatch.All].
func Batches(p []byte) iter.Seq2[Batch, error] { return recordbatch.All(p) }

// NextBatch returns the first batch in p, and the bytes after it.
//
// Deprecated: Use [recordbatch.Next].
func NextBatch(p []byte) (b Batch, rest []byte, err error) { return recordbatch.Next(p) }
