package chaos

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// fetchVersion is the version of the Fetch requests. Since version 11 a consumer may read from any replica
	// (KIP-392), and since version 13 the requests identify topics by id.
	fetchVersion = 13
	// fetchWait limits one Fetch request.
	fetchWait = 15 * time.Second
	// readWait limits the time to read a whole topic.
	readWait = 2 * time.Minute
	// reportedMax is the maximum number of violations of one kind that an error contains.
	reportedMax = 5
)

// EndOffsets returns the high watermark of each partition of a topic. It repeats the request until ctx ends.
func (a Access) EndOffsets(ctx context.Context, topic string) (map[int32]int64, error) {
	a, release, err := a.Share()
	if err != nil {
		return nil, err
	}
	defer release()
	ends := map[int32]int64{}
	return ends, poll(ctx, func(ctx context.Context) error {
		listed, err := kadm.NewClient(a.shared.kafka).ListEndOffsets(ctx, topic)
		listed.Each(func(o kadm.ListedOffset) { ends[o.Partition] = o.Offset })
		return errors.Join(err, listed.Error())
	})
}

// ReadAll reads a topic from its start to its current high watermarks. To read a topic with transactions, the options must
// include kgo.KeepControlRecords.
func (a Access) ReadAll(ctx context.Context, topic string, opts ...kgo.Opt) ([]*kgo.Record, error) {
	ends, err := a.EndOffsets(ctx, topic)
	if err != nil {
		return nil, err
	}
	c, err := a.Client(append([]kgo.Opt{kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart())}, opts...)...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	maps.DeleteFunc(ends, func(_ int32, end int64) bool { return end == 0 })
	var records []*kgo.Record
	for len(ends) > 0 {
		fetches := c.PollFetches(ctx)
		if ctx.Err() != nil {
			return records, fmt.Errorf("read %s: %d records, but not up to the offsets %v: %w", topic, len(records), ends, ctx.Err())
		}
		fetches.EachRecord(func(r *kgo.Record) {
			records = append(records, r)
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
		})
	}
	return records, nil
}

// CheckReplicas reads a topic from all its in-sync replicas, and returns an error if one of these rules is broken:
//   - Each acknowledged record is at its offset.
//   - No record of an idempotent producer occurs twice.
//   - All replicas have the same records.
//
// from contains the first offset to read in each partition. brokers selects the replicas to read instead of the ISR.
// CheckReplicas repeats failed requests until ctx ends.
func (a Access) CheckReplicas(ctx context.Context, topic string, acks []Ack, from map[int32]int64, brokers ...int32) error {
	a, release, err := a.Share()
	if err != nil {
		return err
	}
	defer release()
	ends, err := a.EndOffsets(ctx, topic)
	if err != nil {
		return err
	}
	topics, err := describe(ctx, a.shared.controllers, topic)
	if err != nil || len(topics) != 1 {
		return fmt.Errorf("describe %s: %d topics, %w", topic, len(topics), err)
	}
	var broken error
	for _, p := range topics[0].GetPartitions() {
		number := p.GetState().GetPartition()
		own := slices.DeleteFunc(slices.Clone(acks), func(a Ack) bool { return a.Partition != number || a.Offset < from[number] })
		replicas := brokers
		if len(replicas) == 0 {
			replicas = slices.Sorted(slices.Values(p.GetState().GetIsr()))
		}
		var first []stored
		for _, id := range replicas {
			read, err := readReplica(ctx, a.shared.kafka, source{id, topics[0], number, false}, from[number], ends[number])
			records := make([]stored, len(read))
			for i, r := range read {
				records[i] = stored{r.Offset, string(r.Value)}
			}
			if err == nil {
				err = checkRecords(records, own)
			}
			if err == nil && first != nil {
				err = equal(first, records)
			}
			if err != nil {
				broken = errors.Join(broken, fmt.Errorf("%s-%d on broker %d: %w", topic, number, id, err))
			}
			first = records
		}
	}
	return broken
}

// stored is a record that was read from a replica.
type stored struct {
	offset int64
	value  string
}

// checkRecords checks the records of a partition, which are ordered by offset.
func checkRecords(records []stored, acks []Ack) error {
	count := map[string]int{}
	for _, r := range records {
		count[r.value]++
	}
	var lost, twice violations
	for _, a := range acks {
		i, ok := slices.BinarySearchFunc(records, a.Offset, func(r stored, offset int64) int { return int(r.offset - offset) })
		switch {
		case !ok:
			lost.add("offset %d has no record, acknowledged was %.40q", a.Offset, a.Value)
		case records[i].value != a.Value:
			lost.add("offset %d has %.40q, acknowledged was %.40q", a.Offset, records[i].value, a.Value)
		}
		if a.Idempotent && count[a.Value] > 1 {
			twice.add("%.40q of an idempotent producer is stored %d times", a.Value, count[a.Value])
		}
	}
	return errors.Join(lost.err("acknowledged records are lost"), twice.err("records are duplicates"))
}

