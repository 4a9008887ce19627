package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/client/clienttest"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// otherBroker is the broker of another program. It only registers and sends heartbeats.
type otherBroker struct {
	api   controllerpb.BrokerApiClient
	epoch int64
	// While stuck is set, the broker applies no metadata. While silent is set, it sends no heartbeats.
	stuck, silent atomic.Bool
}

// join starts a broker with listeners of these names. Nothing listens at their addresses.
func (d *disks) join(id int32, pool string, listeners ...string) *otherBroker {
	d.t.Helper()
	c, err := client.New(client.Config{Network: d.Access().Network, Controllers: d.Access().Controllers})
	if err != nil {
		d.t.Fatal(err)
	}
	request := &controllerpb.RegisterBrokerRequest{
		ClusterId: d.Access().ClusterID, BrokerId: id, IncarnationId: id16(byte(id)), DirectoryId: id16(byte(id)), Pool: pool,
		StopKind: metadatapb.StopKind_STOP_KIND_NEVER_RAN, Features: image.DeclaredFeatures(),
	}
	for _, name := range listeners {
		request.Listeners = append(request.Listeners, &metadatapb.Listener{Name: name, Host: fmt.Sprint("other", id), Port: 7000})
	}
	b := &otherBroker{api: controllerpb.NewBrokerApiClient(c)}
	registered, err := b.api.RegisterBroker(d.t.Context(), request)
	if err != nil {
		d.t.Fatal(err)
	}
	b.epoch = registered.GetBrokerEpoch()
	done := make(chan struct{})
	d.t.Cleanup(func() { <-done; c.Close() })
	go func() {
		defer close(done)
		for offset := b.epoch; d.t.Context().Err() == nil; time.Sleep(200 * time.Millisecond) {
			if b.silent.Load() {
				continue
			}
			r, err := b.api.BrokerHeartbeat(d.t.Context(), &controllerpb.BrokerHeartbeatRequest{BrokerId: id, BrokerEpoch: b.epoch, MetadataOffset: offset})
			if err == nil && !b.stuck.Load() {
				offset = r.GetCommittedOffset()
			}
		}
	}()
	d.soon(fmt.Sprint("broker describe ", id), 0, "UNFENCED")
	return b
}

func TestCommandsWaitThroughHeartbeats(t *testing.T) {
	withDisks(t, func(d *disks) {
		// Outside the default pool, a listener with the name GRPC does not serve Quorate's API.
		seven, eight := d.join(7, "kv", "KV"), d.join(8, "kv", "GRPC")
		d.does("topic create shards --pool kv --replica-assignment 7:8", 0, "pool=kv")
		d.does("topic add-partitions shards --partitions 2", 0)
		d.does("config set --topic shards app.schema=7", 0)
		d.does("config set --topic shards app.schema=\xff", 1, "INVALID_REQUEST: a name or value is not valid UTF-8")
		d.does("partition reassign shards-0 --replicas 8,7", 0)
		d.does("partition elect shards-0 --preferred", 0)
		d.does("acl add --principal User:a --topic shards --operation read", 0)

		seven.stuck.Store(true)
		d.does("topic create late --pool kv --replication-factor 1 --timeout 5s", 3, "broker 7 is at offset")
		d.does("topic create orders --timeout 5s", 0)
		d.does("config set --topic orders retention.ms=1000 --timeout 5s", 0)
		d.does("topic delete orders --wait=data --timeout 5s", 0)
		seven.stuck.Store(false)

		id, _ := image.ParseUUID(strings.Fields(d.does("topic create data --pool kv --replica-assignment 7", 0))[3])
		start := time.Now()
		time.AfterFunc(3*time.Second, func() {
			if _, err := seven.api.ReportDeletions(d.t.Context(), &controllerpb.ReportDeletionsRequest{BrokerId: 7, BrokerEpoch: seven.epoch, Deleted: [][]byte{id.Bytes()}}); err != nil {
				d.t.Error(err)
			}
		})
		if d.does("topic delete data --wait=data", 0); time.Since(start) < 3*time.Second {
			d.t.Errorf("the command has ended after %v, before the broker has removed its data", time.Since(start))
		}
		d.does("topic delete shards --wait=data --timeout 5s", 3, "broker 7 has not removed all data yet")

		eight.silent.Store(true)
		d.does("topic delete late", 0, "broker 8 was fenced or unregistered meanwhile")

		// Apache Kafka's brokers are in the default pool, and have no GRPC listener either.
		nine := d.join(9, "", "PLAINTEXT")
		d.does("topic create t --replica-assignment 9", 0)
		nine.stuck.Store(true)
		d.does("topic delete t --timeout 5s", 3, "broker 9 is at offset")
	})
}

