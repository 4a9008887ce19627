package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/chaos"
)

// Faults contains the faults that are in effect. The zero value has none.
type Faults struct {
	// Active contains the faults in the order in which they began. Each concerns one node.
	Active []Active
	count  int // number of faults that have ever begun
}

// Active is a fault that is in effect.
type Active struct {
	chaos.Fault
	// Number identifies the fault for [Faults.Expire].
	Number int
	// Limit is the time after which the runner ends the fault, or 0.
	Limit time.Duration
}

// Op is something that a runner does.
type Op string

// The actions of a runner.
const (
	Pause        Op = "pause"
	Resume       Op = "resume"
	Halt         Op = "halt"          // stop the process at once, without waiting; Kill follows
	Kill         Op = "kill"          // end the process, and wait until it has ended
	DropUnsynced Op = "drop-unsynced" // discard unsynced data, as the fault of the step does
	Wipe         Op = "wipe"          // replace the data directory with a newly formatted one
	Alter        Op = "alter"         // change the files, the disk or the clock, as the fault of the step does
	Start        Op = "start"
	SetRules     Op = "set-rules" // apply the new rules for connections and disks to all nodes
)

// Action is an action for one node. The node is 0 for SetRules.
type Action struct {
	Op   Op
	Node int
}

// Step is the effect of a fault.
type Step struct {
	// Fault is the fault, with its defaults.
	Fault chaos.Fault
	// Faults are in effect after the step. Begun contains the new ones.
	Faults Faults
	Begun  []Active
	// Actions must be taken in this order.
	Actions []Action
	// Replaces is set if the step wipes a controller. A controller that has forgotten its votes must not vote again
	// under its old identity. So the quorum must remove it before the actions, and add it as a new member after them.
	Replaces bool
}

// Reason is the reason of a [Refusal].
type Reason int

// The reasons of refusals. With NotRunning and NoEffect, the fault is valid but would change nothing.
const (
	Invalid Reason = iota
	NotRunning
	NoEffect
)

// Refusal is the error for a fault that is not injected.
type Refusal struct {
	Reason  Reason
	Message string
}

func (r *Refusal) Error() string { return r.Message }

func refuse(reason Reason, format string, args ...any) error {
	return &Refusal{reason, fmt.Sprintf(format, args...)}
}

// Nodes returns the states of the nodes, sorted by id. runs reports whether a node has a process.
func (s Faults) Nodes(p Plan, runs func(id int) bool) []chaos.Node {
	nodes := []chaos.Node{}
	for _, n := range p.Nodes {
		state := chaos.Running
		if !runs(n.ID) {
			state = chaos.Ended
		} else if s.Has(n.ID, chaos.Pause) {
			state = chaos.Paused
		}
		nodes = append(nodes, chaos.Node{ID: n.ID, Controller: n.Controller, Broker: n.Broker, State: state})
	}
	slices.SortFunc(nodes, func(a, b chaos.Node) int { return a.ID - b.ID })
	return nodes
}

// Find returns the fault of a node that has one of these kinds.
func (s Faults) Find(id int, kinds ...chaos.Kind) (a Active, ok bool) {
	if i := slices.IndexFunc(s.Active, of(id, kinds...)); i >= 0 {
		return s.Active[i], true
	}
	return a, false
}

// Has reports whether a node has a fault of one of these kinds.
func (s Faults) Has(id int, kinds ...chaos.Kind) bool {
	return slices.ContainsFunc(s.Active, of(id, kinds...))
}

// Started returns the faults that are in effect when a node has a new process. A runner calls it if it starts a node for
// another reason than an action.
func (s Faults) Started(id int) Faults {
	return s.without(of(id, chaos.Kill, chaos.PowerOff, chaos.PowerLoss, chaos.Pause, chaos.DetachDisk))
}

func of(id int, kinds ...chaos.Kind) func(Active) bool {
	return func(a Active) bool { return a.Node == strconv.Itoa(id) && slices.Contains(kinds, a.Kind) }
}

func (s Faults) without(matches func(Active) bool) Faults {
	s.Active = slices.DeleteFunc(slices.Clone(s.Active), matches)
	return s
}

