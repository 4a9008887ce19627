package image

import metadatapb "github.com/quorate/quorate/proto/metadata/v1"

// This file keeps the names of release 0.1.0 that have moved or changed.

// ConfigSource is the origin of a value that [Image.EffectiveBrokerConfig] returns.
//
// Deprecated: Use the sources in the response to DescribeConfigs.
type ConfigSource int

// The origins of a value.
//
// Deprecated: Use the sources in the response to DescribeConfigs.
const (
	ConfigSourceNone ConfigSource = iota
	ConfigSourceTopic
	ConfigSourceBroker
	ConfigSourceClusterDefault
	ConfigSourceStatic
)

// EffectiveBrokerConfig returns the value of a key for one broker: its own value, the default of the cluster, or the
// value in static.
//
// Deprecated: Use [Image.Config].
func (im *Image) EffectiveBrokerConfig(id BrokerID, key string, static map[string]string) (string, ConfigSource) {
	if v, ok := im.Config(metadatapb.ResourceType_RESOURCE_TYPE_BROKER, id.String(), key); ok {
		return v, ConfigSourceBroker
	}
	if v, ok := im.Config(metadatapb.ResourceType_RESOURCE_TYPE_BROKER, "", key); ok {
		return v, ConfigSourceClusterDefault
	}
	if v, ok := static[key]; ok {
		return v, ConfigSourceStatic
	}
	return "", ConfigSourceNone
}

// PendingDeletionCount returns the number of pending deletions.
//
// Deprecated: Use [Image.PendingDeletions].
func (im *Image) PendingDeletionCount() int { return im.pending.n }

// Listener returns the listener with this name.
//
// Deprecated: Use [Controller.Address].
func (c Controller) Listener(name string) (Listener, bool) { return findListener(c.Listeners, name) }
