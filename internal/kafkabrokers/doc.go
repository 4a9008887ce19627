// Package kafkabrokers serves the requests with which Apache Kafka's brokers follow a controller quorum.
//
// # Purpose
//
// Such a broker is an observer of KRaft: it copies the metadata log with Fetch and FetchSnapshot, and takes no part in
// elections. Its registration, heartbeats, ISR changes and producer ids go to the same handlers as those of Quorate's
// brokers.
//
// # Usage
//
// [APIs] returns the handlers for the Kafka server of a controller, which authenticates the brokers.
//
// # Guarantees
//
//   - Each record of the log becomes one record of Kafka at the same offset. The result depends only on the log, so a
//     broker can continue at another controller.
//   - Only committed records are sent, so a broker never truncates its copy.
//   - The brokers and topics of other pools are not sent.
//
// # Goroutines
//
// The handlers may be called from any goroutine. The package starts none.
package kafkabrokers
