// Package runner has the steps that `quorate dev` and package quoratetest share when they run a plan.
//
// # Purpose
//
// Package cluster decides, and is pure. The steps here write files or send requests, but are the same for processes and
// for nodes in memory.
//
// # Usage
//
// Before the first start, a runner calls [Certify] for a secure cluster, and formats each node with [FormatOptions]. When
// the nodes are ready, it calls [CreateUsers]. It takes the actions of a step that wipes a controller inside [Replace].
//
// # Guarantees
//
// The nodes receive neither a password nor the key of the CA.
//
// # Goroutines
//
// The package starts none.
package runner
