// Package logend compares the logs of a partition's replicas by their ends.
//
// # Purpose
//
// After a power loss, no replica of a partition is known to have all committed records. The active controller and
// `quorate partition elect --unclean` then need the replica with the most complete log (KIP-966, unclean recovery), and
// the offsets that even this replica lacks.
//
// # Usage
//
//	best := logend.Best(logs)
//	first, end := logend.Loss(logs, best)
//
// # Guarantees
//
// A member is a replica that left the ISR or the ELR only because of the power loss. If a member still has all committed
// records, [Best] returns a log that has them too. Otherwise it returns a log that has at least the records of every
// member. The result depends only on the arguments.
//
// # Goroutines
//
// The package starts no goroutines and has no state.
package logend
