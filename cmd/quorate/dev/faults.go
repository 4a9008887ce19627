package dev

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/quorate/quorate/internal/chaos"
)

// FaultRequest is a fault that the supervisor injects into its cluster. Node and Peer may be names of roles.
type FaultRequest struct {
	chaos.Fault
	// For is the time after which the supervisor ends the fault. 0 means that the fault has no time limit.
	For time.Duration `json:"for,omitempty"`
	// DryRun is set to check the request and to find out the node, without injecting the fault.
	DryRun bool `json:"dryRun,omitempty"`
}

// FaultResult is the result of a FaultRequest.
type FaultResult struct {
	// Fault is the fault with the ids of nodes instead of the names of roles.
	Fault chaos.Fault `json:"fault"`
	// Undo ends the fault. It is nil if the fault has no effect that could be ended.
	Undo *chaos.Fault `json:"undo,omitempty"`
	// Pid is the id of the node's process: the process that was killed or paused, or the new one after a restart. It is 0
	// if the fault concerns no single process.
	Pid int `json:"pid,omitempty"`
	// Place is what a fault of the kind corrupt has damaged.
	Place *chaos.Place `json:"place,omitempty"`
}

// FaultState contains the nodes of a cluster and the faults that are in effect.
type FaultState struct {
	Nodes  []chaos.Node  `json:"nodes"`
	Faults []chaos.Fault `json:"faults"`
}

// FaultError is the error of a refused FaultRequest. Code is the name of one of Kafka's error codes.
type FaultError struct {
	Code    string `json:"code"`
	Message string `json:"message"`
}

func (e *FaultError) Error() string { return e.Code + ": " + e.Message }

// Is reports whether the refusal means [chaos.ErrNoFiles], if that is the target.
func (e *FaultError) Is(target error) bool {
	return target == chaos.ErrNoFiles && e.Code == codeNoFiles
}

func refuse(code, format string, args ...any) error {
	return &FaultError{Code: code, Message: fmt.Sprintf(format, args...)}
}

var errStopping = refuse("BROKER_NOT_AVAILABLE", "the cluster is stopping")

// activeFault is a fault that is in effect.
type activeFault struct {
	chaos.Fault
	end *time.Timer // ends the fault; nil without a time limit
}

// inject injects a fault and returns when it is in effect.
func (s *supervisor) inject(ctx context.Context, r FaultRequest) (*FaultResult, error) {
	f, err := s.resolve(ctx, r.Fault)
	if err != nil {
		return nil, err
	}
	undo, ends := f.Undo()
	if r.For < 0 || r.For > 0 && !ends {
		return nil, refuse(codeInvalid, "%s cannot end after %v; only faults that last can have a time limit", f.Kind, r.For)
	}
	result := &FaultResult{Fault: f}
	if ends {
		result.Undo = &undo
	}
	if f.Kind == chaos.Corrupt {
		result.Place, err = s.corrupt(f, r.DryRun)
		return result, err
	}
	for id := range strings.SplitSeq(f.Node, ",") {
		one := f
		one.Node = id
		if result.Pid, err = s.check(one); err != nil {
			return result, err
		}
	}
	if r.DryRun {
		return result, nil
	}
	if n, _ := s.node(f.Node); f.Kind == chaos.Wipe && n.isController() {
		result.Pid, err = s.wipeController(ctx, n)
		return result, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		return nil, errStopping
	}
	result.Pid, err = s.apply(f, r.For)
	return result, err
}

// remember adds a fault to the faults that are in effect. A positive limit ends the fault after this time.
//
// The fault replaces an earlier one of the same kind, target and direction. On a connection or a disk, a fault with a
// time limit and one without it exist side by side.
func (s *supervisor) remember(f chaos.Fault, limit time.Duration) {
	s.faults = slices.DeleteFunc(s.faults, func(old *activeFault) bool { // expire ignores a removed fault
		if (ofLink(f) || ofDisk(f)) && (old.OneWay != f.OneWay || (old.end != nil) != (limit > 0)) {
			return false
		}
		return old.Kind == f.Kind && old.Node == f.Node && old.Peer == f.Peer
	})
	a := &activeFault{Fault: f}
	if limit > 0 {
		a.end = time.AfterFunc(limit, func() { s.expire(a) })
	}
	s.faults = append(s.faults, a)
}

