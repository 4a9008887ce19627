package quorum

import (
	"context"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// CreateAcls implements OperatorApi.
func (s *operatorServer) CreateAcls(ctx context.Context, r *controllerpb.CreateAclsRequest) (*controllerpb.CreateAclsResponse, error) {
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "CreateAcls", r.GetRequestId()), r, controller.CreateAcls, nil)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), controller.UnfencedBrokers(im)
	return response, nil
}

// DeleteAcls implements OperatorApi.
func (s *operatorServer) DeleteAcls(ctx context.Context, r *controllerpb.DeleteAclsRequest) (*controllerpb.DeleteAclsResponse, error) {
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "DeleteAcls", r.GetRequestId()), r, controller.DeleteAcls, nil)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), controller.UnfencedBrokers(im)
	return response, nil
}

// AlterUserScramCredentials implements OperatorApi.
func (s *operatorServer) AlterUserScramCredentials(ctx context.Context, r *controllerpb.AlterUserScramCredentialsRequest) (*controllerpb.AlterUserScramCredentialsResponse, error) {
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "AlterUserScramCredentials", r.GetRequestId()), r, controller.AlterUserScramCredentials, nil)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), controller.UnfencedBrokers(im)
	return response, nil
}

// AlterClientQuotas implements OperatorApi.
func (s *operatorServer) AlterClientQuotas(ctx context.Context, r *controllerpb.AlterClientQuotasRequest) (*controllerpb.AlterClientQuotasResponse, error) {
	response, im, err := ask(ctx, s.n, operatorCause(ctx, "AlterClientQuotas", r.GetRequestId()), r, controller.AlterClientQuotas, nil)
	if err != nil {
		return nil, err
	}
	response.MetadataOffset, response.UnfencedBrokers = int64(im.Offset()), controller.UnfencedBrokers(im)
	return response, nil
}
