// Package cluster starts clusters of real processes for the tests in this directory.
//
// # Purpose
//
// Only a test with real processes, real disks and independent clients can show that acknowledged records survive the
// failure of nodes. This package starts `quorate dev`, and kills, pauses and restarts its nodes. It produces and
// consumes records with franz-go, and checks that all acknowledged records are stored.
//
// # Usage
//
//	c := cluster.Start(t, cluster.Options{Set: []string{"replica.lag.time.max.ms=3000"}})
//	w := c.StartWriters(t, "orders", cluster.WriterOptions{Idempotent: 2, Plain: 1})
//	c.Kill(t, c.Leader(t, "orders", 0))
//	w.Stop(t)
//	c.VerifyAcknowledged(t, w)
//
// The tests here need signals, real files, descriptors or the command line. Other tests of whole clusters are a [Scenario]
// in cmd/quorate, which runs in virtual time.
//
// A [Hook] kills a process exactly when it reaches a point in the code. The points are the calls of env.At:
//
//	h := cluster.NewHook(t, "log.roll.begin")
//	c.Restart(t, 2, h.Env())
//	h.Arm(t)
//	h.AwaitKill(t, time.Minute)
//
// # Guarantees
//
// When a test ends, all its processes have ended. dev must exit with code 0. Processes that still run are killed, and
// the test fails. If a test fails, the data and logs of its cluster are kept, and the test logs their directory.
//
// # Goroutines
//
// [Writers.Stop] stops the goroutines of the writers. Several goroutines may use a Cluster. Tests that wait for
// conditions call t.Parallel, and four of them run at the same time. Tests that depend on exact timing run alone.
package cluster