// forget removes the matching faults from the faults that are in effect, and reports whether there were any.
func (s *supervisor) forget(matches func(chaos.Fault) bool) bool {
	before := len(s.faults)
	s.faults = slices.DeleteFunc(s.faults, func(a *activeFault) bool {
		if !matches(a.Fault) {
			return false
		}
		if a.end != nil {
			a.end.Stop()
		}
		return true
	})
	return len(s.faults) < before
}

// expire ends a fault whose time limit has passed. It does nothing if the fault has already ended.
func (s *supervisor) expire(a *activeFault) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping || !slices.Contains(s.faults, a) {
		return
	}
	if err := s.undo(a); err != nil {
		fmt.Fprintf(s.options.Stderr, "cannot end the fault %s of node %s: %v\n", a.Kind, a.Node, err)
	}
}

// undo ends one fault.
func (s *supervisor) undo(a *activeFault) error {
	undo, _ := a.Undo()
	if undo.Kind != chaos.Heal {
		_, err := s.apply(undo, 0)
		return err
	}
	s.faults = slices.DeleteFunc(s.faults, func(other *activeFault) bool { return other == a })
	return s.distribute()
}

// check returns an error if the state of the node does not permit the fault. Otherwise it returns the pid of the node.
func (s *supervisor) check(f chaos.Fault) (pid int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f.Node == "" {
		return 0, nil // the fault concerns all nodes
	}
	n, err := s.node(f.Node)
	if err != nil {
		return 0, err
	}
	pids := s.pids(*n)
	if len(pids) > 0 {
		pid = pids[0]
	}
	switch f.Kind {
	case chaos.Kill, chaos.Pause, chaos.Resume:
		if pid == 0 {
			err = refuse("BROKER_NOT_AVAILABLE", "%s %d has ended; start it with: quorate fault restart %d", n.role(), n.ID, n.ID)
		}
		return pid, err
	case chaos.CutTail, chaos.FlipByte:
		if files, err := filesToDamage(n.DataDir, f.Files); err != nil {
			return pid, refuse(codeInvalid, "cannot list the files %q in %s: %v", f.Files, n.DataDir, err)
		} else if len(files) == 0 {
			return pid, refuse(codeNoFiles, "no file with content in %s matches %q; use a pattern of names, for example '*.log'", n.DataDir, f.Files)
		}
		fallthrough
	case chaos.Wipe:
		if controllers, _ := s.cluster.counts(); n.isController() && controllers == 1 {
			err = refuse(codeInvalid, "controller %d is the only one, and the metadata of the cluster would be lost; use a cluster with 3 controllers", n.ID)
		}
		return pid, err
	case chaos.Restart, chaos.Heal:
		return pid, nil
	}
	if pid != 0 && !s.processes[n.ID].alive() {
		err = refuse("BROKER_NOT_AVAILABLE", "%s %d (pid %d) was not started by quorate dev, so only its process can have faults; start it again with: quorate fault restart %d",
			n.role(), n.ID, pid, n.ID)
	}
	return 0, err
}

// apply injects or ends a fault. If the fault lasts, a positive limit ends it after this time. s.mu must be locked.
func (s *supervisor) apply(f chaos.Fault, limit time.Duration) (pid int, err error) {
	switch f.Kind {
	case chaos.Heal:
		return 0, s.heal(f)
	case chaos.PowerOff:
		return s.powerOff(f, limit)
	case chaos.Restart:
		return s.restartSeveral(f)
	}
	n, err := s.node(f.Node)
	if err != nil {
		return 0, err
	}
	switch f.Kind {
	case chaos.Wipe:
		return s.replaceDirectory(n)
	case chaos.CutTail, chaos.FlipByte:
		return s.damage(n, f)
	case chaos.Resume:
		if pid, err = s.signal(n, syscall.SIGCONT); err == nil {
			s.forgetProcess(n.ID)
			err = s.distribute() // the node has missed the changes during the pause
		}
		return pid, err
	case chaos.Kill:
		pid, err = s.killNode(n)
	case chaos.Pause:
		pid, err = s.signal(n, syscall.SIGSTOP)
	case chaos.Cut, chaos.Delay, chaos.Drop, chaos.SlowDisk, chaos.FullDisk:
		s.remember(f, limit)
		return 0, s.distribute()
	default:
		return 0, refuse(codeInvalid, "the fault %q does not exist; quorate fault --help shows all", f.Kind)
	}
	if err == nil {
		s.remember(f, limit)
	}
	return pid, err
}

