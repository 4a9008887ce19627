package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/quorate/quorate/test/cluster"
)

// movingWait limits each wait for the cluster, which has just started.
const movingWait = 3 * time.Minute

// movingWorkload uses a cluster in rounds, and compares its state before and after each move.
type movingWorkload struct {
	t       *testing.T
	cluster *movingCluster
	groups  []string
	round   int
	// payments has an open transaction between the rounds.
	payments *kgo.Client
	before   []string
}

func (w *movingWorkload) must(errs ...error) {
	w.t.Helper()
	if err := errors.Join(errs...); err != nil {
		w.t.Fatalf("round %d: %v", w.round, err)
	}
}

func (w *movingWorkload) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(w.cluster.plain...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond),
	}, options...)...)
	w.must(err)
	return c
}

func newMovingWorkload(t *testing.T, c *movingCluster, consumerProtocol bool) *movingWorkload {
	w := &movingWorkload{t: t, cluster: c, groups: []string{"classic"}}
	if consumerProtocol {
		w.groups = append(w.groups, "consumer")
	}
	admin, ctx, factor := kadm.NewClient(w.client()), t.Context(), int16(len(c.plain))
	defer admin.Close()
	_, err1 := admin.CreateTopic(ctx, 2, factor, map[string]*string{"retention.ms": new("86400000")}, "orders")
	_, err2 := admin.CreateTopic(ctx, 1, factor, map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("1"), "min.cleanable.dirty.ratio": new("0.001")}, "prices")
	_, err3 := admin.CreateTopic(ctx, 1, factor, nil, "payments")
	_, err4 := admin.CreateACLs(ctx, kadm.NewACLs().Allow("User:alice").AllowHosts().Topics("ord").ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpRead))
	_, err5 := admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{{User: "alice", Mechanism: kadm.ScramSha256, Iterations: 4096, Password: "of alice"}})
	_, err6 := admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: new("alice")}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1e6}},
	}})
	w.must(err1, err2, err3, err4, err5, err6)
	w.payments = w.client(kgo.TransactionalID("payer"), kgo.TransactionTimeout(time.Hour))
	t.Cleanup(w.payments.Close)
	w.use()
	return w
}

// checkAndContinue waits until the cluster has the state from before the move. Then it commits the transaction that was
// open during the move, and runs the next round.
func (w *movingWorkload) checkAndContinue(system string) {
	w.t.Logf("%s: round %d on %s", time.Now().Format(time.TimeOnly), w.round, system)
	cluster.Eventually(w.t, movingWait, system+" has the state from before", func() error {
		state, err := w.state()
		if diff := cmp.Diff(w.before, state); err == nil && diff != "" {
			err = errors.New(diff)
		}
		return err
	})
	w.must(w.payments.EndTransaction(w.t.Context(), kgo.TryCommit))
	var want []string
	for round := range w.round {
		want = append(want, fmt.Sprint("open in round ", round))
	}
	cluster.Eventually(w.t, movingWait, "exactly the committed payments are visible", func() error {
		records, err := w.read("payments", kgo.ReadCommitted())
		var got []string
		for _, r := range records {
			got = append(got, string(r.Value))
		}
		if err == nil && !slices.Equal(got, want) {
			err = fmt.Errorf("got %q", got)
		}
		return err
	})
	w.use()
}

// use runs one round, and notes the state after it.
func (w *movingWorkload) use() {
	ctx, cancel := context.WithTimeout(w.t.Context(), 2*movingWait)
	defer cancel()
	c := w.client()
	defer c.Close()
	_, err := kadm.NewClient(c).CreateTopic(ctx, 1, 1, nil, fmt.Sprint("of-round-", w.round))
	w.must(err)
	const orders = 20
	for i := range orders {
		w.must(c.ProduceSync(ctx, &kgo.Record{Topic: "orders", Partition: int32(i % 2), Value: fmt.Append(nil, w.round)},
			&kgo.Record{Topic: "prices", Key: fmt.Append(nil, i%3), Value: fmt.Append(nil, w.round, i)}).FirstErr())
	}
	for _, group := range w.groups {
		w.consume(ctx, group, orders)
	}
	for _, value := range []string{"aborted", fmt.Sprint("open in round ", w.round)} {
		w.must(w.payments.BeginTransaction(), w.payments.ProduceSync(ctx, &kgo.Record{Topic: "payments", Value: []byte(value)}).FirstErr())
		if value == "aborted" {
			w.must(w.payments.EndTransaction(ctx, kgo.TryAbort))
		}
	}
	w.round++
	cluster.Eventually(w.t, movingWait, "the prices are compacted", func() error {
		records, err := w.read("prices", kgo.ReadUncommitted())
		if err == nil && len(records) > orders/2 {
			err = fmt.Errorf("%d records", len(records))
		}
		return err
	})
	cluster.Eventually(w.t, movingWait, "the state is readable", func() (err error) {
		w.before, err = w.state()
		return err
	})
	w.t.Logf("%s: the state after round %d ends with %q", time.Now().Format(time.TimeOnly), w.round, w.before[len(w.before)-8:])
}

