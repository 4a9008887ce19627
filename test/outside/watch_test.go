package outside_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/broker/metadata"
	"github.com/quorate/quorate/fsm/image"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/quorum/quorumtest"
	"github.com/quorate/quorate/test/quoratetest"
)

// succeed returns the value, and panics if there is an error.
func succeed[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// clientAt returns a client on a host of the quorum's network.
func clientAt(t *testing.T, c *quorumtest.Cluster, host string) *client.Client {
	own := succeed(client.New(client.Config{Network: c.Network.Host(host), Controllers: c.Client.Known()}))
	t.Cleanup(func() { own.Close() })
	return own
}

// observe passes the updates of a watch to take, on another goroutine, until the test ends. The returned cell has the image
// of the last update that take has finished. The test fails unless the updates continue each other with higher offsets.
func observe(t *testing.T, c *client.Client, take func(metadata.Update)) *metadata.Cell {
	newest := metadata.NewCell()
	var watching sync.WaitGroup
	t.Cleanup(watching.Wait)
	watching.Go(func() {
		for u, err := range metadata.Watch(t.Context(), c) {
			switch {
			case errors.Is(err, context.Canceled):
			case err != nil || u.Old != newest.Image() || u.New.Offset() <= u.Old.Offset():
				t.Errorf("an update does not continue offset %d: %v", newest.Image().Offset(), err)
			default:
				take(u)
				newest.Set(u.New)
			}
		}
	})
	return newest
}

// wantDump waits until an observer's image equals the output of `quorate metadata dump`.
func wantDump(t *testing.T, c *client.Client, observed *metadata.Cell) {
	t.Helper()
	quorumtest.Eventually(t, "the observer has the dump", func() error {
		var dump, own bytes.Buffer
		stream, err := controllerpb.NewReaderApiClient(c).DumpImage(t.Context(), &controllerpb.DumpImageRequest{})
		for err == nil {
			var part *controllerpb.DumpImageResponse
			part, err = stream.Recv()
			dump.Write(part.GetData())
		}
		if im := observed.Image(); err != io.EOF || im.WriteJSON(&own) != nil || own.String() != dump.String() {
			return fmt.Errorf("its image at offset %d differs: %v", im.Offset(), err)
		}
		return nil
	})
}

func TestWatchSurvivesEachControllerAndTheTruncationOfTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{Logger: slog.New(slog.DiscardHandler), Configure: func(cfg *quorum.Config) {
			cfg.SnapshotEntries, cfg.TrailingEntries = 10, 2
		}})
		c.RegisterBroker(t, 1)
		topics := 0
		create := func(n int) {
			for range n {
				topics++
				c.CreateTopic(t, fmt.Sprint("topic-", topics), 2, 1)
			}
		}
		observed := observe(t, clientAt(t, c, "observer"), func(metadata.Update) {})
		restartEach := func(between func()) {
			for _, m := range c.Members {
				c.Kill(t, m)
				between()
				c.Run(t, m)
				c.SameImages(t)
			}
		}
		restartEach(func() { create(2); wantDump(t, c.Client, observed) })

		c.Network.Cut("observer", "*")
		c.Network.Cut("*", "observer")
		create(25)
		time.Sleep(5 * time.Second) // for the snapshots
		restartEach(func() {})      // removes the entries from memory
		c.Network.Heal("observer", "*")
		c.Network.Heal("*", "observer")
		wantDump(t, c.Client, observed)
		create(1)
		wantDump(t, c.Client, observed)
		var snapshots, alarms int64
		for _, m := range c.Members {
			snapshots, alarms = snapshots+m.Node.Metrics().StreamSnapshots.Load(), alarms+m.Node.Metrics().ChainMismatches.Load()
		}
		if n := observed.Image().TopicCount(); n != topics || snapshots == 0 || alarms != 0 {
			t.Errorf("%d of %d topics, %d snapshots, %d alarms", n, topics, snapshots, alarms)
		}
	})
}