// heal ends faults: those of connections, those of the disk of a node, or all. To end all, it also starts nodes that have
// ended by themselves.
func (s *supervisor) heal(f chaos.Fault) error {
	switch {
	case f.Node == "":
		s.forget(func(f chaos.Fault) bool { return ofLink(f) || ofDisk(f) })
		if err := s.distribute(); err != nil {
			return err
		}
		for _, a := range slices.Clone(s.faults) {
			if err := s.undo(a); err != nil {
				return err
			}
		}
		for i := range s.cluster.Nodes {
			if n := &s.cluster.Nodes[i]; len(s.pids(*n)) == 0 {
				if _, err := s.restartKilled(n); err != nil {
					return err
				}
			}
		}
		return nil
	case f.Peer == "":
		s.forget(func(old chaos.Fault) bool { return ofDisk(old) && old.Node == f.Node })
	case f.Peer == chaos.Everyone:
		s.forget(func(old chaos.Fault) bool { return ofLink(old) && (old.Node == f.Node || old.Peer == f.Node) })
	default:
		ended := s.forget(func(old chaos.Fault) bool {
			return ofLink(old) && (old.Node == f.Node && old.Peer == f.Peer || old.Node == f.Peer && old.Peer == f.Node)
		})
		for _, a := range s.faults {
			if !ended && ofLink(a.Fault) && a.Peer == chaos.Everyone && (a.Node == f.Node || a.Node == f.Peer) {
				return refuse(codeInvalid, "the fault %s concerns all connections of node %s; end it with: quorate fault heal %s", a.Kind, a.Node, a.Node)
			}
		}
	}
	return s.distribute()
}

// forgetProcess removes the faults Kill, PowerOff and Pause of a node.
func (s *supervisor) forgetProcess(id int) {
	s.forget(func(f chaos.Fault) bool {
		return f.Node == strconv.Itoa(id) && (f.Kind == chaos.Kill || f.Kind == chaos.PowerOff || f.Kind == chaos.Pause)
	})
}

// fault returns the fault of this kind that is in effect for a node, or nil.
func (s *supervisor) fault(kind chaos.Kind, id int) *activeFault {
	for _, a := range s.faults {
		if a.Kind == kind && a.Node == strconv.Itoa(id) {
			return a
		}
	}
	return nil
}

// killed returns the fault that has ended a node, or nil.
func (s *supervisor) killed(id int) *activeFault {
	return cmp.Or(s.fault(chaos.Kill, id), s.fault(chaos.PowerOff, id))
}

// state returns the nodes and the faults that are in effect.
func (s *supervisor) state() FaultState {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := FaultState{Nodes: []chaos.Node{}, Faults: []chaos.Fault{}}
	for _, n := range s.cluster.Nodes {
		state := chaos.Running
		if len(s.pids(n)) == 0 {
			state = chaos.Ended
		} else if s.fault(chaos.Pause, n.ID) != nil {
			state = chaos.Paused
		}
		crashed := state == chaos.Ended && s.processes[n.ID].crashed()
		out.Nodes = append(out.Nodes, chaos.Node{ID: n.ID, Controller: n.isController(), Broker: n.isBroker(), State: state, Crashed: crashed})
	}
	slices.SortFunc(out.Nodes, func(a, b chaos.Node) int { return a.ID - b.ID })
	for _, a := range s.faults {
		out.Faults = append(out.Faults, a.Fault)
	}
	return out
}

// endFaults rejects further requests and ends the faults that would delay the shutdown of the nodes.
func (s *supervisor) endFaults() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = true
	for _, a := range s.faults {
		if n, err := s.node(a.Node); err == nil && a.Kind == chaos.Pause {
			_, _ = s.signal(n, syscall.SIGCONT) // the node may have ended
		}
	}
	s.forget(func(chaos.Fault) bool { return true })
	_ = s.distribute() // a node that does not answer is killed later
}
