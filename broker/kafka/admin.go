package kafka

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// newTopicID returns a random id for a new topic. This broker chooses the id, so that a repetition of the create
// request has the same id. As in Kafka, no id starts with a dash, because command-line tools would treat it as a flag.
func newTopicID() image.TopicID {
	for {
		var id image.TopicID
		rand.Read(id[:])
		if !id.IsZero() && id.String()[0] != '-' {
			return id
		}
	}
}

// newRequestID returns an id for a new change request. All repetitions of the request use the same id.
func newRequestID(broker image.BrokerID) string {
	return fmt.Sprintf("kafka-%d-%s", broker, rand.Text())
}

// changeAnswer contains the fields that all responses of the controller to change requests have.
type changeAnswer interface {
	GetMetadataOffset() int64
	GetUnfencedBrokers() []int32
}

// awaitChange waits until a change is visible on the brokers (see settle). It returns nil, or the error for the whole
// request: the controller refused the request, it is unknown whether the change was made, or this broker has not
// applied the change in time. If anyDone is false, the controller has accepted no item of the request, and awaitChange
// does not wait.
func (s *Server) awaitChange(ctx context.Context, answer changeAnswer, err error, validateOnly, anyDone bool) error {
	switch {
	case err != nil:
		return s.forwardError(err)
	case validateOnly || !anyDone:
		return nil
	}
	return s.settle(ctx, answer.GetMetadataOffset(), answer.GetUnfencedBrokers())
}

// itemAnswer is the controller's result for one item of a change request, for example for one topic.
type itemAnswer interface{ GetError() *controllerpb.Error }

// anyDone reports whether the controller accepted at least one item of a request.
func anyDone[R itemAnswer](results []R) bool {
	return slices.ContainsFunc(results, func(r R) bool { return r.GetError().GetCode() == 0 })
}

// itemResult returns the error for item i of a request, or nil. results are the controller's results, and failure is
// the error for the whole request. The item's own error takes precedence over failure.
func itemResult[R itemAnswer](i int, results []R, failure error) error {
	switch {
	case i < len(results) && results[i].GetError().GetCode() != 0:
		return itemError(results[i].GetError())
	case failure != nil:
		return failure
	case i >= len(results):
		return forwardError(errNoAnswer)
	}
	return nil
}

// itemError converts the controller's error for one item into the error for the client. It returns nil for no error.
func itemError(e *controllerpb.Error) error {
	if int16(e.GetCode()) == kerr.NotController.Code {
		return forwardError(kerr.NotController)
	}
	return refused(int16(e.GetCode()), e.GetMessage())
}

// settle waits until the committed change at a metadata offset is visible. First it waits until this broker has applied
// the change. If that takes too long, settle returns REQUEST_TIMED_OUT. Then it waits for at most EveryBrokerMax until
// the other brokers have applied the change too, because the client may send its next request to any of them.
func (s *Server) settle(ctx context.Context, offset int64, brokers []int32) error {
	if offset < 0 {
		return nil
	}
	at := image.MetadataOffset(offset)
	if err := s.backend.Admin.WaitApplied(ctx, at); err != nil {
		return &wireError{code: kerr.RequestTimedOut, text: fmt.Sprintf(
			"committed at metadata offset %d, but broker %d did not apply it before the time-out", offset, s.backend.Metadata.BrokerID())}
	}
	others := make([]image.BrokerID, 0, len(brokers))
	for _, id := range brokers {
		if image.BrokerID(id) != s.backend.Metadata.BrokerID() {
			others = append(others, image.BrokerID(id))
		}
	}
	if len(others) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.cfg.EveryBrokerMax)
	defer cancel()
	if err := s.backend.Admin.WaitEveryBroker(ctx, at, others); err != nil {
		s.log.LogAttrs(ctx, slog.LevelInfo, "answered before every broker has applied the change",
			slog.Int64("metadataOffset", offset), slog.String("error", err.Error()))
	}
	return nil
}
