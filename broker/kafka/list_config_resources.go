package kafka

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// configResources are the types of resources that have configurations, in the order of the response.
var configResources = []kmsg.ConfigResourceType{
	kmsg.ConfigResourceTypeTopic, kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger,
	kmsg.ConfigResourceTypeClientMetrics, kmsg.ConfigResourceTypeGroupConfig,
}

// listConfigResources returns the names of the topics, the registered brokers, and the groups with an own configuration
// (KIP-1142). The request contains the types of resources, or no type for all of them. The error is UNSUPPORTED_VERSION
// if a type is unknown. Version 0 only requests client metrics, which this broker does not have.
func (s *Server) listConfigResources(r *request) {
	req := r.body.(*kmsg.ListConfigResourcesRequest)
	r.replyBy(func() kmsg.Response {
		resp := response[*kmsg.ListConfigResourcesResponse](r)
		resp.ConfigResources = []kmsg.ListConfigResourcesResponseConfigResource{}
		if r.version == 0 {
			return resp
		}
		for _, t := range req.ResourceTypes {
			if !slices.Contains(configResources, kmsg.ConfigResourceType(t)) {
				resp.ErrorCode = kerr.UnsupportedVersion.Code
				return resp
			}
		}
		for _, t := range configResources {
			if len(req.ResourceTypes) == 0 || slices.Contains(req.ResourceTypes, int8(t)) {
				s.addConfigResources(resp, t)
			}
		}
		return resp
	})
}

func (s *Server) addConfigResources(resp *kmsg.ListConfigResourcesResponse, t kmsg.ConfigResourceType) {
	im := s.backend.Metadata.Image()
	add := func(name string) {
		out := kmsg.NewListConfigResourcesResponseConfigResource()
		out.Name, out.Type = name, int8(t)
		resp.ConfigResources = append(resp.ConfigResources, out)
	}
	switch t {
	case kmsg.ConfigResourceTypeTopic:
		for topic := range im.DefaultPool().Topics() {
			add(topic.Name())
		}
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeBrokerLogger:
		for b := range im.DefaultPool().Brokers() {
			add(strconv.Itoa(int(b.ID)))
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		for name := range im.ConfiguredGroups() {
			add(name)
		}
	}
}
