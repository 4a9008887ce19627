package kafka_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/acl/acltest"
)

func TestACLRules(t *testing.T) {
	g := startGuarded(t, nil)
	g.b.CreateTopic("t", 1, 1)
	g.b.Refuse = nil
	fetch, metadata, producerID := g.about(kmsg.Fetch, 15, "secret"), g.about(kmsg.Metadata, 12, "secret"), kmsg.NewPtrInitProducerIDRequest()
	asReplica := g.about(kmsg.Fetch, 15, "secret").(*kmsg.FetchRequest)
	asReplica.ReplicaState.ID = 2
	withoutID := produceInTxn(9, 0)
	withoutID.TransactionID = nil
	findTransaction := &kmsg.FindCoordinatorRequest{Version: 4, CoordinatorType: 1, CoordinatorKeys: []string{"tx"}}
	config := func(kind kmsg.ConfigResourceType) kmsg.Request {
		return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kind, ResourceName: "1",
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "root", Value: new("${file:/etc/passwd:x}")}}}}}
	}
	for _, c := range []struct {
		acls string
		req  kmsg.Request
		want string
	}{
		{"allow read topic secret", fetch, ""},
		{"allow read topic secret", metadata, ""},
		{"allow read topic secret", g.about(kmsg.Produce, 9, "secret"), "29"},
		{"allow read topic secret; deny read topic s*", fetch, "29"},
		{"allow read topic secret; deny read topic s*", metadata, ""},
		{"allow read topic sec*", fetch, ""},
		{"allow read topic sec*; deny read topic *", fetch, "29"},
		{"allow read topic **", fetch, "29"}, // the prefix "*" is no wildcard
		{"allow read topic secret for=User:*", fetch, ""},
		{"allow read topic secret; deny read topic secret for=User:*", fetch, "29"},
		{"allow read topic secret for=user:ANONYMOUS", fetch, "29"},
		{"allow read topic secret for=User:Anonymous", fetch, "29"},
		{"allow read topic secret for=User:ANON*", fetch, "29"},
		{"allow read topic secret for=Group:ANONYMOUS", fetch, "29"},
		{"allow read topic secret from=10.0.0.0/8", fetch, "29"},
		{"allow read topic secret from=localhost", fetch, "29"},
		{"allow read topic secret from=127.0.0.0/8", fetch, ""},
		{"allow read topic secret from=127.0.0.1", fetch, ""},
		{acltest.Everything, asReplica, "29"},
		{"", g.about(kmsg.Fetch, 15, "absent", "secret"), "29 100"},
		{"allow all cluster", metadata, "29"},
		{"allow all cluster", g.about(kmsg.CreatePartitions, 3, "secret"), "29"},
		{"allow describe topic *", g.about(kmsg.DeleteTopics, 5, "absent", "secret"), "3 29"},

		{"", producerID, "31"},
		{"allow idempotent-write cluster", producerID, ""},
		{"allow idempotent-write cluster", g.about(kmsg.InitProducerID, 4, "tx"), "53"},
		{"allow write topic s*; deny write topic se*", producerID, ""},
		{"allow write topic se*; deny write topic s*", producerID, "31"},
		{"allow write topic t", withoutID, "53"},
		{"allow write topic t", produceInTxn(9, 0), "53"},
		{"allow write topic t; allow write transaction tx", produceInTxn(9, 0), ""},
		{"allow write topic t; allow write transaction t", g.about(kmsg.AddPartitionsToTxn, 3, "t", "secret"), "29 55"},
		{"allow all group *", findTransaction, "53"},
		{"allow describe transaction tx", findTransaction, ""},
		{"allow cluster-action cluster", g.about(kmsg.WriteTxnMarkers, 1, "absent"), "3"},

		// The rights come before the validation.
		{"allow all topic *; allow alter cluster", config(kmsg.ConfigResourceTypeBroker), "31"},
		{"allow all topic *; allow alter cluster", config(kmsg.ConfigResourceTypeBrokerLogger), "31"},
		{"allow alter-configs cluster", config(kmsg.ConfigResourceTypeBrokerLogger), "40"},
		{"allow alter-configs cluster", config(kmsg.ConfigResourceTypeGroupConfig), "30"},
		{"", config(77), "31"},
		{"", g.about(kmsg.Metadata, 12, "not a name"), "29"},
	} {
		g.grant(c.acls)
		if got := strings.Trim(fmt.Sprint(g.codes(c.req)), "[]"); got != c.want {
			t.Errorf("%T with %q: codes %q, want %q", c.req, c.acls, got, c.want)
		}
	}
}

