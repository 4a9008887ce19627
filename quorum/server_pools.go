package quorum

import (
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// unfencedFor returns the unfenced brokers in the pools of the topics that the results of a request name.
func unfencedFor[R any](im *image.Image, results []R, topic func(R) string) []int32 {
	names := make([]string, len(results))
	for i, r := range results {
		names[i] = topic(r)
	}
	return controller.UnfencedBrokersOf(im, names)
}

// unfencedForConfigs is like unfencedFor. Only the configs of topics belong to a pool.
func unfencedForConfigs(im *image.Image, results []*controllerpb.AlterableResourceResult) []int32 {
	for _, r := range results {
		if r.GetType() != metadatapb.ResourceType_RESOURCE_TYPE_TOPIC {
			return controller.UnfencedBrokers(im)
		}
	}
	return unfencedFor(im, results, (*controllerpb.AlterableResourceResult).GetName)
}
