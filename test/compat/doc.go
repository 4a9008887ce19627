// Package compat tests that the data and the programs of earlier releases keep working.
//
// # Purpose
//
// releases.txt lists the releases. The directory testdata/VERSION contains what a release has left behind: its Go API,
// the names that its users know, and data directories that it has written. exceptions.txt lists what no longer works.
//
// # Usage
//
//	go test ./test/compat       opens the data directories
//	make compat                 compares the Go API and the names; the program for this is in .ci/tools/compat
//	make upgrade                runs the previous release and this one in one cluster
//	.ci/compat record VERSION   writes testdata/VERSION
//
// # Guarantees
//
// Only the last two commands need the history of the repository. Their tests have the build tag "release".
//
// # Goroutines
//
// The nodes of a test stop before the test ends.
package compat
