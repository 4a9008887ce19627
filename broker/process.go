package broker

import (
	"context"

	"github.com/quorate/quorate/fsm/image"
	brokerpb "github.com/quorate/quorate/proto/broker/v1"
)

// processServer implements ProcessApi. With its response, the active controller ends the session of the previous process.
type processServer struct {
	brokerpb.UnimplementedProcessApiServer
	incarnation image.UUID
}

// DescribeProcess implements ProcessApi.
func (s processServer) DescribeProcess(context.Context, *brokerpb.DescribeProcessRequest) (*brokerpb.DescribeProcessResponse, error) {
	return &brokerpb.DescribeProcessResponse{IncarnationId: s.incarnation.Bytes()}, nil
}