// consume checks that a group continues with the n orders of this round, and commits them.
func (w *movingWorkload) consume(ctx context.Context, group string, n int) {
	options := []kgo.Opt{kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit()}
	if group == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	c := w.client(options...)
	defer c.Close()
	for n > 0 {
		fetches := c.PollFetches(ctx)
		w.must(ctx.Err())
		for r := range fetches.RecordsAll() {
			if n--; string(r.Value) != fmt.Sprint(w.round) {
				w.t.Fatalf("group %s has read an order of round %s in round %d", group, r.Value, w.round)
			}
		}
	}
	w.must(c.CommitUncommittedOffsets(ctx))
}

// read returns the records of a topic up to its current end, without markers.
func (w *movingWorkload) read(topic string, level kgo.IsolationLevel, options ...kgo.Opt) (records []*kgo.Record, err error) {
	ctx, cancel := context.WithTimeout(w.t.Context(), movingWait/6)
	defer cancel()
	c := w.client(append(options, kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(level), kgo.KeepControlRecords())...)
	defer c.Close()
	ends, err := kadm.NewClient(c).ListEndOffsets(ctx, topic)
	if err = errors.Join(err, ends.Error()); err != nil {
		return nil, err
	}
	for open := ends[topic]; len(open) > 0; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, err
		}
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
			if r.Offset+1 >= open[r.Partition].Offset {
				delete(open, r.Partition)
			}
		}
	}
	return records, nil
}

// state returns everything that a move must keep. Of a compacted topic, this is the newest record of each key.
func (w *movingWorkload) state() ([]string, error) {
	lines := map[string]string{}
	for _, topic := range []string{"orders", "prices", "payments"} {
		records, err := w.read(topic, kgo.ReadUncommitted())
		if err != nil {
			return nil, fmt.Errorf("%s: %w", topic, err)
		}
		for _, r := range records {
			key := fmt.Sprint("record ", topic, r.Partition, r.Offset)
			if topic == "prices" {
				key = "price " + string(r.Key)
			}
			lines[key] = fmt.Sprintf("%d %d %d %s", r.Offset, r.LeaderEpoch, r.Timestamp.UnixMilli(), r.Value)
		}
	}
	alice := []kgo.Opt{kgo.SeedBrokers(w.cluster.sasl...), kgo.SASL(scram.Auth{User: "alice", Pass: "of alice"}.AsSha256Mechanism())}
	if _, err := w.read("orders", kgo.ReadUncommitted(), alice...); err != nil {
		return nil, fmt.Errorf("alice reads the orders: %w", err)
	}
	if _, err := w.read("prices", kgo.ReadUncommitted(), alice...); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return nil, fmt.Errorf("alice reads the prices: %v", err)
	}
	err := w.describe(lines)
	var state []string
	for _, key := range slices.Sorted(maps.Keys(lines)) {
		state = append(state, key+": "+lines[key])
	}
	return state, err
}

// describe adds what the brokers report about topics, groups, transactions and quotas.
func (w *movingWorkload) describe(lines map[string]string) error {
	ctx, cancel := context.WithTimeout(w.t.Context(), movingWait/6)
	defer cancel()
	c := w.client()
	defer c.Close()
	admin := kadm.NewClient(c)
	topics, err1 := admin.ListTopicsWithInternal(ctx)
	for name, topic := range topics {
		for i, p := range topic.Partitions {
			lines[fmt.Sprint("partition ", name, i)] = fmt.Sprint(topic.ID, p.Replicas, len(p.ISR))
		}
	}
	configs, err2 := admin.DescribeTopicConfigs(ctx, "orders", "prices")
	for _, topic := range configs {
		for _, c := range topic.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				lines["config "+topic.Name+" "+c.Key] = c.MaybeValue()
			}
		}
	}
	stable, err3 := admin.ListCommittedOffsets(ctx, "payments")
	lines["stable offset"] = fmt.Sprint(stable["payments"][0].Offset)
	transactions, err4 := admin.DescribeTransactions(ctx, "payer")
	payer := transactions["payer"]
	lines["transaction"] = fmt.Sprint(payer.State, payer.ProducerID, payer.ProducerEpoch, payer.Topics)
	quotas, err5 := admin.DescribeClientQuotas(ctx, false, nil)
	for _, q := range quotas {
		lines["user quota "+q.Entity.String()] = fmt.Sprint(q.Values)
	}
	groups, err6 := admin.ListGroupsByType(ctx, []string{"consumer"})
	errs := []error{err1, err2, err3, err4, err5, err6, stable.Error(), payer.Err}
	for _, group := range w.groups {
		offsets, err := admin.FetchOffsets(ctx, group)
		errs = append(errs, err, offsets.Error())
		lines["stored offsets of "+group] = fmt.Sprint(offsets["orders"][0].At, offsets["orders"][1].At)
	}
	if _, listed := groups["consumer"]; len(w.groups) > 1 && !listed || payer.State != "Ongoing" || len(quotas) != 1 {
		errs = append(errs, fmt.Errorf("groups with the consumer protocol: %v, transaction: %s, quotas: %v", groups, payer.State, quotas))
	}
	return errors.Join(errs...)
}
