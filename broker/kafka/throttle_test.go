package kafka_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
)

// limitEve sets a quota for the user eve.
func (r *loginRig) limitEve(key string, value *float64) {
	r.b.Replay(image.QuotaID{Entity: image.QuotaEntity{User: image.QuotaNamed("eve")}, Key: key}.Record(value))
}

// produce100kB returns a request of exactly 100,000 bytes.
func produce100kB(acks int16) kmsg.Request {
	with := func(n int) kmsg.Request { return produceTo(9, acks, "t", 0, batch(-1, -1, -1, strings.Repeat("v", n))) }
	overhead := len(frame(with(100_000), 0)) - 4 - 100_000
	return with(100_000 - overhead)
}

// The client ignores the throttle time. Each response comes at once, but the next request is read only after the delay.
func TestProduceQuota(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		eve, second, alice := r.dial().logIn(scramEve), r.dial().logIn(scramEve), r.dial().logIn(scramAlice)
		r.limitEve(image.QuotaProducerByteRate, new(20_000.0))
		began := time.Now()
		var got []string
		for _, w := range []*wire{eve, eve, eve, second, alice, eve, second} {
			throttle := do[*kmsg.ProduceResponse](w, produce100kB(1)).ThrottleMillis
			got = append(got, fmt.Sprint(throttle, " at ", time.Since(began)))
		}
		if want := []string{"0 at 0s", "0 at 0s", "5000 at 0s", "10000 at 0s", "0 at 0s", "10000 at 5s", "10000 at 10s"}; !slices.Equal(got, want) {
			t.Errorf("throttle times %q, want %q", got, want)
		}
		r.limitEve(image.QuotaProducerByteRate, nil)
		if throttle := do[*kmsg.ProduceResponse](eve, produce100kB(1)).ThrottleMillis; throttle != 0 {
			t.Errorf("throttle time %d without a quota", throttle)
		}
		began = time.Now()
		if r.stop(); time.Since(began) > 0 {
			t.Errorf("a throttled connection delayed the shutdown by %v", time.Since(began))
		}
	})
}

func TestProduceQuotaWithoutAcks(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		r.limitEve(image.QuotaProducerByteRate, new(20_000.0))
		eve := r.dial().logIn(scramEve)
		eve.nc.SetWriteDeadline(time.Time{})
		go eve.nc.Write(slices.Repeat(frame(produce100kB(0), 0), 30))
		time.Sleep(59 * time.Second)
		if n := r.endOffset(); n != 14 {
			t.Errorf("%d requests in a minute, want 2 for the burst and one in every 5 s", n)
		}
	})
}

func TestFetchQuota(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		eve, alice := r.dial().logIn(scramEve), r.dial().logIn(scramAlice)
		for range 5 {
			do[*kmsg.ProduceResponse](alice, produce100kB(1))
		}
		r.limitEve(image.QuotaConsumerByteRate, new(25_000.0))
		began := time.Now()
		var got []string
		for _, w := range []*wire{eve, eve, eve, alice, eve} {
			resp, size := do[*kmsg.FetchResponse](w, fetchFrom(12, "t", 0, 0, 0)), 0
			for _, topic := range resp.Topics {
				size += len(topic.Partitions[0].RecordBatches)
			}
			throttle := time.Duration(resp.ThrottleMillis) * time.Millisecond
			got = append(got, fmt.Sprintf("%d kB, %v at %v", (size+500)/1000, throttle.Round(time.Second), time.Since(began).Round(time.Second)))
		}
		if want := []string{"200 kB, 0s at 0s", "200 kB, 0s at 0s", "0 kB, 6s at 0s", "500 kB, 0s at 0s", "200 kB, 0s at 6s"}; !slices.Equal(got, want) {
			t.Errorf("responses %q, want %q", got, want)
		}
	})
}

func TestRequestTimeQuota(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		eve, alice := r.dial().logIn(scramEve), r.dial().logIn(scramAlice)
		r.limitEve(image.QuotaRequestPercentage, new(1.0))
		r.b.OnChange(func(image.PartitionID) { time.Sleep(200 * time.Millisecond) }) // a slow append
		throttle := func(w *wire) int32 { return do[*kmsg.FetchResponse](w, fetchFrom(12, "t", 0, 0, 5000)).ThrottleMillis }
		if throttle(eve)+throttle(eve) != 0 {
			t.Error("the wait for records was counted")
		}
		do[*kmsg.ProduceResponse](eve, produce100kB(1))
		do[*kmsg.ProduceResponse](alice, produce100kB(1))
		if e, a := throttle(eve), throttle(alice); e != 1000 || a != 0 {
			t.Errorf("throttle times: eve %d, alice %d; want the limit of 1000, and 0", e, a)
		}
	})
}

