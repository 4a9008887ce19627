package kafka

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/internal/reader"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// configTypes maps each type of setting to its number in the Kafka protocol.
var configTypes = map[settings.Type]kmsg.ConfigType{
	settings.String: kmsg.ConfigTypeString, settings.Boolean: kmsg.ConfigTypeBoolean, settings.Int: kmsg.ConfigTypeInt,
	settings.Long: kmsg.ConfigTypeLong, settings.Double: kmsg.ConfigTypeDouble, settings.List: kmsg.ConfigTypeList,
	settings.Replicas: kmsg.ConfigTypeList,
}

// ineffectiveInterval is the time between two warnings about the same config without effect.
const ineffectiveInterval = time.Hour

// warnWithoutEffect logs a warning if a client sets a configuration key that has no effect in this broker.
func (s *Server) warnWithoutEffect(name string) {
	if why := settings.WithoutEffect(name); why != "" && !s.backend.Metadata.Image().ExpectsKafka() {
		s.ineffective.Warn(name, "a client sets a config that has no effect", "key", name, "reason", why)
	}
}

// describeConfig converts a setting for a DescribeConfigs response. The names depend on the scope: for example,
// retention.ms of a topic is log.retention.ms for brokers.
func describeConfig(c reader.Config, scope settings.Scope, req *kmsg.DescribeConfigsRequest) kmsg.DescribeConfigsResponseResourceConfig {
	out := kmsg.NewDescribeConfigsResponseResourceConfig()
	out.Name, out.ConfigType = c.Name, configTypes[c.Type]
	if scope != settings.Topic && scope != settings.Group {
		out.Name = c.KafkaName()
	}
	out.ReadOnly = !c.Has(scope)
	out.Value, out.Source = &c.Values[0].Value, kmsg.ConfigSource(c.Values[0].Source)
	out.IsDefault = out.Source == kmsg.ConfigSourceDefaultConfig
	out.ConfigSynonyms = []kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{}
	if req.IncludeSynonyms {
		for _, v := range c.Values {
			syn := kmsg.NewDescribeConfigsResponseResourceConfigConfigSynonym()
			syn.Name, syn.Value, syn.Source = c.KafkaName(), &v.Value, kmsg.ConfigSource(v.Source)
			if v.Source == controllerpb.ConfigSource_CONFIG_SOURCE_TOPIC || v.Source == controllerpb.ConfigSource_CONFIG_SOURCE_GROUP {
				syn.Name = c.Name
			}
			out.ConfigSynonyms = append(out.ConfigSynonyms, syn)
		}
	}
	if req.IncludeDocumentation {
		doc := c.Documentation()
		out.Documentation = &doc
	}
	return out
}
