// Package gate authenticates and authorizes the calls to the GRPC listener of controllers and brokers.
//
// # Purpose
//
// Every call passes the same checks before its handler runs: the certificate of the connection, the method's row in the
// table of rights, and the node id in the request. The gate also removes forbidden topics and configurations from requests
// and responses. So handlers check no rights. They get the caller from [security.CallerOf].
//
// # Usage
//
//	g := gate.Gate{TLS: store, Authorizer: authorizer, Audit: audit, Image: newestImage}
//	server := grpc.NewServer(g.ServerOptions()...)
//	err := server.Serve(g.Listen(listener, &connections, connectionsMax))
//
// # Guarantees
//
// A method without a row is refused. A node can act only under its own id, and only a broker can act for a client.
// Refusals and changes are audited.
//
// If the listener accepts plain text, a peer without TLS may call every method under any id, because nothing
// distinguishes it from a node.
//
// # Goroutines
//
// The listener has the goroutines of [certs.Store.Listen]. All methods may be called from any goroutine.
package gate
