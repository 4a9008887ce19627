// Package certs does all TLS handshakes of nodes and commands, and identifies their peers.
//
// # Purpose
//
// A certificate of a trusted certificate authority (CA) proves one node of one cluster, or one user. Every listener and
// every dialer checks certificates with the same function, so none can omit a check. The package also contains a small
// CA, [Authority], for clusters whose operators have none.
//
// # Usage
//
//	store, err := certs.Open(cfg)
//	go store.Run(ctx) // reads changed files
//	conn, err := store.Accept(ctx, raw)
//	peer := certs.PeerOf(conn)
//	conn, err = store.Network(network, certs.Controller(1001)).Dial(ctx, address)
//
// # Guarantees
//
// A connection is returned only if the peer's chain leads to a trusted CA, is valid now, permits its use and is not
// revoked. While [Store.Run] runs, a connection is closed within [ReloadInterval] after this has stopped being true.
// Sessions are never resumed, so every connection is checked with the current files. An invalid file never replaces a
// valid one.
//
// # Goroutines
//
// The listener of [Store.Listen] has one goroutine, and one for each handshake in progress. Its Close method waits for
// them. All methods may be called from any goroutine.
package certs
