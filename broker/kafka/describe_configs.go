package kafka

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/reader"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// describeConfigs returns configurations from this broker's image. Errors for a resource:
//   - A topic: INVALID_TOPIC_EXCEPTION for an invalid name, and UNKNOWN_TOPIC_OR_PARTITION for an unknown topic.
//   - A broker: INVALID_REQUEST, unless the name is this broker's id, or empty for the cluster's defaults.
//   - A broker's logger: INVALID_REQUEST, unless the name is this broker's id.
//   - A group: INVALID_REQUEST for an empty name. A group without own configs has the defaults of this broker.
//   - Any other type: INVALID_REQUEST.
//
// A null or empty list of keys requests all keys. The response omits unknown keys, keys without effect, and keys
// without a value. A repeated resource is answered once, so that a small request cannot cause a very large response.
func (s *Server) describeConfigs(r *request) {
	req := r.body.(*kmsg.DescribeConfigsRequest)
	im := s.backend.Metadata.Image()
	resp := response[*kmsg.DescribeConfigsResponse](r)
	resp.Resources = make([]kmsg.DescribeConfigsResponseResource, 0, len(req.Resources))
	type resource struct {
		kind kmsg.ConfigResourceType
		name string
	}
	seen := make(map[resource]bool)
	for _, in := range req.Resources {
		key := resource{in.ResourceType, in.ResourceName}
		if seen[key] {
			continue
		}
		seen[key] = true
		out := kmsg.NewDescribeConfigsResponseResource()
		out.ResourceType, out.ResourceName = in.ResourceType, in.ResourceName
		out.Configs = []kmsg.DescribeConfigsResponseResourceConfig{}
		var configs []reader.Config
		var err error
		if in.ResourceType == kmsg.ConfigResourceTypeBrokerLogger {
			out.Configs, err = s.describeLogger(&in, req)
		} else {
			configs, err = s.configs(im, in.ResourceType, in.ResourceName)
		}
		out.ErrorCode, out.ErrorMessage = codeOf(err), messageOf(err)
		scope := settings.Cluster | settings.Broker
		switch in.ResourceType {
		case kmsg.ConfigResourceTypeTopic:
			scope = settings.Topic
		case kmsg.ConfigResourceTypeGroupConfig:
			scope = settings.Group
		}
		for _, c := range configs {
			if len(in.ConfigNames) == 0 || slices.Contains(in.ConfigNames, c.Name) || slices.Contains(in.ConfigNames, c.KafkaName()) {
				out.Configs = append(out.Configs, describeConfig(c, scope, req))
			}
		}
		resp.Resources = append(resp.Resources, out)
	}
	r.reply(resp)
}

// configs returns all settings of a resource that clients can see.
func (s *Server) configs(im *image.Image, kind kmsg.ConfigResourceType, name string) ([]reader.Config, error) {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		if _, ok := im.DefaultPool().TopicByName(name); !ok {
			if !validTopicName(name) {
				return nil, kerr.InvalidTopicException
			}
			return nil, kerr.UnknownTopicOrPartition
		}
		own := func(key string) (string, bool) {
			return im.Config(metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, name, key)
		}
		return reader.WithAppConfigs(reader.TopicConfigs(im, own, s.backend.Settings), im.Configs(metadatapb.ResourceType_RESOURCE_TYPE_TOPIC, name)), nil
	case kmsg.ConfigResourceTypeBroker:
		if me := strconv.Itoa(int(s.backend.Metadata.BrokerID())); name != "" && name != me {
			return nil, refused(kerr.InvalidRequest.Code, fmt.Sprintf(
				"this is broker %s, but the request is about broker %q: ask that broker, or leave the name empty for the cluster's defaults", me, controllerpb.Echo(name)))
		}
		return reader.BrokerConfigs(im, name, s.backend.Settings), nil
	case kmsg.ConfigResourceTypeGroupConfig:
		if name == "" {
			return nil, refused(kerr.InvalidRequest.Code, "the name of the group is empty: name a group")
		}
		return reader.GroupConfigs(im, name, s.backend.Settings), nil
	}
	return nil, refused(kerr.InvalidRequest.Code, fmt.Sprintf("resource type %d has no configuration here; types are 2 (topic), 4 (broker), 8 (broker logger) and 32 (group)", int8(kind)))
}
