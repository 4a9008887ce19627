package kraft

import (
	"strings"

	"github.com/quorate/quorate/internal/settings"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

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
