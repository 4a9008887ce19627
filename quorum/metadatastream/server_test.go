package metadatastream_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/acl"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/internal/security/certs/certstest"
	"github.com/quorate/quorate/internal/security/secret"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/metadatastream"
	"github.com/quorate/quorate/quorum/quorumtest"
)

var quiet = slog.New(slog.DiscardHandler)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// endOf reads a stream for at most 10 seconds, and returns the error that ends it.
func endOf[Q, R any](ctx context.Context, call func(context.Context, *Q, ...grpc.CallOption) (grpc.ServerStreamingClient[R], error), request *Q) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	stream, err := call(ctx, request)
	for err == nil {
		_, err = stream.Recv()
	}
	return err
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want an error with %q", err, text)
	}
}

func TestWrongRequestsNameTheirCauseWithoutAnAlarm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{Controllers: 1, Logger: quiet})
		b, m := c.RegisterBroker(t, 1), c.Active(t)
		newest := int64(m.Node.Metadata().Offset())
		log, reader := controllerpb.NewMetadataStreamClient(c.Client), controllerpb.NewReaderApiClient(c.Client)
		const served = "DeadlineExceeded"
		for _, tc := range []struct {
			request         *controllerpb.FollowRequest
			follow, observe string
		}{
			{&controllerpb.FollowRequest{}, served, served},
			{&controllerpb.FollowRequest{MetadataOffset: newest}, served, served},
			{&controllerpb.FollowRequest{BrokerId: -1}, "the broker id is -1", served},
			{&controllerpb.FollowRequest{MetadataOffset: -2}, "offset -2", "offset -2"},
			{&controllerpb.FollowRequest{Lineage: -1}, "lineage -1", "lineage -1"},
			{&controllerpb.FollowRequest{ClusterId: "other"}, "INCONSISTENT_CLUSTER_ID", "INCONSISTENT_CLUSTER_ID"},
			{&controllerpb.FollowRequest{BrokerId: -5, MetadataOffset: newest, Chain: 7}, "the broker id is -5", "another history"},
		} {
			wantError(t, endOf(t.Context(), log.Follow, tc.request), tc.follow)
			wantError(t, endOf(t.Context(), log.Observe, tc.request), tc.observe)
		}
		for want, request := range map[string]*controllerpb.WatchRequest{
			"INCONSISTENT_CLUSTER_ID": {ClusterId: "other"},
			"token is damaged":        {ResumeToken: "12"},
			"the limit is 1000":       {Topics: make([]string, 1001)},
			"neither the name":        {TopicPrefixes: []string{""}},
			`"a,b" is neither`:        {Topics: []string{"a,b"}},
			`"a*" is neither`:         {TopicPrefixes: []string{"a*"}},
		} {
			wantError(t, endOf(t.Context(), reader.Watch, request), want)
		}
		must(controllerpb.NewBrokerApiClient(c.Client).BrokerHeartbeat(t.Context(), &controllerpb.BrokerHeartbeatRequest{BrokerId: 1, BrokerEpoch: b.Epoch, MetadataOffset: newest}))
		if n := m.Node.Metrics().ChainMismatches.Load(); n != 0 {
			t.Errorf("%d alarms", n)
		}
		stream := must(log.Follow(t.Context(), &controllerpb.FollowRequest{}))
		must(stream.Recv())
		if first := must(stream.Recv()).GetEntry(); first == nil || first.GetBaseOffset() != 0 {
			t.Errorf("the empty request begins with %v, want the first entry", first)
		}
	})
}

func TestWatchersAreLimitedAndBrokersAreNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{Controllers: 1, Logger: quiet})
		c.RegisterBroker(t, 1)
		log, reader := controllerpb.NewMetadataStreamClient(c.Client), controllerpb.NewReaderApiClient(c.Client)
		ctx, cancel := context.WithCancel(t.Context())
		for range 64 {
			must(must(reader.Watch(ctx, &controllerpb.WatchRequest{})).Recv())
			must(must(log.Observe(ctx, &controllerpb.FollowRequest{})).Recv())
		}
		wantError(t, endOf(ctx, reader.Watch, &controllerpb.WatchRequest{}), "limit of 128 watchers")
		for _, err := range metadata.Watch(ctx, c.Client) {
			wantError(t, err, "limit of 128 watchers")
			break
		}
		must(must(log.Follow(ctx, &controllerpb.FollowRequest{})).Recv())
		cancel()
		synctest.Wait()
		must(must(reader.Watch(t.Context(), &controllerpb.WatchRequest{})).Recv())
	})
}

