package broker

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/acl/acltest"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// A regular expression matches only the topics that the member may describe, and follows changes of the ACLs.
func TestRegexMatchesOnlyVisibleTopics(t *testing.T) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		network, q := startQuorum(t)
		b := startBroker(t, network, 1, dir, func(c *Config, _ *env.Env) { c.Authorizer = security.NewAuthorizer(acl.Policy{}, nil) })
		defer b.end(t)
		awaitReady(t, b)
		q.put(&metadatapb.Record{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: image.FeatureGroupVersion, Level: 1}}},
			metadatatest.TopicRecord("orders", 1), metadatatest.PartitionRecord(1, 0, 1, 1),
			metadatatest.TopicRecord("secret", 2), metadatatest.PartitionRecord(2, 0, 1, 1),
			metadatatest.TopicRecord(image.ConsumerOffsetsTopic, 3), metadatatest.PartitionRecord(3, 0, 1, 1))
		cl := newClient(t, network)
		defer cl.Close()
		req := &kmsg.ConsumerGroupHeartbeatRequest{Group: "billing", MemberID: "m", RebalanceTimeoutMillis: 60_000,
			SubscribedTopicRegex: new(".*"), Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}
		for _, step := range []struct {
			acls   string
			topics int
		}{{"allow read group billing; allow read topic orders", 1}, {"allow read topic secret", 2}, {"deny all topic *", 0}} {
			for _, e := range acltest.Parse(security.Anonymous, step.acls) {
				q.put(&metadatapb.Record{Kind: &metadatapb.Record_Acl{Acl: image.ACLRecord(e)}})
			}
			time.Sleep(11 * time.Second) // the coordinator searches again after 10 s
			resp, err := req.RequestWith(t.Context(), cl)
			if err != nil || resp.ErrorCode != 0 || len(resp.Assignment.Topics) != step.topics {
				t.Fatalf("after %q: %+v, %v; want %d topics", step.acls, resp, err, step.topics)
			}
			req.MemberEpoch = resp.MemberEpoch
		}
	})
}
