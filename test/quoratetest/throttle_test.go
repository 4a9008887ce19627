package quoratetest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/test/quoratetest"
)

// A follower outside the ISR copies 4 MB with a limit of 400 kB per second. All times are virtual.
func TestReplicationThrottle(t *testing.T) {
	for _, test := range []struct {
		side, replicas string
		least, most    time.Duration
	}{
		{"leader", "0:1, 0:2, 0:3", 6 * time.Second, 12 * time.Second},
		{"follower", "*", 6 * time.Second, 12 * time.Second},
		{"leader", "10:1,10:2,10:3", 0, 4 * time.Second},
	} {
		t.Run(fmt.Sprint(test.side, " ", test.replicas), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				if took := catchUp(t, test.side, test.replicas); took < test.least || took > test.most {
					t.Errorf("the follower was in sync after %v, want %v to %v", took, test.least, test.most)
				}
			})
		})
	}
}

// catchUp sets a throttle, produces while a follower is down, and returns the time from its restart until it is in sync.
func catchUp(t *testing.T, side, replicas string) time.Duration {
	c := quoratetest.New(t)
	c.CreateTopic("orders", 1)
	client, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...), kgo.Dialer(c.Dialer()), kgo.DefaultProduceTopic("orders"),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	check := func(results kadm.AlterConfigsResponses, err error) {
		if err != nil || results[0].Err != nil {
			t.Fatal(results, err)
		}
	}
	admin, prefix := kadm.NewClient(client), side+".replication.throttled."
	check(admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: prefix + "rate", Value: new("400000")}}))
	check(admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: prefix + "replicas", Value: &replicas}}, "orders"))
	produce := func(bytes int) {
		if err := client.ProduceSync(t.Context(), kgo.SliceRecord(make([]byte, bytes))).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	follower := c.Leader("orders", 0)%3 + 1
	c.Kill(follower)
	produce(1) // returns when the follower has left the ISR
	began := time.Now()
	for range 8 {
		produce(500_000)
	}
	if took := time.Since(began); took > time.Second {
		t.Errorf("the producer needed %v, although the follower in the ISR must not be throttled", took)
	}
	began = time.Now()
	c.Restart(follower)
	c.WaitISR("orders")
	return time.Since(began)
}