func TestRightsToCreateTopics(t *testing.T) {
	g := startGuarded(t, nil)
	g.b.Refuse, g.b.Settings["auto.create.topics.enable"] = nil, "true"
	for i, c := range []struct{ acls, want string }{
		{"allow describe topic *", "error 29, configs 0 false, partitions -1, automatic [29] false"},
		{"allow create topic old*", "error 29, configs 0 false, partitions -1, automatic [29] false"},
		{"allow create topic new*", "error 0, configs 29 false, partitions -1, automatic [29] false"},
		{"allow create cluster; allow describe topic *", "error 0, configs 29 false, partitions -1, automatic [] true"},
		{"allow all topic new*", "error 0, configs 0 true, partitions 2, automatic [] true"},
	} {
		g.grant(c.acls)
		made := do[*kmsg.CreateTopicsResponse](g.w, &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000,
			Topics: []kmsg.CreateTopicsRequestTopic{{Topic: fmt.Sprint("new", i), NumPartitions: 2, ReplicationFactor: 1}}}).Topics[0]
		codes := g.codes(g.about(kmsg.Metadata, 3, fmt.Sprint("newer", i)))
		_, exists := g.b.Image().TopicByName(fmt.Sprint("newer", i))
		got := fmt.Sprintf("error %d, configs %d %v, partitions %d, automatic %v %v", made.ErrorCode, made.ConfigErrorCode, len(made.Configs) > 0, made.NumPartitions, codes, exists)
		if got != c.want {
			t.Errorf("%q: %s, want %s", c.acls, got, c.want)
		}
	}
	g.codes(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorType: 1})
	if _, exists := g.b.Image().TopicByName(image.TransactionStateTopic); exists {
		t.Error("a request without keys has created an internal topic")
	}
}

// describeBoth lets the group coordinator answer with the topics or groups "here" and "secret".
func (g *guarded) describeBoth() {
	g.b.Leads = []int32{0}
	g.b.Coordinate = func(_ int32, request any, reply func(any, error)) {
		resp := request.(kmsg.Request).ResponseKind()
		switch resp := resp.(type) {
		case *kmsg.ListGroupsResponse:
			resp.Groups = []kmsg.ListGroupsResponseGroup{{Group: "secret"}, {Group: "here"}}
		case *kmsg.DescribeGroupsResponse:
			resp.Groups = []kmsg.DescribeGroupsResponseGroup{{Group: "here"}}
		case *kmsg.OffsetFetchResponse:
			p := kmsg.OffsetFetchResponseTopicPartition{Metadata: new("private")}
			resp.Topics = []kmsg.OffsetFetchResponseTopic{{Topic: "secret", Partitions: []kmsg.OffsetFetchResponseTopicPartition{p}}, {Topic: "here"}}
			resp.Groups = []kmsg.OffsetFetchResponseGroup{{Group: "here", Topics: []kmsg.OffsetFetchResponseGroupTopic{
				{Topic: "secret", Partitions: []kmsg.OffsetFetchResponseGroupTopicPartition{kmsg.OffsetFetchResponseGroupTopicPartition(p)}}}}}
		case *kmsg.ConsumerGroupDescribeResponse:
			assigned := kmsg.Assignment{TopicPartitions: []kmsg.AssignmentTopicPartition{{Topic: "secret"}}}
			for _, m := range []kmsg.ConsumerGroupDescribeResponseGroupMember{{SubscribedTopics: []string{"secret"}}, {Assignment: assigned}, {TargetAssignment: assigned}} {
				resp.Groups = append(resp.Groups, kmsg.ConsumerGroupDescribeResponseGroup{Group: "here", Members: []kmsg.ConsumerGroupDescribeResponseGroupMember{m}})
			}
		}
		reply(resp, nil)
	}
}

