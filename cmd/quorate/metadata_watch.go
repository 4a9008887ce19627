package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/client"
)

const (
	// watchSilenceMax is the time without a message after which a watch changes the controller. A controller sends one each
	// second.
	watchSilenceMax = 5 * time.Second
	// watchPause is the pause before a watch is opened again.
	watchPause = 100 * time.Millisecond
)

func (a *app) metadataWatchCommand() *cobra.Command {
	request := new(controllerpb.WatchRequest)
	c := &cobra.Command{
		Use:   "watch [TOPIC...]",
		Short: "Print the brokers, topics and partitions, and then their changes",
		Long: "Print the brokers, topics and partitions, and then each change with its cause, until interrupted. The command follows the\n" +
			"active controller, and fails if there is none for --timeout. With -o json, each message is a JSON document on its own line.\n" +
			"Its kind is state, synced, change, progress or reset. After a reset, discard what you have: the state follows again.",
		Example: "  quorate metadata watch orders\n  quorate metadata watch --prefix shards- -o json",
	}
	c.Flags().StringArrayVar(&request.TopicPrefixes, "prefix", nil, "also watch the topics whose names begin with this; may be repeated")
	c.Flags().StringVar(&request.ResumeToken, "resume", "", "continue after the message with this resumeToken, instead of printing the state")
	c.RunE = a.runE(func(ctx context.Context, _ *cobra.Command, topics []string) error {
		request.Topics = topics
		err := a.metadataWatch(ctx, request)
		if errors.Is(context.Cause(ctx), context.Canceled) {
			return nil // the user ended the watch
		}
		return err
	})
	return c
}

// typedWatch is a watch that continues on another controller after a failure.
type typedWatch struct {
	*app
	client  *client.Client
	request *controllerpb.WatchRequest
	// inState is set while the printed state is incomplete.
	inState bool
	// seen is the time of the start, or of the last message.
	seen time.Time
}

func (a *app) metadataWatch(ctx context.Context, request *controllerpb.WatchRequest) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	w := &typedWatch{app: a, client: c, request: request, seen: a.env.Now()}
	for {
		err := w.follow(ctx)
		r, refused := client.AsRefusal(err)
		lost := refused && r.Code == controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER ||
			!refused && (status.Code(err) == codes.Unavailable || status.Code(err) == codes.Canceled)
		if !lost || !env.Sleep(ctx, watchPause) || a.env.Now().Sub(w.seen) >= a.timeout {
			return err
		}
	}
}

// follow prints the messages of one stream, and returns why it has ended.
func (w *typedWatch) follow(ctx context.Context) error {
	search, cancel := context.WithTimeoutCause(ctx, w.timeout-w.env.Now().Sub(w.seen), timeoutError{})
	defer cancel()
	if _, err := w.client.Active(search); err != nil {
		return err
	}
	ctx, cancel = context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(watchSilenceMax, cancel)
	defer silence.Stop()
	stream, err := controllerpb.NewReaderApiClient(w.client).Watch(ctx, w.request)
	for isFirst := true; err == nil; isFirst = false {
		var m *controllerpb.WatchResponse
		if m, err = stream.Recv(); err != nil {
			break
		}
		silence.Stop() // the output may block
		if isFirst && w.inState {
			err = w.show(&controllerpb.WatchResponse{Kind: controllerpb.WatchKind_WATCH_KIND_RESET, MetadataOffset: m.GetMetadataOffset(),
				ResetReason: controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER, "the controller failed while it sent the state")})
		}
		err = errors.Join(err, w.show(m))
		w.request.ResumeToken, w.inState, w.seen = m.GetResumeToken(), m.GetKind() == controllerpb.WatchKind_WATCH_KIND_STATE, w.env.Now()
		silence.Reset(watchSilenceMax)
	}
	return err
}

