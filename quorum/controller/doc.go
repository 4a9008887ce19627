// Package controller decides what the active controller writes to the metadata log.
//
// # Purpose
//
// For each request and each event there is a pure function that takes a [View] and the request and returns a
// [Decision]: the records to write, the answer, and the reasons. The answer may be sent when these records, and all
// records in the view's image, are committed. The package contains the rules of Kafka's KRaft controller. The
// documentation of each request lists its rules, and its errors in the order in which they are checked.
//
// # Usage
//
//	d, err := controller.AlterPartition(view, request)
//	if err != nil { … }             // the whole request is refused, and nothing is written
//	propose(d.Records, d.Atomic)    // the caller replays them into its pending image at once
//	if d.Liveness != nil { liveness = *d.Liveness }
//	answer(d.Response)              // when d.Records and all records in the view's image are committed
//
// # Guarantees
//
// A function depends only on its arguments: it uses no clock, no shared state, and only the given source of randomness.
// The same view and request give the same decision. Records can always be replayed on the image of the view. If a
// decision is not atomic, its records may be split anywhere: after each part all invariants hold, and the next decision
// completes the rest. The records of an atomic decision are written as one entry. Only partition_change.go creates
// PartitionChange records, and only choose_leader.go and report_log_ends.go choose leaders.
//
// # Goroutines
//
// The package starts none and holds no lock. A View may be used by one goroutine at a time, because its source of
// randomness may not be shared.
package controller
