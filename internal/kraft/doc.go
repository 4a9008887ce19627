// Package kraft translates between Quorate's metadata records and the metadata log of Apache Kafka 3.9 to 4.4.
//
// # Purpose
//
// Kafka's brokers can follow Quorate's controllers, and a cluster can move between the two systems. Both need Kafka's
// metadata records, control records, batches and snapshots.
//
// # Usage
//
// [Batch], [VotersBatch] and [WriteSnapshot] write Kafka's formats. [Decode] and [DecodeControl] read its records. A
// level in this package is always a level of Kafka's feature metadata.version, which selects the versions of records.
//
// # Guarantees
//
// Each of Quorate's records becomes exactly one of Kafka's, so offsets are equal in both logs. A record that Kafka does
// not have becomes its NoOp record. The bytes depend only on the arguments. They must not change between releases,
// because Kafka's brokers store them.
//
// The decoders accept any bytes, and allocate at most a small multiple of their size. An unknown type, version or
// tagged field is an error.
//
// # Goroutines
//
// The package starts none, and has no state.
package kraft