// show prints a message. It returns the error of the output, so that the watch ends when its reader has ended.
func (w *typedWatch) show(m *controllerpb.WatchResponse) error {
	if w.json() {
		_, err := w.stdout.Write(append(appendJSON(nil, watchJSON(m)), '\n'))
		return err
	}
	var out strings.Builder
	line := func(cause *metadatapb.Cause, reason metadatapb.ChangeReason, format string, args ...any) {
		fmt.Fprintf(&out, "%d  %s", m.GetMetadataOffset(), fmt.Sprintf(format, args...))
		if why := reasonName(reason); why != "" {
			fmt.Fprintf(&out, "  (%s: %s)", causeText(cause), strings.ToLower(strings.ReplaceAll(why, "_", " ")))
		} else if cause != nil {
			fmt.Fprintf(&out, "  (%s)", causeText(cause))
		}
		out.WriteByte('\n')
	}
	for _, b := range m.GetBrokers() {
		state := inspect.BrokerState(b.GetRegistration())
		if b.GetRemoved() {
			state = "removed"
		}
		text := fmt.Sprintf("broker %d %s epoch=%d", b.GetRegistration().GetBrokerId(), state, b.GetRegistration().GetBrokerEpoch())
		if pool := b.GetRegistration().GetPool(); pool != "" {
			text += " pool=" + pool
		}
		line(b.GetCause(), b.GetReason(), "%s", text)
	}
	for _, t := range m.GetTopics() {
		line(t.GetCause(), 0, "topic %s %s %s", t.GetName(), uuid(t.GetTopicId()), watchedTopicText(t))
	}
	for _, p := range m.GetPartitions() {
		line(p.GetCause(), p.GetReason(), "partition %s-%d %v", p.GetTopic(), p.GetPartition(), partitionOf(p.GetState()))
	}
	switch m.GetKind() {
	case controllerpb.WatchKind_WATCH_KIND_SYNCED:
		line(nil, 0, "the state is complete; changes follow")
	case controllerpb.WatchKind_WATCH_KIND_RESET:
		line(nil, 0, "reset: %s", m.GetResetReason().GetMessage())
	}
	_, err := io.WriteString(w.stdout, out.String())
	return err
}

func watchedTopicText(t *controllerpb.WatchedTopic) string {
	if t.GetRemoved() {
		return "deleted"
	}
	text := fmt.Sprintf("partitions=%d", t.GetPartitions())
	if t.GetPool() != "" {
		text += " pool=" + t.GetPool()
	}
	for _, key := range slices.Sorted(maps.Keys(t.GetConfigs())) {
		text += fmt.Sprintf(" %s=%q", key, t.GetConfigs()[key])
	}
	return text
}

// reasonName returns the name of a reason, such as CAUGHT_UP, or "".
func reasonName(r metadatapb.ChangeReason) string {
	if r == metadatapb.ChangeReason_CHANGE_REASON_UNSPECIFIED {
		return ""
	}
	return strings.TrimPrefix(r.String(), "CHANGE_REASON_")
}

// watchJSON returns a message with the field names of topic describe and broker list.
func watchJSON(m *controllerpb.WatchResponse) object {
	var brokers, topics, partitions list
	for _, b := range m.GetBrokers() {
		o := without(brokerJSON(&controllerpb.BrokerDescription{Registration: b.GetRegistration()}), "lastHeartbeatMs", "metadataOffset", "chain", "leaders", "replicas")
		brokers = append(brokers, append(o, field{"removed", b.GetRemoved()}, watchCause(b.GetCause(), b.GetReason())))
	}
	for _, t := range m.GetTopics() {
		configs := object{}
		for _, key := range slices.Sorted(maps.Keys(t.GetConfigs())) {
			configs = append(configs, field{key, t.GetConfigs()[key]})
		}
		topics = append(topics, object{
			{"name", t.GetName()}, {"topicId", uuid(t.GetTopicId())}, {"configs", configs}, {"partitions", t.GetPartitions()}, {"pool", t.GetPool()},
			{"removed", t.GetRemoved()}, watchCause(t.GetCause(), 0),
		})
	}
	for _, p := range m.GetPartitions() {
		partitions = append(partitions, slices.Concat(object{{"topic", p.GetTopic()}, {"topicId", uuid(p.GetState().GetTopicId())}},
			without(partitionJSON(&controllerpb.PartitionDescription{State: p.GetState()}), "reason"), object{watchCause(p.GetCause(), p.GetReason())}))
	}
	o := object{
		{"kind", strings.ToLower(strings.TrimPrefix(m.GetKind().String(), "WATCH_KIND_"))}, {"metadataOffset", m.GetMetadataOffset()},
		{"resumeToken", m.GetResumeToken()}, {"brokers", brokers}, {"topics", topics}, {"partitions", partitions},
	}
	if m.GetTimeMs() != 0 {
		o = append(o, field{"timeMs", m.GetTimeMs()})
	}
	if e := m.GetResetReason(); e != nil {
		o = append(o, field{"resetReason", object{{"code", e.GetCode().KafkaName()}, {"message", e.GetMessage()}}})
	}
	return o
}

func watchCause(c *metadatapb.Cause, reason metadatapb.ChangeReason) field {
	if c == nil {
		return field{"cause", nil}
	}
	return field{"cause", object{{"name", c.GetName()}, {"principal", c.GetPrincipal()}, {"reason", reasonName(reason)}, {"text", causeText(c)}}}
}

func without(o object, keys ...string) object {
	return slices.DeleteFunc(o, func(f field) bool { return slices.Contains(keys, f.key) })
}
