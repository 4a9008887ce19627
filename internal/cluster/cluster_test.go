package cluster

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"

	"github.com/quorate/quorate/internal/chaos"
)

// world is a runner without nodes. It only records which ones have a process.
type world struct {
	plan   Plan
	faults Faults
	ended  map[int]bool
	begun  map[int]Active
}

// TestTranscripts runs the files in testdata. The commands are:
//
//	plan [controllers=N] [combined=N] [brokers=N] [secure]   a new cluster
//	settings node=ID                                         the configuration file and the voters of a node
//	faults                                                   a new cluster of the same plan, and one event for each line
//
// An event is "KIND [NODE [PEER]] [DELAY] [one-way] [for=LIMIT]", "expire NUMBER", or "crash NODE".
func TestTranscripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		w := &world{}
		w.newPlan(t, Shape{Controllers: 3, Brokers: 3})
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			var out strings.Builder
			switch d.Cmd {
			case "plan":
				var s Shape
				d.MaybeScanArgs(t, "controllers", &s.Controllers)
				d.MaybeScanArgs(t, "combined", &s.Combined)
				d.MaybeScanArgs(t, "brokers", &s.Brokers)
				if w.newPlan(t, s); d.HasArg("secure") {
					w.plan.TLS = "/tls"
				}
				for _, n := range w.plan.Nodes {
					fmt.Fprintln(&out, n.Name(), n.Roles(), n.Addresses)
				}
			case "settings":
				var id int
				d.ScanArgs(t, "node", &id)
				n := w.plan.Nodes[slices.IndexFunc(w.plan.Nodes, func(n Node) bool { return n.ID == id })]
				n.DataDir, n.Joins = `/a\b`, d.HasArg("joins")
				out.WriteString(w.plan.Properties(n) + "voters:")
				for _, voter := range w.plan.Voters(n) {
					fmt.Fprint(&out, " ", voter.ID)
				}
			case "faults":
				w.faults, w.ended, w.begun = Faults{}, map[int]bool{}, map[int]Active{}
				for line := range strings.SplitSeq(d.Input, "\n") {
					fmt.Fprintf(&out, "%s: %s\n", line, w.event(t, strings.Fields(line)))
				}
				out.WriteString(w.state())
			default:
				t.Fatalf("unknown command %s", d.Cmd)
			}
			return out.String()
		})
	})
}

func (w *world) newPlan(t *testing.T, s Shape) {
	var err error
	w.plan, err = s.Plan("cluster", func(_ Node, l Listener, index int) (string, error) {
		return fmt.Sprint("h:", 9092+100*int(l)+index), nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func (w *world) nodes() []chaos.Node {
	return w.faults.Nodes(w.plan, func(id int) bool { return !w.ended[id] })
}

func parse(words []string) (f chaos.Fault, limit time.Duration) {
	f.Kind = chaos.Kind(words[0])
	for _, word := range words[1:] {
		d, err := time.ParseDuration(strings.TrimPrefix(word, "for="))
		switch {
		case strings.HasPrefix(word, "for="):
			limit = d
		case err == nil:
			f.Delay = d
		case word == "one-way":
			f.OneWay = true
		case f.Node == "":
			f.Node = word
		default:
			f.Peer = word
		}
	}
	return f, limit
}

// event returns the actions of an event, or its refusal.
func (w *world) event(t *testing.T, words []string) string {
	f, limit := parse(words)
	number, _ := strconv.Atoi(f.Node)
	before := slices.Clone(w.faults.Active)
	step, err := w.faults.Apply(w.nodes(), f, limit)
	switch f.Kind {
	case "crash":
		w.ended[number] = true
		return "ended"
	case "expire":
		step, err = w.faults.Expire(w.nodes(), w.begun[number])
	}
	if !reflect.DeepEqual(before, w.faults.Active) {
		t.Errorf("%v has changed the earlier faults", words)
	}
	if r, ok := errors.AsType[*Refusal](err); ok {
		return []string{"invalid", "not running", "no effect"}[r.Reason] + ": " + r.Message
	}
	w.faults = step.Faults
	for _, a := range step.Begun {
		w.begun[a.Number] = a
	}
	var actions []string
	for _, a := range step.Actions {
		if a.Op == Start && !w.ended[a.Node] || a.Op == Kill && w.ended[a.Node] {
			t.Errorf("%v: %v does not fit the state of the node", words, a)
		}
		if a.Op == Kill || a.Op == Start {
			w.ended[a.Node] = a.Op == Kill
		}
		actions = append(actions, strings.TrimSuffix(fmt.Sprint(a.Op, " ", a.Node), " 0"))
	}
	if step.Replaces {
		actions = slices.Concat([]string{"leave the quorum"}, actions, []string{"join the quorum"})
	}
	if len(actions) == 0 {
		return "nothing"
	}
	return strings.Join(actions, ", ")
}

// state returns everything that differs from a healthy cluster.
func (w *world) state() string {
	var out strings.Builder
	for _, a := range w.faults.Active {
		fmt.Fprintln(&out, "  fault", a.Number, strings.TrimPrefix(chaos.Event{For: a.Limit, Fault: a.Fault}.String(), "0s "))
	}
	for _, n := range w.nodes() {
		if n.State != chaos.Running {
			fmt.Fprintln(&out, "  node", n.ID, n.State)
		}
		if w.faults.Isolated(n.ID) {
			fmt.Fprintln(&out, "  node", n.ID, "isolated")
		}
		if d := w.faults.Disk(n.ID); d != (Disk{}) {
			fmt.Fprintf(&out, "  disk %d %+v\n", n.ID, d)
		}
	}
	for _, l := range w.faults.Links() {
		effects := strings.NewReplacer(" cut=false", "", " drop=false", "", " delay=0s", "", " jitter=0s", "")
		fmt.Fprintln(&out, effects.Replace(fmt.Sprintf("  link %s>%s cut=%v drop=%v delay=%v jitter=%v", l.From, l.To, l.Cut, l.Drop, l.Delay, l.Jitter)))
	}
	return out.String()
}

// Each pair of faults, on one node or on two, ends completely with heal.
func TestHealEndsEveryPair(t *testing.T) {
	kinds := slices.Concat(chaos.ProcessKinds, []chaos.Kind{chaos.Resume, chaos.Heal, chaos.Clock, chaos.PowerLoss, chaos.DetachDisk, chaos.WriteError, chaos.Reorder, chaos.SlowNode})
	w := &world{}
	w.newPlan(t, Shape{Combined: 3})
	for _, first := range kinds {
		for _, second := range kinds {
			for _, node := range []string{"1", "2"} {
				w.faults, w.ended, w.begun = Faults{}, map[int]bool{}, map[int]Active{}
				if result := w.event(t, []string{string(first), "1", "1s"}); strings.HasPrefix(result, "invalid") {
					t.Errorf("%s: %s", first, result)
				}
				w.event(t, []string{string(second), node, "2s"})
				if w.event(t, []string{"heal"}); w.state() != "" {
					t.Errorf("%s 1, %s %s, heal:\n%s", first, second, node, w.state())
				}
			}
		}
	}
}
