package reader

import (
	"context"
	"maps"
	"slices"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// DescribeFeatures returns the finalized level of each feature, and the levels that each registered node supports,
// including fenced nodes. The response contains each feature that is finalized, or that at least one node supports
// above level 0.
func (s *Server) DescribeFeatures(ctx context.Context, r *controllerpb.DescribeFeaturesRequest) (*controllerpb.DescribeFeaturesResponse, error) {
	im, err := s.source.Read(ctx, r.GetOptions())
	if err != nil {
		return nil, err
	}
	response := &controllerpb.DescribeFeaturesResponse{MetadataOffset: int64(im.Offset())}
	names := make(map[string]bool)
	for name := range im.Features() {
		names[name] = true
	}
	type supporter struct {
		id         image.BrokerID
		controller bool
		features   []image.FeatureRange
		broker     image.Broker // zero for a controller
	}
	var nodes []supporter
	for c := range im.Controllers() {
		nodes = append(nodes, supporter{c.ID, true, c.Features, image.Broker{}})
	}
	for b := range im.Brokers() {
		nodes = append(nodes, supporter{b.ID, false, b.Features, b})
	}
	for _, n := range nodes {
		for _, f := range n.features {
			if f.Max > 0 && f.Name != image.ReportsLogEnds {
				names[f.Name] = true
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(names)) {
		d := &controllerpb.FeatureDescription{Name: name, FinalizedLevel: im.Feature(name)}
		for _, n := range nodes {
			if !n.controller && n.broker.Ignores(name) {
				continue
			}
			levels := image.RangeOf(n.features, name)
			if n.controller && image.IsKafkaFeature(name) { // controllers do not declare these
				levels = image.RangeOf(image.KafkaFeatures(), name)
			}
			d.Nodes = append(d.Nodes, &controllerpb.FeatureSupport{NodeId: int32(n.id), Controller: n.controller, Min: levels.Min, Max: levels.Max})
		}
		response.Features = append(response.Features, d)
	}
	return response, nil
}
