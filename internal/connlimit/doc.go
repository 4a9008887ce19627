// Package connlimit chooses the connection that a listener closes at its limit.
//
// # Purpose
//
// Any peer can open connections. If a listener refused the newest one at its limit, or closed the oldest one, a flood from
// one host would lock out all others. So it closes the oldest connection of the host that has the most.
//
// # Usage
//
//	if set.Len() >= limit { closeAndRemove(set.Evictee(nil)) }
//	set.Add(conn, conn.RemoteAddr())
//
// # Guarantees
//
// An IPv6 subnet counts as one host. Remove and Evictee take linear time, so a Set suits limits of about 100.
//
// # Goroutines
//
// The package starts none. The lock of its owner protects a Set.
package connlimit
