package chaos

import (
	"context"
	"reflect"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

func nodes(controllers, brokers int) []Node {
	var all []Node
	for i := range controllers {
		all = append(all, Node{ID: 1001 + i, Controller: true, State: Running})
	}
	for i := range brokers {
		all = append(all, Node{ID: 1 + i, Broker: true, State: Running})
	}
	return all
}

// TestScheduleObeysItsRules checks many rounds at every time at which a fault begins.
func TestScheduleObeysItsRules(t *testing.T) {
	seen := map[Kind]int{}
	outages := 0
	const rounds = 5000
	kinds := append([]Kind{PowerLoss, Reorder, SlowNode}, Kinds...)
	for n := range rounds {
		s := Schedule{Seed: uint64(n % 7), Nodes: nodes(3, 3), Kinds: kinds, Roles: []string{"leader:orders-0", "coordinator:g"}}
		r := s.Round(n)
		if len(r) == 0 {
			t.Fatalf("round %d has no faults", n)
		}
		if !reflect.DeepEqual(r, s.Round(n)) {
			t.Fatalf("round %d differs when it is drawn again", n)
		}
		losses := 0
		for i, e := range r {
			seen[e.Fault.Kind]++
			if i > 0 && e.At < r[i-1].At {
				t.Errorf("%v is not ordered by time", r)
			}
			controller := e.Fault.Node == "active" || len(e.Fault.Node) == 4
			if e.Fault.Kind == Wipe || e.Fault.Kind == PowerLoss && !controller {
				losses++
			}
			if losses > 1 || e.Fault.Kind == Wipe && (i > 0 || controller) {
				t.Errorf("%v: %v destroys data while an ISR may be incomplete, or data of a controller", r, e)
			}
		}
		if mostFaultyControllers(r) > 1 {
			outages++
		}
	}
	t.Logf("%v; in %d rounds the controllers had no majority", seen, outages)
	if len(seen) != len(kinds) {
		t.Errorf("only the kinds %v occur", seen)
	}
	if outages == 0 || outages > rounds/outageEvery {
		t.Errorf("in %d of %d rounds the controllers had no majority, want some, but at most one in %d", outages, rounds, outageEvery)
	}
}

// mostFaultyControllers returns the highest number of controllers that cannot reach the others at the same time.
func mostFaultyControllers(r Round) int {
	most := 0
	for at := range 20 * time.Second / (10 * time.Millisecond) {
		faulty := map[string]bool{}
		for _, e := range r {
			now := at * 10 * time.Millisecond
			isolated := e.Fault.Peer == "" || e.Fault.Peer == Everyone || len(e.Fault.Peer) == 4
			if controller := e.Fault.Node == "active" || len(e.Fault.Node) == 4; controller && isolated && e.At <= now && (e.For == 0 || now < e.At+e.For) {
				faulty[e.Fault.Node] = true
			}
		}
		most = max(most, len(faulty))
	}
	return most
}

func TestScheduleUsesOnlyTheGivenKinds(t *testing.T) {
	s := Schedule{Seed: 1, Nodes: nodes(1, 2), Kinds: []Kind{Pause, Cut}}
	ids := []string{"1001", "1", "2", Everyone, ""}
	for n := range 200 {
		for _, e := range s.Round(n) {
			if !slices.Contains(s.Kinds, e.Fault.Kind) || !slices.Contains(ids, e.Fault.Node) || !slices.Contains(ids, e.Fault.Peer) {
				t.Errorf("round %d contains %v", n, e)
			}
		}
	}
	if got := strconv.Itoa(len(Schedule{Nodes: nodes(1, 1), Kinds: []Kind{Wipe}}.Round(1))); got != "0" {
		t.Errorf("%s faults destroy the only broker", got)
	}
}

// Only a cluster that syncs all records may lose the power of several brokers, or of its only node.
func TestBlackoutsNeedSyncedTopics(t *testing.T) {
	for _, synced := range []bool{false, true} {
		most := 0
		s := Schedule{Nodes: nodes(3, 3), Kinds: []Kind{PowerOff}, Synced: synced}
		for n := range 100 {
			brokers := slices.DeleteFunc(s.Round(n), func(e Event) bool { return s.isController(e.Fault.Node) })
			most = max(most, len(brokers))
		}
		s.Nodes = []Node{{ID: 1, Controller: true, Broker: true}}
		if alone := len(s.Round(0)); (most > 1) != synced || (alone > 0) != synced {
			t.Errorf("synced %v: up to %d brokers lose power, and a single node %d times", synced, most, alone)
		}
	}
}

// recorder is a cluster that records its faults. It cannot recover, because it has no addresses.
type recorder struct{ faults *[]string }

func (recorder) Access() Access                        { return Access{} }
func (recorder) Nodes(context.Context) ([]Node, error) { return nil, nil }

func (r recorder) Inject(_ context.Context, f Fault) error {
	*r.faults = append(*r.faults, f.String())
	return nil
}

func TestNodesLosePowerTogetherAndReturnSeparately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var faults []string
		_, _ = Round{
			{At: 0, For: 5, Fault: Fault{Kind: Kill, Node: "1"}},
			{At: 1, For: 9, Fault: Fault{Kind: PowerOff, Node: "1"}},
			{At: 1, For: 6, Fault: Fault{Kind: PowerOff, Node: "2"}},
		}.Run(t.Context(), recorder{&faults}, time.Second)
		if want := []string{"kill 1", "power-off 1,2", "restart 2", "restart 1", "heal"}; !slices.Equal(faults, want) {
			t.Errorf("%q, want %q", faults, want)
		}
	})
}
