package kafka

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// unregisterBroker forwards the removal of a broker's registration to the active controller. Errors:
//   - BROKER_ID_NOT_REGISTERED: there is no broker with this id.
//   - REQUEST_TIMED_OUT: it is unknown whether the registration was removed.
//
// The response is sent when the brokers have applied the change (see settle).
func (s *Server) unregisterBroker(r *request) {
	req := r.body.(*kmsg.UnregisterBrokerRequest)
	s.forward(r, configsWaitMillis, func(ctx context.Context) {
		answer, err := s.backend.Admin.UnregisterBroker(ctx, r.caller, &controllerpb.UnregisterBrokerRequest{
			DefaultPoolOnly: true, BrokerId: req.BrokerID, RequestId: newRequestID(s.backend.Metadata.BrokerID()),
		})
		failure := s.awaitChange(ctx, answer, err, false, true)
		resp := response[*kmsg.UnregisterBrokerResponse](r)
		resp.ErrorCode, resp.ErrorMessage = codeOf(failure), messageOf(failure)
		r.reply(resp)
	})
}
