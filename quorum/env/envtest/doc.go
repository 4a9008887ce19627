// Package envtest is a network, a file system and a clock with faults, for tests.
//
// # Purpose
//
// A program with a controller or a member can run on simulated machines, which are killed, cut off and lose their power.
// examples/kv tests itself in this way. Package test/quoratetest runs whole Quorate clusters with faults.
//
// # Usage
//
//	network := envtest.NewNetwork()
//	m := envtest.NewMachine(network, "a")
//	m.Start(func(ctx context.Context) error { return run(ctx, m.Env()) })
//	network.Isolate("a")
//	err := m.PowerOff(nil)
//
// # Guarantees
//
// Synced data survives every fault. Except for [Machine], the types are aliases of the types in internal/env/faultenv, and
// have their guarantees.
//
// # Goroutines
//
// A Machine has one goroutine for its program. All methods may be called from any goroutine, but not by the program.
package envtest
