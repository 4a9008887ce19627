package broker

import (
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/fsm/image"
)

// The coordinator of a group exports its lag, although another broker hosts the partition.
func TestGroupLag(t *testing.T) {
	dirs := []string{t.TempDir(), t.TempDir()}
	synctest.Test(t, func(t *testing.T) {
		network, q := startQuorum(t)
		coordinator, leader := startBroker(t, network, 1, dirs[0]), startBroker(t, network, 2, dirs[1])
		defer leader.end(t)
		defer coordinator.end(t)
		awaitReady(t, coordinator, leader)
		q.put(metadatatest.TopicRecord("orders", 1), metadatatest.PartitionRecord(1, 0, 2, 2),
			metadatatest.TopicRecord(image.ConsumerOffsetsTopic, 2), metadatatest.PartitionRecord(2, 0, 1, 1))
		coordinator.awaitLeads(t, image.PartitionID{Topic: metadatatest.TopicID(2)})
		leader.awaitLeads(t, image.PartitionID{Topic: metadatatest.TopicID(1)})
		client := newClient(t, network)
		defer client.Close()
		for range 10 {
			if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("x")}).FirstErr(); err != nil {
				t.Error(err)
			}
		}
		var offsets kadm.Offsets
		offsets.Add(kadm.Offset{Topic: "orders", TopicID: kadm.TopicID(metadatatest.TopicID(1)), At: 4, LeaderEpoch: -1})
		if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), "billing", offsets); err != nil {
			t.Error(err)
		}
		if got := gauges(t, coordinator.Broker, "quorate_broker_group_lag"); len(got) != 1 || got["billing orders"] != 6 {
			t.Errorf("lag at the coordinator: %v, want 6 for billing orders", got)
		}
		for _, group := range []string{"caf\xe9", "caf\xe8", `caf\xe9`, "café"} {
			if err := kadm.NewClient(client).CommitAllOffsets(t.Context(), group, offsets); err != nil {
				t.Error(err)
			}
			if name := NameOfLabel(labelOf(group)); name != group {
				t.Errorf("the label of %q is read as %q", group, name)
			}
		}
		want := map[string]float64{"billing orders": 6, `caf\xe9 orders`: 6, `caf\xe8 orders`: 6, `caf\x5cxe9 orders`: 6, "café orders": 6}
		if got := gauges(t, coordinator.Broker, "quorate_broker_group_lag"); !maps.Equal(got, want) {
			t.Errorf("lag with names that are not UTF-8: %v, want %v", got, want)
		}
		if got := gauges(t, leader.Broker, "quorate_broker_group_lag"); len(got) != 0 {
			t.Errorf("lag at the other broker: %v, want none", got)
		}
	})
}

func TestLargestLags(t *testing.T) {
	all := []topicLag{{"a", "t", 1}, {"b", "t", 3}, {"c", "t", 2}}
	if got, want := largestLags(slices.Clone(all), 2), []topicLag{{"b", "t", 3}, {"c", "t", 2}}; !slices.Equal(got, want) {
		t.Errorf("largest 2: %v, want %v", got, want)
	}
	if got := largestLags(slices.Clone(all), 3); !slices.Equal(got, all) {
		t.Errorf("largest 3: %v, want %v", got, all)
	}
}
