package controller

import (
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// This file keeps the names of release 0.1.0 that have moved or changed.

type (
	// Deprecated: Use [AffectedTopics].
	Concern = AffectedTopics
)

// ConcernOf returns the topics that changes of configuration affect.
//
// Deprecated: Use [AffectedTopicsOf].
func ConcernOf(records []*metadatapb.Record) Concern { return AffectedTopicsOf(records) }

// HasStale reports whether [FenceStaleBrokers] would fence a broker.
//
// Deprecated: Use [StaleBrokers].
func HasStale(v View) bool { return len(StaleBrokers(v)) > 0 }

// Heard records a heartbeat.
//
// Deprecated: Use [Liveness.HeartbeatReceived].
func (lv Liveness) Heard(id image.BrokerID, now time.Time, offset image.MetadataOffset, chain image.Chain) Liveness {
	return lv.HeartbeatReceived(id, now, offset, chain)
}

// Renewed gives every broker a full new session.
//
// Deprecated: Use [Liveness.Extended]. With Renewed, repeated stalls keep a dead broker unfenced.
func (lv Liveness) Renewed(now time.Time) Liveness {
	next := lv.Extended(now, 0)
	for i := range next.states {
		next.states[i].LastContact = now
	}
	return next
}

// IsNewcomer reports whether a member is not yet a voter of the quorum.
//
// Deprecated: Use [Quorum.IsNewVoter].
func (q Quorum) IsNewcomer(m QuorumMember) bool { return q.IsNewVoter(m) }

// TopicConfigKeys returns the sorted keys that can be set for a topic.
//
// Deprecated: Send a DescribeConfigs request.
func TopicConfigKeys() []string { return settings.NamesIn(settings.Topic) }

// BrokerConfigKeys returns the sorted keys that can be set for one broker or for all brokers.
//
// Deprecated: Send a DescribeConfigs request.
func BrokerConfigKeys() []string { return settings.NamesIn(settings.Cluster | settings.Broker) }

// Nearest returns the known name that is most similar to name, or "" if each differs in at least within bytes.
//
// Deprecated: The refusal of an unknown key already names the most similar one.
func Nearest(name string, known []string, within int) string {
	return settings.NearestOf(name, known, within)
}
