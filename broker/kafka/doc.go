// Package kafka serves the Kafka protocol to clients.
//
// # Purpose
//
// A [Server] accepts connections, decodes requests, calls the handler of each API, and sends the responses. table.go
// lists the APIs and versions. The package stores no records and decides nothing about the cluster: records go to
// [Partitions], changes to [Admin], and metadata comes from the broker's image.
//
// A server with a [Controller] runs on a controller. It serves the administrative APIs with the same handlers, and the
// APIs that only Kafka's brokers use.
//
// # Usage
//
//	cfg := kafka.DefaultConfig()
//	if err := cfg.Validate(); err != nil { … }
//	s := kafka.NewServer(cfg, kafka.Backend{ … }, env.Clock, log, kafka.NewMetrics(registry))
//	ln, err := env.Network.Listen(ctx, address)
//	err = s.Run(ctx, kafka.Listener{Listener: ln, Name: "KAFKA"})    // until ctx ends
//	s.Notify(partition)    // called by a partition when a waiting request may be complete
//
// # Guarantees
//
// The requests of a connection take effect in their order, and the responses have the same order. Each request is
// answered once, or its connection is closed. A response contains only broker addresses of the listener that received
// the request. Clients of a broker never receive NOT_CONTROLLER. If it is unknown whether a change
// was made, they receive REQUEST_TIMED_OUT. A Produce request with acks=-1 is acknowledged after
// [Partition].IsReplicated has returned true, and only if the broker has led the partition without interruption since
// the append.
//
// On a listener with SASL, only the requests of the login are parsed until the login has succeeded. Such connections use
// none of the memory that clients share. A connection is closed within seconds after its credential is withdrawn.
//
// An invalid request, a request above a limit or a peer that stops sending closes only its own connection. [Config]
// limits memory: buffers of incoming requests, decoded requests, records in responses, pending requests of a
// connection, and connections.
//
// # Goroutines
//
// [Server.Run] starts up to three goroutines for each listener, one for waiting requests, two for each connection, and
// one for each forwarded request up to ForwardedMax. It waits for all of them. A waiting Produce or Fetch request needs
// no goroutine. Of the two goroutines of a connection, one reads requests and runs their handlers. The other one builds
// large responses and writes all responses. [Server.Notify] may be called from any goroutine.
package kafka