func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// The changes of 4,000 partitions are about 10 MB of typed messages for each watcher. The heap contains both sides.
func TestStalledWatchersCostBoundedMemoryAndDelayNoBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const partitions, rounds, watchers = 4000, 13, 8
		c := quorumtest.Start(t, quorumtest.Options{Controllers: 1, Logger: slog.New(slog.DiscardHandler)})
		b, m := c.RegisterBroker(t, 1), c.Active(t)
		c.CreateTopic(t, "wide", partitions, 1)
		conn := succeed(grpc.NewClient(client.Target(m.Config.GRPCAddress), append(client.DialOptions(c.Network.Host("watcher"), nil),
			grpc.WithStaticStreamWindowSize(64<<10))...))
		defer conn.Close()
		stalled, release := context.WithCancel(t.Context())
		defer release()
		var streams []grpc.ServerStreamingClient[controllerpb.WatchResponse]
		for i := range watchers + 1 {
			ctx := stalled
			if i == 0 {
				ctx = t.Context()
			}
			streams = append(streams, succeed(controllerpb.NewReaderApiClient(conn).Watch(ctx, &controllerpb.WatchRequest{})))
		}
		updates := 0
		observed := observe(t, clientAt(t, c, "observer"), func(metadata.Update) { updates++; <-stalled.Done() })
		followed := metadata.NewCell()
		broker := metadata.New(metadata.Config{ID: 1, Controllers: c.Client.Known(), Taken: followed.Set}, metadata.Via(c.Client))
		go func() { _ = broker.Run(t.Context(), image.NoPosition) }()
		time.Sleep(time.Second)

		first := m.Node.Metadata().Offset()
		b.Silence()
		for i := range 2 * rounds {
			succeed(controllerpb.NewBrokerApiClient(c.Client).BrokerHeartbeat(t.Context(), &controllerpb.BrokerHeartbeatRequest{
				BrokerId: 1, BrokerEpoch: b.Epoch, MetadataOffset: int64(followed.Image().Offset()), WantFence: i%2 == 0,
			}))
			if synctest.Wait(); followed.Image().Offset() != m.Node.Metadata().Offset() {
				t.Fatalf("the broker is at offset %d of %d", followed.Image().Offset(), m.Node.Metadata().Offset())
			}
		}
		if n := m.Node.Metadata().Offset() - first; n < 100_000 {
			t.Fatalf("only %d changes", n)
		}
		held := liveHeap()
		release()
		synctest.Wait()
		if held -= liveHeap(); held > (watchers+1)*(2<<20) || updates != 2 {
			t.Errorf("%d watchers have held %d bytes, and the observer got %d updates; want at most 2 MiB each, and 2", watchers+1, held, updates)
		}
		t.Logf("%d stalled watchers held %d KiB", watchers+1, held>>10)

		epochs := map[int32]int32{}
		for kind := controllerpb.WatchKind(0); kind != controllerpb.WatchKind_WATCH_KIND_PROGRESS; {
			message := succeed(streams[0].Recv())
			kind = message.GetKind()
			for _, p := range message.GetPartitions() {
				epochs[p.GetPartition()] = p.GetState().GetPartitionEpoch()
			}
		}
		want := map[int32]int32{}
		wide, _ := observed.Image().TopicByName("wide")
		for i, p := range wide.Partitions() {
			want[i] = int32(p.PartitionEpoch)
		}
		if !maps.Equal(epochs, want) || want[0] != 2*rounds {
			t.Errorf("the watcher has partition epoch %d and the observer %d, want %d", epochs[0], want[0], 2*rounds)
		}
	})
}

func TestUserWatchesWithARightAndWithoutSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t, quoratetest.Secure(), quoratetest.Brokers(1))
		connect := func(name string) *client.Client {
			user := c.User(name)
			own := succeed(client.New(client.Config{Dial: c.Dialer(), Controllers: c.Access().Controllers, Files: client.Files{CA: user.CA, Certificate: user.Keystore}}))
			t.Cleanup(func() { own.Close() })
			return own
		}
		admin, carol := connect(quoratetest.Admin), connect("carol")
		operator := controllerpb.NewOperatorApiClient(admin)
		for _, operation := range []metadatapb.AclOperation{metadatapb.AclOperation_ACL_OPERATION_DESCRIBE, metadatapb.AclOperation_ACL_OPERATION_DESCRIBE_CONFIGS} {
			want := "User:carol needs the right " + strings.TrimPrefix(operation.String(), "ACL_OPERATION_") + " on the cluster"
			stream, refused := controllerpb.NewReaderApiClient(carol).Watch(t.Context(), &controllerpb.WatchRequest{})
			if refused == nil {
				_, refused = stream.Recv()
			}
			for _, err := range metadata.Watch(t.Context(), carol) {
				if r, ok := client.AsRefusal(err); !ok || !strings.Contains(r.Message, want) || !strings.Contains(fmt.Sprint(refused), want) {
					t.Fatalf("got %v and %v, want %q", err, refused, want)
				}
			}
			succeed(operator.CreateAcls(t.Context(), &controllerpb.CreateAclsRequest{Acls: []*metadatapb.Acl{{
				ResourceType: metadatapb.AclResourceType_ACL_RESOURCE_TYPE_CLUSTER, ResourceName: "kafka-cluster", PatternType: metadatapb.AclPatternType_ACL_PATTERN_TYPE_LITERAL,
				Principal: "User:carol", Host: "*", Operation: operation, Permission: metadatapb.AclPermission_ACL_PERMISSION_ALLOW,
			}}}))
		}
		typed := succeed(controllerpb.NewReaderApiClient(carol).Watch(t.Context(), &controllerpb.WatchRequest{}))
		observed := observe(t, carol, func(metadata.Update) {})
		wantDump(t, admin, observed)

		salt := []byte("a salt that must stay secret")
		succeed(operator.AlterUserScramCredentials(t.Context(), &controllerpb.AlterUserScramCredentialsRequest{Users: []*controllerpb.UserChange{{
			User: "dave", Passwords: []*controllerpb.ScramPassword{{
				Mechanism: metadatapb.ScramMechanism_SCRAM_MECHANISM_SHA_256, Iterations: 4096, Salt: salt, SaltedPassword: bytes.Repeat([]byte{7}, 32),
			}},
		}}}))
		succeed(admin.CreateTopic(t.Context(), client.Topic{Name: "after"}))
		wantDump(t, admin, observed)
		secrets := observed.Image().ClusterSecret().Reveal()
		for credential := range observed.Image().ScramCredentials() {
			r := credential.Record()
			secrets = append(append(append(secrets, r.Salt...), r.StoredKey...), r.ServerKey...)
		}
		if !observed.Image().HasUser("dave") || len(bytes.Trim(secrets, "\x00")) > 0 {
			t.Error("the observer lacks the user, or has a secret")
		}
		for m := succeed(typed.Recv()); len(m.GetTopics()) == 0; m = succeed(typed.Recv()) {
			if bytes.Contains(succeed(proto.Marshal(m)), salt) {
				t.Errorf("the typed watch has sent a secret")
			}
		}
	})
}