// secureQuorum starts a quorum with ACLs whose client is a super user. It returns a client of alice too, and her ACLs.
func secureQuorum(t *testing.T) (c *quorumtest.Cluster, alice *client.Client, rights []*metadatapb.Acl) {
	ca := certstest.New(t, quorumtest.ClusterID)
	c = quorumtest.Start(t, quorumtest.Options{Logger: quiet, ClientTLS: ca.Store(t, certs.Request{Name: "admin"}), Configure: func(cfg *quorum.Config) {
		cfg.TLS = ca.Store(t, certstest.Controller(int32(cfg.NodeID)))
		cfg.Authorizer = security.NewAuthorizer(acl.Policy{SuperUsers: []string{"User:CN=admin"}}, nil)
	}})
	alice = must(client.New(client.Config{Network: c.Network.Host("alice"), Controllers: c.Client.Known(), TLS: ca.Store(t, certs.Request{Name: "alice"})}))
	t.Cleanup(func() { alice.Close() })
	for _, o := range []acl.Operation{acl.Describe, acl.DescribeConfigs} {
		rights = append(rights, image.ACLRecord(acl.Entry{
			Type: acl.Cluster, Name: acl.ClusterName, Pattern: acl.Literal, Principal: "User:CN=alice", Host: "*", Operation: o, Permission: acl.Allow,
		}))
	}
	must(controllerpb.NewOperatorApiClient(c.Client).CreateAcls(t.Context(), &controllerpb.CreateAclsRequest{Acls: rights}))
	c.SameImages(t)
	return c, alice, rights
}

func setPassword(t *testing.T, c *client.Client, user string) {
	password := must(client.SaltPassword(image.ScramSHA256, secret.New([]byte("pencil")), image.ScramIterationsMin))
	must(controllerpb.NewOperatorApiClient(c).AlterUserScramCredentials(t.Context(), &controllerpb.AlterUserScramCredentialsRequest{
		Users: []*controllerpb.UserChange{{User: user, Passwords: []*controllerpb.ScramPassword{password}}},
	}))
}

// Offset -1 gives entries, and an offset inside an entry gives a snapshot.
func TestObserverReceivesNoSecretInEntriesOrSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, alice, _ := secureQuorum(t)
		setPassword(t, c.Client, "bob")
		im := c.Active(t).Node.Metadata()
		bob, _ := im.ScramCredential("bob", image.ScramSHA256)
		for _, from := range []image.MetadataOffset{-1, im.Offset() - 1} {
			stream := must(controllerpb.NewMetadataStreamClient(alice).Observe(t.Context(), &controllerpb.FollowRequest{MetadataOffset: int64(from)}))
			must(stream.Recv())
			var received []byte
			for frame := must(stream.Recv()); frame.GetPosition() == nil; frame = must(stream.Recv()) {
				if isSnapshot := frame.GetSnapshot() != nil; isSnapshot != (from >= 0) {
					t.Fatalf("from %d: %T", from, frame.GetFrame())
				}
				received = append(received, must(proto.Marshal(frame))...)
			}
			for i, s := range []secret.Secret{bob.Salt, bob.StoredKey, bob.ServerKey, im.ClusterSecret()} {
				if bytes.Contains(received, s.Reveal()) || !bytes.Contains(received, []byte("bob")) {
					t.Errorf("from %d: the stream has secret %d, or lacks the user", from, i)
				}
			}
		}
		for u, err := range metadata.Watch(t.Context(), alice) {
			if err != nil || u.New.Position() != im.Position() || u.New.Fingerprint() != im.WithoutSecrets().Fingerprint() {
				t.Errorf("the masked entries do not lead to the masked image: %v", err)
			}
			break
		}
		if again, _ := c.Active(t).Node.Metadata().ScramCredential("bob", image.ScramSHA256); !again.Equal(bob) || bob.Salt.Reveal()[0] == 0 {
			t.Error("masking has changed the controller's image")
		}
	})
}

