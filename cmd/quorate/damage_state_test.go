package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/test/quoratetest"
)

// These tests damage logs whose records depend on each other: committed offsets, transactions and compacted keys.

// client returns a new client that writes to the topic "t". The caller must close it.
func (d *disks) client(options ...kgo.Opt) *kgo.Client {
	d.t.Helper()
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(d.Bootstrap()...), kgo.Dialer(d.Dialer()), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.DefaultProduceTopic("t"), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	if err != nil {
		d.t.Fatal(err)
	}
	return c
}

// send writes one batch for each "key=value". "key=" is a tombstone.
func (d *disks) send(c *kgo.Client, pairs ...string) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), time.Minute)
	defer cancel()
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		r := &kgo.Record{Key: []byte(key)}
		if value != "" {
			r.Value = []byte(value)
		}
		if err := c.ProduceSync(ctx, r).FirstErr(); err != nil {
			d.t.Fatal(err)
		}
	}
}

// abortAndCommit writes a=aborted at offset 0 and b=committed at offset 2. Their markers are at the offsets 1 and 3.
func (d *disks) abortAndCommit() {
	d.t.Helper()
	c := d.client(kgo.TransactionalID("x"))
	defer c.Close()
	for i, pair := range []string{"a=aborted", "b=committed"} {
		if err := c.BeginTransaction(); err != nil {
			d.t.Fatal(err)
		}
		d.send(c, pair)
		if err := c.EndTransaction(d.t.Context(), i == 1); err != nil {
			d.t.Fatal(err)
		}
	}
	time.Sleep(time.Second) // the coordinator writes the marker after its answer
}

// committed waits until a consumer with read_committed reaches the offset end, and returns its records as "key=value".
func (d *disks) committed(end int64) (pairs []string) {
	d.t.Helper()
	c := d.client(kgo.ConsumeTopics("t"), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer c.Close()
	ctx, cancel := context.WithTimeout(d.t.Context(), time.Minute)
	defer cancel()
	for next := int64(0); next < end; {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			d.t.Fatalf("the consumer stops at offset %d of %d, after %q: %v", next, end, pairs, fetches.Err())
		}
		for _, r := range fetches.Records() {
			if next = r.Offset + 1; !r.Attrs.IsControl() {
				pairs = append(pairs, string(r.Key)+"="+string(r.Value))
			}
		}
	}
	return pairs
}

func (d *disks) wantCommitted(end int64, want ...string) {
	d.t.Helper()
	if got := d.committed(end); !slices.Equal(got, want) {
		d.t.Fatalf("the consumer has read %q, want %q", got, want)
	}
}

// lead waits until a broker is the leader of partition 0. It stops the other brokers that lead before it.
func (d *disks) lead(broker int, topic string) {
	d.t.Helper()
	for d.WaitISR(topic); d.Leader(topic, 0) != broker; d.WaitISR(topic) {
		other := d.Leader(topic, 0)
		d.Stop(other)
		d.until(func() error {
			if code, out := d.run("topic describe " + topic + " -o json"); !matches(code, out, 0, []string{fmt.Sprintf(`"leader":%d`, broker)}) {
				return errors.New(out)
			}
			return nil
		})
		d.Restart(other)
	}
}

func (d *disks) commit(group string, offset int64) {
	d.t.Helper()
	topic, _ := d.describe()
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Group, request.Generation = group, -1
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: "t", TopicID: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}
	d.until(func() error {
		response, err := request.RequestWith(d.t.Context(), d.kafka)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode)
	})
}

// offsetOf returns the committed offset of a group, or -1 if it has none.
func (d *disks) offsetOf(group string) (int64, error) {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Group = group
	response, err := request.RequestWith(d.t.Context(), d.kafka)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil || len(response.Topics) == 0 {
		return -1, err
	}
	return response.Topics[0].Partitions[0].Offset, nil
}

func (d *disks) wantOffset(group string, want int64) {
	d.t.Helper()
	d.until(func() error {
		got, err := d.offsetOf(group)
		if err == nil && got != want {
			d.t.Fatalf("group %s has offset %d, want %d", group, got, want)
		}
		return err
	})
}

const offsetsTopic = "__consumer_offsets"

