package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/log/logtest"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/waittest"
	"github.com/quorate/quorate/test/quoratetest"
)

// disks runs commands and a Kafka client against a cluster in virtual time. Its topic is "t".
type disks struct {
	*quoratetest.Cluster
	t     *testing.T
	kafka *kgo.Client
}

func withDisks(t *testing.T, test func(*disks), options ...quoratetest.Option) {
	synctest.Test(t, func(t *testing.T) {
		d := &disks{Cluster: quoratetest.New(t, options...), t: t}
		var err error
		d.kafka, err = kgo.NewClient(kgo.SeedBrokers(d.Bootstrap()...), kgo.Dialer(d.Dialer()), kgo.DisableClientMetrics(), kgo.MetadataMinAge(50*time.Millisecond))
		if err != nil {
			t.Fatal(err)
		}
		defer d.kafka.Close()
		test(d)
	})
}

func (d *disks) run(line string) (code int, output string) {
	var out bytes.Buffer
	return appOf(d.Cluster, &out, &out).run(d.t.Context(), strings.Fields(line)), out.String()
}

func matches(code int, out string, wantCode int, want []string) bool {
	return code == wantCode && !slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(out, w) })
}

// does runs a command, which must end with the code and print all the texts.
func (d *disks) does(line string, wantCode int, want ...string) string {
	d.t.Helper()
	code, out := d.run(line)
	if !matches(code, out, wantCode, want) {
		d.t.Fatalf("%s: exit %d, want %d and %q:\n%s", line, code, wantCode, want, out)
	}
	return out
}

// soon repeats a command until it ends with the code and prints all the texts.
func (d *disks) soon(line string, wantCode int, want ...string) {
	d.t.Helper()
	d.until(func() error {
		if code, out := d.run(line); !matches(code, out, wantCode, want) {
			return fmt.Errorf("%s: exit %d, want %d and %q:\n%s", line, code, wantCode, want, out)
		}
		return nil
	})
}

func (d *disks) until(check func() error) {
	d.t.Helper()
	waittest.Pauses{Min: 250 * time.Millisecond, Max: 250 * time.Millisecond}.For(d.t, time.Minute, "the condition", check)
}

func valueAt(partition int32, offset int64) string {
	return fmt.Sprintf("%04d/%04d", partition, offset)
}

// write appends batches of 10 records to each partition. The values name the offsets from from on.
func (d *disks) write(from, to int64) {
	d.t.Helper()
	topic, partitions := d.describe()
	for i, p := range partitions {
		for base := from; base < to; base += 10 {
			batch := logtest.Batch{Timestamp: time.Now().UnixMilli()}
			for offset := base; offset < base+10; offset++ {
				batch.Values = append(batch.Values, []byte(valueAt(int32(i), offset)))
			}
			request := kmsg.NewPtrProduceRequest()
			request.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", TopicID: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: int32(i), Records: batch.Bytes()}}}}
			response, err := d.kafka.Broker(int(p.Leader)).RetriableRequest(d.t.Context(), request)
			if err == nil {
				err = kerr.ErrorForCode(response.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
			}
			if err != nil {
				d.t.Fatal(err)
			}
		}
	}
}

// describedPartition is a part of the output of `topic describe -o json`.
type describedPartition struct {
	Leader int32
	Damage []struct {
		Broker        int32
		Damaged, Lost image.OffsetRanges
	}
}

func (d *disks) decode(line string, into any) {
	d.t.Helper()
	if _, out := d.run(line); json.Unmarshal([]byte(out), into) != nil {
		d.t.Fatalf("%s:\n%s", line, out)
	}
}

func (d *disks) describe() (id image.UUID, partitions []describedPartition) {
	d.t.Helper()
	var out struct {
		Topics []struct {
			TopicID    string
			Partitions []describedPartition
		}
	}
	d.decode("topic describe t -o json", &out)
	id, err := image.ParseUUID(out.Topics[0].TopicID)
	if err != nil {
		d.t.Fatal(err)
	}
	return id, out.Topics[0].Partitions
}

// fetch reads from the leader of a partition once, and checks the values. It returns their offsets and the next offset.
func (d *disks) fetch(topic image.UUID, leader, partition int32, offset int64) (read image.OffsetRanges, next int64, err error) {
	d.t.Helper()
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := d.kafka.Broker(int(leader)).RetriableRequest(d.t.Context(), request)
	if err != nil {
		return nil, offset, err
	}
	answer := &response.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: offset, Topic: "t", Partition: partition}, answer, kgo.DefaultDecompressor(), nil)
	if fetched.Err != nil && answer.ErrorCode == 0 {
		d.t.Fatalf("partition %d: the broker has sent damaged records at offset %d: %v", partition, offset, fetched.Err)
	}
	for _, r := range fetched.Records {
		if string(r.Value) != valueAt(partition, r.Offset) {
			d.t.Fatalf("partition %d has %q at offset %d", partition, r.Value, r.Offset)
		}
		read = read.With(image.OffsetRange{Start: r.Offset, End: r.Offset + 1})
	}
	return read, next, kerr.ErrorForCode(answer.ErrorCode)
}

// reads waits until a consumer that starts at offset 0 of partition 0 gets exactly these offsets.
func (d *disks) reads(want string, end int64) {
	d.t.Helper()
	d.until(func() error {
		topic, partitions := d.describe()
		var all image.OffsetRanges
		for offset := int64(0); offset < end; {
			read, next, err := d.fetch(topic, partitions[0].Leader, 0, offset)
			if err != nil || next == offset {
				return fmt.Errorf("the consumer stops at offset %d: %v", offset, err)
			}
			all, offset = all.With(read...), next
		}
		if all.String() != want {
			d.t.Fatalf("the consumer has read offsets %v, want %s", all, want)
		}
		return nil
	})
}

// damage stops a broker, damages the batches with these offsets in partition 0, and starts the broker again.
func (d *disks) damage(broker int, how quoratetest.Damage, offsets ...int64) {
	d.t.Helper()
	d.Stop(broker)
	for _, offset := range offsets {
		d.Corrupt(broker, quoratetest.Record("t", 0, offset), how)
	}
	d.Restart(broker)
}
