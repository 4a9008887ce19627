package kafkatest

import (
	"cmp"
	"context"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/controller"
)

// SetMetadataVersion finalizes a level of metadata.version. A new Backend has none.
func (b *Backend) SetMetadataVersion(level int32) {
	b.Replay(&metadatapb.Record{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: image.FeatureMetadataVersion, Level: level}}})
}

// decide makes a change with a decision of the real controller.
func decide[Q interface{ GetRequestId() string }, R any](b *Backend, req Q, f func(controller.View, Q) (controller.Decision[R], error)) (R, error) {
	var d controller.Decision[R]
	var refusal error
	_, _, err := b.change(req.GetRequestId(), func() {
		d, refusal = f(controller.View{Image: b.im, Limits: controller.DefaultLimits(), NewSecret: func() []byte { return bytesOf(1) }}, req)
		b.replay(d.Records...)
	})
	return d.Response, cmp.Or(err, refusal)
}

// CreateAcls implements [kafka.Admin].
func (b *Backend) CreateAcls(_ context.Context, _ security.Caller, req *controllerpb.CreateAclsRequest) (*controllerpb.CreateAclsResponse, error) {
	return decide(b, req, controller.CreateAcls)
}

// DeleteAcls implements [kafka.Admin].
func (b *Backend) DeleteAcls(_ context.Context, _ security.Caller, req *controllerpb.DeleteAclsRequest) (*controllerpb.DeleteAclsResponse, error) {
	return decide(b, req, controller.DeleteAcls)
}

// AlterUserScramCredentials implements [kafka.Admin].
func (b *Backend) AlterUserScramCredentials(_ context.Context, _ security.Caller, req *controllerpb.AlterUserScramCredentialsRequest) (*controllerpb.AlterUserScramCredentialsResponse, error) {
	return decide(b, req, controller.AlterUserScramCredentials)
}

// AlterClientQuotas implements [kafka.Admin].
func (b *Backend) AlterClientQuotas(_ context.Context, _ security.Caller, req *controllerpb.AlterClientQuotasRequest) (*controllerpb.AlterClientQuotasResponse, error) {
	return decide(b, req, controller.AlterClientQuotas)
}
