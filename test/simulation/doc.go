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
// A round has at least one fault, the recovery from it, and 5 seconds of virtual time. Nodes that lose power lose all that they
// have not synced, or random pages of it. Clients produce, commit offsets, run transactions and change topics, most of all when
// a fault begins. Meanwhile an operator moves partitions, transfers the active role and replaces controllers.
//
// The seed also selects one of three flavours:
//
//   - Plain (half of the seeds): at most one broker loses data in a round, to a power loss, an I/O error, damage or a wipe.
//     Nothing may be lost.
//   - Synced (seed mod 4 = 2): all topics have flush.messages=1, and any set of nodes loses power. Nothing may be lost.
//   - Storage (seed mod 4 = 3): topics with and without flush.messages=1, and a compacted one. Several replicas lose power,
//     have I/O errors or are damaged at once, so the last copy of a record can be destroyed. Around each such fault, the
//     checker reads all disks itself. A record that still had a good copy must be served by every replica after the round.
//     A gap is permitted only where the status has named lost offsets. The status must never be healthy for 6 seconds
//     while a partition or the coordinator acknowledges nothing.
//
// It selects the shape of the cluster too. With seed mod 7 = 3 or 6, the cluster is secure: TLS between all nodes, SCRAM for
// the clients, and an authorizer on each node. With seed mod 7 = 4 or 6, the controllers are also the brokers 1 to 3.
//
// Only brokers' files are damaged, because the simulated stores of Raft are not the real ones.
//
// The load of the machine has no effect on a result. A paused node is cut off, but its goroutines
// continue to run.
//
// # Goroutines
//
// All goroutines of a cluster run in one bubble of testing/synctest. [Run] waits until they have ended.
package simulation
