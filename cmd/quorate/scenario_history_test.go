package main_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// historyOf returns the history of a partition that one controller reports. A controller that has just started may not
// answer yet.
func historyOf(o operator, node int, args string) (head, events string, err error) {
	o.t.Helper()
	out, errs, code := o.c.CLI(o.t, strings.Fields(fmt.Sprintf("metadata history %s --node %d", args, node))...)
	if code != 0 {
		return "", "", fmt.Errorf("exit %d: %s", code, errs)
	}
	// The first line contains the newest offset, which changes all the time.
	head, events, _ = strings.Cut(out, "\n")
	return head, events, nil
}

// sameHistory waits until all controllers return the same history of a partition, from the first record to an event.
func sameHistory(o operator, args, until string) string {
	o.t.Helper()
	var text string
	cluster.Eventually(o.t, 60*time.Second, "equal histories of "+args, func() error {
		text = ""
		for _, id := range o.c.IDs("controller") {
			head, events, err := historyOf(o, id, args)
			if err != nil {
				return fmt.Errorf("node %d: %w", id, err)
			}
			if !strings.HasSuffix(head, "complete from metadata offset 0") || !strings.Contains(events, until) {
				return fmt.Errorf("node %d:\n%s\n%s", id, head, events)
			}
			if text != "" && events != text {
				return fmt.Errorf("node %d:\n%s\na different one:\n%s", id, events, text)
			}
			text = events
		}
		return nil
	})
	return text
}

// All controllers return the same history of a partition. In the meantime its leader crashes, the active controller
// crashes, and the topic is deleted. The Raft logs are so short that most of the events are only in the history.
func TestHistoryOfAPartition(t *testing.T) {
	scenario(t, cluster.Options{Set: []string{
		"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500",
		"metadata.log.snapshot.entries=20", "metadata.log.trailing.entries=5",
	}}, testHistoryOfAPartition)
}

func testHistoryOfAPartition(t *testing.T, c *cluster.Cluster) {
	o := operator{t, c}
	o.does("topic create orders --replica-assignment 3:1:2", 0)
	dump := o.does("metadata dump", 0)
	o.does("partition reassign orders-0 --replicas 3,1 --wait=data", 0)
	o.does("partition reassign orders-0 --replicas 3,1,2 --wait=data", 0)

	// The leader crashes, another replica becomes leader, and the first broker returns.
	c.Kill(t, 3)
	c.AwaitBroker(t, 3, "FENCED")
	c.Restart(t, 3)
	c.WholeISRs(t, 60*time.Second, "orders")
	o.does("partition elect --preferred orders-0", 0)

	// The active controller crashes in between, and later starts from an installed snapshot or from its log.
	dead := c.Active(t)
	c.Kill(t, dead)
	for i := range 40 {
		o.does(fmt.Sprintf("topic create filler-%d --partitions 1 --replication-factor 1 --no-wait", i), 0)
	}
	c.Restart(t, dead)
	c.AwaitReady(t, dead, 60*time.Second)

	history := sameHistory(o, "orders-0", "requested the preferred leader")
	next := 0
	for _, want := range []string{
		"created: operator User:ANONYMOUS created the topic", "leader: 3\n", "replicas: [3,1,2]\n", "isr: [3,1,2]\n",
		"partition state: NonExistent -> New -> Online\n", "replica 1: NonExistent -> New -> Online\n",
		"changed: operator User:ANONYMOUS moved the replicas to [3,1]",
		"the move is complete",
		"changed: broker 3 refuses connections", "leader: 3 -> 1\n",
		"changed: leader 1 expanded the ISR: broker 3 caught up",
		"changed: operator User:ANONYMOUS requested the preferred leader", "leader: 1 -> 3\n",
	} {
		at := strings.Index(history[next:], want)
		if at < 0 {
			t.Fatalf("no %q after byte %d in\n%s", want, next, history)
		}
		next += at
	}
	t.Logf("got:\n%s", history)

	// "metadata dump --at" returns the earlier image, with the same bytes from every controller.
	var earlier struct {
		MetadataOffset int64 `json:"metadataOffset"`
	}
	if err := json.Unmarshal([]byte(dump), &earlier); err != nil {
		t.Fatal(err)
	}
	for _, id := range c.IDs("controller") {
		if again := o.does(fmt.Sprintf("metadata dump --at %d --node %d", earlier.MetadataOffset, id), 0); again != dump {
			t.Errorf("node %d, offset %d: got\n%s\nwant\n%s", id, earlier.MetadataOffset, again, dump)
		}
		o.does(fmt.Sprintf("metadata log --to 30 --node %d", id), 0, "\n 0 ", `Topic name="orders"`)
	}

	testDeletedTopic(o, history)
}

// testDeletedTopic checks that the history of a deleted topic is still available by its id, and that a new topic with
// the same name has its own history.
func testDeletedTopic(o operator, history string) {
	o.t.Helper()
	topics, err := o.c.Describe(o.t, "orders")
	if err != nil {
		o.t.Fatal(err)
	}
	id := topics[0].TopicID
	o.does("topic delete orders --wait=data", 0)
	o.does("metadata history orders-0", 1, "error: UNKNOWN_TOPIC_OR_PARTITION", id)
	deleted := sameHistory(o, "0 --topic-id "+id, "partition state: Offline -> NonExistent")
	if !strings.HasPrefix(deleted, strings.TrimSuffix(history, "\n")) || !strings.Contains(deleted, "removed: operator User:ANONYMOUS deleted the topic") {
		o.t.Errorf("history after the deletion:\n%s", deleted)
	}
	o.does("topic create orders --partitions 1 --replication-factor 2", 0)
	if fresh := sameHistory(o, "orders-0", "created"); strings.Contains(fresh, "refuses connections") || !strings.Contains(fresh, id) {
		o.t.Errorf("history of the new topic:\n%s", fresh)
	}
}
