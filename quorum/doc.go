// Package quorum runs a controller: a member of the Raft quorum that stores the metadata log. While it leads the
// quorum, it is the active controller.
//
// # Purpose
//
// Controllers replicate a log of records about topics, partitions and brokers. The active controller turns requests
// into records. Each decision is based on the pending image, which contains the committed metadata and all earlier
// decisions. So a decision need not wait until the previous one is committed. Every controller applies the log, answers
// reads from its own image, and sends the log to brokers.
//
// # Usage
//
//	err := quorum.Format(dir, quorum.Identity{ClusterID: id, NodeID: 1}, voters) // once
//	node, err := quorum.New(quorum.Config{DataDir: dir, GRPCAddress: a, RaftAddress: b})
//	go func() { ended <- node.Run(ctx) }() // until the context ends or the node fails
//	err = node.WaitReady(ctx)
//
// # Guarantees
//
//   - The response to a change is sent after a majority has committed the change.
//   - After an election, the leader first writes an entry with its claim to the active role. It serves requests when it
//     has applied this entry, and so everything before it.
//   - A controller whose claim has ended can never commit a change. Each entry contains the claim under which it was
//     decided, and every replica ignores entries of former claims.
//   - A fault never ends the process. The node leaves the quorum, and Run returns the error.
//   - Reads return only committed data.
//   - When leadership ends, decisions that were not proposed are dropped. Callers get NOT_CONTROLLER if their change is
//     certainly not in the log. Otherwise the error reports that the outcome is unknown.
//
// # Goroutines
//
// Run starts all goroutines and returns when they have ended. The event loop makes all decisions; it uses a second
// goroutine during a large decision, and a third one that waits for the results of proposals. The gRPC server uses one
// goroutine for each stream. There are also goroutines for the health service, the node's registration, membership
// changes, snapshots, checks whether the node may still take part in the quorum, and the history. The methods of Node
// may be called from any goroutine.
package quorum