// A controller that has not replayed its ACLs must not refuse. A right that is removed ends the open streams.
func TestWatchOfAUserSurvivesRestartsAndEndsWithTheRight(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, alice, rights := secureQuorum(t)
		var typed grpc.ServerStreamingClient[controllerpb.WatchResponse]
		var end error
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		for u, err := range metadata.Watch(ctx, alice) {
			switch {
			case err != nil:
				end = err
			case u.Old.Offset() == image.NoOffset:
				for _, m := range c.Members {
					c.Kill(t, m)
				}
				for _, m := range c.Members {
					c.Run(t, m)
				}
				setPassword(t, c.Client, "bob")
			case typed == nil && u.New.HasUser("bob"):
				typed = must(controllerpb.NewReaderApiClient(alice).Watch(t.Context(), &controllerpb.WatchRequest{}))
				must(typed.Recv())
				filter := image.ACLFilterMessage(acl.Everything())
				filter.Operation = rights[1].GetOperation()
				must(controllerpb.NewOperatorApiClient(c.Client).DeleteAcls(t.Context(), &controllerpb.DeleteAclsRequest{Filters: []*controllerpb.AclFilter{filter}}))
			}
		}
		if typed == nil {
			t.Fatalf("the watch has ended with the restart: %v", end)
		}
		wantError(t, end, "needs the right DESCRIBE_CONFIGS")
		var err error
		for range 3 {
			_, err = typed.Recv()
		}
		wantError(t, err, "needs the right DESCRIBE_CONFIGS")
	})
}

// itemsOf returns the items of a message as text.
func itemsOf(m *controllerpb.WatchResponse) (lines []string) {
	for _, b := range m.GetBrokers() {
		lines = append(lines, fmt.Sprintf("broker %d fenced=%v removed=%v %s", b.GetRegistration().GetBrokerId(), b.GetRegistration().GetFenced(), b.GetRemoved(), b.GetCause().GetName()))
	}
	for _, t := range m.GetTopics() {
		lines = append(lines, fmt.Sprintf("topic %s %d %v removed=%v %s", t.GetName(), t.GetPartitions(), t.GetConfigs(), t.GetRemoved(), t.GetCause().GetName()))
	}
	for _, p := range m.GetPartitions() {
		lines = append(lines, fmt.Sprintf("%s-%d leader=%d %s %d", p.GetTopic(), p.GetPartition(), p.GetLeader(), p.GetCause().GetName(), p.GetReason()))
	}
	return lines
}

// untilQuiet returns the messages of a stream up to the first progress message.
func untilQuiet(stream grpc.ServerStreamingClient[controllerpb.WatchResponse]) (all []*controllerpb.WatchResponse) {
	for len(all) == 0 || all[len(all)-1].GetKind() != controllerpb.WatchKind_WATCH_KIND_PROGRESS {
		all = append(all, must(stream.Recv()))
	}
	return all
}

func TestWatchSendsSelectedChangesWithCauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		c := quorumtest.Start(t, quorumtest.Options{Controllers: 1, Logger: quiet})
		b, reader := c.RegisterBroker(t, 1), controllerpb.NewReaderApiClient(c.Client)
		c.CreateTopic(t, "named", 1, 1)
		c.CreateTopic(t, "named-not", 1, 1)
		stream := must(reader.Watch(ctx, &controllerpb.WatchRequest{Topics: []string{"named"}, TopicPrefixes: []string{"kv-"}}))
		messages := untilQuiet(stream)
		must(c.Client.CreateTopic(ctx, client.Topic{Name: "kv-a", Configs: map[string]string{"retention.ms": "5000"}}))
		c.CreateTopic(t, "other", 1, 1)
		for _, err := range []error{
			c.Client.AddPartitions(ctx, "named", 2), c.Client.ConfigureTopic(ctx, "kv-a", map[string]string{"retention.bytes": "7"}, "retention.ms"), c.Client.DeleteTopic(ctx, "named"),
		} {
			if err != nil {
				t.Fatal(err)
			}
		}
		b.Silence()
		must(controllerpb.NewOperatorApiClient(c.Client).UnregisterBroker(ctx, &controllerpb.UnregisterBrokerRequest{BrokerId: 1}))
		messages = append(messages, untilQuiet(stream)...)
		var got []string
		for _, m := range messages {
			got = append(got, strings.TrimSpace(strings.TrimPrefix(m.GetKind().String(), "WATCH_KIND_")+" "+strings.Join(itemsOf(m), "; ")))
		}
		const want = `STATE broker 1 fenced=false removed=false ; topic named 1 map[] removed=false ; named-0 leader=1  0
SYNCED
PROGRESS
CHANGE topic kv-a 1 map[retention.ms:5000] removed=false CreateTopics; kv-a-0 leader=1 CreateTopics 16
CHANGE topic named 2 map[] removed=false CreatePartitions; named-1 leader=1 CreatePartitions 16
CHANGE topic kv-a 1 map[retention.bytes:7] removed=false AlterConfigs
CHANGE topic named 2 map[] removed=true DeleteTopics
CHANGE broker 1 fenced=false removed=true UnregisterBroker; kv-a-0 leader=-1 UnregisterBroker 9
PROGRESS`
		if text := strings.Join(got, "\n"); text != want {
			t.Errorf("got\n%s\nwant\n%s", text, want)
		}
		unfiltered := must(reader.Watch(ctx, &controllerpb.WatchRequest{ResumeToken: messages[len(messages)-1].GetResumeToken()}))
		if m := must(unfiltered.Recv()); !strings.Contains(m.GetResetReason().GetMessage(), "other topics") {
			t.Errorf("a token with another filter gives %v, want a reset", m)
		}
	})
}

