package kraft

import (
	"slices"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// featurePrefix begins the names under which Quorate's log stores the features that only Kafka has.
const featurePrefix = "kafka."

// FeatureMetadataVersion is the name of Kafka's metadata.version in Quorate's log. Quorate's own metadata.version has
// other levels.
const FeatureMetadataVersion = featurePrefix + image.FeatureMetadataVersion

// sharedFeatures have the same name and the same levels in both systems.
var sharedFeatures = []string{image.FeatureEligibleLeaderReplicas, image.FeatureGroupVersion, image.FeatureTransactionVersion}

// KafkaFeature returns Kafka's name of a feature in Quorate's log. ok is false if Kafka does not have the feature.
func KafkaFeature(ours string) (name string, ok bool) {
	if slices.Contains(sharedFeatures, ours) {
		return ours, true
	}
	return strings.CutPrefix(ours, featurePrefix)
}

// OurFeature returns the name under which Quorate's log stores a feature of Kafka.
func OurFeature(kafka string) string {
	if slices.Contains(sharedFeatures, kafka) {
		return kafka
	}
	return featurePrefix + kafka
}

// KafkaKey returns Kafka's name of the key in a record. ok is false if only Quorate has the key.
func KafkaKey(c *metadatapb.Config) (key string, ok bool) {
	if strings.HasPrefix(c.Key, "app.") || c.Key == "internal.topics.flush.messages" {
		return "", false
	}
	if c.ResourceType == metadatapb.ResourceType_RESOURCE_TYPE_BROKER {
		if s, known := settings.Find(c.Key); known && s.Name == c.Key {
			return s.KafkaName(), true
		}
	}
	return c.Key, true
}

// SecurityProtocols contains the names of the security protocols, at the index of their number in Kafka.
var SecurityProtocols = []string{"PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"}
