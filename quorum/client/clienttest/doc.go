// Package clienttest is a controller whose responses a test defines.
//
// # Purpose
//
// It keeps tests compiling that were written for release 0.1.0. Package quorum/quorumtest runs real controllers.
//
// # Usage
//
//	controller := clienttest.Start(t, clienttest.Handlers{CreateTopics: create})
//
// # Guarantees
//
// Its types are aliases of the types in internal/client/clienttest, and have their guarantees.
//
// # Goroutines
//
// See internal/client/clienttest.
package clienttest
