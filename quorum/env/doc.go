// Package env is the network, the file system and the clock of a node or a client.
//
// # Purpose
//
// Configurations in this module take these types. With this package, other modules can create and implement them.
//
// # Usage
//
//	c, err := client.New(client.Config{Network: env.OS("").Network, Controllers: addresses})
//
// # Guarantees
//
// Its types are aliases of the types in internal/env, and have their guarantees.
//
// # Goroutines
//
// See internal/env.
package env
