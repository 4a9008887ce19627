// Package certstest creates certificates and their files for tests.
//
// # Purpose
//
// Tests of listeners need stores with real files, which they can replace or revoke.
//
// # Usage
//
//	ca := certstest.New(t, clusterID)
//	store := ca.Store(t, certstest.Controller(1001))
//
// # Guarantees
//
// All files are in temporary directories of the test. Any error ends the test.
//
// # Goroutines
//
// The package starts none. A store reads changed files only if the test calls its Run or Reload method.
package certstest
