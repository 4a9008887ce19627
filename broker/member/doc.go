// Package member makes a program a broker of a Quorate cluster, with its own storage and its own protocol.
//
// # Purpose
//
// The controllers assign partitions to the members of a pool and elect their leaders. A [Member] registers, sends
// heartbeats, applies the metadata, changes the ISR of the partitions that it leads, and hands them over when it stops.
// After a restart it reports how the previous process ended and which replicas are missing. Quorate's own broker runs the
// same code.
//
// The program provides a [Store] with one [Log] for each replica. It carries a [Position] from each follower to the leader,
// and a [Reply] with records back.
//
// # Usage
//
//	m, err := member.New(member.Config{Client: c, ID: 7, Dir: dir, Pool: "kv", Listeners: listeners}, store)
//	err = m.Run(ctx)
//
// A write, on the leader:
//
//	l, err := m.Leader(id)
//	end, err := l.Append(func() error { … }) // append records with l.Epoch() to the log
//	err = l.WaitCommitted(ctx, end)
//
// Replication, for each [Follower] that [Store.Apply] receives, until its context ends:
//
//	p, err := f.Position()                                        // on the follower
//	l.WaitFetch(ctx, p)                                           // on the leader
//	reply, err := l.Fetch(p, func(from, to int64) error { … })    // on the leader: read records
//	err = f.Append(reply, func() error { … })                     // on the follower: append them
//
// # Guarantees
//
// When [Leader.WaitCommitted] returns nil, every replica that can be elected has the records. A replica that may have lost
// records leads again only after it has caught up, or after the controller has compared the logs of all replicas. If all
// replicas lose power at the same time, only records that the Store has synced survive.
//
// Leadership is not a lock. A leader that was paused or cut off learns late that it was replaced, and its context has not
// ended yet. Only [Leader.WaitCommitted] makes a write safe, and only [Leader.WaitReadable] a read.
//
// # Goroutines
//
// [Member.Run] starts a fixed number of goroutines, none for a partition, and waits for them. All other methods may be
// called from any goroutine. The caller must not hold a lock that its Log needs.
package member
