// Package datadir formats, identifies and locks the data directory of a node.
//
// # Purpose
//
// Whole nodes and embedded controllers use the same files, so every command works on the directories of both.
//
// # Usage
//
// [Format] runs once. Each start calls [Identify], [AcquireLock] and [FinishRecovery], in this order.
//
// # Guarantees
//
// Format creates a completely formatted directory or none. Identify changes nothing. One node at a time has the lock,
// also within one process.
//
// # Goroutines
//
// The package starts none.
package datadir
