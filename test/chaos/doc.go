// Package chaos tests clusters of real processes with random faults.
//
// # Purpose
//
// Each test in test/cluster causes one failure at a chosen time. In this package the failures are random: package
// internal/chaos draws them from a seed, `quorate dev --faults` injects them, and clients check the guarantees of the
// cluster meanwhile. Another test kills nodes with kill -9 in quick succession, often during their start.
//
// # Usage
//
//	make chaos ROUNDS=20
//	make chaos SECURE=1    # with TLS, while certificates and CAs are replaced
//	make chaos ROUNDS=1 SEED=4711 FAULTS='kill cut'    # repeats the faults of an earlier run
//
// # Guarantees
//
// The output contains each fault and the reactions of the cluster. If a test fails, data and logs of the cluster are
// kept.
//
// # Goroutines
//
// All goroutines end with the test.
package chaos
