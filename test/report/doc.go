// Command report turns the output of `go test -json` into the output of `make test`.
//
// # Purpose
//
// Without -v, go test does not show which tests were skipped or slow. With -v, it prints too much. The command prints
// one line for each package and the output of failed tests, as go test does without -v. At the end of a run it lists
// the slowest tests, the skipped tests with their reasons, and the failed tests.
//
// # Usage
//
//	go test -json ./... | tee run.json | go run ./test/report
//	go run ./test/report -summary < run.json
//
// # Guarantees
//
// Lines that are not JSON are printed unchanged. So is the output of a test that has not ended when its package or the
// input ends, for example after a timeout. The exit code is 1 only if the input could not be read: the caller must check
// the exit code of go test.
//
// # Goroutines
//
// The command starts no goroutines.
package main
