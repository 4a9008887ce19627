// Package migrate moves the data directory of a stopped node from Apache Kafka to Quorate, and back.
//
// # Purpose
//
// Both systems store partition logs in the same format, so only the metadata log is translated. No segment is copied.
//
// # Usage
//
// [Import] and [Export] work on the directory of one node. A quorum of several controllers needs two rounds. First each
// controller saves its translated metadata in a file. Then each node gets all these files, and continues from the one
// with the most advanced log.
//
// # Guarantees
//
// Nothing in the directory changes before all checks have passed. At no time can both systems start on it. After a
// crash at any point, the same call completes the move. Controllers that get the same files start with equal metadata.
//
// # Goroutines
//
// The package starts none that outlive a call. A call holds the lock of the directory, which both systems use.
package migrate
