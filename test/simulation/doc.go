// Package simulation runs whole clusters in virtual time, breaks them, and checks that they keep their guarantees.
//
// # Purpose
//
// Most faults of a distributed system need a rare order of events. A cluster of processes needs about ten seconds for
// each injected fault. The simulation runs the same controllers, brokers and clients more than 20 times faster than real
// time, so that it can try tens of thousands of rounds.
//
// # Usage
//
//	make sim ROUNDS=1000 SEED=7
//
// Each seed selects the faults of one cluster. A seed does not determine the order of goroutines, so a failure may need
// several runs of its seed. The report of a failure contains how many of 20 repeats failed, and only those faults that are
// needed for it. EXPLAIN=0 omits these repeats, and JOBS sets the number of processes.
//
//	make sim-bugs
//
// plants known bugs one by one, and prints how many rounds the simulation needs to find each of them.
//
// # Guarantees
//
// A round has at least one fault, the recovery from it, and 5 seconds of virtual time. Nodes that lose power lose a random
// part of what they have not synced. Clients produce, commit offsets, run transactions and change topics, most of all when
// a fault begins. Meanwhile an operator moves partitions, transfers the active role and replaces controllers.
//
// The load of the machine has no effect on a result. The simulation does not use TLS. A paused node is cut off, but its
// goroutines continue to run.
//
// # Goroutines
//
// All goroutines of a cluster run in one bubble of testing/synctest. [Run] waits until they have ended.
package simulation