// A response contains what the client may describe, and nothing else.
func TestFilteredResponses(t *testing.T) {
	g := startGuarded(t, nil)
	g.describeBoth()
	g.b.Refuse = nil
	g.grant(acltest.Everything)
	for _, id := range []string{"here", "secret"} {
		p := do[*kmsg.InitProducerIDResponse](g.w, &kmsg.InitProducerIDRequest{TransactionalID: &id, TransactionTimeoutMillis: 60_000})
		g.codes(&kmsg.AddPartitionsToTxnRequest{TransactionalID: id, ProducerID: p.ProducerID,
			Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: "secret", Partitions: []int32{0}}}})
	}
	const topic = "describe topic secret"
	for _, c := range []struct {
		req           kmsg.Request
		right, hidden string
	}{
		{&kmsg.MetadataRequest{}, topic, "secret"},
		{&kmsg.MetadataRequest{Version: 12}, topic, "secret"},
		{&kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: new("here")}, {Topic: new("here"), TopicID: g.id("secret")}}}, topic, "secret"},
		{&kmsg.DescribeTopicPartitionsRequest{ResponsePartitionLimit: 1}, topic, "secret"}, // in the cursor
		{&kmsg.ListGroupsRequest{}, "describe group secret", "secret"},
		{&kmsg.ListGroupsRequest{}, "describe cluster", "secret"},
		{&kmsg.OffsetFetchRequest{Version: 7, Group: "here"}, topic, "secret"},
		{&kmsg.OffsetFetchRequest{Version: 8, Groups: []kmsg.OffsetFetchRequestGroup{{Group: "here"}}}, topic, "secret"},
		{g.about(kmsg.OffsetFetch, 7, "here"), topic, "private"},
		{g.about(kmsg.OffsetFetch, 8, "here"), topic, "private"},
		{g.about(kmsg.ConsumerGroupDescribe, 1, "here"), topic, "secret"},
		{&kmsg.ListTransactionsRequest{}, "describe transaction secret", "secret"},
		{g.about(kmsg.DescribeTransactions, 0, "here"), topic, "secret"},
		{&kmsg.DeleteTopicsRequest{Version: 6, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: new("here")}, {TopicID: g.id("secret")}}}, "delete topic secret", "secret"},
	} {
		for _, more := range []string{"", "allow " + c.right} {
			g.grant("allow describe topic here; allow describe group here; allow describe transaction here;" + more)
			got := string(do[kmsg.Response](g.w, c.req).AppendTo(nil))
			if !strings.Contains(got, "here") || strings.Contains(got, c.hidden) != (more != "") {
				t.Errorf("%T v%d with %q: %q", c.req, c.req.GetVersion(), more, got)
			}
		}
	}
}

