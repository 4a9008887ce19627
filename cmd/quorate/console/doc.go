// Package console serves the web console of a node.
//
// # Purpose
//
// An operator sees at a glance whether the cluster is healthy, what is wrong and why. The pages show the same facts as
// the commands, and update by themselves.
//
// # Usage
//
//	c, err := console.New(console.Config{Env: e, NodeID: 1, Controllers: addresses})
//	defer c.Close()
//	mux.Handle("GET /", c)
//
// # Guarantees
//
// The console only reads, unless [Config.Faults] is set. It sends requests to other nodes only while a browser shows a
// page, and at most once per second, however many browsers there are. It serves no page to other web sites (see
// [Guard]). It reads the metadata as its node, so the HTTP listener must admit only users who may read all of it. The
// pages of groups show only what the [Viewer] may describe.
//
// # Goroutines
//
// The goroutines of the HTTP server call [Console.ServeHTTP]. One of them reads the state of the cluster, and the others
// wait for it. [Console.Close] closes the connections.
package console
