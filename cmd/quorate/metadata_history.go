package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

func (a *app) metadataHistoryCommand() *cobra.Command {
	var r readFlags
	var topicID string
	c := &cobra.Command{
		Use:   "history TOPIC-PARTITION",
		Short: "Show what happened to a partition, and why",
		Long: "Show what happened to a partition, and why: each change with its metadata offset, its time, its cause, and the old and\n" +
			"new values. The first line shows from which offset the history is complete. Missing ranges are listed, and an unknown\n" +
			"value is shown as ?. For a deleted topic, use --topic-id and the number of the partition.",
		Example: "  quorate metadata history orders-0\n  quorate metadata history 0 --topic-id J08mhhdCQcWIXdG8Uvlcsg",
		Args:    cobra.ExactArgs(1),
	}
	c.Flags().StringVar(&topicID, "topic-id", "", "id of the topic, which may be deleted; the argument is then only the number of the partition")
	a.registerRead(c, &r)
	c.RunE = func(c *cobra.Command, args []string) error {
		request, err := historyRequest(args[0], topicID)
		if err != nil {
			return err
		}
		return a.runTimed(func(ctx context.Context, _ *cobra.Command, _ []string) error {
			return a.metadataHistory(ctx, &r, request)
		})(c, args)
	}
	return c
}

func historyRequest(arg, topicID string) (*controllerpb.ReadHistoryRequest, error) {
	if topicID == "" {
		names, err := parsePartitions([]string{arg})
		if err != nil {
			return nil, err
		}
		return &controllerpb.ReadHistoryRequest{Topic: names[0].topic, Partition: names[0].partition}, nil
	}
	id, err := image.ParseUUID(topicID)
	if err != nil {
		return nil, fmt.Errorf("--topic-id: %w", err)
	}
	n, err := strconv.ParseUint(arg, 10, 31)
	if err != nil {
		return nil, fmt.Errorf("%q is not the number of a partition; with --topic-id, give only the number", arg)
	}
	return &controllerpb.ReadHistoryRequest{TopicId: id.Bytes(), Partition: int32(n)}, nil
}

// historyShown prints the history of a partition and records what it has printed. If the client repeats the read after
// an error, historyShown skips the events that are already printed.
type historyShown struct {
	a      *app
	headed bool
	offset int64
	items  int
}

func (a *app) metadataHistory(ctx context.Context, r *readFlags, request *controllerpb.ReadHistoryRequest) error {
	c, err := a.connect()
	if err != nil {
		return err
	}
	defer c.Close()
	shown := &historyShown{a: a, offset: -1}
	err = a.read(ctx, c, r, func(ctx context.Context, reader controllerpb.ReaderApiClient) error {
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		request.Options = r.options()
		stream, err := reader.ReadHistory(ctx, request)
		if err != nil {
			return err
		}
		return inspect.Receive(stream, func(piece *controllerpb.ReadHistoryResponse) error {
			shown.piece(piece)
			return nil
		})
	})
	return shown.end(err)
}

func (s *historyShown) piece(r *controllerpb.ReadHistoryResponse) {
	switch p := r.GetPiece().(type) {
	case *controllerpb.ReadHistoryResponse_Head:
		if !s.headed {
			s.head(p.Head)
		}
		s.headed = true
	case *controllerpb.ReadHistoryResponse_Gap:
		if p.Gap.GetToOffset() <= s.offset {
			return
		}
		s.offset = p.Gap.GetToOffset()
		if s.a.json() {
			s.item(append(object{{"kind", "gap"}}, gapJSON(p.Gap)...))
			return
		}
		s.a.printf("%d-%d missing: %s", p.Gap.GetFromOffset(), p.Gap.GetToOffset(), p.Gap.GetReason())
	case *controllerpb.ReadHistoryResponse_Event:
		if p.Event.GetMetadataOffset() <= s.offset {
			return
		}
		s.offset = p.Event.GetMetadataOffset()
		if s.a.json() {
			s.item(eventJSON(p.Event))
			return
		}
		s.a.printEvent(p.Event)
	}
}

// head prints the first message of the response, which describes the partition. The JSON output is one document: head
// begins it, and the events follow in its last field as they arrive.
func (s *historyShown) head(h *controllerpb.HistoryHead) {
	if s.a.json() {
		former := list{}
		for _, f := range h.GetFormer() {
			former = append(former, object{{"topicId", uuid(f.GetTopicId())}, {"createdOffset", f.GetCreatedOffset()}})
		}
		b := appendJSON(nil, object{
			{"metadataOffset", h.GetMetadataOffset()}, {"topic", h.GetTopic()}, {"topicId", uuid(h.GetTopicId())}, {"partition", h.GetPartition()},
			{"completeFrom", h.GetCompleteFrom()}, {"formerTopics", former},
		})
		fmt.Fprintf(s.a.stdout, "%s,\"events\":[", b[:len(b)-1])
		return
	}
	name := cmp.Or(h.GetTopic(), "?")
	s.a.printf("partition %s-%d, topic id %s, complete from metadata offset %d", name, h.GetPartition(), uuid(h.GetTopicId()), h.GetCompleteFrom())
	for _, f := range h.GetFormer() {
		s.a.printf("an earlier topic %s has the id %s and was created at offset %d: use --topic-id to see it", name, uuid(f.GetTopicId()), f.GetCreatedOffset())
	}
}

