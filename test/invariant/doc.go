// Package invariant checks metadata images and the changes between them.
//
// # Purpose
//
// It keeps tests compiling that were written for release 0.1.0.
//
// # Usage
//
//	err := invariant.Image(im)
//
// # Guarantees
//
// Its types are aliases of the types in internal/chaos/invariant, and have their guarantees.
//
// # Goroutines
//
// See internal/chaos/invariant.
package invariant