// equal checks that two replicas have the same records.
func equal(a, b []stored) error {
	for i := range min(len(a), len(b)) {
		if a[i] != b[i] {
			return fmt.Errorf("offset %d has %.40q, another replica has %.40q at offset %d", b[i].offset, b[i].value, a[i].value, a[i].offset)
		}
	}
	if len(a) != len(b) {
		return fmt.Errorf("%d records, another replica has %d", len(b), len(a))
	}
	return nil
}

// violations collects the violations of one rule. It keeps the first ones and counts the others.
type violations struct {
	list  []error
	count int
}

func (v *violations) add(format string, args ...any) {
	if v.count++; v.count <= reportedMax {
		v.list = append(v.list, fmt.Errorf(format, args...))
	}
}

// err returns nil if there is no violation.
func (v *violations) err(what string) error {
	if v.count == 0 {
		return nil
	}
	return fmt.Errorf("%d %s: %w", v.count, what, errors.Join(v.list...))
}

// ReadReplicas returns the committed records of a topic's first partition from each of its replicas, by broker. It
// repeats failed requests until ctx ends.
func (a Access) ReadReplicas(ctx context.Context, topic string) (map[int32][]*kgo.Record, error) {
	a, release, err := a.Share()
	if err != nil {
		return nil, err
	}
	defer release()
	var end kadm.ListedOffset
	err = poll(ctx, func(ctx context.Context) error {
		listed, err := kadm.NewClient(a.shared.kafka).ListCommittedOffsets(ctx, topic)
		end, _ = listed.Lookup(topic, 0)
		return errors.Join(err, listed.Error())
	})
	if err != nil {
		return nil, fmt.Errorf("the end of %s-0: %w", topic, err)
	}
	topics, err := describe(ctx, a.shared.controllers, topic)
	if err != nil || len(topics) != 1 {
		return nil, fmt.Errorf("describe %s: %d topics, %w", topic, len(topics), err)
	}
	replicas := map[int32][]*kgo.Record{}
	for _, id := range topics[0].GetPartitions()[0].GetState().GetReplicas() {
		if replicas[id], err = readReplica(ctx, a.shared.kafka, source{id, topics[0], 0, true}, 0, end.Offset); err != nil {
			return nil, fmt.Errorf("%s-0 on broker %d: %w", topic, id, err)
		}
	}
	return replicas, nil
}

// source is the replica of a partition on one broker, which may be the leader or a follower.
type source struct {
	broker    int32
	topic     *controllerpb.TopicDescription
	partition int32
	committed bool // read with the isolation level read_committed
}

// readReplica reads the records of a replica. end is the offset after the last one.
func readReplica(ctx context.Context, c *kgo.Client, s source, from, end int64) (records []*kgo.Record, err error) {
	err = poll(ctx, func(ctx context.Context) error {
		for from < end {
			batch, next, err := fetch(ctx, c, s, from)
			if err != nil {
				return fmt.Errorf("read offset %d of %d: %w", from, end, err)
			}
			for _, r := range batch {
				if r.Offset < end {
					records = append(records, r)
				}
			}
			from = next
		}
		return nil
	})
	return records, err
}

// fetch returns some records from offset on, and the offset after them.
func fetch(ctx context.Context, client *kgo.Client, s source, offset int64) (records []*kgo.Record, next int64, err error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = s.partition, offset, 4<<20
	topic := kmsg.NewFetchRequestTopic()
	topic.TopicID, topic.Partitions = [16]byte(s.topic.GetTopicId()), []kmsg.FetchRequestTopicPartition{p}
	request := kmsg.NewPtrFetchRequest()
	request.SetVersion(fetchVersion)
	request.MaxWaitMillis, request.MinBytes, request.MaxBytes = 50, 1, 8<<20
	request.Topics = []kmsg.FetchRequestTopic{topic}
	options := kgo.ProcessFetchPartitionOpts{Offset: offset, Partition: s.partition}
	if s.committed {
		request.IsolationLevel, options.IsolationLevel = 1, kgo.ReadCommitted()
	}
	ctx, cancel := context.WithTimeout(ctx, fetchWait)
	defer cancel()
	response, err := client.Broker(int(s.broker)).Request(ctx, request)
	if err != nil {
		return nil, offset, err
	}
	topics := response.(*kmsg.FetchResponse).Topics
	if len(topics) != 1 || len(topics[0].Partitions) != 1 {
		return nil, offset, fmt.Errorf("the response contains %d topics instead of one partition", len(topics))
	}
	rp := topics[0].Partitions[0]
	if err := kerr.ErrorForCode(rp.ErrorCode); err != nil {
		return nil, offset, err
	}
	fp, next := kgo.ProcessFetchPartition(options, &rp, kgo.DefaultDecompressor(), nil)
	return fp.Records, next, fp.Err
}
