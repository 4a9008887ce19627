package reader

import (
	"context"
	"iter"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

const (
	topicType  = metadatapb.ResourceType_RESOURCE_TYPE_TOPIC
	brokerType = metadatapb.ResourceType_RESOURCE_TYPE_BROKER
	groupType  = metadatapb.ResourceType_RESOURCE_TYPE_GROUP
)

// describedResourcesMax limits the resources of a DescribeConfigs request, because each result needs several KiB.
const describedResourcesMax = 10_000

// Config is a setting of a topic or a broker, with its value in each source. Invalid values are already replaced as
// described at [settings.Setting.Effective].
type Config struct {
	*settings.Setting
	// Values contains the value in each source, in order of precedence: the first value applies. The list is never
	// empty.
	Values []ConfigValue
}

// ConfigValue is the value of a setting in one source.
type ConfigValue struct {
	Value  string
	Source controllerpb.ConfigSource
}

// TopicConfigs returns the settings of a topic, ordered by name. It omits settings that have no effect or no value. The
// parameter own is a function that returns the topic's own values. The parameter file is a function that returns the
// values in the node's configuration file. Both functions may be nil.
func TopicConfigs(im *image.Image, own, file settings.Lookup) []Config {
	return configs(im, settings.Topic, own, controllerpb.ConfigSource_CONFIG_SOURCE_TOPIC, file)
}

// WithAppConfigs adds the keys of applications to the result of [TopicConfigs]. own contains the topic's own values.
func WithAppConfigs(configs []Config, own iter.Seq2[string, string]) []Config {
	for key, value := range own {
		if settings.IsApp(key) {
			configs = append(configs, Config{settings.App(key), []ConfigValue{{value, controllerpb.ConfigSource_CONFIG_SOURCE_TOPIC}}})
		}
	}
	slices.SortFunc(configs, func(a, b Config) int { return strings.Compare(a.Name, b.Name) })
	return configs
}

// BrokerConfigs returns the settings of a broker, ordered by name. It omits settings that have no effect or no value.
// The parameter name is the broker id. The parameter file is a function that returns the values in the broker's
// configuration file. It is nil if these values are unknown.
//
// If name is empty, BrokerConfigs returns only the values in the metadata log that apply to all brokers.
func BrokerConfigs(im *image.Image, name string, file settings.Lookup) []Config {
	if name == "" {
		var out []Config
		for _, c := range configs(im, settings.Cluster, nil, 0, nil) {
			if c.Values = c.Values[:1]; c.Values[0].Source == controllerpb.ConfigSource_CONFIG_SOURCE_CLUSTER {
				out = append(out, c)
			}
		}
		return out
	}
	scope := settings.File | settings.Cluster | settings.Broker
	out := configs(im, scope, lookup(im, brokerType, name), controllerpb.ConfigSource_CONFIG_SOURCE_BROKER, file)
	for key, value := range im.Configs(brokerType, name) { // Kafka's keys for listeners are in no list
		if at, listed := slices.BinarySearchFunc(out, key, func(c Config, key string) int { return strings.Compare(c.Name, key) }); !listed && im.ExpectsKafka() {
			out = slices.Insert(out, at, Config{&settings.Setting{Name: key}, []ConfigValue{{value, controllerpb.ConfigSource_CONFIG_SOURCE_BROKER}}})
		}
	}
	return out
}

// GroupConfigs returns the settings of a consumer group, ordered by name. The parameter file is a function that returns
// the values in the configuration file of the broker that coordinates the group. It may be nil.
func GroupConfigs(im *image.Image, name string, file settings.Lookup) []Config {
	return configs(im, settings.Group, lookup(im, groupType, name), controllerpb.ConfigSource_CONFIG_SOURCE_GROUP, file)
}

// lookup returns a function that reads the configuration of a resource from the image.
func lookup(im *image.Image, kind metadatapb.ResourceType, name string) settings.Lookup {
	return func(key string) (string, bool) { return im.Config(kind, name, key) }
}

// settingsIn returns the settings of a scope, ordered by name. While the cluster expects Apache Kafka's brokers, these are
// the keys that such brokers read from the metadata log, unless a node describes itself.
func settingsIn(im *image.Image, scope settings.Scope, file settings.Lookup) []*settings.Setting {
	if isOwn := scope&settings.File != 0 && file != nil; im.ExpectsKafka() && !isOwn {
		return settings.InKafka(scope &^ settings.File)
	}
	return settings.In(scope)
}

func configs(im *image.Image, scope settings.Scope, own settings.Lookup, ownSource controllerpb.ConfigSource, file settings.Lookup) []Config {
	var out []Config
	for _, s := range settingsIn(im, scope, file) {
		c := Config{Setting: s}
		add := func(from settings.Lookup, source controllerpb.ConfigSource) {
			if from == nil {
				return
			}
			if value, ok := from(s.Name); ok {
				value, _ = s.Effective(value) // the brokers log a value that they cannot read
				c.Values = append(c.Values, ConfigValue{value, source})
			}
		}
		add(own, ownSource)
		add(lookup(im, brokerType, ""), controllerpb.ConfigSource_CONFIG_SOURCE_CLUSTER)
		if s.Has(settings.File) {
			add(file, controllerpb.ConfigSource_CONFIG_SOURCE_STATIC)
		}
		hasDefault := s.Default != "" || s.Type == settings.Replicas // for a topic, the default can be an empty list
		add(func(string) (string, bool) { return s.Default, hasDefault }, controllerpb.ConfigSource_CONFIG_SOURCE_DEFAULT)
		if len(c.Values) > 0 {
			out = append(out, c)
		}
	}
	return out
}

// DescribeConfigs returns the settings that apply to topics and brokers, each with its value and the source of the
// value. It reads the metadata log and the configuration file of the node that answers. It cannot read the
// configuration files of other nodes, so their values are missing.
//
// Errors for a resource: UNKNOWN_TOPIC_OR_PARTITION for an unknown topic, BROKER_ID_NOT_REGISTERED for an unknown
// broker, and INVALID_REQUEST for any other type or an invalid broker id.
func (s *Server) DescribeConfigs(ctx context.Context, r *controllerpb.DescribeConfigsRequest) (*controllerpb.DescribeConfigsResponse, error) {
	if n := len(r.GetResources()); n > describedResourcesMax {
		return nil, status.Errorf(codes.InvalidArgument, "the request has %d resources, the limit is %d: split it", n, describedResourcesMax)
	}
	im, err := s.source.Read(ctx, r.GetOptions())
	if err != nil {
		return nil, err
	}
	response := &controllerpb.DescribeConfigsResponse{MetadataOffset: int64(im.Offset())}
	for _, res := range r.GetResources() {
		d := &controllerpb.ConfigResourceDescription{Type: res.GetType(), Name: res.GetName()}
		d.Configs, d.Error = s.effective(im, res.GetType(), res.GetName())
		response.Resources = append(response.Resources, d)
	}
	return response, nil
}

func (s *Server) effective(im *image.Image, kind metadatapb.ResourceType, name string) ([]*controllerpb.EffectiveConfig, *controllerpb.Error) {
	var configs []Config
	switch kind {
	case topicType:
		if _, ok := im.TopicByName(name); !ok {
			return nil, controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_UNKNOWN_TOPIC_OR_PARTITION, "no topic has the name %q: `quorate topic list` shows all", name)
		}
		configs = WithAppConfigs(TopicConfigs(im, lookup(im, topicType, name), s.source.Setting), im.Configs(topicType, name))
	case brokerType:
		if name == "" {
			configs = BrokerConfigs(im, "", nil)
			break
		}
		id, err := strconv.ParseInt(name, 10, 32)
		if err != nil || strconv.FormatInt(id, 10) != name {
			return nil, controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, "broker %q is not a number: name a broker by its id, or leave the name empty for all brokers", name)
		}
		if _, ok := im.Broker(image.BrokerID(id)); !ok {
			return nil, controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_BROKER_ID_NOT_REGISTERED, "broker %d is not registered: `quorate broker list` shows those that are", id)
		}
		file := settings.Lookup(s.source.Setting)
		if int32(id) != s.source.Status().GetNodeId() {
			file = nil
		}
		configs = BrokerConfigs(im, name, file)
	case groupType:
		configs = GroupConfigs(im, name, s.source.Setting)
	default:
		return nil, controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, "resources of type %d have no configs; types are 2 (topic), 4 (broker) and 32 (group)", kind)
	}
	var out []*controllerpb.EffectiveConfig
	for _, c := range configs {
		out = append(out, &controllerpb.EffectiveConfig{Name: c.Name, Value: c.Values[0].Value, Source: c.Values[0].Source})
	}
	return out, nil
}
