package main

import (
	"sync/atomic"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/internal/client/clienttest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// The controller fails during the state and after it. The command resets, resumes, and ends with a refusal.
func TestMetadataWatch(t *testing.T) {
	broker := &metadatapb.RegisterBroker{BrokerId: 1, BrokerEpoch: 5, IncarnationId: id16(16), DirectoryId: id16(32), Pool: "kv"}
	partition := orders().GetPartitions()[0].GetState()
	cause := &metadatapb.Cause{Name: "SessionExpired", BrokerId: new(int32(1))}
	state := &controllerpb.WatchResponse{
		Kind: controllerpb.WatchKind_WATCH_KIND_STATE, MetadataOffset: 20, Brokers: []*controllerpb.WatchedBroker{{Registration: broker}},
		Topics:     []*controllerpb.WatchedTopic{{Name: "orders", TopicId: id16(64), Partitions: 1, Pool: "kv", Configs: map[string]string{"b": "2", "a": "1"}}},
		Partitions: []*controllerpb.WatchedPartition{{Topic: "orders", State: partition}},
	}
	streams := [][]*controllerpb.WatchResponse{
		{{Kind: controllerpb.WatchKind_WATCH_KIND_STATE, MetadataOffset: 19}},
		{state, {Kind: controllerpb.WatchKind_WATCH_KIND_SYNCED, MetadataOffset: 20, ResumeToken: "t20"}},
		{{Kind: controllerpb.WatchKind_WATCH_KIND_PROGRESS, MetadataOffset: 21, ResumeToken: "t21"}, {
			Kind: controllerpb.WatchKind_WATCH_KIND_CHANGE, MetadataOffset: 24, ResumeToken: "t24", TimeMs: 1700000000000,
			Brokers:    []*controllerpb.WatchedBroker{{Registration: broker, Removed: true, Cause: cause}},
			Topics:     []*controllerpb.WatchedTopic{{Name: "old", TopicId: id16(65), Removed: true, Cause: &metadatapb.Cause{Name: "DeleteTopics", Principal: "User:alice"}}},
			Partitions: []*controllerpb.WatchedPartition{{Topic: "orders", State: partition, Cause: cause, Reason: metadatapb.ChangeReason_CHANGE_REASON_SESSION}},
		}},
	}
	var calls atomic.Int32
	w := newWorld(t)
	w.handle(func(h *clienttest.Handlers) {
		h.Watch = func(r *controllerpb.WatchRequest, s grpc.ServerStreamingServer[controllerpb.WatchResponse]) error {
			n := int(calls.Add(1)-1) % len(streams)
			if want := []string{"", "", "t20"}[n]; r.GetResumeToken() != want || len(r.GetTopics()) != 1 || len(r.GetTopicPrefixes()) != 1 {
				t.Errorf("call %d has the request %v, want the filter and the token %q", n, r, want)
			}
			for _, m := range streams[n] {
				if err := s.Send(m); err != nil {
					return err
				}
			}
			if n < len(streams)-1 {
				return status.Error(codes.Unavailable, "the controller is stopping")
			}
			return refusal(controllerpb.ErrorCode_ERROR_CODE_CLUSTER_AUTHORIZATION_FAILED, "User:bob needs the right DESCRIBE on the cluster")
		}
	})
	w.golden(t, "metadata_watch.txt", nil)
}
