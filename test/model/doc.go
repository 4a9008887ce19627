// Package model searches simulated clusters for sequences of events that violate a guarantee.
//
// # Purpose
//
// A [World] is one state of a small cluster. It has three brokers, a topic with one or two partitions, an active
// controller that can fail over, and a network that loses, repeats and delays messages. The model runs the real code:
//
//   - package quorum/controller makes the decisions of the controller.
//   - package broker/partition handles the events of each partition.
//   - package fsm/image applies metadata records.
//   - package fsm decides whether an entry of a previous controller is applied.
//
// The model itself simulates only the messages, the metadata position of each broker, and the logs of the partitions. A
// log is a list of records, and each record consists of its leader epoch and a value.
//
// Other worlds have no cluster, but a coordinator and its clients:
//
//   - In a group world, package coordinator/group has two members that share one partition.
//   - In a transaction world, package coordinator/transaction has two producers with the same transactional id. One of them
//     becomes a zombie. Each transaction has a record in two partitions, whose producer state is that of package log.
//
// The model runs a machine as package coordinator does, and sends an answer when its records are replicated. A new
// coordinator loads only the replicated records. Each client sends one request at a time.
//
// The search is breadth first. It tries every possible step in every reached state. Steps that are failures are limited
// by a [Budget]. Other steps are not limited. For a sample of the states, the search also checks that the cluster
// recovers when no further failures occur.
//
// # Usage
//
//	r := model.Search(model.Worlds()[0], model.NoBug, 20_000)
//	if r.Violation != nil { fmt.Print(r.Transcript()) }
//
// The test searches all [Worlds] with a small number of states. The environment variable MODEL_STATES sets another
// number, and MODEL_WORLDS selects worlds (see make model). To test the search itself, the model can add each of the
// [Bugs] to its calls of the real code. The search must find every bug.
//
// The transcript of a violation lists the steps that lead to it. It has the same format as the transcripts of package
// quorum/controller (see package lines) and of package broker/partition. It can be added to testdata.
//
// # Guarantees
//
// The same world, bug and budget always give the same search. Each violation is real, because every step calls the real
// code. The first violation that is found has a shortest path, unless it occurs only during recovery.
//
// The search can miss a violation, because it compares states by a 64-bit fingerprint. Among n states, one is missed
// with a probability of about n²/2⁶⁵. For a million states this is 3 in 100 million.
//
// A state is expanded again if it is reached with a budget that allows more failures. Committed entries that changed
// nothing are not part of a state. Otherwise a request that is refused and repeated would create new states without
// end. The search stores only the paths to the states, so twenty million states need one or two gigabytes of memory.
//
// These conditions are checked:
//
//   - After every record and decision: the conditions of package invariant, LastMemberStays, CancelRestoresReplicas,
//     UncleanOnlyWithoutCandidate and PendingEqualsCommittedAtCommit.
//   - In every world: [Predicates].
//   - During the steps: NoCommittedRecordLost, AcknowledgedIsCommitted, EpochsMonotonic, CommittedRecordReplays and
//     MetadataLogMatching.
//   - After a power loss of all brokers: RecoveryFindsBestCopy (the elected log has every committed record that a replica still
//     has, unless no log shows which of two records was committed), RecoveryNeedsOwnDirectories and LossIsReported.
//   - In groups: AnsweredCommitStays (an offset whose commit was answered is never replaced by an older one or lost) and
//     OneOwnerPerGeneration.
//   - In transactions: AtomicTransactions (a read_committed consumer receives all records of a transaction or none) and, in
//     a sample, TransactionsEnd (after the time-out no transaction is open in a partition).
//   - In a sample of the worlds: Converges. When failures stop, all requests and producers get a response, images and
//     logs become equal, all brokers become active, and reassignments end. All members of a group have an assignment.
//
// For each condition a test shows that it can fail.
//
// In a cluster the model does not simulate time: a session or a lag limit can end at any step. It also does not simulate
// several partitions in one request and the deletion of topics. The clock of a coordinator moves only when a client is
// silent. An old coordinator stops when the new one starts, except for transaction markers that it has sent. Groups use
// the classic protocol. The partitions of transactions do not fail.
//
// # Goroutines
//
// The package starts no goroutines. Only one goroutine may use a search. Several searches may run at the same time.
package model
