// Package kafka runs Apache Kafka's brokers, controllers and tools in tests.
//
// # Purpose
//
// Only Kafka's own programs can show that they work with Quorate. This package gets a release from its Maven artifacts,
// and starts its programs unchanged. It needs Maven and a JDK of version 17 or later. `make test-kafka` runs its tests,
// and `make test` skips them.
//
// # Usage
//
//	k := kafka.Get(t, kafka.Newest)
//	b := k.Broker(t, kafka.Quorum{ClusterID: c.ClusterID, Controllers: c.Controllers}, 1, "num.partitions=3")
//	b.AwaitReady(t)
//	out := k.Must(t, "kafka-topics", "--bootstrap-server", b.Address, "--list")
//
// # Guarantees
//
// All servers listen on free ports of the loopback address, and end with their test. If a test fails, the directories
// and logs of its servers are kept. The jars are stored below the user's cache directory, or in QUORATE_KAFKA_CACHE.
//
// # Goroutines
//
// Any goroutine may use a Release. The tools of a release share one JVM and run one at a time, because the start of a JVM
// takes longer than most commands. That JVM ends with the test process.
package kafka