func (s *historyShown) item(o object) {
	b := appendJSON(nil, o)
	if s.items++; s.items > 1 {
		b = append([]byte{','}, b...)
	}
	_, _ = s.a.stdout.Write(b) // errors are ignored as for every other output
}

// end completes the JSON document, also if the response was interrupted.
func (s *historyShown) end(err error) error {
	if !s.headed || !s.a.json() {
		return err
	}
	if err == nil {
		fmt.Fprint(s.a.stdout, "]}\n")
		return nil
	}
	f := explain(err)
	fmt.Fprintf(s.a.stderr, "error: %v\n", f)
	fmt.Fprintf(s.a.stdout, "],\"error\":%s}\n", appendJSON(nil, f.json()))
	return shown{f.exit}
}

var eventKinds = map[controllerpb.PartitionEventKind]string{
	controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_CREATED:                 "created",
	controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_CHANGED:                 "changed",
	controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REMOVED:                 "removed",
	controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_DAMAGE:          "replica-damage",
	controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_LOSS:                    "loss",
	controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_DELETED:         "replica-deleted",
	controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_DELETION_FAILED: "replica-deletion-failed",
	controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_REPLICA_STATE:           "replica-state",
}

// printEvent prints a line with the offset, the time and the description of an event. One line for each changed field
// follows.
func (a *app) printEvent(e *controllerpb.PartitionEvent) {
	a.printf("%d  %s  %s: %s", e.GetMetadataOffset(), a.timeText(e.GetTimeMs()), eventKinds[e.GetKind()], e.GetText())
	for _, c := range e.GetChanges() {
		old := ""
		if e.GetKind() == controllerpb.PartitionEventKind_PARTITION_EVENT_KIND_CHANGED {
			old = inspect.Value(c.GetOld()) + " -> "
		}
		a.printf("      %s: %s%s", c.GetField(), old, inspect.Value(c.GetNew()))
	}
	if len(e.GetStates()) > 0 {
		a.printf("      partition state: %s", strings.Join(e.GetStates(), " -> "))
	}
	for _, r := range e.GetReplicaStates() {
		reason := ""
		if r.GetReason() != "" {
			reason = " (" + r.GetReason() + ")"
		}
		a.printf("      replica %d: %s%s", r.GetBrokerId(), strings.Join(r.GetStates(), " -> "), reason)
	}
}

func valueJSON(v *controllerpb.HistoryValue) any {
	switch k := v.GetKind().(type) {
	case *controllerpb.HistoryValue_Number:
		return k.Number
	case *controllerpb.HistoryValue_Ids:
		return nonNil(k.Ids.GetIds())
	case *controllerpb.HistoryValue_Text:
		return k.Text
	}
	return nil
}

func eventJSON(e *controllerpb.PartitionEvent) object {
	changes, states := list{}, list{}
	for _, c := range e.GetChanges() {
		changes = append(changes, object{{"field", c.GetField()}, {"old", valueJSON(c.GetOld())}, {"new", valueJSON(c.GetNew())}})
	}
	for _, s := range e.GetStates() {
		states = append(states, s)
	}
	replicas := list{}
	for _, w := range e.GetReplicaStates() {
		way := list{}
		for _, s := range w.GetStates() {
			way = append(way, s)
		}
		replicas = append(replicas, object{{"broker", w.GetBrokerId()}, {"states", way}, {"reason", w.GetReason()}})
	}
	cause := object{{"name", e.GetCause().GetName()}, {"principal", e.GetCause().GetPrincipal()}, {"requestId", e.GetCause().GetRequestId()}}
	if address := e.GetCause().GetAddress(); address != "" {
		cause = append(cause, field{"address", address})
	}
	if c := e.GetCause(); c != nil && c.BrokerId != nil {
		cause = append(cause, field{"broker", c.GetBrokerId()})
	}
	return object{
		{"metadataOffset", e.GetMetadataOffset()}, {"timeMs", e.GetTimeMs()}, {"controllerEpoch", e.GetControllerEpoch()}, {"kind", eventKinds[e.GetKind()]},
		{"changes", changes}, {"states", states}, {"replicaStates", replicas}, {"reason", strings.TrimPrefix(e.GetReason().String(), "CHANGE_REASON_")}, {"cause", cause}, {"text", e.GetText()},
	}
}
