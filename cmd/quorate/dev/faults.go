package dev

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/cluster/runner"
)

// FaultRequest is a fault that the supervisor injects into its cluster. Node and Peer may be names of roles.
type FaultRequest struct {
	chaos.Fault
	// For is the time after which the supervisor ends the fault. 0 means that the fault has no time limit.
	For time.Duration `json:"for,omitempty"`
	// DryRun is set to check the request and to find out the node, without injecting the fault.
	DryRun bool `json:"dryRun,omitempty"`
}

// Place is the byte of a file that a fault has damaged.
type Place = chaos.Place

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

// inject injects a fault and returns when it is in effect.
func (s *supervisor) inject(ctx context.Context, r FaultRequest) (*FaultResult, error) {
	f, err := s.resolve(ctx, r.Fault)
	if err != nil {
		return nil, err
	}
	step, pid, err := s.check(f, r.For)
	if err != nil {
		return nil, err
	}
	result := &FaultResult{Fault: step.Fault, Pid: pid}
	if undo, ok := step.Fault.Undo(); ok {
		result.Undo = &undo
	}
	apply := func() (err error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		if s.stopping {
			return errStopping
		}
		if step, err = s.faults.Apply(s.nodes(), f, r.For); err == nil { // again, because s.mu was unlocked
			err = s.take(step, result)
		}
		return err
	}
	n, _ := s.node(f.Node)
	switch {
	case r.DryRun && f.Kind == chaos.Corrupt:
		result.Place, err = s.corrupt(n, f, true)
	case r.DryRun:
	case step.Replaces:
		err = runner.Replace(ctx, s.client, n.ID, apply)
	default:
		err = apply()
	}
	return result, err
}

// check returns what a fault would do now, or an error if it is not possible. pid belongs to the process that the fault
// ends, stops or continues.
func (s *supervisor) check(f chaos.Fault, limit time.Duration) (step cluster.Step, pid int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if step, err = s.faults.Apply(s.nodes(), f, limit); err != nil {
		return step, 0, err
	}
	for _, n := range s.cluster.Nodes {
		if !f.Affects(n.ID) {
			continue
		}
		if pid = 0; f.Kind == chaos.CutTail || f.Kind == chaos.FlipByte {
			err = checkFiles(n, f.Files)
		}
		switch pids := s.pids(n); {
		case len(pids) == 0, f.Kind == chaos.Corrupt:
		case slices.Contains([]chaos.Kind{chaos.Kill, chaos.Pause, chaos.Resume, chaos.CutTail, chaos.FlipByte, chaos.Wipe, chaos.Restart, chaos.Heal}, f.Kind):
			pid = pids[0]
		case !s.processes[n.ID].alive():
			return step, 0, refuse("BROKER_NOT_AVAILABLE", "%s %d (pid %d) was not started by quorate dev, so only its process can have faults; start it again with: quorate fault restart %d",
				n.role(), n.ID, pids[0], n.ID)
		}
	}
	return step, pid, err
}

// take takes the actions of a step, and starts the timers of its faults. s.mu must be locked.
func (s *supervisor) take(step cluster.Step, result *FaultResult) error {
	s.faults = step.Faults
	for _, a := range step.Begun {
		if a.Limit > 0 {
			time.AfterFunc(a.Limit, func() { s.expire(a) })
		}
	}
	result.Pid = 0
	for _, a := range step.Actions {
		if err := s.act(a, step.Fault, result); err != nil {
			return err
		}
	}
	if step.Fault.Kind == chaos.Heal || strings.Contains(step.Fault.Node, ",") {
		result.Pid = 0
	}
	return nil
}

// act takes one action of the fault f.
func (s *supervisor) act(a cluster.Action, f chaos.Fault, result *FaultResult) (err error) {
	if a.Op == cluster.SetRules {
		return s.distribute()
	}
	n, err := s.node(strconv.Itoa(a.Node))
	if err != nil {
		return err
	}
	switch a.Op {
	case cluster.Pause, cluster.Halt:
		result.Pid, err = s.signal(n, syscall.SIGSTOP)
	case cluster.Resume:
		result.Pid, err = s.signal(n, syscall.SIGCONT)
	case cluster.Kill:
		result.Pid, err = s.killNode(n)
	case cluster.DropUnsynced:
		if err = s.pageCache(n).PowerOff(); err != nil {
			err = fmt.Errorf("discard the unsynced data of node %d: %w", n.ID, err)
		}
	case cluster.Wipe:
		err = s.replaceDirectory(n)
	case cluster.Alter:
		if f.Kind != chaos.Corrupt {
			return damage(n, f)
		}
		result.Place, err = s.corrupt(n, f, false)
	case cluster.Start:
		if err = s.start(n); err == nil {
			result.Pid, err = n.Pid, s.cluster.write(s.env, s.dir)
		}
	}
	return err
}

// expire ends a fault whose time limit has passed. It does nothing if the fault has already ended.
func (s *supervisor) expire(a cluster.Active) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		return
	}
	step, err := s.faults.Expire(s.nodes(), a)
	if err == nil {
		err = s.take(step, new(FaultResult))
	}
	if err != nil {
		fmt.Fprintf(s.options.Stderr, "cannot end the fault %s of node %s: %v\n", a.Kind, a.Node, err)
	}
}

// nodes returns the states of the nodes. s.mu must be locked.
func (s *supervisor) nodes() []chaos.Node {
	return s.faults.Nodes(s.cluster.plan(), func(id int) bool {
		return slices.ContainsFunc(s.cluster.Nodes, func(n Node) bool { return n.ID == id && len(s.pids(n)) > 0 })
	})
}

// state returns the nodes and the faults that are in effect.
func (s *supervisor) state() FaultState {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := FaultState{Nodes: s.nodes(), Faults: []chaos.Fault{}}
	for i, n := range out.Nodes {
		out.Nodes[i].Crashed = n.State == chaos.Ended && s.processes[n.ID].crashed()
	}
	for _, a := range s.faults.Active {
		out.Faults = append(out.Faults, a.Fault)
	}
	return out
}

// endFaults rejects further requests and ends the faults that would delay the shutdown of the nodes.
func (s *supervisor) endFaults() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopping = true
	step, _ := s.faults.Apply(s.nodes(), chaos.Fault{Kind: chaos.Heal}, 0) // never refused
	step.Actions = slices.DeleteFunc(step.Actions, func(a cluster.Action) bool { return a.Op == cluster.Start })
	_ = s.take(step, new(FaultResult)) // a node that does not answer is killed later
}
