// Package quota measures what clients use on one broker, and calculates how long they must wait.
//
// # Purpose
//
// Quotas are records in the metadata log (KIP-13, KIP-124, KIP-599, KIP-612). This package finds the quotas of a
// client, and keeps a token bucket for each. Package kafka delays the clients.
//
// # Usage
//
//	m := quota.NewManager(clock)
//	client = m.Client(image, user, clientID, client)    // for each request; nil if the cluster has no quotas
//	delay := client.Use(quota.Produce, bytes)
//
// # Guarantees
//
// A client that was idle may use 10 seconds of its quota at once, as with Kafka's default windows. Beyond that, its
// delay is the time in which the quota pays for the excess, up to a limit for each [Kind]. A changed quota starts with a
// full bucket. Memory is limited, whatever client ids are used.
//
// # Goroutines
//
// The package starts none. All methods may be called from any goroutine. A request takes no lock unless the image or
// its client id has changed.
package quota
