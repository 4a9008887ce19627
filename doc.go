// Package quorate runs a node of Quorate inside another program: a controller, a Kafka-compatible broker, or both.
//
// # Purpose
//
// Quorate is a KRaft-style metadata quorum. A node from this package is the node of `quorate server`, with the same
// settings, TLS and ACLs, and without the web console. docs/embedding.md describes the other roles of a program.
//
// # Usage
//
//	err := quorate.Format(settings, quorate.FormatOptions{ClusterID: id, Voters: voters}) // once
//	node, err := quorate.Start(ctx, settings, quorate.Options{})
//	defer node.Close()
//	err = node.Ready(ctx)
//
// # Guarantees
//
// A node never ends the process, and handles no signals. After a fatal fault it stops, and [Node.Wait] returns the
// error. Start never formats a directory. If Start returns an error, nothing runs and nothing is locked.
//
// # Goroutines
//
// Close and Wait return when all goroutines of the node have ended. If a call to the disk hangs, they return an error;
// the goroutine of that call and the lock of the directory remain until it returns. Any goroutine may call a Node.
package quorate