// The cuts decide how far the request gets before the controller dies.
func TestCreateTopicWhileTheActiveControllerDies(t *testing.T) {
	for name, tc := range map[string]struct {
		unreachable []string // for the active controller
		losesAll    bool     // the operator receives no answer of the next controller either
	}{
		"before the commit": {unreachable: []string{"*"}},
		"after the commit":  {unreachable: []string{"operator"}},
		"without an answer": {unreachable: []string{"operator"}, losesAll: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := quorumtest.Start(t, quorumtest.Options{Logger: slog.New(slog.DiscardHandler)})
				c.RegisterBroker(t, 1)
				operator, active := clientAt(t, c, "operator"), c.Active(t)
				succeed(operator.Active(t.Context()))
				host, _, _ := strings.Cut(active.Config.GRPCAddress, ":")
				for _, to := range tc.unreachable {
					c.Network.Cut(host, to)
				}
				if tc.losesAll {
					c.Network.Cut("*", "operator")
				}
				var topic client.Topic
				var err error
				var creating sync.WaitGroup
				creating.Go(func() { topic, err = operator.CreateTopic(t.Context(), client.Topic{Name: "shards", Partitions: 4}) })
				synctest.Wait()
				if _, committed := active.Node.Metadata().TopicByName("shards"); committed != (tc.unreachable[0] == "operator") {
					t.Fatalf("committed: %v", committed)
				}
				c.Network.Down(host)
				_ = active.Stop()
				creating.Wait()
				if tc.losesAll != errors.Is(err, client.ErrOutcomeUnknown) || !tc.losesAll && err != nil {
					t.Fatalf("got %v", err)
				}
				again := succeed(c.Client.CreateTopic(t.Context(), topic))
				im := c.Active(t, active).Node.Metadata()
				if created, _ := im.TopicByName("shards"); im.TopicCount() != 1 || created.ID() != topic.ID || again.Partitions != 4 || again.ReplicationFactor != 1 {
					t.Errorf("%d topics, and the repetition returns %+v", im.TopicCount(), again)
				}
			})
		})
	}
}

func TestOperatorChangesATopicAndReceivesRefusals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quorumtest.Start(t, quorumtest.Options{Logger: slog.New(slog.DiscardHandler)})
		b := c.NewBroker(7, 0)
		b.Registration.Pool = "kv"
		b.Register(t)
		b.Beat(t)
		operator, ctx := clientAt(t, c, "operator"), t.Context()
		succeed(operator.CreateTopic(ctx, client.Topic{Name: "shards", Pool: "kv", Configs: map[string]string{"app.a": "1"}}))
		if err := errors.Join(operator.AddPartitions(ctx, "shards", 3), operator.ConfigureTopic(ctx, "shards", map[string]string{"app.b": "2"}, "app.a")); err != nil {
			t.Fatal(err)
		}
		if d := succeed(operator.DescribeTopic(ctx, "shards")); len(d.GetPartitions()) != 3 || d.GetPool() != "kv" || len(d.GetConfigs()) != 1 || d.GetConfigs()[0].GetName() != "app.b" {
			t.Errorf("the topic is %v", d)
		}
		_, exists := operator.CreateTopic(ctx, client.Topic{Name: "shards", Pool: "kv"})
		_, tooMany := operator.CreateTopic(ctx, client.Topic{Name: "wide", Pool: "kv", ReplicationFactor: 2})
		if err := operator.DeleteTopic(ctx, "shards"); err != nil {
			t.Fatal(err)
		}
		_, unknown := operator.DescribeTopic(ctx, "shards")
		for code, err := range map[string]error{"TOPIC_ALREADY_EXISTS": exists, "INVALID_REPLICATION_FACTOR": tooMany, "UNKNOWN_TOPIC_OR_PARTITION": unknown} {
			if r, ok := errors.AsType[*client.Refusal](err); !ok || r.Code.KafkaName() != code || r.OutcomeUnknown {
				t.Errorf("got %v, want %s", err, code)
			}
		}

		// A generated client's stream is refused by the former controller at most once.
		succeed(controllerpb.NewOperatorApiClient(c.Client).TransferLeadership(ctx, &controllerpb.TransferLeadershipRequest{}))
		var err error
		for range 2 {
			_, err = succeed(controllerpb.NewReaderApiClient(operator).DumpImage(ctx, &controllerpb.DumpImageRequest{})).Recv()
		}
		if err != nil {
			t.Errorf("after a change of the active controller: %v", err)
		}
	})
}
