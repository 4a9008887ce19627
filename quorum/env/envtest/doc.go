// Package envtest is a network, a file system and a clock with faults, for tests.
//
// # Purpose
//
// It keeps tests compiling that were written for release 0.1.0. Package test/quoratetest runs whole clusters with faults.
//
// # Usage
//
//	network := envtest.NewNetwork()
//	e := &env.Env{Network: network.Host("a"), FS: env.OS("").FS, Clock: envtest.NewClock()}
//
// # Guarantees
//
// Its types are aliases of the types in internal/env/faultenv, and have their guarantees.
//
// # Goroutines
//
// See internal/env/faultenv.
package envtest