// Long names make the state and each change larger than one message. A token in the middle of a change is valid on
// another controller.
func TestLargeStatesAndChangesAreSplit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{Logger: quiet})
		c.RegisterBroker(t, 1)
		c.SameImages(t)
		watch := func(member int, token string) grpc.ServerStreamingClient[controllerpb.WatchResponse] {
			return must(controllerpb.NewReaderApiClient(c.Conn(t, c.Members[member])).Watch(t.Context(), &controllerpb.WatchRequest{ResumeToken: token}, grpc.MaxCallRecvMsgSize(4<<20)))
		}
		count := func(messages ...*controllerpb.WatchResponse) int {
			seen := map[string]bool{}
			for _, m := range messages {
				for _, p := range m.GetPartitions() {
					if key := fmt.Sprint(p.GetTopic(), p.GetPartition()); seen[key] {
						t.Fatalf("%s was sent twice", key)
					} else {
						seen[key] = true
					}
				}
			}
			return len(seen)
		}
		stream := watch(0, "")
		untilQuiet(stream)
		c.CreateTopic(t, "a"+strings.Repeat("x", 248), 9000, 1)
		c.CreateTopic(t, "b"+strings.Repeat("x", 248), 9000, 1)
		c.SameImages(t)
		first := must(stream.Recv())
		if n := count(append(untilQuiet(watch(1, first.GetResumeToken())), first)...); n != 18000 || count(first) >= 9000 {
			t.Errorf("%d partitions in the first message and %d in all, want a part and 18000", count(first), n)
		}
		if n := count(untilQuiet(watch(2, ""))...); n != 18000 {
			t.Errorf("the state has %d partitions, want 18000", n)
		}
	})
}

func TestTokenOfAnotherLogIsNeverContinued(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{Controllers: 1, Logger: quiet})
		c.RegisterBroker(t, 1)
		reader := controllerpb.NewReaderApiClient(c.Client)
		token := untilQuiet(must(reader.Watch(t.Context(), &controllerpb.WatchRequest{})))[1].GetResumeToken()
		for want, token := range map[string]string{
			"another history":  metadatastream.MoveToken(token, func(p *image.Position) { p.Chain++ }),
			"has expired":      metadatastream.MoveToken(token, func(p *image.Position) { p.Offset = -7 }),
			"started lineage":  metadatastream.MoveToken(token, func(p *image.Position) { p.Lineage-- }),
			"followed lineage": metadatastream.MoveToken(token, func(p *image.Position) { p.Lineage++ }),
			"has only reached": metadatastream.MoveToken(token, func(p *image.Position) { p.Offset += 1000 }),
			"another cluster":  metadatastream.ForeignToken(),
		} {
			m, err := must(reader.Watch(t.Context(), &controllerpb.WatchRequest{ResumeToken: token})).Recv()
			if !strings.Contains(fmt.Sprint(m.GetResetReason().GetMessage(), err), want) {
				t.Errorf("got %v, %v; want a reset or an error with %q", m, err, want)
			}
		}
		if n := c.Active(t).Node.Metrics().ChainMismatches.Load(); n != 0 {
			t.Errorf("%d alarms", n)
		}
	})
}
