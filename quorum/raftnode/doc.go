// Package raftnode runs hashicorp/raft, "the raft library", as a member of the metadata quorum. It contains the stores,
// the transport, the identity of a server and its lifecycle.
//
// # Purpose
//
// The raft library is safe for a metadata quorum only with certain wrappers and settings. Each of them avoids a known
// fault; GH numbers are issues of hashicorp/raft. This package contains the wrappers with their tests, and provides one
// [Node] to the rest of the project. A Node proposes entries and returns their results, reports leadership, reads the
// log, and changes the membership.
//
//   - transport.go: no separate path for heartbeats (GH-695), no pipelining (GH-611), a time limit for leadership
//     transfers
//   - votestore.go: term and candidate of a vote are written in one transaction (GH-661)
//   - watchdog.go: a store that fails or hangs is a fatal fault (GH-503, GH-666)
//   - halt.go: such a fault stops the node, where the library would panic
//   - streamlayer.go, handshake.go: every connection starts with a handshake that contains the cluster, the sender and
//     the intended receiver
//   - supersession.go, probe.go: a server leaves Raft if it was removed, or if an offline recovery continued without it
//   - missing_files.go, snapshot_header.go: a node does not start if files are missing or contradict each other
//   - boltcheck.go, checksum.go: truncated files and changed bits are detected
//   - logcache.go: the newest entries are cached in limited memory
//   - prefixdelete.go: old entries are deleted in several short transactions
//   - log_truncation.go, lastlog.go: a leader's snapshot replaces a diverging log (GH-697)
//   - progress.go: the log positions of the followers, which the library does not return
//   - announce_commit.go: followers receive a new commit index at once, not 50 to 100 ms later
//   - future.go, waiter.go: no goroutine waits for a result after the node has stopped (GH-498)
//   - config.go: pre-vote is on, RestoreCommittedLogs is off, and the leader's lease is equal to the election timeout
//
// # Usage
//
//	node := raftnode.New(raftnode.Config{Env: e, Logger: logger, FSM: fsm, ClusterID: clusterID, ID: id, Dir: dir,
//		ListenAddress: ":9292", AdvertisedAddress: "c1:9292", Fatal: die})
//	if err := node.Open(ctx); err != nil { … }
//	defer node.Close()
//	waiter := node.StartWaiter(64)
//	waiter.Add(node.Apply(entry))
//	outcome := <-waiter.Outcomes() // select with your own stop signal and node.Stopped()
//
// `quorate format` calls [Bootstrap] on a temporary directory. Tools use [OpenOffline] to read the state of a node that
// does not run.
//
// # Guarantees
//
//   - Entries that one goroutine proposes get increasing indexes.
//   - An entry with the result [FateNotInLog] is certainly not in the log. After [FateUnknown] a caller must read
//     committed state before it retries.
//   - If a write to a store fails, or a store hangs, Config.Fatal is called once. The node never continues as if the
//     write had not happened.
//   - A message is sent only to the intended server, and a server refuses messages for another server.
//
// A node may still consider itself the leader after another one was elected. So the FSM must reject entries of a former
// leader when it applies them.
//
// # Goroutines
//
// Open starts the goroutines of the raft library, the listener, the watchdog and the reader of leadership
// notifications. Close stops them and waits for their end. Run uses the caller's goroutine, and starts others that end
// before Run returns. Each [Waiter] has one goroutine, for which Close waits.
//
// Config.FSM is called on a goroutine of the raft library, Config.Fatal on any goroutine. All methods of an open Node
// may be called from any goroutine. Close may be called repeatedly.
package raftnode
