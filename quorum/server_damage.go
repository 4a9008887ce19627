package quorum

import (
	"context"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// ReportDamage implements BrokerApi.
func (s *brokerServer) ReportDamage(ctx context.Context, r *controllerpb.ReportDamageRequest) (*controllerpb.ReportDamageResponse, error) {
	response, im, err := ask(ctx, s.n, brokerCause(ctx, "ReportDamage", r.GetBrokerId()), r, controller.ReportDamage, nil)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset = int64(im.Offset())
	return response, nil
}

// SkipLostOffsets implements OperatorApi.
func (s *operatorServer) SkipLostOffsets(ctx context.Context, r *controllerpb.SkipLostOffsetsRequest) (*controllerpb.SkipLostOffsetsResponse, error) {
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "SkipLostOffsets", r.GetRequestId()), r, controller.SkipLostOffsets, nil)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), controller.UnfencedBrokers(im)
	return response, nil
}