var oneOffsetsPartition = quoratetest.Set("offsets.topic.num.partitions", "1")

func TestDamagedGroupOffsetComesFromAnotherReplica(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.does("topic create t --replica-assignment 1", 0)
		d.commit("g", 4660)
		d.commit("other", 7)
		damaged := d.Leader(offsetsTopic, 0)
		d.Stop(1)
		d.Stop(2)
		d.Corrupt(damaged, quoratetest.Record(offsetsTopic, 0, 0), quoratetest.FlipBit)
		d.Restart(1)
		d.Restart(2)
		d.wantOffset("g", 4660)
		d.soon("topic verify", 0)
		d.lead(damaged, offsetsTopic)
		d.wantOffset("g", 4660)
		d.soon("status", 0, "healthy")
	}, quoratetest.Brokers(2), oneOffsetsPartition)
}

func TestLostGroupOffsetIsNamedAndSkipped(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.does("topic create t --replica-assignment 1", 0)
		d.commit("g", 4660)
		d.commit("other", 7)
		d.Stop(1)
		d.Corrupt(1, quoratetest.Record(offsetsTopic, 0, 0), quoratetest.FlipBit)
		d.Restart(1)
		d.soon("status", 1, offsetsTopic+"-0: offsets 0 are lost", offsetsTopic+"-0/00000000000000000000.log")
		if offset, err := d.offsetOf("g"); err == nil {
			d.t.Fatalf("the coordinator has answered with offset %d", offset)
		}
		d.does("partition skip-lost "+offsetsTopic+"-0", 0)
		d.wantOffset("other", 7)
		d.wantOffset("g", -1)
		d.commit("g", 4661)
		d.wantOffset("g", 4661)
		d.soon("status", 0, "healthy")
	}, quoratetest.Brokers(1), oneOffsetsPartition)
}

func TestDamagedTransactionIndexHidesAbortedRecords(t *testing.T) {
	for _, how := range []quoratetest.Damage{quoratetest.Remove, quoratetest.Shorten, quoratetest.FlipBit} {
		t.Run(string(how), func(t *testing.T) {
			withDisks(t, func(d *disks) {
				d.does("topic create t --replica-assignment 1", 0)
				d.abortAndCommit()
				d.Stop(1)
				d.Corrupt(1, quoratetest.File("*.txnindex", 9), how) // the producer id
				d.Restart(1)
				d.wantCommitted(4, "b=committed")
				d.does("topic verify t", 0)
			}, quoratetest.Brokers(1))
		})
	}
}

// Each replica loses another marker, and broker 1 also the index that repeats its marker.
func TestDamagedMarkersComeFromAnotherReplica(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.does("topic create t --replica-assignment 1:2", 0)
		d.abortAndCommit()
		d.Stop(2)
		d.Stop(1)
		d.Corrupt(1, quoratetest.Record("t", 0, 1), quoratetest.FlipBit)
		d.Corrupt(1, quoratetest.File("*.txnindex", 0), quoratetest.Remove)
		d.Corrupt(2, quoratetest.Record("t", 0, 3), quoratetest.Shorten)
		d.Restart(1)
		d.Restart(2)
		d.wantCommitted(4, "b=committed")
		d.soon("topic verify t", 0)
		for _, broker := range []int{1, 2} {
			d.lead(broker, "t")
			d.wantCommitted(4, "b=committed")
		}
		d.soon("status", 0, "healthy")
	}, quoratetest.Brokers(2))
}

// The transaction keeps its result, although no replica has its marker.
func TestLostMarkerIsReplaced(t *testing.T) {
	for _, offset := range []int64{1, 3} {
		withDisks(t, func(d *disks) {
			d.does("topic create t --replica-assignment 1:2", 0)
			d.abortAndCommit()
			d.Corrupt(1, quoratetest.Record("t", 0, offset), quoratetest.FlipBit)
			d.Corrupt(2, quoratetest.Record("t", 0, offset), quoratetest.FlipBit)
			d.does("topic verify t", 1)
			d.soon("partition skip-lost t-0", 0)
			for _, broker := range []int{1, 2} {
				d.lead(broker, "t")
				d.wantCommitted(4, "b=committed")
			}
			d.soon("status", 0, "healthy")
		}, quoratetest.Brokers(2))
	}
}

