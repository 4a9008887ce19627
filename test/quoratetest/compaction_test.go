package quoratetest_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/test/quoratetest"
)

// compacted is a cluster with the compacted topic t on brokers 1, 2 and 3. Tombstones and markers expire after a second.
type compacted struct {
	*quoratetest.Cluster
	t                *testing.T
	plain, committer *kgo.Client
}

func newCompacted(t *testing.T, settings ...quoratetest.Option) *compacted {
	c := &compacted{t: t, Cluster: quoratetest.New(t, append(settings,
		quoratetest.Set("log.cleaner.backoff.ms", "300"), quoratetest.Set("cleanup.policy", "compact"), quoratetest.Set("delete.retention.ms", "1000"),
		quoratetest.Set("offsets.topic.num.partitions", "1"), quoratetest.Set("transaction.state.log.num.partitions", "1"))...)}
	c.CreateTopic("t", 1)
	c.plain, c.committer = c.client(), c.client(kgo.TransactionalID("id"))
	return c
}

func (c *compacted) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *compacted) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Bootstrap()...), kgo.Dialer(c.Dialer()), kgo.DefaultProduceTopic("t"),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.DisableClientMetrics())...)
	c.must(err)
	c.t.Cleanup(client.Close)
	return client
}

// run performs steps: "k=v" writes a value and "k" a tombstone, "+k=v" writes in a transaction, and "commit" and "abort"
// end it.
func (c *compacted) run(steps string) {
	for step := range strings.FieldsSeq(steps) {
		if step == "commit" || step == "abort" {
			c.must(c.committer.EndTransaction(c.t.Context(), step == "commit"))
			continue
		}
		client := c.plain
		if step[0] == '+' {
			client, step = c.committer, step[1:]
			c.must(client.BeginTransaction())
		}
		key, value, ok := strings.Cut(step, "=")
		record := &kgo.Record{Key: []byte(key)}
		if ok {
			record.Value = []byte(value)
		}
		c.must(client.ProduceSync(c.t.Context(), record).FirstErr())
	}
}

// fill writes another key for ten seconds.
func (c *compacted) fill() {
	for range 25 {
		c.run("other=1")
		time.Sleep(400 * time.Millisecond)
	}
}

func (c *compacted) assign(replicas ...int32) {
	results, err := kadm.NewClient(c.plain).AlterPartitionAssignments(c.t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {0: replicas}})
	c.must(err)
	c.must(results.Error())
}

// readFrom lets a broker lead, and returns the values that a consumer with read_committed finds.
func (c *compacted) readFrom(broker int32) string {
	c.WaitISR("t")
	c.assign(broker, broker%3+1, (broker+1)%3+1)
	_, err := kadm.NewClient(c.plain).ElectLeaders(c.t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{"t": {0: {}}})
	c.must(err)
	if leader := c.Leader("t", 0); leader != int(broker) {
		c.t.Fatalf("broker %d leads, want %d", leader, broker)
	}
	consumer := c.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Second)
	defer cancel()
	values := map[string][]byte{}
	for ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values[string(r.Key)] = r.Value })
	}
	var list []string
	for key, value := range values {
		if value != nil {
			list = append(list, key+"="+string(value))
		}
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

// stored returns the number of records in the files of a broker, and how many of them are tombstones or markers.
func (c *compacted) stored(broker int) (records, leftovers int) {
	for name, data := range c.Files(broker) {
		if !strings.HasPrefix(name, "t-0/") || !strings.HasSuffix(name, ".log") {
			continue
		}
		for b, err := range recordbatch.All(data) {
			c.must(err)
			r := recordbatch.NewReader(b)
			for r.Next() {
				if records++; b.IsControl() || r.Record.Value == nil {
					leftovers++
				}
			}
			r.Close()
		}
	}
	return records, leftovers
}

func TestReplicaThatWasAwayDuringCompaction(t *testing.T) {
	for _, test := range []struct {
		name, before, meanwhile, then, want string
		// unassigned is set if the replica is removed from the partition while it is away, and added again.
		unassigned bool
	}{
		{"tombstone", "K=old", "K", "", "other=1", false},
		{"abort", "+K=first", "abort", "+L=good commit", "L=good other=1", false},
		{"commit", "+K=first", "commit K=second", "", "K=second other=1", false},
		{"old log of a new replica", "K=old M=kept", "K", "", "M=kept other=1", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCompacted(t, quoratetest.Set("segment.ms", "300"), quoratetest.Set("min.cleanable.dirty.ratio", "0.01"))
				c.run(test.before)
				c.Stop(3)
				if test.unassigned {
					c.assign(1, 2)
				}
				c.run(test.meanwhile)
				c.fill()
				if records, leftovers := c.stored(1); records > 6 || (leftovers == 0) != test.unassigned {
					t.Errorf("while broker 3 is away, broker 1 has %d records, with %d tombstones and markers", records, leftovers)
				}
				if test.unassigned {
					c.assign(1, 2, 3)
				}
				c.run(test.then)
				c.Restart(3)
				for _, broker := range []int32{3, 1} {
					if got := c.readFrom(broker); got != test.want {
						t.Errorf("broker %d returns %q, want %q", broker, got, test.want)
					}
				}
				c.fill()
				for broker := 1; broker <= 3; broker++ {
					if _, leftovers := c.stored(broker); leftovers > 0 {
						t.Errorf("broker %d keeps %d tombstones and markers", broker, leftovers)
					}
				}
				if got := c.readFrom(2); got != test.want {
					t.Errorf("after the removal, broker 2 returns %q, want %q", got, test.want)
				}
			})
		})
	}
}

func TestIdlePartitionIsCompacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCompacted(t, quoratetest.Set("max.compaction.lag.ms", "1000"))
		c.run("K=secret M=kept K")
		time.Sleep(5 * time.Second)
		for broker := 1; broker <= 3; broker++ {
			if records, leftovers := c.stored(broker); records != 1 || leftovers != 0 {
				t.Errorf("broker %d has %d records, with %d tombstones", broker, records, leftovers)
			}
		}
		c.run("N=new")
		if got := c.readFrom(2); got != "M=kept N=new" {
			t.Errorf("a consumer reads %q", got)
		}
	})
}
