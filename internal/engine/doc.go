// Package engine contains the rules that every broker follows, whatever it stores.
//
// # Purpose
//
// Quorate's broker and package member both run on this package, so the rules that protect data exist once. A [Member]
// registers the broker, follows the metadata, and starts and stops it in order. A [Host] applies each image to the
// replicas, and reports lost logs, deletions and log ends. A [Partition] drives the state of one replica and sends its ISR
// changes. The program provides a [Service], a [Storage] and a [Replica] for each log.
//
// # Usage
//
//	m, err := engine.New(cfg)
//	host := engine.NewHost(engine.HostConfig{Links: m.Links(), …}, storage)
//	err = m.Run(ctx, service, host, stops)
//
// # Guarantees
//
// No log is opened or deleted before the controller has received how the previous process ended and which logs are
// missing. Nothing is deleted because of old metadata, or before an operator has confirmed an offline recovery of the
// quorum. A replica gets a role only after it is listed on disk.
//
// # Goroutines
//
// [Member.Run] starts a fixed number of goroutines and waits for them. A partition has two locks and no goroutine.
package engine
