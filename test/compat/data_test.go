package compat

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/client"
	"github.com/quorate/quorate/test/cluster"
)

// What TestRecordData has written into each archive.
const (
	// orders has two partitions with orderCount records each. Partition 0 has two segments and two leader epochs.
	orders     = "orders"
	orderCount = 20
	// payments has one transaction of two records for each of the transactional ids committed, aborted and open.
	payments = "payments"
	// billing is a group that has committed billingOffset for each partition of orders.
	billing       = "billing"
	billingOffset = 7
)

// order returns the value of a record in the topic orders.
func order(partition int32, offset int64) string {
	value := fmt.Sprintf("order %d-%d", partition, offset)
	if partition == 0 {
		value += strings.Repeat(".", 60_000)
	}
	return value
}

// waitMax limits each wait for the cluster.
const waitMax = 2 * time.Minute

func TestDataOfReleasesOpens(t *testing.T) {
	for _, release := range entries(t, "releases.txt") {
		version := strings.Fields(release)[0]
		for _, c := range []struct {
			name, stop string
			rebooted   bool
		}{{"stopped", "stopped", true}, {"killed", "killed", false}, {"killed and rebooted", "killed", true}} {
			t.Run(version+" "+c.name, func(t *testing.T) {
				dir, m := extract(t, archivePath(version, c.stop), c.rebooted)
				synctest.Test(t, func(t *testing.T) {
					time.Sleep(time.Until(m.Stopped) + time.Minute) // so that nothing expires, however old the archive is
					checkData(t, start(t, dir, m), m)
				})
			})
		}
	}
}

// start runs the nodes of an extracted archive. They keep their addresses, on a network in memory.
func start(t *testing.T, dir string, m manifest) chaos.Access {
	network := faultenv.NewNetwork()
	t.Cleanup(network.Close)
	e := env.OS("")
	e.Network = network.Host("127.0.0.1")
	for _, id := range slices.Backward(slices.Sorted(maps.Keys(m.Settings))) { // the controller starts first and stops last
		config, _, err := node.Load(e.FS, node.Sources{Set: append(m.Settings[id], "log.dirs="+filepath.Join(dir, strconv.Itoa(id)))})
		must(t, err)
		logger := slog.New(slog.NewTextHandler(failOnErrors{t}, nil)).With("node", id)
		ctx, cancel := context.WithCancel(context.Background())
		ended := make(chan error, 1)
		go func() {
			exit := func(code int) { t.Errorf("node %d exits with code %d", id, code) }
			ended <- node.Run(ctx, node.RunOptions{Config: config, Env: e, Logger: logger, Stderr: io.Discard, Exit: exit})
		}()
		t.Cleanup(func() {
			cancel()
			if err := <-ended; err != nil {
				t.Errorf("node %d: %v", id, err)
			}
		})
	}
	return chaos.Access{ClusterID: m.ClusterID, Kafka: m.Kafka, Controllers: m.Controllers, Network: e.Network}
}

// failOnErrors receives the log of a node. Whole data must cause neither an error nor a warning about damage.
type failOnErrors struct{ t *testing.T }

func (f failOnErrors) Write(line []byte) (int, error) {
	has := func(text string) bool { return strings.Contains(string(line), text) }
	// A follower can fetch with the old leader epoch after any election.
	if has(" level=ERROR ") && !has("FENCED_LEADER_EPOCH") || has(" level=WARN ") && has("damage") {
		f.t.Errorf("%s", line)
	}
	return f.t.Output().Write(line)
}

