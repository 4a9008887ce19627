package quoratetest_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/test/quoratetest"
)

// kafka returns a client that the caller must close.
func (o *outage) kafka(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(o.Bootstrap()...), kgo.Dialer(o.Dialer()), kgo.DisableClientMetrics(), kgo.DefaultProduceTopic("orders"))...)
	o.must(err)
	return c
}

func (o *outage) must(err error) {
	o.t.Helper()
	if err != nil {
		o.t.Fatal(err)
	}
}

// begin starts a transaction with one record.
func (o *outage) begin(c *kgo.Client, value string) {
	time.Sleep(10 * time.Millisecond)
	o.must(c.BeginTransaction())
	o.must(c.ProduceSync(o.t.Context(), kgo.StringRecord(value)).FirstErr())
}

func (o *outage) end(c *kgo.Client, how kgo.TransactionEndTry) {
	time.Sleep(10 * time.Millisecond)
	o.must(c.EndTransaction(o.t.Context(), how))
}

// wantCommitted writes a last record, and checks what a consumer with read_committed receives from offset 100 up to it.
func (o *outage) wantCommitted(want ...string) {
	o.t.Helper()
	plain := o.kafka()
	defer plain.Close()
	o.must(plain.ProduceSync(o.t.Context(), kgo.StringRecord("last")).FirstErr())
	c := o.kafka(kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {0: kgo.NewOffset().At(100)}}))
	defer c.Close()
	ctx, cancel := context.WithTimeout(o.t.Context(), 10*time.Second)
	defer cancel()
	var got []string
	for !slices.Contains(got, "last") && ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { got = append(got, string(r.Value)) })
	}
	if want = append(want, "last"); !slices.Equal(got, want) {
		o.t.Errorf("read %q, want %q", got, want)
	}
}

// The partition loses the marker at offset 101 and two later transactions with the other outcome.
func TestTransactionWithLostMarkerKeepsItsOutcome(t *testing.T) {
	for _, version := range []*kversion.Versions{kversion.V3_6_0(), kversion.Stable()} {
		for _, commit := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
			t.Run(fmt.Sprint(version.VersionGuess(), " commit ", commit), func(t *testing.T) {
				inOutage(t, 3, 2, func(o *outage) {
					c := o.kafka(kgo.TransactionalID("tx"), kgo.MaxVersions(version), kgo.TransactionTimeout(5*time.Minute))
					o.begin(c, "transaction 0")
					o.syncAll()
					o.end(c, commit)
					for range 2 {
						o.begin(c, "lost")
						o.end(c, !commit)
					}
					c.Close()
					time.Sleep(time.Second)
					o.powerLoss()
					o.start(theController, 1, 2, 3)
					o.wantCommitted(map[kgo.TransactionEndTry][]string{kgo.TryCommit: {"transaction 0"}}[commit]...)
				}, quoratetest.Set("internal.topics.flush.messages", "1"))
			})
		}
	}
}

func TestTransactionThatItsCoordinatorHasLostIsAborted(t *testing.T) {
	inOutage(t, 1, 1, func(o *outage) {
		c := o.kafka(kgo.TransactionalID("tx"))
		_, err := kadm.NewClient(c).AlterTopicConfigs(o.t.Context(), []kadm.AlterConfig{{Name: "flush.messages", Value: new("1")}}, "orders")
		o.must(err)
		o.begin(c, "forgotten")
		c.Close()
		o.powerLoss()
		o.start(theController, 1)
		o.wantEnds(102) // the record and its marker
		o.wantCommitted()
	})
}

func TestRunningTransactionSurvivesRecovery(t *testing.T) {
	inOutage(t, 3, 2, func(o *outage) {
		c := o.kafka(kgo.TransactionalID("tx"), kgo.TransactionTimeout(5*time.Minute))
		defer c.Close()
		o.begin(c, "running")
		o.powerLoss(1)
		o.start(theController, 1, 2, 3)
		o.end(c, kgo.TryCommit)
		o.wantCommitted("running")
	})
}

// Each log has lost its last batch, and ends below its checkpointed high watermark.
func TestInternalTopicsLeadAfterPowerLoss(t *testing.T) {
	inOutage(t, 1, 1, func(o *outage) {
		c := o.kafka(kgo.TransactionalID("tx"))
		defer c.Close()
		admin := kadm.NewClient(c)
		commit := func(group string, offset int64) {
			o.must(admin.CommitAllOffsets(o.t.Context(), group, kadm.Offsets{"orders": {0: {Topic: "orders", At: offset, LeaderEpoch: -1}}}))
		}
		commit("behind", 100)
		commit("ahead", 110)
		o.syncAll()
		_, _, err := c.ProducerID(o.t.Context())
		o.must(err)
		o.write(100, 120)
		commit("ahead", 120)
		time.Sleep(checkpointed)
		o.powerLoss()
		o.start(theController, 1)
		o.wantProblems(
			"__consumer_offsets-0 has lost acknowledged records: offset 2 → quorate partition confirm-loss __consumer_offsets-0",
			"__transaction_state-0 has lost acknowledged records: offset 0 → quorate partition confirm-loss __transaction_state-0", lost20)
		s := &inspect.Status{Lost: o.status().Lost}
		o.must(s.AddGroupsBeyondLosses(o.t.Context(), admin))
		if want := []inspect.Problem{{
			Problem: `group "ahead" has committed offset 110 of orders-0, whose log ended at 100 after the loss: it may skip new records`,
			Command: "quorate group reset-offsets ahead --topic orders:0 --to-offset 100",
		}}; !slices.Equal(s.Attention, want) {
			o.t.Errorf("status lists %q, want %q", s.Attention, want)
		}
	})
}
