package image

import (
	"fmt"
	"slices"

	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// Names of features.
const (
	// FeatureMetadataVersion controls which record types may be written (KIP-778).
	FeatureMetadataVersion = "metadata.version"
	// FeatureEligibleLeaderReplicas enables eligible leader replicas (KIP-966).
	FeatureEligibleLeaderReplicas = "eligible.leader.replicas.version"
	// FeatureGroupVersion enables the consumer group protocol of KIP-848.
	FeatureGroupVersion = "group.version"
	// FeatureTransactionVersion selects the protocol of transactions and the format of their records (KIP-890).
	FeatureTransactionVersion = "transaction.version"
)

// Levels of the features in new clusters. Existing clusters get a higher level only by UpdateFeatures.
const (
	MetadataVersion    = 3
	GroupVersion       = 1
	TransactionVersion = 2
)

// SecurityMetadataVersion is the level of metadata.version that adds ACLs, credentials, quotas, and the security
// protocols of listeners.
const SecurityMetadataVersion = 2

// DurabilityMetadataVersion is the level of metadata.version that adds the recovery after a power loss, the records of
// damaged and lost offsets, the flush settings, pools, and the topic configs of applications.
const DurabilityMetadataVersion = 3

// SupportedFeatures returns the feature levels that this release supports, ordered by name. Every node sends them when
// it registers. Of all other features, this release supports only level 0, which means "not enabled".
func SupportedFeatures() []FeatureRange {
	return []FeatureRange{
		{Name: FeatureEligibleLeaderReplicas, Min: 0, Max: 1},
		{Name: FeatureGroupVersion, Min: 0, Max: 1},
		{Name: FeatureMetadataVersion, Min: 1, Max: MetadataVersion},
		{Name: FeatureTransactionVersion, Min: 0, Max: 2},
	}
}

// CanCompact reports whether brokers may compact logs. Releases before group.version and transaction.version truncate a
// log at the first offset that compaction has removed. When one of these features is enabled, such a release cannot join
// the cluster any more.
func (im *Image) CanCompact() bool {
	return im.Feature(FeatureGroupVersion) > 0 || im.Feature(FeatureTransactionVersion) > 0
}

// DeclaredFeatures returns [SupportedFeatures] in the form of a registration record.
func DeclaredFeatures() []*metadatapb.FeatureRange { return featureRecords(SupportedFeatures()) }

// RangeOf returns the levels that a list contains for a feature. If the list does not contain the feature, it returns
// the range from 0 to 0.
func RangeOf(list []FeatureRange, name string) FeatureRange {
	i := slices.IndexFunc(list, func(f FeatureRange) bool { return f.Name == name })
	if i < 0 {
		return FeatureRange{Name: name}
	}
	return list[i]
}

// Holds reports whether a level is in the range.
func (f FeatureRange) Holds(level int32) bool { return f.Min <= level && level <= f.Max }

// checkFeature returns an error if this release does not support the feature level in the record. With an unsupported
// level, this release could misinterpret later records.
func checkFeature(r *metadatapb.FeatureLevel) error {
	if r.Name == "" || r.Level < 0 {
		return fmt.Errorf("FeatureLevel %q: level %d without a name or below zero", r.Name, r.Level)
	}
	if supported := RangeOf(SupportedFeatures(), r.Name); !supported.Holds(r.Level) && !IsKafkaFeature(r.Name) {
		return fmt.Errorf("FeatureLevel %q: level %d is finalized, but this release supports %d-%d: run a release that supports it",
			r.Name, r.Level, supported.Min, supported.Max)
	}
	return nil
}

// Ignores reports whether the level of a feature does not concern the broker. Outside the default pool, a broker needs only
// metadata.version, eligible.leader.replicas.version, and the features that it declares. Only Kafka's brokers need Kafka's
// features. They get the log in Kafka's format, so they do not need metadata.version.
func (b Broker) Ignores(feature string) bool {
	if IsKafkaFeature(feature) || b.IsKafka() && feature == FeatureMetadataVersion {
		return !b.IsKafka() || feature == FeatureMetadataVersion
	}
	return b.Pool != "" && feature != FeatureMetadataVersion && feature != FeatureEligibleLeaderReplicas &&
		!slices.ContainsFunc(b.Features, func(f FeatureRange) bool { return f.Name == feature })
}
