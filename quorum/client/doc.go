// Package client sends requests to the active controller of a cluster.
//
// # Purpose
//
// Only the active controller changes metadata, and another controller can become active at any time. A [Client] finds
// the active controller, follows it, and reports whether a request may have been executed.
//
// # Usage
//
// A [Client] is a grpc.ClientConnInterface, so the generated gRPC clients can use it:
//
//	c, err := client.New(client.Config{Network: env.OS("").Network, Controllers: []string{"127.0.0.1:9093"}})
//	defer c.Close()
//	response, err := controllerpb.NewOperatorApiClient(c).CreateTopics(ctx, request)
//	if r, ok := client.AsRefusal(err); ok { … r.Code … }
//
// alterpartition.Via and metadata.Via take a Client too.
//
// # Guarantees
//
// Whether a request is repeated depends on what happened to it:
//   - It was never sent, or was refused with NOT_CONTROLLER: the client repeats it until its context ends.
//   - It was sent and not answered: the client repeats a read without limit. It repeats a change at most once, and only
//     if making the change twice has no effect. Otherwise the error is [ErrOutcomeUnknown], and the caller must read
//     the state before it retries.
//
// A controller that is paused or unreachable does not delay the search for the active one.
//
// # Goroutines
//
// The client searches for the active controller on its own goroutines. Close waits until they have ended. All methods may
// be called from any goroutine.
package client