func connect(t *testing.T, a chaos.Access, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := a.Client(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

func checkData(t *testing.T, a chaos.Access, m manifest) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*waitMax)
	defer cancel()
	client := connect(t, a)
	admin := kadm.NewClient(client)
	want := []string{orders}
	if m.Groups {
		want = []string{image.ConsumerOffsetsTopic, image.TransactionStateTopic, orders, payments}
	}
	cluster.Eventually(t, waitMax, "all replicas are in sync", func() error {
		topics, err := admin.ListTopicsWithInternal(ctx)
		if err == nil && !slices.Equal(topics.Names(), want) {
			err = fmt.Errorf("topics %v, want %v", topics.Names(), want)
		}
		topics.EachPartition(func(p kadm.PartitionDetail) {
			if p.Err != nil || len(p.ISR) != 3 {
				err = fmt.Errorf("%+v", p)
			}
		})
		return err
	})

	configs, err := admin.DescribeTopicConfigs(ctx, orders)
	must(t, err)
	if !slices.ContainsFunc(configs[0].Configs, func(c kadm.Config) bool { return c.Key == "retention.ms" && c.MaybeValue() == "-1" }) {
		t.Errorf("retention.ms=-1 is missing in %+v", configs)
	}
	var acks []chaos.Ack
	for partition := range int32(2) {
		next := &kgo.Record{Topic: orders, Partition: partition, Value: []byte(order(partition, orderCount))}
		must(t, client.ProduceSync(ctx, next).FirstErr())
		for offset := range int64(orderCount + 1) {
			acks = append(acks, chaos.Ack{Partition: partition, Offset: offset, Value: order(partition, offset), Idempotent: true})
		}
	}
	must(t, a.CheckReplicas(ctx, orders, acks, nil, 1, 2, 3))
	if m.Groups {
		checkGroup(ctx, t, admin)
		checkTransactions(ctx, t, a)
	}

	if level := metadataVersion(ctx, t, a); level != m.MetadataVersion {
		t.Errorf("metadata.version is %d without a command, want %d", level, m.MetadataVersion)
	}
	finalize(ctx, t, a)
	time.Sleep(time.Minute) // for the work that the new level starts in the background
	if level := metadataVersion(ctx, t, a); level != image.MetadataVersion {
		t.Errorf("metadata.version is %d after its upgrade, want %d", level, image.MetadataVersion)
	}
	must(t, a.CheckReplicas(ctx, orders, acks, nil, 1, 2, 3))
}

func finalize(ctx context.Context, t *testing.T, a chaos.Access) {
	c, err := client.New(client.Config{Network: a.Network, Controllers: a.Controllers})
	must(t, err)
	defer c.Close()
	_, err = controllerpb.NewOperatorApiClient(c).UpdateFeatures(ctx, &controllerpb.UpdateFeaturesRequest{Updates: []*controllerpb.FeatureUpdate{
		{Name: image.FeatureMetadataVersion, Level: image.MetadataVersion, Type: controllerpb.FeatureUpdateType_FEATURE_UPDATE_TYPE_UPGRADE},
	}})
	must(t, err)
}

func metadataVersion(ctx context.Context, t *testing.T, a chaos.Access) int16 {
	t.Helper()
	c, err := client.New(client.Config{Network: a.Network, Controllers: a.Controllers})
	must(t, err)
	defer c.Close()
	features, err := controllerpb.NewReaderApiClient(c).DescribeFeatures(ctx, &controllerpb.DescribeFeaturesRequest{})
	must(t, err)
	for _, f := range features.GetFeatures() {
		if f.GetName() == image.FeatureMetadataVersion {
			return int16(f.GetFinalizedLevel())
		}
	}
	t.Fatal("the cluster reports no metadata.version")
	return 0
}

func checkGroup(ctx context.Context, t *testing.T, admin *kadm.Client) {
	offsets, err := admin.FetchOffsets(ctx, billing)
	must(t, errors.Join(err, offsets.Error()))
	for partition := range int32(2) {
		if o, _ := offsets.Lookup(orders, partition); o.At != billingOffset {
			t.Errorf("committed offset of partition %d: %+v, want %d", partition, o, billingOffset)
		}
	}
}

func checkTransactions(ctx context.Context, t *testing.T, a chaos.Access) {
	client := connect(t, a, kgo.TransactionalID("open"))
	described, err := kadm.NewClient(client).DescribeTransactions(ctx, "committed", "aborted", "open")
	must(t, err)
	for id, want := range map[string]string{"committed": "CompleteCommit", "aborted": "CompleteAbort", "open": "Ongoing"} {
		if got := described[id]; got.Err != nil || got.State != want {
			t.Errorf("transaction %s: %+v, want %s", id, got, want)
		}
	}
	// The next producer with the same transactional id aborts the open transaction.
	must(t, client.BeginTransaction())
	must(t, client.ProduceSync(ctx, &kgo.Record{Topic: payments, Value: []byte("next")}).FirstErr())
	must(t, client.EndTransaction(ctx, kgo.TryCommit))

	want := []string{"committed 0", "committed 1", "next"}
	consumer := connect(t, a, kgo.ConsumeTopics(payments), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	var got []string
	for !slices.Contains(got, "next") && ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if !slices.Equal(got, want) {
		t.Errorf("committed records: %q, want %q", got, want)
	}
}
