package quoratetest_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/broker/recordbatch"
	"github.com/quorate/quorate/test/quoratetest"
)

// batchesOnDisk returns the number of batches that a broker has in the files of a partition.
func batchesOnDisk(c *quoratetest.Cluster, broker int, partition string) (n int) {
	for name, data := range c.Files(broker) {
		if strings.HasPrefix(name, partition+"/") && strings.HasSuffix(name, ".log") {
			for b, err := range recordbatch.All(data) {
				if err == nil && b.Check() == nil {
					n++
				}
			}
		}
	}
	return n
}

// Every in-sync replica has every acknowledged record, marker and offset on its disk. The settings are changed while the
// cluster runs.
func TestFlushedRecordsAreOnEveryDisk(t *testing.T) {
	for _, test := range []struct {
		name            string
		brokers         int
		topic, internal bool
	}{
		{"three brokers", 3, true, true}, {"one broker", 1, true, true}, {"only the topic", 3, true, false}, {"control", 3, false, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCompacted(t, quoratetest.Brokers(test.brokers))
				c.run("a=1")
				admin := kadm.NewClient(c.client())
				check := func(results kadm.AlterConfigsResponses, err error) {
					c.must(err)
					c.must(results[0].Err)
				}
				if test.topic {
					check(admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "flush.messages", Value: new("1")}}, "t"))
				}
				if test.internal {
					check(admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "internal.topics.flush.messages", Value: new("1")}}))
				}
				c.run("+b=1 commit +c=1 abort")
				time.Sleep(time.Second) // the coordinator writes the last marker after its response
				var offsets kadm.Offsets
				offsets.AddOffset("t", 0, 1, -1)
				c.must(admin.CommitAllOffsets(t.Context(), "g", offsets))
				c.must(c.plain.ProduceSync(t.Context(), kgo.KeyStringRecord("d", "1")).FirstErr())
				written := map[string]int{"t-0": 6}
				for _, partition := range []string{"__consumer_offsets-0", "__transaction_state-0"} {
					written[partition] = max(1, batchesOnDisk(c.Cluster, 1, partition))
				}
				c.PowerOff()
				for partition, n := range written {
					synced := test.internal || test.topic && partition == "t-0"
					for broker := 1; broker <= test.brokers; broker++ {
						if got := batchesOnDisk(c.Cluster, broker, partition); (got == n) != synced {
							t.Errorf("broker %d has %d of %d batches of %s", broker, got, n, partition)
						}
					}
				}
			})
		})
	}
}
