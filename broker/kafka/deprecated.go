package kafka

import (
	"slices"

	"github.com/quorate/quorate/broker/partition"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/settings"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// This file keeps the names of release 0.1.0 that have moved or changed.

// Caller is the client for which a request is forwarded. Other modules have no other name for this type.
type Caller = security.Caller

type (
	// Deprecated: Use [partition.EpochEnd].
	EpochEnd = partition.EpochEnd
)

const (
	// Deprecated: Use [partition.NoLeaderEpoch].
	NoEpoch = partition.NoLeaderEpoch
)

// ConfigKeys returns the sorted keys of topics or of brokers, as DescribeConfigs names them.
//
// Deprecated: Send a DescribeConfigs request.
func ConfigKeys(t metadatapb.ResourceType) []string {
	if t != metadatapb.ResourceType_RESOURCE_TYPE_BROKER {
		return settings.NamesIn(settings.Topic)
	}
	var names []string
	for _, s := range settings.In(settings.File | settings.Cluster | settings.Broker) {
		names = append(names, s.KafkaName())
	}
	slices.Sort(names)
	return names
}
