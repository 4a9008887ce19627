package broker

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/fsm/image"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// largeGroup is the group billing, whose members subscribe to 500 topics with names of 42 characters.
type largeGroup struct {
	t      *testing.T
	b      *Broker
	dial   func() *kgo.Client
	cl     *kgo.Client
	topics []string
	reload func()
}

func withLargeGroup(t *testing.T, f func(*testing.T, *largeGroup)) {
	dir := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		network, q, b := startCluster(t, dir)
		defer b.end(t)
		q.put(&metadatapb.Record{Kind: &metadatapb.Record_FeatureLevel{FeatureLevel: &metadatapb.FeatureLevel{Name: image.FeatureGroupVersion, Level: 1}}},
			metadatatest.TopicRecord(image.ConsumerOffsetsTopic, 2), metadatatest.PartitionRecord(2, 0, 1, 1))
		b.awaitLeads(t, image.PartitionID{Topic: metadatatest.TopicID(2)})
		g := &largeGroup{t: t, b: b.Broker, dial: func() *kgo.Client { return newClient(t, network, kgo.SeedBrokers("b1:9092")) }}
		g.reload = func() { q.put(metadatatest.LeaderRecord(2, 0, 1, 1)); time.Sleep(time.Second) }
		g.cl = g.dial()
		defer g.cl.Close()
		for i := range 500 {
			g.topics = append(g.topics, fmt.Sprintf("topic-%036d", i))
		}
		f(t, g)
	})
}

// join lets static members with the classic protocol join at the same time.
func (g *largeGroup) join(members int) (out []*kmsg.JoinGroupResponse) {
	responses := make(chan *kmsg.JoinGroupResponse)
	for i := range members {
		go func() {
			cl := g.dial()
			req := kmsg.NewPtrJoinGroupRequest()
			req.Group, req.InstanceID, req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = "billing", kmsg.StringPtr(fmt.Sprint(i)), 600_000, 60_000
			req.ProtocolType = "consumer"
			req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: (&kmsg.ConsumerMemberMetadata{Topics: g.topics}).AppendTo(nil)}}
			resp, err := req.RequestWith(g.t.Context(), cl)
			if err != nil {
				g.t.Error(err)
				resp = req.ResponseKind().(*kmsg.JoinGroupResponse)
			}
			cl.Close()
			responses <- resp
		}()
	}
	for range members {
		out = append(out, <-responses)
	}
	return out
}

// heartbeat lets the member with the consumer protocol join (epoch 0) or leave (epoch -1).
func (g *largeGroup) heartbeat(epoch int32) {
	g.t.Helper()
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch, req.RebalanceTimeoutMillis = "billing", "new", epoch, 60_000
	req.SubscribedTopicNames, req.Topics = g.topics, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	if resp, err := req.RequestWith(g.t.Context(), g.cl); err != nil || resp.ErrorCode != 0 {
		g.t.Errorf("heartbeat with epoch %d: %+v, error %v", epoch, resp, err)
	}
}

// expect checks the number of members before and after the state is loaded again.
func (g *largeGroup) expect(members int) {
	g.t.Helper()
	for range 2 {
		resp, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{"billing"}}).RequestWith(g.t.Context(), g.cl)
		if err != nil {
			g.t.Fatal(err)
		}
		if d, problems := resp.Groups[0], (reads{g.b}).Status().GetCoordinatorProblems(); len(d.Members) != members || len(problems) > 0 {
			g.t.Errorf("%d members, error code %d, problems %v; want %d members", len(d.Members), d.ErrorCode, problems, members)
		}
		g.reload()
	}
}

func TestMemberOfLargeGroupCanLeaveOrExpire(t *testing.T) {
	for _, leaves := range []bool{true, false} {
		withLargeGroup(t, func(t *testing.T, g *largeGroup) {
			g.heartbeat(0)
			g.join(60)
			if g.expect(61); leaves {
				g.heartbeat(-1)
			} else {
				time.Sleep(46 * time.Second) // since the load no request has arrived
			}
			g.expect(60)
		})
	}
}

func TestLargeGroupChangesItsProtocol(t *testing.T) {
	withLargeGroup(t, func(t *testing.T, g *largeGroup) {
		for _, m := range g.join(30) {
			if m.MemberID != m.LeaderID {
				continue
			}
			req := &kmsg.SyncGroupRequest{Group: "billing", MemberID: m.MemberID, Generation: m.Generation, ProtocolType: m.ProtocolType, Protocol: m.Protocol}
			if resp, err := req.RequestWith(t.Context(), g.cl); err != nil || resp.ErrorCode != 0 {
				t.Errorf("SyncGroup: %+v, error %v", resp, err)
			}
		}
		g.heartbeat(0)
		g.expect(31)
	})
}

func TestStatusNamesAGroupThatIsTooLarge(t *testing.T) {
	withLargeGroup(t, func(t *testing.T, g *largeGroup) {
		refused := 0
		for _, m := range g.join(60) {
			if m.ErrorCode == kerr.GroupMaxSizeReached.Code {
				refused++
			}
		}
		problems := reads{g.b}.Status().GetCoordinatorProblems()
		if refused != 13 || len(problems) != 1 || !strings.Contains(problems[0].GetReason(), `"billing"`) ||
			!strings.Contains(problems[0].GetReason(), "max.message.bytes of __consumer_offsets") {
			t.Errorf("%d members were refused, want 13; problems: %v", refused, problems)
		}
	})
}
