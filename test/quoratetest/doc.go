// Package quoratetest runs a replicated Quorate cluster inside a test, and breaks it on purpose.
//
// # Purpose
//
// A consumer or producer works well until a broker dies. With this package, a Go test starts a real cluster in its own
// process, kills the leader of a partition or cuts it off, and checks that the software under test loses nothing. It
// needs no container, no free ports and no other process.
//
// # Usage
//
//	func TestConsumerLosesNothing(t *testing.T) {
//		c := quoratetest.New(t)
//		c.CreateTopic("orders", 1)
//		client, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...))
//		...
//		c.Kill(c.Leader("orders", 0))
//		...
//	}
//
// By default, the cluster has three brokers with the ids 1 to 3 and one controller with the id 1001. Topics have three
// replicas, and a write with acks=all needs two of them. Any Kafka client can connect to the addresses of
// [Cluster.Bootstrap].
//
// With [Combined], the nodes have both roles. With [Secure], the cluster has TLS, SCRAM and ACLs, and a client logs in
// like this:
//
//	client, err := kgo.NewClient(c.ClientOptions(quoratetest.Admin)...)
//
// [Cluster.PowerOff] discards what nodes have not synced, and [Cluster.Corrupt] damages a record or a file.
//
// In a test with [testing/synctest], the clients must connect with [Cluster.Dialer], because the virtual time does not
// advance while a goroutine waits for a real connection. Then a failover takes virtual seconds, but only milliseconds of
// real time. The file cut_test.go has an example.
//
// # Guarantees
//
// The nodes run the code of `quorate server`, but their disks are in memory. The plan of the nodes and the effect of
// each fault are those of `quorate dev`, except that a paused node is only cut off.
//
// A killed node sends and writes nothing after
// [Cluster.Kill] has begun. If the test fails, the logs of all nodes and the times of all faults are part of its output.
// When the test has ended, no goroutine and no connection of the cluster remains.
//
// # Goroutines
//
// New starts the nodes on their own goroutines, and the cleanup of the test waits for all of them. Methods that can fail
// the test must be called from the goroutine of the test, as [testing.TB.FailNow] requires.
package quoratetest