func TestCommandsShowPools(t *testing.T) {
	withDisks(t, func(d *disks) {
		if out := d.does("broker list", 0) + d.does("status", 0); strings.Contains(strings.ToUpper(out), "POOL") {
			d.t.Errorf("a cluster without pools shows them:\n%s", out)
		}
		d.join(7, "kv", "KV")
		d.join(8, "kv", "KV")
		d.does("topic create orders --pool default", 0)
		d.does("topic create wide --pool kv --replication-factor 3", 1, "in pool kv, replication factor 3 is larger than 2 usable brokers (7, 8)")
		d.does("topic create shards --pool kv --partitions 4 --replication-factor 2 --config app.schema=7 --config min.insync.replicas=2", 0)
		d.does("topic list", 0, "orders  default", "shards  kv")
		d.does("topic list -o json", 0, `"pool":""`, `"pool":"kv"`)
		d.does("topic describe shards", 0, "shards  kv", "app.schema")
		d.does("config describe --topic shards", 0, "app.schema")
		d.does("broker list", 0, "1   default", "7   kv")
		d.does("broker describe 7", 0, "Pool:")
		d.does("broker list --node 7", 1, "broker 7 is another program")
		d.does("status", 0, "Pool kv:", "2 of 2 brokers in service, leading 4 partitions", "healthy")
		d.does("status -o json", 0, `{"name":"kv","registered":2,"fenced":[],"leaders":4}`)
		d.does("check stop 7", 1, "partition shards-0: in-sync replicas left: 1, needed: 2")
		d.does("check stop 1", 0)
		d.does("topic verify", 0, "of 1 partition")
		d.does("topic verify shards", 3, "is in pool kv")
		d.does("group list", 0)
		d.does("metadata dump", 0, `"pool":"kv"`)
		d.does("metadata log", 0, `pool="kv"`)
		d.does("metadata history shards-0", 0, "created the topic")
	})
}

func TestKafkaClientsSeeOnlyTheDefaultPool(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.join(7, "kv", "KAFKA") // the listener's name does not make it a broker for Kafka clients
		d.does("topic create orders --config app.schema=7", 0)
		d.does("topic create shards --pool kv --replication-factor 1", 0)
		ctx, admin := d.t.Context(), kadm.NewClient(d.kafka)
		all, err := admin.Metadata(ctx)
		if err != nil || !slices.Equal(all.Brokers.NodeIDs(), []int32{1, 2, 3}) || !slices.Equal(all.Topics.Names(), []string{"orders"}) {
			d.t.Errorf("Metadata: %+v, %v", all, err)
		}
		if r, err := kmsg.NewPtrDescribeClusterRequest().RequestWith(ctx, d.kafka); err != nil || len(r.Brokers) != 3 {
			d.t.Errorf("DescribeCluster: %+v, %v", r, err)
		}
		if r, err := kmsg.NewPtrDescribeTopicPartitionsRequest().RequestWith(ctx, d.kafka); err != nil || len(r.Topics) != 1 {
			d.t.Errorf("DescribeTopicPartitions: %+v, %v", r, err)
		}
		configs, _ := admin.DescribeTopicConfigs(ctx, "orders", "shards")
		if c, _ := configs.On("orders", nil); !slices.ContainsFunc(c.Configs, func(c kadm.Config) bool { return c.Key == "app.schema" && c.MaybeValue() == "7" }) {
			d.t.Errorf("DescribeConfigs: %+v", c)
		}
		described, _ := configs.On("shards", nil)
		named, _ := admin.Metadata(ctx, "shards")
		deleted, _ := admin.DeleteTopics(ctx, "shards")
		grown, _ := admin.UpdatePartitions(ctx, 2, "shards")
		altered, _ := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: "app.a", Value: new("1")}}, "shards")
		replaced, _ := admin.AlterTopicConfigsState(ctx, nil, "shards")
		elected, _ := admin.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{"shards": {0: {}}})
		moved, _ := admin.AlterPartitionAssignments(ctx, kadm.AlterPartitionAssignmentsReq{"shards": {0: {7}}})
		committed, _ := admin.CommitOffsets(ctx, "g", kadm.Offsets{"shards": {0: {Topic: "shards", At: 1}}})
		for request, err := range map[string]error{
			"Metadata": named.Topics["shards"].Err, "DescribeConfigs": described.Err, "DeleteTopics": deleted["shards"].Err,
			"CreatePartitions": grown["shards"].Err, "IncrementalAlterConfigs": altered[0].Err, "AlterConfigs": replaced[0].Err,
			"ElectLeaders": elected["shards"][0].Err, "AlterPartitionReassignments": moved["shards"][0].Err, "OffsetCommit": committed.Error(),
		} {
			if !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.UnknownTopicID) {
				d.t.Errorf("%s for a topic of another pool: %v", request, err)
			}
		}
		unregister := kmsg.NewPtrUnregisterBrokerRequest()
		unregister.BrokerID = 7
		if r, err := unregister.RequestWith(ctx, d.kafka); err != nil || r.ErrorCode != kerr.BrokerIDNotRegistered.Code {
			d.t.Errorf("UnregisterBroker: %+v, %v", r, err)
		}
		if _, err := admin.CreateTopic(ctx, 1, 1, nil, "shards"); !errors.Is(err, kerr.TopicAlreadyExists) {
			d.t.Errorf("CreateTopics with a name of another pool: %v", err)
		}
	})
}

// A controller of a release without pools ignores the field, and would create a topic for Kafka clients.
func TestPoolIsRefusedWithAnOlderController(t *testing.T) {
	w := newWorld(t)
	w.handle(func(h *clienttest.Handlers) {
		h.CreateTopics = func(_ context.Context, r *controllerpb.CreateTopicsRequest) (*controllerpb.CreateTopicsResponse, error) {
			if !r.GetValidateOnly() {
				t.Error("the topic was created")
			}
			return &controllerpb.CreateTopicsResponse{Topics: []*controllerpb.CreatableTopicResult{{Name: "shards"}}}, nil
		}
	})
	if out := w.run("topic", "create", "shards", "--pool", "kv"); !strings.Contains(out, "exit 1") || !strings.Contains(out, "UNSUPPORTED_VERSION") {
		t.Error(out)
	}
}
