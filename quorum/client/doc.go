// Package client sends requests to the active controller of a cluster.
//
// # Purpose
//
// Only the active controller changes metadata, and another controller can become active at any time. A [Client] finds
// the active controller, follows it, and reports whether a request may have been executed.
//
// # Usage
//
//	c, err := client.New(client.Config{Controllers: []string{"127.0.0.1:9192"}})
//	defer c.Close()
//	topic, err := c.CreateTopic(ctx, client.Topic{Name: "shards", Partitions: 64})
//	if r, ok := client.AsRefusal(err); ok { … r.Code … }
//
// A [Client] is a grpc.ClientConnInterface, so the generated gRPC clients can use it for all other requests:
//
//	response, err := controllerpb.NewOperatorApiClient(c).ElectLeaders(ctx, request)
//
// metadata.Watch, metadata.Via and alterpartition.Via take a Client too.
//
// # Guarantees
//
// Whether a request is repeated depends on what happened to it:
//   - It was never sent, or was refused with NOT_CONTROLLER: the client repeats it until its context ends.
//   - It was sent and not answered: the client repeats a read without limit. It repeats a change at most once, and only
//     if making the change twice has no effect. Otherwise the error is [ErrOutcomeUnknown], and the caller must read
//     the state before it retries.
//
// A change returns when the quorum has committed it. Brokers apply it a moment later. A request whose context has no
// deadline ends after 30 seconds.
//
// A controller that is paused or unreachable does not delay the search for the active one.
//
// # Goroutines
//
// The client searches for the active controller on its own goroutines. Close waits until they have ended. All methods may
// be called from any goroutine.
package client
