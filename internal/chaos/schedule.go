package chaos

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// faultMin and faultMax limit the duration of a fault. The longest one is longer than the default session of a
	// broker.
	faultMin, faultMax = 500 * time.Millisecond, 16 * time.Second
	// faultsMax is the maximum number of faults of a round.
	faultsMax = 4
	// outageEvery is the mean number of rounds until one in which the controllers may lose their majority.
	outageEvery = 8
)

// Event is a fault with its time.
type Event struct {
	// At is the time since the start of the round.
	At time.Duration
	// For is the duration. 0 means until the end of the round.
	For time.Duration
	// Fault may have the name of a role instead of a node's id, see [Resolve].
	Fault Fault
	// Shape describes what the fault affects, for a [Tally]. Examples are "leader" and "controllers apart".
	Shape string `json:",omitempty"`
}

// Round is a part of a schedule, in the order of the times. It starts and ends with complete ISRs.
type Round []Event

// Schedule draws the faults of a test. Equal schedules return equal rounds.
type Schedule struct {
	Seed  uint64
	Nodes []Node
	// Kinds contains the kinds of faults to use. Empty means [Kinds].
	Kinds []Kind
	// Roles contains names of brokers' roles, for example leader:orders-0. About half of the faults then affect a role.
	Roles []string
	// FaultMax is the longest duration of a fault. 0 means 16 seconds. Most faults begin in the first quarter of this time.
	FaultMax time.Duration
	// ReplacesControllers is set if the cluster can replace a controller that has lost its data.
	ReplacesControllers bool
	// Synced is set if all topics have flush.messages=1. Any set of nodes may then lose power together.
	Synced bool
}

// Kinds contains the kinds of faults that every cluster supports.
var Kinds = []Kind{Kill, Restart, Pause, Wipe, Cut, Delay, Drop, SlowDisk, FullDisk}

// ProcessKinds contains the kinds of faults that a cluster of processes supports.
var ProcessKinds = slices.Concat(Kinds, []Kind{CutTail, FlipByte, PowerOff, Corrupt})

// Round returns the round with this number. It obeys these rules:
//   - A majority of the controllers has no fault at any time. Some rounds are exempt from this rule.
//   - At most one node loses data. This is the first fault of the round, because the ISRs are complete then. Only a
//     loss of power may come later, because eligible leader replicas (KIP-966) must tolerate one at any time.
//   - With Synced, a node that loses its unsynced data loses no records. Such faults may affect a majority in any round.
//
// The round is empty if these rules permit no fault of the given kinds.
func (s Schedule) Round(n int) Round {
	draw := rand.New(rand.NewPCG(s.Seed, uint64(n)))
	outage := draw.IntN(outageEvery) == 0 || len(s.Nodes) == 1
	var round Round
	for wanted, tries := 1+draw.IntN(faultsMax), 0; wanted > 0 && tries < 100; tries++ {
		more := slices.Concat(round, s.draw(draw))
		slices.SortStableFunc(more, func(a, b Event) int { return cmp.Compare(a.At, b.At) })
		if s.permits(more, outage) {
			round = more
			wanted--
		}
	}
	return round
}

// permits reports whether a round obeys the rules for schedules.
func (s Schedule) permits(r Round, outage bool) bool {
	controllers, brokers := 0, 0
	for _, n := range s.Nodes {
		if n.Controller {
			controllers++
		}
		if n.Broker {
			brokers++
		}
	}
	for i, e := range r {
		name := e.Fault.Node
		replaceable := (!s.hasRecords(name) || brokers >= 2) && (!s.mayVote(name) || s.ReplacesControllers && controllers >= 3)
		late := i > 0
		if e.Fault.Kind == Corrupt && !s.hasRecords(name) {
			return false
		}
		if e.Fault.Kind.DropsUnsynced() {
			late = slices.ContainsFunc(r[:i], func(e Event) bool { return s.destroys(e.Fault) })
		}
		if e.Fault.Kind.DropsUnsynced() && s.hasRecords(e.Fault.Node) && slices.ContainsFunc(r, func(e Event) bool { return e.Fault.Kind.mayLoseLogs() }) {
			return false // the node without logs could be the last one in an ISR, and only an operator could then elect another
		}
		if s.destroys(e.Fault) && (late || !replaceable) {
			return false
		}
		// The number of controllers with faults can only grow when a fault begins.
		affected := map[string]bool{}
		for _, other := range r {
			if id := s.affectedController(other.Fault); id != "" && other.At <= e.At && (other.For == 0 || e.At < other.At+other.For) {
				affected[id] = true
			}
		}
		if !outage && len(affected) > (controllers-1)/2 {
			return false
		}
	}
	return true
}

