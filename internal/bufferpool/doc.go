// Package bufferpool keeps buffers for gRPC's messages and frames.
//
// # Purpose
//
// gRPC's own pool clears a buffer each time it is used, and has no size between 32 KiB and 1 MiB. A broker that
// replicates records would spend about 7 % of its processor time on this.
//
// # Usage
//
//	experimental.SetDefaultBufferPool(new(bufferpool.Pool)) // in an init function of the program
//
// # Guarantees
//
// A buffer keeps its old content. gRPC writes every byte that it sends or decodes, so this content is never read.
//
// # Goroutines
//
// All methods may be called from any goroutine. The package starts none.
package bufferpool
