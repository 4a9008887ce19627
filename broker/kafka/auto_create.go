package kafka

import (
	"context"
	"log/slog"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// autoCreateWaitMillis limits how long an answer to Metadata waits for topics that it has created.
	autoCreateWaitMillis = 2000
	// autoCreateMax limits the topics that one Metadata request creates. The others are created when it is repeated.
	autoCreateMax = 100
	// autoCreateFlagMin is the first version with a flag for creating topics.
	autoCreateFlagMin = 4
)

// reservedTopics are the topic names that Kafka reserves for itself. Metadata requests do not create topics with these
// names.
var reservedTopics = map[string]bool{
	metadataTopic: true, image.ConsumerOffsetsTopic: true, image.TransactionStateTopic: true,
	"__share_group_state": true, "__remote_log_metadata": true,
}

// autoCreation contains the names of the topics that are being created. If many clients ask for the same new topic,
// only one create request is sent to the controller.
type autoCreation struct {
	mu      sync.Mutex
	pending map[string]bool
}

// take returns the names that are not being created yet, at most autoCreateMax, and marks them as being created.
func (a *autoCreation) take(names []string) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	var out []string
	for _, name := range names {
		if !a.pending[name] && len(out) < autoCreateMax {
			if a.pending == nil {
				a.pending = map[string]bool{}
			}
			a.pending[name] = true
			out = append(out, name)
		}
	}
	return out
}

func (a *autoCreation) done(names []string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, name := range names {
		delete(a.pending, name)
	}
}

// autoCreates reports whether both the client and auto.create.topics.enable allow a Metadata request to create topics.
func (s *Server) autoCreates(r *request) bool {
	return (r.version < autoCreateFlagMin || r.body.(*kmsg.MetadataRequest).AllowAutoTopicCreation) &&
		settings.From(s.backend.Settings).Bool("auto.create.topics.enable")
}

// isCreatable reports whether a topic of a Metadata request does not exist and can be created.
func isCreatable(im *image.Image, t kmsg.MetadataRequestTopic) bool {
	if isByID(t) || !validTopicName(*t.Topic) || reservedTopics[*t.Topic] {
		return false
	}
	_, exists := im.TopicByName(*t.Topic)
	return !exists
}

// toCreate returns the names of the topics that must be created for a Metadata request. It returns none if the client
// or this broker does not allow it.
func (s *Server) toCreate(r *request, req *kmsg.MetadataRequest) []string {
	if len(req.Topics) == 0 || !s.autoCreates(r) {
		return nil
	}
	var names []string
	for _, t := range req.Topics {
		if isCreatable(r.guard.im, t) { // in this image, the guard has checked the right to create it
			names = append(names, *t.Topic)
		}
	}
	return names
}

// defaultTopic returns a topic with the controller's defaults.
//
// For an internal topic, the controller uses its own settings. A controller of an earlier release would not do so, but it
// refuses the config cleanup.policy=compact. So internal topics are created when the controllers are upgraded.
func defaultTopic(name string) *controllerpb.CreatableTopic {
	t := &controllerpb.CreatableTopic{Name: name, TopicId: newTopicID().Bytes()}
	if image.IsInternalTopic(name) {
		compact := "compact"
		t.Configs = []*controllerpb.ConfigEntry{{Name: "cleanup.policy", Value: &compact}}
	}
	return t
}

// autoCreate creates topics with the controller's defaults. For each name it returns the error that the client receives
// if the topic still does not exist after this call. This is the controller's error, or else LEADER_NOT_AVAILABLE,
// after which clients repeat the request.
func (s *Server) autoCreate(ctx context.Context, c security.Caller, names []string) map[string]*kerr.Error {
	errs := make(map[string]*kerr.Error, len(names))
	for _, name := range names {
		errs[name] = kerr.LeaderNotAvailable
	}
	mine := s.creating.take(names)
	if len(mine) == 0 {
		return errs
	}
	defer s.creating.done(mine)
	ask := &controllerpb.CreateTopicsRequest{RequestId: newRequestID(s.backend.Metadata.BrokerID())}
	for _, name := range mine {
		ask.Topics = append(ask.Topics, defaultTopic(name))
	}
	answer, err := s.backend.Admin.CreateTopics(ctx, c, ask)
	if err != nil {
		s.log.LogAttrs(ctx, slog.LevelWarn, "topics not created", slog.Any("topics", mine), slog.String("error", err.Error()))
		return errs
	}
	for _, t := range answer.GetTopics() {
		code := int16(t.GetError().GetCode())
		if code == 0 || code == kerr.TopicAlreadyExists.Code || code == kerr.NotController.Code {
			continue
		}
		if image.IsInternalTopic(t.GetName()) {
			s.warnings.Warn("create "+t.GetName(), "an internal topic was not created; clients will try again", "topic", t.GetName(), "error", t.GetError().GetMessage())
		}
		if ke := kerr.TypedErrorForCode(code); ke != nil {
			errs[t.GetName()] = ke
		}
	}
	if anyDone(answer.GetTopics()) {
		_ = s.backend.Admin.WaitApplied(ctx, image.MetadataOffset(answer.GetMetadataOffset()))
	}
	return errs
}
