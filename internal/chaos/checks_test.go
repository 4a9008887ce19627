package chaos

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// One partition without commits is a pause, although the group commits the offsets of the others.
func TestLongestPauseOfCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c commits
		commit := func(after time.Duration, partition int32) {
			time.Sleep(after)
			c.add(kgo.Fetches{{Topics: []kgo.FetchTopic{{Partitions: []kgo.FetchPartition{{Partition: partition, Records: []*kgo.Record{{}}}}}}}})
		}
		commit(0, 1)
		commit(time.Minute, 0) // this pause is before the last fault
		from := time.Now()
		commit(time.Second, 1)
		commit(time.Second, 0)
		commit(3*time.Second, 0)
		until := from.Add(4 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if _, err := c.longestPause(ctx, 2, from, until); err == nil || !strings.Contains(err.Error(), "partition 1") {
			t.Errorf("without a commit of partition 1: %v", err)
		}
		commit(0, 1)
		if got, err := c.longestPause(t.Context(), 2, from, until); got != 7*time.Second || err != nil {
			t.Errorf("%v, %v; want 7s", got, err)
		}
	})
}

func TestUsageMustReturnToItsLevel(t *testing.T) {
	level := Level{Brokers: Usage{500, 500, 500 << 20}, Controllers: Usage{10, 10, 10}}
	for _, high := range []Usage{{Goroutines: 200}, {Handles: 200}, {Heap: 200 << 20}} {
		synctest.Test(t, func(t *testing.T) {
			released := time.Now().Add(time.Minute)
			test := Test{Schedule: Schedule{Nodes: nodes(2, 1)}, Usage: func(_ context.Context, node int) (Usage, error) {
				if node == 1002 && time.Now().Before(released) {
					return high, nil
				}
				return level.Controllers, nil
			}}
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			if _, err := test.awaitLevel(ctx, level); err == nil || !strings.Contains(err.Error(), "node 1002 uses "+high.String()) {
				t.Errorf("%v: %v", high, err)
			}
			if now, err := test.awaitLevel(t.Context(), level); err != nil || now.Controllers != level.Controllers {
				t.Errorf("after the release of %v: %v, %v", high, now, err)
			}
		})
	}
}

// oneNode is a cluster that only reports the state of a node.
type oneNode struct {
	Cluster
	node Node
}

func (c oneNode) Nodes(context.Context) ([]Node, error) { return []Node{c.node}, nil }

// A node may end because of a fault, but never with a panic.
func TestEndedProcesses(t *testing.T) {
	for _, c := range []struct {
		fault   Kind
		crashed bool
		want    string
	}{{FullDisk, false, "<nil>"}, {FullDisk, true, "has crashed"}, {"", false, "was not killed"}} {
		r := round{cluster: oneNode{node: Node{ID: 1, State: Ended, Crashed: c.crashed}}, busy: map[string]Kind{Fault{Kind: FullDisk, Node: "1"}.target(): c.fault}}
		if got := fmt.Sprint(r.checkProcesses(t.Context())); !strings.Contains(got, c.want) {
			t.Errorf("%+v: %s", c, got)
		}
	}
}

func TestScheduleForProcessesHasAllShapes(t *testing.T) {
	s := Schedule{Nodes: nodes(3, 3), Kinds: ProcessKinds, Roles: LoadRoles, ReplacesControllers: true}
	tally, apart := Tally{}, 0
	for n := range 2000 {
		var injected []Injected
		for i, e := range s.Round(n) {
			injected = append(injected, Injected{Event: e, Begun: time.Unix(1, 0)})
			if kind := e.Fault.Kind; i > 0 && (kind == Wipe || kind == CutTail || kind == FlipByte || kind == Corrupt) {
				t.Errorf("round %d: %v destroys data after another fault", n, e)
			}
			if e.Fault.Kind == Cut && e.Shape == "controllers apart" {
				apart++
			}
		}
		tally.Add(injected)
	}
	for kind, shapes := range map[Kind][]string{
		Cut:  {"one way", "two ways", "flapping", "controllers apart", "broker and all brokers", "broker and all controllers", "broker and everyone"},
		Kill: {"coordinator", "transaction"}, Pause: {"coordinator", "transaction"}, Wipe: {"broker", "controller"},
		CutTail: brokerFiles, FlipByte: controllerFiles, Corrupt: append([]string{"record"}, derivedFiles...), PowerOff: {"leader", "active"},
	} {
		for _, shape := range shapes {
			if tally[kind][shape] == 0 {
				t.Errorf("no fault %s has the shape %q", kind, shape)
			}
		}
	}
	if faults := tally[Cut]["controllers apart"]; apart != 3*faults {
		t.Errorf("%d faults cut %d connections between three controllers", faults, apart)
	}
}