// Apply returns the effect of a fault on nodes in these states, or a [*Refusal]. A positive limit is the time after which
// the runner will call [Faults.Expire].
func (s Faults) Apply(nodes []chaos.Node, f chaos.Fault, limit time.Duration) (Step, error) {
	if f.Peer == "" && ofLink(f) {
		f.Peer = chaos.Everyone
	}
	step := Step{Fault: f, Faults: s}
	if _, lasts := f.Undo(); limit < 0 || limit > 0 && !lasts {
		return Step{}, refuse(Invalid, "%s cannot end after %v; only faults that last can have a time limit", f.Kind, limit)
	}
	if f.Kind == chaos.Heal && f.Node == "" {
		step.healAll(nodes)
		return step, nil
	}
	affected, err := check(nodes, f)
	if err == nil {
		err = step.apply(affected, limit)
	}
	if err != nil {
		return Step{}, err
	}
	return step, nil
}

// check returns the nodes that a fault affects.
func check(nodes []chaos.Node, f chaos.Fault) ([]chaos.Node, error) {
	var affected []chaos.Node
	controllers := 0
	for _, n := range nodes {
		if f.Affects(n.ID) {
			affected = append(affected, n)
		}
		if n.Controller {
			controllers++
		}
	}
	is := func(kinds ...chaos.Kind) bool { return slices.Contains(kinds, f.Kind) }
	switch {
	case f.Node == "":
		return nil, refuse(Invalid, "the fault %s needs a node", f.Kind)
	case len(affected) <= strings.Count(f.Node, ","):
		return nil, refuse(Invalid, "the cluster has no node %q", f.Node)
	case len(affected) > 1 && !is(chaos.PowerOff, chaos.PowerLoss, chaos.Restart):
		return nil, refuse(Invalid, "the fault %s needs one node, not %q", f.Kind, f.Node)
	case f.Peer == f.Node:
		return nil, refuse(NoEffect, "both ends of the connection are node %s; use two different nodes", f.Node)
	case is(chaos.Delay, chaos.Reorder, chaos.SlowDisk, chaos.SlowNode) && f.Delay <= 0:
		return nil, refuse(NoEffect, "the delay is %v; it must be more than 0", f.Delay)
	}
	switch n := affected[0]; {
	case is(chaos.Kill, chaos.Pause, chaos.Resume) && n.State == chaos.Ended:
		roles := Node{Controller: n.Controller, Broker: n.Broker}.Roles()
		return nil, refuse(NotRunning, "%s %d has ended; start it with: quorate fault restart %d", strings.Join(roles, ","), n.ID, n.ID)
	case is(chaos.Wipe, chaos.CutTail, chaos.FlipByte) && n.Controller && controllers == 1:
		return nil, refuse(Invalid, "controller %d is the only one, and the metadata of the cluster would be lost; use a cluster with 3 controllers", n.ID)
	}
	return affected, nil
}

// apply adds the effect of the step's fault on these nodes.
func (s *Step) apply(nodes []chaos.Node, limit time.Duration) error {
	f, n := s.Fault, nodes[0]
	switch f.Kind {
	case chaos.Kill:
		s.kill(n)
		s.begin(f, limit)
	case chaos.Pause:
		s.do(Pause, n.ID)
		s.begin(f, limit)
	case chaos.Resume:
		s.resume(n)
		s.do(SetRules, 0) // the node has missed the changes during the pause
	case chaos.Restart:
		for _, n := range nodes {
			s.restart(n)
		}
	case chaos.Wipe:
		s.restart(n, Wipe)
		s.Replaces = n.Controller
	case chaos.CutTail, chaos.FlipByte:
		s.restart(n, Alter)
	case chaos.PowerOff, chaos.PowerLoss:
		s.powerOff(nodes, limit)
	case chaos.Corrupt, chaos.WriteError, chaos.Clock:
		s.do(Alter, n.ID)
	case chaos.DetachDisk:
		s.do(Alter, n.ID)
		s.begin(f, limit)
	case chaos.Cut, chaos.Delay, chaos.Drop, chaos.Reorder, chaos.SlowDisk, chaos.SlowNode, chaos.FullDisk:
		s.begin(f, limit)
		s.do(SetRules, 0)
	case chaos.Heal:
		return s.heal()
	default:
		return refuse(Invalid, "the fault %q does not exist; quorate fault --help shows all", f.Kind)
	}
	return nil
}

