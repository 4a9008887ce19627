// Package reader answers the read requests of the gRPC API from a metadata image.
//
// # Purpose
//
// It keeps programs compiling that were written for release 0.1.0. Every node already serves these requests: send them
// with package quorum/client.
//
// # Usage
//
//	controllerpb.RegisterReaderApiServer(server, reader.New(source))
//
// # Guarantees
//
// [Server] is an alias of the type in internal/reader, and has its guarantees.
//
// # Goroutines
//
// None. Requests run on the goroutines of the gRPC server.
package reader