// Each kind of change uses the quota, and is refused while the quota is exceeded.
func TestMutationQuota(t *testing.T) {
	create := func(version int16, name string) *kmsg.CreateTopicsRequest {
		return &kmsg.CreateTopicsRequest{Version: version, TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: 15, ReplicationFactor: 1}}}
	}
	grow := at(createPartitions("t", 16), 3)
	remove := &kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 1000, TopicNames: []string{"old"}}
	for _, first := range []kmsg.Request{create(7, "first"), grow, remove} {
		withLogins(t, func(t *testing.T, r *loginRig) {
			r.b.CreateTopic("old", 15, 1)
			r.limitEve(image.QuotaMutationRate, new(1.0))
			eve := func() *wire { return r.dial().logIn(scramEve) }
			validate := create(7, "validated")
			validate.ValidateOnly = true
			do[kmsg.Response](eve(), validate)
			do[kmsg.Response](eve(), first)

			offset, exceeded := r.b.Image().Offset(), kerr.ThrottlingQuotaExceeded.Code
			if resp := do[*kmsg.CreateTopicsResponse](eve(), create(7, "new")); resp.Topics[0].ErrorCode != exceeded || resp.ThrottleMillis != 5000 {
				t.Errorf("after %T: %+v, want THROTTLING_QUOTA_EXCEEDED for 5 s", first, resp)
			}
			if do[*kmsg.CreatePartitionsResponse](eve(), grow).Topics[0].ErrorCode != exceeded ||
				do[*kmsg.DeleteTopicsResponse](eve(), remove).Topics[0].ErrorCode != exceeded || r.b.Image().Offset() != offset {
				t.Errorf("after %T: a change was not refused", first)
			}
			if resp := do[*kmsg.CreateTopicsResponse](eve(), create(5, "of-old-client")); resp.Topics[0].ErrorCode != 0 || resp.ThrottleMillis != 11_000 {
				t.Errorf("version 5: %+v, want success with the longest delay", resp)
			}
			time.Sleep(20 * time.Second)
			if code := do[*kmsg.CreateTopicsResponse](eve(), create(7, "new")).Topics[0].ErrorCode; code != 0 {
				t.Errorf("code %d after the delay", code)
			}
		})
	}
}

func TestConnectionRateQuota(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		r.b.Replay(image.QuotaID{Entity: image.QuotaEntity{IP: image.QuotaNamed("10.6.6.6")}, Key: image.QuotaConnectionRate}.Record(new(5.0)))
		served := func(address string, connections int) (n int) {
			var all []*wire
			for range connections {
				all = append(all, r.dialFrom(address))
				synctest.Wait()
			}
			for _, w := range all {
				if w.isServed() {
					n++
				}
			}
			return n
		}
		for range 2 {
			if limited, other := served("10.6.6.6", 200), served("10.0.0.2", 20); limited != 5 || other != 20 {
				t.Errorf("served %d of 200 connections with the quota, and %d of 20 without it", limited, other)
			}
			time.Sleep(time.Second)
		}
	}, func(s *loginSetup) { s.sasl = nil })
}

// Many connections of one client do not raise its rate. A change of the quota ends their delays.
func TestProduceQuotaKeepsItsDebt(t *testing.T) {
	withLogins(t, func(t *testing.T, r *loginRig) {
		r.limitEve(image.QuotaProducerByteRate, new(20_000.0))
		requests := slices.Repeat(frame(produce100kB(0), 0), 6)
		for range 20 {
			eve := r.dial().logIn(scramEve)
			eve.nc.SetWriteDeadline(time.Time{})
			go eve.nc.Write(requests)
		}
		time.Sleep(199 * time.Second)
		if n := r.endOffset(); n != 2+20+39 {
			t.Errorf("%d requests, want 2 for the burst, one for each connection, and one in every 5 s", n)
		}
		r.limitEve(image.QuotaProducerByteRate, nil)
		time.Sleep(12 * time.Second)
		if n := r.endOffset(); n != 120 {
			t.Errorf("%d of 120 requests after the quota was removed", n)
		}
	})
}