// destroys reports whether a fault can remove acknowledged records from a node.
func (s Schedule) destroys(f Fault) bool {
	return f.Kind == Wipe || f.Kind.damages() || f.Kind.DropsUnsynced() && s.hasRecords(f.Node) && !s.Synced
}

// hasRecords reports whether a node may be a broker.
func (s Schedule) hasRecords(name string) bool {
	return !s.isController(name) || s.hasBothRoles()
}

// mayVote reports whether a node may be a controller.
func (s Schedule) mayVote(name string) bool {
	return s.isController(name) || strings.Contains(name, ":") && s.hasBothRoles()
}

func (s Schedule) hasBothRoles() bool {
	return slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Controller && n.Broker })
}

// affectedController returns the controller that other controllers may not reach during a fault, or "".
func (s Schedule) affectedController(f Fault) string {
	if s.Synced && f.Kind.cutsPower() {
		return ""
	}
	if s.isController(f.Node) && (f.Peer == "" || f.Peer == Everyone || s.isController(f.Peer)) {
		return f.Node
	}
	return ""
}

func (s Schedule) isController(name string) bool {
	return name == active || slices.ContainsFunc(s.Nodes, func(n Node) bool { return n.Controller && strconv.Itoa(n.ID) == name })
}

// draw returns one fault with a random kind, node and time. Some faults of the network consist of several events.
func (s Schedule) draw(draw *rand.Rand) []Event {
	kinds := s.Kinds
	if len(kinds) == 0 {
		kinds = Kinds
	}
	f := Fault{Kind: kinds[draw.IntN(len(kinds))], Node: s.drawNode(draw)}
	longest := cmp.Or(s.FaultMax, faultMax)
	e := Event{At: between(draw, time.Millisecond, longest/4), For: between(draw, faultMin, longest)}
	e.Shape = s.role(f.Node)
	switch f.Kind {
	case CutTail, FlipByte:
		f.Files = s.drawFiles(draw, f.Node)
		e.For, e.Shape = 0, f.Files
	case Corrupt:
		f = drawCorruption(draw, f.Node)
		e.For, e.Shape = 0, cmp.Or(f.Files, "record")
	case Restart, Wipe:
		e.For = 0
	case SlowDisk, SlowNode:
		f.Delay = between(draw, time.Millisecond, 100*time.Millisecond)
	case Clock:
		f.Delay = between(draw, time.Second, time.Hour) * time.Duration(1-2*draw.IntN(2))
	case Delay, Reorder:
		f.Delay = between(draw, 5*time.Millisecond, 500*time.Millisecond)
	}
	if f.Kind.DropsUnsynced() {
		e.At = time.Duration(draw.Int64N(int64(longest / 2))).Round(time.Millisecond) // often after an ISR has shrunk
		e.For = min(e.For, longest-e.At)
	} else if s.destroys(f) {
		e.At = 0
	}
	if e.Fault = f; f.Kind == Cut || f.Kind == Delay || f.Kind == Drop || f.Kind == Reorder {
		return s.drawLinks(draw, e)
	}
	if s.Synced && f.Kind.cutsPower() {
		return s.Blackout(draw, e)
	}
	return []Event{e}
}

// role returns the role in the name of a node, for example "leader". For an id it returns "broker" or "controller".
func (s Schedule) role(name string) string {
	if role, _, ok := strings.Cut(name, ":"); ok || name == active {
		return role
	}
	if s.isController(name) {
		return "controller"
	}
	return "broker"
}

func (s Schedule) drawNode(draw *rand.Rand) string {
	if len(s.Roles) > 0 && draw.IntN(2) == 0 {
		return append([]string{active}, s.Roles...)[draw.IntN(1+len(s.Roles))]
	}
	return strconv.Itoa(s.Nodes[draw.IntN(len(s.Nodes))].ID)
}

// between returns a duration between low and high. Short ones are more frequent.
func between(draw *rand.Rand, low, high time.Duration) time.Duration {
	d := float64(low) * math.Pow(float64(high)/float64(low), draw.Float64())
	return time.Duration(d).Round(time.Millisecond)
}

// String returns the event as one line, for example "1.2s kill leader:orders-0 for 3s".
func (e Event) String() string {
	text := fmt.Sprintf("%v %v", e.At, e.Fault)
	if e.For > 0 {
		text += fmt.Sprintf(" for %v", e.For)
	}
	return text
}

// String returns the fault as the arguments of `quorate fault`.
func (f Fault) String() string {
	text := string(f.Kind)
	for _, name := range []string{f.Node, f.Peer, f.Partition, f.Files} {
		if name != "" {
			text += " " + name
		}
	}
	if f.Kind == Corrupt {
		text += f.corruptFlags()
	}
	if f.OneWay {
		text += " --one-way"
	}
	if f.Delay != 0 {
		text += " " + f.Delay.String()
	}
	return text
}
