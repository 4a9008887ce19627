package kafka

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
)

// securityAnswer is the controller's response to a change of ACLs, users or quotas.
type securityAnswer[R itemAnswer] interface {
	changeAnswer
	GetResults() []R
}

// forwardSecurity sends a change of ACLs, users or quotas to the active controller. It then calls reply with the results
// of the items and the error for the whole request (see itemResult).
//
// Unlike other changes (see settle), these succeed only when every broker has applied them or is fenced. Otherwise a
// broker could still grant a right after the client has received the confirmation of its removal.
func forwardSecurity[Q interface {
	proto.Message
	GetValidateOnly() bool
}, A securityAnswer[R], R itemAnswer](s *Server, r *request, ask Q, send func(context.Context, security.Caller, Q) (A, error), reply func([]R, error)) {
	if _, err := proto.Marshal(ask); err != nil {
		reply(nil, invalidRequest("a name in the request is not valid UTF-8: correct it"))
		return
	}
	s.forward(r, configsWaitMillis, func(ctx context.Context) {
		answer, err := send(ctx, r.caller, ask)
		if err != nil {
			err = s.forwardError(err)
		} else if !ask.GetValidateOnly() && anyDone(answer.GetResults()) {
			err = s.awaitEveryBroker(ctx, answer)
		}
		reply(answer.GetResults(), err)
	})
}

// awaitEveryBroker waits until this broker and all unfenced brokers have applied a change, or returns REQUEST_TIMED_OUT.
func (s *Server) awaitEveryBroker(ctx context.Context, answer changeAnswer) error {
	at := image.MetadataOffset(answer.GetMetadataOffset())
	if s.backend.Admin.WaitApplied(ctx, at) != nil || s.backend.Admin.WaitEveryBroker(ctx, at, image.BrokerIDs(answer.GetUnfencedBrokers())) != nil {
		return &wireError{code: kerr.RequestTimedOut, text: fmt.Sprintf(
			"committed at metadata offset %d, but not every broker applied it before the time-out: `quorate broker list -o wide` shows their offsets", at)}
	}
	return nil
}

func invalidRequest(format string, args ...any) error {
	return &wireError{code: kerr.InvalidRequest, text: fmt.Sprintf(format, args...)}
}