func TestAuthorizedOperations(t *testing.T) {
	g := startGuarded(t, nil)
	g.describeBoth()
	const read, alter = 1<<acl.Read | 1<<acl.Describe, 1<<acl.Alter | 1<<acl.Describe
	for right, cluster := range map[string]int32{"allow alter cluster": alter, "allow create cluster": 0} {
		g.grant("allow read topic secret; allow read group here;" + right)
		m := do[*kmsg.MetadataResponse](g.w, &kmsg.MetadataRequest{Version: 8, IncludeClusterAuthorizedOperations: true, IncludeTopicAuthorizedOperations: true})
		got := []int32{
			m.AuthorizedOperations,
			do[*kmsg.DescribeClusterResponse](g.w, &kmsg.DescribeClusterRequest{IncludeClusterAuthorizedOperations: true}).ClusterAuthorizedOperations,
			m.Topics[0].AuthorizedOperations,
			do[*kmsg.DescribeTopicPartitionsResponse](g.w, &kmsg.DescribeTopicPartitionsRequest{}).Topics[0].AuthorizedOperations,
			do[*kmsg.DescribeGroupsResponse](g.w, &kmsg.DescribeGroupsRequest{Version: 3, Groups: []string{"here"}, IncludeAuthorizedOperations: true}).Groups[0].AuthorizedOperations,
			do[*kmsg.ConsumerGroupDescribeResponse](g.w, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"here"}, IncludeAuthorizedOperations: true}).Groups[0].AuthorizedOperations,
		}
		if want := []int32{cluster, cluster, read, read, read, read}; !slices.Equal(got, want) {
			t.Errorf("%q: operations %b, want %b", right, got, want)
		}
	}
}

// A producer without acknowledgements notices a refusal by the end of its connection.
func TestRefusedProduceWithoutAcks(t *testing.T) {
	g := startGuarded(t, nil)
	g.grant("allow write topic here")
	for _, topics := range [][]string{{"secret"}, {"secret", "here"}} {
		w, before, req := g.dial(), g.state(), g.about(kmsg.Produce, 9, topics...).(*kmsg.ProduceRequest)
		req.Acks = 0
		if w.send(req); !w.isClosed() || g.state() != before {
			t.Errorf("%v: the connection is open, or the batch was appended", topics)
		}
	}
}

// lines passes each written line to a channel.
type lines chan []byte

func (l lines) Write(p []byte) (int, error) { l <- bytes.Clone(p); return len(p), nil }

// A Fetch request that already waits does not receive records that are written after the client has lost its right.
func TestWaitingFetchLosesItsRight(t *testing.T) {
	for acls, want := range map[string]int16{"allow all topic secret": 0, "allow write topic secret": 29} {
		audit := make(lines, 10)
		g := startGuarded(t, security.NewAudit(slog.New(slog.NewJSONHandler(audit, nil)), time.Now, true))
		g.grant("allow read topic secret")
		consumer := g.dial()
		consumer.send(fetchFrom(12, "secret", 0, 0, 60_000))
		<-audit // the request is allowed
		g.grant(acls)
		g.codes(g.about(kmsg.Produce, 9, "secret"))
		_, resp := consumer.answer()
		if p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]; p.ErrorCode != want || (len(p.RecordBatches) > 0) != (want == 0) {
			t.Errorf("%q: %+v, want code %d", acls, p, want)
		}
	}
}

func TestFloodOfRefusalsIsCounted(t *testing.T) {
	const rounds, perRound = 1000, 100
	written := make(lines, rounds*perRound)
	audit := security.NewAudit(slog.New(slog.NewJSONHandler(written, nil)), time.Now, false)
	g := startGuarded(t, audit)
	g.codes(allTopics()) // filters are not audited
	requests := bytes.Repeat(frame(g.about(kmsg.Heartbeat, 0, "billing"), 1), perRound)
	for range rounds {
		g.w.write(requests)
		for range perRound {
			if _, _, err := g.w.receive(); err != nil {
				t.Fatal(err)
			}
		}
	}
	g.stop()
	audit.Flush()
	n, total := len(written), 0
	for range n {
		var line struct{ Count int }
		text := <-written
		const want = `"result":"refused","principal":"User:ANONYMOUS","peer":"127.0.0.1","listener":"KAFKA","clientId":"wire",` +
			`"request":"Heartbeat","operation":"READ","resource":"GROUP:billing","rule":"no entry"`
		if err := json.Unmarshal(text, &line); err != nil || !bytes.Contains(text, []byte(want)) {
			t.Fatalf("%s: %v", text, err)
		}
		total += line.Count
	}
	if n > 20 || total != rounds*perRound || g.log.Len() > 0 {
		t.Errorf("%d lines count %d refusals; the node's log has %q", n, total, g.log.String())
	}
}
