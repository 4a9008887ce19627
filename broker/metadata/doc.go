// Package metadata follows the metadata log of the controllers for observers and brokers.
//
// # Purpose
//
// [Watch] gives any program the current metadata image, and then its changes with their causes. The other names are the
// parts of a broker.
//
// A [Follower] reads the metadata stream of one controller at a time and applies its entries or snapshot. If the stream
// is silent, behind, or does not continue the image, it changes to another controller. A [Cell] contains the newest
// image and lets goroutines wait for changes. An [AppliedPosition] stores on disk how far the broker has applied the
// metadata, so that it never applies older metadata after a restart (KAFKA-15605).
//
// # Usage
//
//	for u, err := range metadata.Watch(ctx, client) {
//		if err != nil { … }
//		for _, p := range u.Changes().Partitions { … p.Topic, p.New … }
//	}
//
//	f := metadata.New(cfg, metadata.Via(client))
//	err := f.Run(ctx, position) // calls cfg.Taken with each new image
//
// # Guarantees
//
// Each new image is the result of a complete entry that was applied to the previous image, or of a complete snapshot
// that is not older. The metadata offset never decreases, except when an offline recovery of the quorum has started a
// new lineage of the log. If a controller has different metadata at the same offset, the follower keeps its image and
// reports an alarm.
//
// # Goroutines
//
// Run uses the goroutine of its caller, and another one for the open stream. Watch starts both, and waits for their end
// when its loop ends. All other methods may be called from any goroutine.
package metadata
