package kafka_test

import (
	"encoding/binary"
	"errors"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/broker/kafka"
)

// A request that needs too much memory closes its connection. The log contains the limit, once for a client.
func TestRequestsThatNeedTooMuchMemory(t *testing.T) {
	r := start(t)
	req := at(kmsg.NewPtrProduceRequest(), 9)
	req.Topics = make([]kmsg.ProduceRequestTopic, 1_000_000)
	for range 3 {
		w := r.dial()
		w.nc.Write(frame(req, 1)) // the server may close the connection earlier
		if !w.isClosed() {
			t.Error("the connection was not closed")
		}
	}
	waitFor(t, func() bool { return r.closes("size out of bounds") == 3 })
	do[*kmsg.ApiVersionsResponse](r.dial(), at(kmsg.NewPtrApiVersionsRequest(), 0))
	r.stop()
	if n := strings.Count(r.log.String(), `api=Produce version=9 clientId=wire decodedBytes="at least 64000016" decodedBytesMax=16777216`); n != 1 {
		t.Errorf("%d lines name the limit, want 1:\n%s", n, r.log.String())
	}
}

// Clients may use 10,000 partitions in one request.
func TestTenThousandPartitions(t *testing.T) {
	const count = 10_000
	r := start(t)
	r.b.CreateTopic("t", count, 1)
	w := r.dial()

	produce := produceTo(9, 1, "t", 0, batch(-1, -1, -1, "x"))
	fetch := fetchFrom(12, "t", 0, 0, 0)
	metadata := at(kmsg.NewPtrMetadataRequest(), 9)
	create := at(kmsg.NewPtrCreateTopicsRequest(), 7)
	for i := range int32(count) {
		if i > 0 {
			p, f := produce.Topics[0].Partitions[0], fetch.Topics[0].Partitions[0]
			p.Partition, f.Partition = i, i
			produce.Topics[0].Partitions = append(produce.Topics[0].Partitions, p)
			fetch.Topics[0].Partitions = append(fetch.Topics[0].Partitions, f)
		}
		name := "topic-" + strconv.Itoa(int(i))
		metadata.Topics = append(metadata.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		topic := kmsg.NewCreateTopicsRequestTopic()
		topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
		create.Topics = append(create.Topics, topic)
	}
	produced := do[*kmsg.ProduceResponse](w, produce).Topics[0].Partitions
	if len(produced) != count || produced[count-1].ErrorCode != 0 {
		t.Errorf("Produce: %d results", len(produced))
	}
	fetched := do[*kmsg.FetchResponse](w, fetch).Topics[0].Partitions
	if len(fetched) != count || fetched[count-1].HighWatermark != 1 {
		t.Errorf("Fetch: %d results", len(fetched))
	}
	if n := len(do[*kmsg.MetadataResponse](w, metadata).Topics); n != count {
		t.Errorf("Metadata: %d results", n)
	}
	if n := len(do[*kmsg.CreateTopicsResponse](w, create).Topics); n != count {
		t.Errorf("CreateTopics: %d results", n)
	}
}

// longPoll returns a Fetch that waits for 5 minutes and needs the given number of MB of memory.
func longPoll(megabytes int) *kmsg.FetchRequest {
	req := fetchFrom(11, "t", 0, 0, 300_000)
	req.ForgottenTopics = make([]kmsg.FetchRequestForgottenTopic, megabytes*1_000_000/80)
	return req
}

// The decoded requests of all connections share one limit. A request that waits a second for memory gets that of the oldest
// request, and small requests do not wait.
func TestDecodedRequestsShareMemory(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.b.CreateTopic("t", 100, 1)
		first, second := r.dial(), r.dial()
		first.send(longPoll(9))
		time.Sleep(time.Minute)
		second.send(longPoll(6))
		time.Sleep(time.Minute)
		if n := r.closes("stalled"); n != 0 {
			t.Fatalf("%v connections were closed while memory was free", n)
		}
		began := time.Now()
		third := r.dial()
		third.send(longPoll(6))
		do[*kmsg.ProduceResponse](r.dial(), produceTo(9, 1, "t", 1, batch(-1, -1, -1, "x")))
		if took := time.Since(began); took != 0 {
			t.Errorf("a small request waited %v", took)
		}
		time.Sleep(2 * time.Second)
		synctest.Wait()
		if !first.isClosed() || r.closes("stalled") != 1 {
			t.Errorf("%v connections were closed, want the oldest one", r.closes("stalled"))
		}
		do[*kmsg.ProduceResponse](r.dial(), produceTo(9, 1, "t", 0, batch(-1, -1, -1, "x")))
		for _, w := range []*wire{second, third} {
			if _, resp := w.answer(); len(resp.(*kmsg.FetchResponse).Topics) != 1 {
				t.Errorf("%+v, want the record", resp)
			}
		}
		r.stop()
		if n := strings.Count(r.log.String(), "api=Fetch"); n != 1 {
			t.Errorf("%d lines name the closed request, want 1:\n%s", n, r.log.String())
		}
	}, func(c *kafka.Config) { c.DecodedBytesMax = 16 << 20 })
}

