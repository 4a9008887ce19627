package chaos

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Tally contains the numbers of injected faults by kind and by [Event.Shape].
type Tally map[Kind]map[string]int

// Add counts the faults of one round, except the skipped ones. The events of one fault of the network, or of one loss of power,
// count once.
func (t Tally) Add(round []Injected) {
	counted := map[Event]bool{}
	for _, i := range round {
		e, kind := i.Event, i.Fault.Kind
		if kind.cutsPower() {
			e = Event{At: e.At, Fault: Fault{Kind: kind}} // equal for all nodes that lose power together
			e.Shape = i.Shape
		} else if e.Fault.Peer != "" {
			e = Event{For: e.For, Shape: e.Shape, Fault: Fault{Kind: kind}} // equal for all events of the fault
		}
		if i.Skipped != "" || i.Begun.IsZero() || counted[e] {
			continue
		}
		counted[e] = true
		if t[kind] == nil {
			t[kind] = map[string]int{}
		}
		t[kind][e.Shape]++
	}
}

// String returns a table with one line for each kind.
func (t Tally) String() string {
	if len(t) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString("FAULT      COUNT  OF THESE\n")
	for _, kind := range slices.Sorted(maps.Keys(t)) {
		total, shapes := 0, []string{}
		for _, shape := range slices.Sorted(maps.Keys(t[kind])) {
			total += t[kind][shape]
			shapes = append(shapes, fmt.Sprintf("%d %s", t[kind][shape], shape))
		}
		fmt.Fprintf(&b, "%-9s  %5d  %s\n", kind, total, strings.Join(shapes, ", "))
	}
	return b.String()
}