// Expire returns the step that ends a fault whose time limit has passed. It has no actions if the fault has already
// ended, or if another one has replaced it.
func (s Faults) Expire(nodes []chaos.Node, a Active) (Step, error) {
	undo, _ := a.Undo()
	switch {
	case !slices.Contains(s.Active, a):
		return Step{Fault: undo, Faults: s}, nil
	case undo.Kind == chaos.Heal: // other faults of the connection or disk remain
		return Step{Fault: undo, Faults: s.without(func(other Active) bool { return other == a }), Actions: []Action{{Op: SetRules}}}, nil
	}
	return s.Apply(nodes, undo, 0)
}

func (s *Step) do(op Op, id int) { s.Actions = append(s.Actions, Action{op, id}) }

// begin adds a fault to those in effect. It replaces an earlier one of the same kind, target and direction. On a
// connection or a disk, a fault with a time limit and one without it exist side by side.
func (s *Step) begin(f chaos.Fault, limit time.Duration) {
	s.Faults = s.Faults.without(func(old Active) bool {
		if (ofLink(f) || ofDisk(f)) && (old.OneWay != f.OneWay || (old.Limit > 0) != (limit > 0)) {
			return false
		}
		return old.Kind == f.Kind && (old.Node == f.Node && old.Peer == f.Peer || !f.OneWay && sameLink(old.Fault, f))
	})
	s.Faults.count++
	a := Active{Fault: f, Number: s.Faults.count, Limit: limit}
	s.Faults.Active, s.Begun = append(s.Faults.Active, a), append(s.Begun, a)
}

// kill ends the process of a node, if it has one. The faults of the process end with it.
func (s *Step) kill(n chaos.Node) {
	if n.State != chaos.Ended {
		s.do(Kill, n.ID)
	}
	s.Faults = s.Faults.without(of(n.ID, chaos.Kill, chaos.PowerOff, chaos.PowerLoss, chaos.Pause))
}

func (s *Step) resume(n chaos.Node) {
	s.do(Resume, n.ID)
	s.Faults = s.Faults.without(of(n.ID, chaos.Kill, chaos.PowerOff, chaos.PowerLoss, chaos.Pause))
}

// restart kills a node, takes the actions between, and starts the node.
func (s *Step) restart(n chaos.Node, between ...Op) {
	s.kill(n)
	for _, op := range between {
		s.do(op, n.ID)
	}
	s.do(Start, n.ID)
	s.Faults = s.Faults.Started(n.ID)
}

// powerOff halts all nodes before it kills the first one, so that none notices the end of another.
func (s *Step) powerOff(nodes []chaos.Node, limit time.Duration) {
	for _, n := range nodes {
		if n.State != chaos.Ended {
			s.do(Halt, n.ID)
		}
	}
	for _, n := range nodes {
		s.kill(n)
	}
	for _, n := range nodes {
		s.do(DropUnsynced, n.ID)
		s.begin(chaos.Fault{Kind: s.Fault.Kind, Node: strconv.Itoa(n.ID)}, limit)
	}
}

// healAll ends all faults. It also starts the nodes that have ended by themselves.
func (s *Step) healAll(nodes []chaos.Node) {
	before := s.Faults
	for _, n := range nodes {
		if n.State == chaos.Paused && !before.Has(n.ID, chaos.DetachDisk) {
			s.resume(n)
		}
	}
	s.do(SetRules, 0)
	for _, n := range nodes {
		if n.State == chaos.Ended || before.Has(n.ID, chaos.DetachDisk) {
			s.restart(n)
		}
	}
	s.Faults.Active = nil
}

// heal ends the faults of a node's disk, of all its connections, or of one connection.
func (s *Step) heal() error {
	f, before := s.Fault, s.Faults
	s.Faults = before.without(func(old Active) bool {
		switch f.Peer {
		case "":
			return ofDisk(old.Fault) && old.Node == f.Node
		case chaos.Everyone:
			return ofLink(old.Fault) && (old.Node == f.Node || old.Peer == f.Node)
		}
		return ofLink(old.Fault) && sameLink(old.Fault, f)
	})
	if f.Peer != "" && f.Peer != chaos.Everyone && len(s.Faults.Active) == len(before.Active) {
		for _, a := range before.Active {
			if a.Peer == chaos.Everyone && (a.Node == f.Node || a.Node == f.Peer) {
				return refuse(NoEffect, "the fault %s concerns all connections of node %s; end it with: quorate fault heal %s", a.Kind, a.Node, a.Node)
			}
		}
	}
	s.do(SetRules, 0)
	return nil
}
