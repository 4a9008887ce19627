package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// incrementalAlterConfigs forwards changes of topic and broker configurations to the active controller, which checks
// them (KIP-339). If it is unknown whether a change was made, the error is REQUEST_TIMED_OUT. The response is sent when
// the brokers have applied the change (see settle).
//
// A client can send a change for one broker to any other broker, because all changes are stored in the metadata log.
// Replication throttles are accepted, because reassignment tools set and delete them, but they have no effect. The level
// of a broker's logger is not stored, so only that broker can change it.
func (s *Server) incrementalAlterConfigs(r *request) {
	req := r.body.(*kmsg.IncrementalAlterConfigsRequest)
	ask := &controllerpb.AlterConfigsRequest{DefaultPoolOnly: true, ValidateOnly: req.ValidateOnly, RequestId: newRequestID(s.backend.Metadata.BrokerID())}
	errs := make([]error, len(req.Resources))
	var forwarded []int // positions of the resources in ask
	for i, res := range req.Resources {
		if res.ResourceType == kmsg.ConfigResourceTypeBrokerLogger {
			errs[i] = s.alterLogger(r, &res, req.ValidateOnly)
			continue
		}
		forwarded = append(forwarded, i)
		out := &controllerpb.AlterableResource{Type: metadatapb.ResourceType(res.ResourceType), Name: res.ResourceName}
		for _, c := range res.Configs {
			out.Changes = append(out.Changes, &controllerpb.ConfigChange{Name: c.Name, Operation: operationOf(c.Op), Value: c.Value})
		}
		ask.Resources = append(ask.Resources, out)
	}
	s.forward(r, configsWaitMillis, func(ctx context.Context) {
		resp := response[*kmsg.IncrementalAlterConfigsResponse](r)
		resp.Resources = make([]kmsg.IncrementalAlterConfigsResponseResource, 0, len(req.Resources))
		for i, err := range s.changeConfigs(ctx, r, ask) {
			errs[forwarded[i]] = err
		}
		for i, err := range errs {
			out := kmsg.NewIncrementalAlterConfigsResponseResource()
			out.ResourceType, out.ResourceName = req.Resources[i].ResourceType, req.Resources[i].ResourceName
			out.ErrorCode, out.ErrorMessage = codeOf(err), messageOf(err)
			resp.Resources = append(resp.Resources, out)
		}
		r.reply(resp)
	})
}

// operationOf converts an operation of Kafka's protocol for the controller. Unknown operations become
// CONFIG_OPERATION_UNSPECIFIED, which the controller refuses.
func operationOf(op kmsg.IncrementalAlterConfigOp) controllerpb.ConfigOperation {
	switch op {
	case kmsg.IncrementalAlterConfigOpSet:
		return controllerpb.ConfigOperation_CONFIG_OPERATION_SET
	case kmsg.IncrementalAlterConfigOpDelete:
		return controllerpb.ConfigOperation_CONFIG_OPERATION_DELETE
	case kmsg.IncrementalAlterConfigOpAppend:
		return controllerpb.ConfigOperation_CONFIG_OPERATION_APPEND
	case kmsg.IncrementalAlterConfigOpSubtract:
		return controllerpb.ConfigOperation_CONFIG_OPERATION_SUBTRACT
	}
	return controllerpb.ConfigOperation_CONFIG_OPERATION_UNSPECIFIED
}