// Broker 2 has compacted nothing. Broker 3 has copied a log in which compaction has removed all records of one leader
// epoch, and the last records that broker 2 has. Broker 1, which has compacted it, is away during the repair.
func TestCompactedReplicasRepairEachOther(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.does("topic create t --replica-assignment 1:2 --config min.insync.replicas=1 --config cleanup.policy=compact --config segment.ms=10000"+
			" --config delete.retention.ms=1000 --config min.cleanable.dirty.ratio=0.01 --config min.compaction.lag.ms=3600000", 0)
		c := d.client()
		defer c.Close()
		d.send(c, "first=1", "gone=1", "k=1")
		d.lead(2, "t")
		d.send(c, "k=2", "k=3")
		d.lead(1, "t")
		d.send(c, "gone=", "second=1", "k=4", "k=5")
		d.Stop(2)
		d.soon("topic describe t", 0, "under-replicated")
		d.Stop(1)
		d.Restart(1)
		d.send(c, "k=6", "k=7")
		time.Sleep(11 * time.Second) // the next record starts a new segment
		d.send(c, "end=1")
		d.does("config set --topic t min.compaction.lag.ms=0", 0)
		time.Sleep(5 * time.Second)
		d.wantCommitted(12, "first=1", "gone=", "second=1", "k=7", "end=1")
		d.does("config set --topic t min.compaction.lag.ms=3600000", 0)
		d.does("partition reassign t-0 --replicas 3,2,1", 0)
		time.Sleep(5 * time.Second)
		d.Stop(1)
		time.Sleep(5 * time.Second)
		d.Corrupt(2, quoratetest.Record("t", 0, 0), quoratetest.FlipBit)
		d.damage(3, quoratetest.FlipBit, 5, 6)
		d.soon("topic verify t", 1, "are damaged", "\n\nchecked 1 replica of")
		d.Restart(2)
		d.soon("topic verify t", 3, "checked 2 replicas")
		for name := range d.Files(2) {
			if strings.HasSuffix(name, ".removed") {
				d.t.Errorf("broker 2 has removed committed records: %s", name)
			}
		}
		d.wantState(12, "end=1 first=1 k=7 second=1")
		d.Stop(3)
		d.wantState(12, "end=1 first=1 k=7 second=1")
		d.Heal()
		d.does("config set --topic t min.compaction.lag.ms=0", 0)
		d.until(func() error {
			if got := d.committed(12); slices.Contains(got, "gone=") {
				return fmt.Errorf("the tombstone is not removed: %q", got)
			}
			return nil
		})
		d.wantState(12, "end=1 first=1 k=7 second=1")
		d.soon("topic verify t", 0)
		d.soon("status", 0, "healthy")
	}, quoratetest.Set("log.cleaner.backoff.ms", "500"))
}

// wantState checks the newest value of each key that is not deleted.
func (d *disks) wantState(end int64, want string) {
	d.t.Helper()
	state := map[string]string{}
	for _, pair := range d.committed(end) {
		key, value, _ := strings.Cut(pair, "=")
		if state[key] = pair; value == "" {
			delete(state, key)
		}
	}
	if got := strings.Join(slices.Sorted(maps.Values(state)), " "); got != want {
		d.t.Fatalf("the keys are %q, want %q", got, want)
	}
}

// The new leader has written other records at the lost offsets when the only copy returns.
func TestLossInACompactedTopicIsReported(t *testing.T) {
	withDisks(t, func(d *disks) {
		d.does("topic create t --replica-assignment 1:2 --config min.insync.replicas=1 --config cleanup.policy=compact", 0)
		c := d.client()
		defer c.Close()
		d.send(c, "a=1")
		d.Stop(2)
		d.send(c, "b=1", "c=1")
		d.Stop(1)
		d.Restart(2)
		d.soon("partition elect --unclean t-0", 0)
		other := d.client()
		defer other.Close()
		d.send(other, "d=1", "e=1", "f=1")
		d.Restart(1)
		d.soon("status", 1, "t-0 has lost acknowledged records: offsets 1 to 2")
	})
}