// A short tag keeps the buffer of its request in memory, so bytes that the decoder skips count too.
func TestPaddedRequestsShareMemory(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		r.b.CreateTopic("t", 1, 1)
		req := fetchFrom(12, "t", 0, 0, 300_000)
		req.UnknownTags.Set(99, []byte{1})
		padded := append(frame(req, 1), make([]byte, 6<<20)...)
		binary.BigEndian.PutUint32(padded, uint32(len(padded)-4))
		for range 3 {
			r.dial().write(padded)
			time.Sleep(3 * time.Second)
		}
		if r.closes("stalled") == 0 {
			t.Error("requests of 18 MiB are waiting, limit 16 MiB")
		}
	}, func(c *kafka.Config) { c.DecodedBytesMax = 16 << 20 })
}

// A Produce request that waits for followers does not keep its records in memory.
func TestWaitingProduceFreesItsRecords(t *testing.T) {
	r := start(t)
	r.b.CreateTopic("t", 1, 1)
	p := r.b.Partition("t", 0)
	p.Hold()
	heap := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	req := produceTo(9, -1, "t", 0, batch(-1, -1, -1, "x"))
	for range 32 {
		unknown := produceTo(9, -1, "unknown", 0, batch(-1, -1, -1, strings.Repeat("x", 1<<20)))
		req.Topics = append(req.Topics, unknown.Topics...)
	}
	req.UnknownTags.Set(99, []byte{1})
	b := frame(req, 1)
	req = nil
	w := r.dial()
	before := heap() - uint64(len(b))
	w.write(b)
	b = nil
	waitFor(t, func() bool { return p.End() == 1 && heap() < before+16<<20 })
	p.Release()
	if _, _, err := w.receive(); err != nil {
		t.Error(err)
	}
}

// Forwarded requests continue when their connections end. Their memory is limited too.
func TestForwardedRequestsLimitTheirMemory(t *testing.T) {
	inBubble(t, func(t *testing.T, r *rig) {
		leave, entered := make(chan struct{}), atomic.Int32{}
		r.b.Refuse = func() error { entered.Add(1); <-leave; return errors.New("no controller") }
		req := at(kmsg.NewPtrCreateTopicsRequest(), 7)
		for i := range 90_000 { // 9 MB
			topic := kmsg.NewCreateTopicsRequestTopic()
			topic.Topic, topic.NumPartitions, topic.ReplicationFactor = strconv.Itoa(i), 1, 1
			req.Topics = append(req.Topics, topic)
		}
		for range 3 {
			w := r.dial()
			w.send(req)
			time.Sleep(3 * time.Second) // closes the connection before
		}
		if n := entered.Load(); n != 2 {
			t.Errorf("%d requests of 9 MB wait for the controller, want 2", n)
		}
		close(leave)
	}, func(c *kafka.Config) { c.DecodedBytesMax, c.ForwardedMax = 16<<20, 4 })
}
