package cluster

import (
	"testing"

	"github.com/quorate/quorate/fsm/image"
)

// This file keeps the names of release 0.1.0 that have moved or changed.

// TopicID parses the 22 characters of a topic id.
//
// Deprecated: Use [image.ParseUUID].
func TopicID(s string) ([16]byte, error) { return image.ParseUUID(s) }

// VerifyReplica checks that one broker has every acknowledged value at its offset.
//
// Deprecated: Use [Cluster.VerifyReplicas].
func (c *Cluster) VerifyReplica(t testing.TB, broker int, topic string, acks []Ack) {
	t.Helper()
	c.VerifyReplicas(t, topic, acks, nil, int32(broker))
}
