package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// updateFeatures forwards new feature levels to the active controller, which finalizes all of them or none. Errors for
// the whole request:
//   - INVALID_REQUEST: the request contains no feature, a feature without a name, or a feature twice.
//   - INVALID_UPDATE_VERSION: a node does not support the level, or the update type does not allow the change, for
//     example a lower level in an upgrade.
//   - REQUEST_TIMED_OUT: it is unknown whether the levels were finalized.
//
// Below version 2, each feature in the response also has this error. The response is sent when the brokers have applied
// the change (see settle).
//
// Version 0 has no update type, but a flag that allows downgrades. If the flag is set and the new level is below the
// finalized one, the update type is an unsafe downgrade. Otherwise it is an upgrade.
func (s *Server) updateFeatures(r *request) {
	req := r.body.(*kmsg.UpdateFeaturesRequest)
	ask := &controllerpb.UpdateFeaturesRequest{
		ValidateOnly: r.version >= 1 && req.ValidateOnly, RequestId: newRequestID(s.backend.Metadata.BrokerID()),
	}
	var failure error
	ask.Updates, failure = featureUpdates(s.backend.Metadata.Image(), req)
	s.forward(r, req.TimeoutMillis, func(ctx context.Context) {
		if failure == nil && (len(ask.Updates) > 0 || len(req.FeatureUpdates) == 0) {
			answer, err := s.backend.Admin.UpdateFeatures(ctx, r.caller, ask)
			failure = s.awaitChange(ctx, answer, err, ask.ValidateOnly, true)
		}
		resp := response[*kmsg.UpdateFeaturesResponse](r)
		resp.ErrorCode, resp.ErrorMessage = codeOf(failure), messageOf(failure)
		resp.Results = []kmsg.UpdateFeaturesResponseResult{}
		if r.version < 2 {
			for _, u := range req.FeatureUpdates {
				result := kmsg.NewUpdateFeaturesResponseResult()
				result.Feature, result.ErrorCode, result.ErrorMessage = u.Feature, resp.ErrorCode, resp.ErrorMessage
				resp.Results = append(resp.Results, result)
			}
		}
		r.reply(resp)
	})
}

// featureUpdates returns the updates of a request for the controller (see storedFeature).
func featureUpdates(im *image.Image, req *kmsg.UpdateFeaturesRequest) (updates []*controllerpb.FeatureUpdate, err error) {
	for _, u := range req.FeatureUpdates {
		name, isSet, err := storedFeature(im, u.Feature, int32(u.MaxVersionLevel))
		if err != nil {
			return nil, err
		}
		kind := controllerpb.FeatureUpdateType(u.UpgradeType)
		if req.Version == 0 {
			kind = controllerpb.FeatureUpdateType_FEATURE_UPDATE_TYPE_UPGRADE
			if u.AllowDowngrade && int32(u.MaxVersionLevel) < im.Feature(name) {
				kind = controllerpb.FeatureUpdateType_FEATURE_UPDATE_TYPE_UNSAFE_DOWNGRADE
			}
		}
		if !isSet {
			updates = append(updates, &controllerpb.FeatureUpdate{Name: name, Level: int32(u.MaxVersionLevel), Type: kind})
		}
	}
	return updates, nil
}
