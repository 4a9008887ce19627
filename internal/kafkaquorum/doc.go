// Package kafkaquorum serves Kafka's protocol on the GRPC listener of a controller.
//
// # Purpose
//
// Kafka's tools (--bootstrap-controller, KIP-919) and Kafka's brokers use the same address as Quorate's nodes and
// commands. This package connects the Kafka server that brokers use with a controller, which has no code for Kafka's wire
// format.
//
// # Usage
//
//	n, err := quorum.New(cfg)
//	kafkaquorum.Attach(n, kafkaquorum.Config{ … })
//	err = n.Run(ctx)
//
// # Guarantees
//
// A request has the same rules, rights and audit lines as on a broker, and takes the path of a gRPC call inside the
// controller. A controller that is not active answers reads from its own metadata, and changes with NOT_CONTROLLER. If it
// is unknown whether a change was made, the error is REQUEST_TIMED_OUT.
//
// # Goroutines
//
// The controller runs the Kafka server, and waits for it when it stops.
package kafkaquorum
