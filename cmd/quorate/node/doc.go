// Package node connects a node to a process of its own: the web console, a supervisor, and the exit after a fault.
//
// # Purpose
//
// The node itself is in internal/node, and other programs start it with package quorate. This package also keeps the
// names that earlier releases exported.
//
// # Usage
//
// [RunOptions.Context] returns a context for quorate.Start. [Run] runs a node with a loaded [Config].
//
// # Guarantees
//
// Faults can be injected only if a supervisor has passed a socket. Only RunOptions.Exit ends the process.
//
// # Goroutines
//
// One goroutine watches the supervisor, if there is one.
package node
