// Package metadatastream sends the metadata log to brokers, observers and watchers.
//
// # Purpose
//
// Every controller that has caught up serves the gRPC service MetadataStream. A broker sends its position in the log
// and receives all entries after this position. If these entries are no longer available, it receives a snapshot. An
// observer receives the same without secrets. A watcher (ReaderApi.Watch) receives typed messages: the differences
// between the controller's own images before and after each entry.
//
// # Usage
//
//	s := metadatastream.New(cfg, node, raft, machine)
//	controllerpb.RegisterMetadataStreamServer(grpcServer, s)
//
// # Guarantees
//
// A stream contains only applied entries, in order and without gaps. The controller sends its own log position in the
// first message, and repeats it regularly while there are no new entries. So a broker detects a controller that is
// behind. If a broker has the same offset but a different checksum chain, the stream ends with an error and an alarm.
// Observers and watchers cause no alarm.
//
// Nothing is queued for a stream, so a slow receiver delays neither the controller nor other receivers. A stream that is
// not read keeps at most one image or 64 entries in memory, which it shares with the controller. A controller serves at
// most 128 observers and watchers.
//
// # Goroutines
//
// gRPC starts one goroutine for each stream. The goroutine ends when the stream breaks or Config.Stopped is closed.
package metadatastream
