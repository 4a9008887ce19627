// Package panics keeps a panic in the handler of one request from ending the node.
//
// # Purpose
//
// If a request could end a node, a client could end all nodes by repeating it. So a panic fails only its request. The
// exception is a panic in code that changes logs or other shared state. That state may be inconsistent or locked
// afterwards, so the process ends, and other replicas take over.
//
// # Usage
//
//	catcher := panics.NewCatcher(logger, clock.Now)
//	…
//	defer catcher.Recover("Metadata", func() { err = panics.ErrPanicked })
//
// # Guarantees
//
// Every recovered panic is counted. Its stack is logged at most once a minute for each type of request.
//
// # Goroutines
//
// The package starts none. All methods may be called from any goroutine.
package panics
