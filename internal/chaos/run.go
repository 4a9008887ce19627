package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// faultWait limits the time to find a node by its role, and the time to inject a fault.
const faultWait = 30 * time.Second

// Injected is a fault of a round that was injected or skipped.
type Injected struct {
	Event
	Begun time.Time
	// Ended is zero if the fault ended with the round.
	Ended time.Time
	// Skipped is the reason why the fault was not injected. Otherwise it is empty.
	Skipped string
}

// Run injects the faults of the round at their times and ends them. It then ends all faults, and waits until the cluster
// has recovered, at most for the time limit. If ctx ends, Run still ends all faults.
func (r Round) Run(ctx context.Context, c Cluster, limit time.Duration) ([]Injected, error) {
	return r.runUntil(ctx, nil, c, limit)
}

// runUntil is like Run, but ends the faults early when stop is closed. The result omits the faults that were not yet due.
func (r Round) runUntil(ctx context.Context, stop <-chan struct{}, c Cluster, limit time.Duration) ([]Injected, error) {
	run := round{cluster: c, begun: time.Now(), busy: map[string]bool{}, repairs: map[string]Event{}, resolved: map[Event]string{}}
	type step struct {
		at time.Duration
		do func(context.Context) error
	}
	var steps []step
	for _, e := range r {
		i := &Injected{Event: e}
		steps = append(steps, step{e.At, func(ctx context.Context) error { return run.begin(ctx, i) }})
		if e.For > 0 {
			steps = append(steps, step{e.At + e.For, func(ctx context.Context) error { return run.end(ctx, i) }})
		}
	}
	slices.SortStableFunc(steps, func(a, b step) int { return cmp.Compare(a.at, b.at) })
	var err error
	for _, s := range steps {
		select {
		case <-time.After(time.Until(run.begun.Add(s.at))):
		case <-ctx.Done():
		case <-stop:
		}
		if ctx.Err() != nil || closed(stop) {
			break
		}
		call, cancel := context.WithTimeout(ctx, faultWait)
		err = s.do(call)
		cancel()
		if err != nil {
			break
		}
	}
	wait, cancel := context.WithTimeout(context.WithoutCancel(ctx), limit)
	defer cancel()
	if err == nil {
		err = run.checkProcesses(wait)
	}
	if e := c.Inject(wait, Fault{Kind: Heal}); e != nil {
		err = errors.Join(err, fmt.Errorf("end all faults: %w", e))
	}
	if err == nil && ctx.Err() == nil {
		defer context.AfterFunc(ctx, cancel)()
		if err = run.awaitRecovery(wait); errors.Is(ctx.Err(), context.Canceled) {
			err = ctx.Err()
		}
	}
	injected := make([]Injected, len(run.injected))
	for n, i := range run.injected {
		injected[n] = *i
	}
	return injected, err
}

func closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// round is the state of a running round.
type round struct {
	cluster  Cluster
	begun    time.Time
	injected []*Injected
	busy     map[string]bool // processes, disks and connections that have a fault
	// repairs contains the nodes that may end because of a fault, each with the event that starts it again.
	repairs map[string]Event
	// resolved contains the node of each fault, see resolve.
	resolved map[Event]string
}

func (r *round) begin(ctx context.Context, i *Injected) error {
	r.injected = append(r.injected, i)
	f := &i.Fault
	id, err := r.resolve(ctx, i.Event)
	if err != nil {
		i.Skipped = err.Error()
		return nil
	}
	f.Node = id
	if r.busy[f.target()] || f.Node == f.Peer {
		i.Skipped = "another fault affects the same target"
		return nil
	}
	if err = r.checkProcesses(ctx); err == nil {
		i.Begun = time.Now()
		err = r.cluster.Inject(ctx, *f)
	}
	if err != nil {
		i.Skipped = err.Error()
		if errors.Is(err, ErrNoFiles) {
			return nil
		}
		return fmt.Errorf("%v: %w", f, err)
	}
	_, lasts := f.Undo()
	if f.Files != "" {
		r.repairs[f.Node], lasts = Event{Fault: Fault{Kind: Wipe, Node: f.Node}, Shape: "after a refused start"}, true
	}
	r.busy[f.target()] = lasts
	return nil
}

// resolve returns the id of the node of an event. All events of one fault of the network affect the same node, even if the
// first one has moved its role.
func (r *round) resolve(ctx context.Context, e Event) (id string, err error) {
	if e.Fault.Peer != "" {
		e.At, e.Fault.Peer = 0, ""
	}
	if id = r.resolved[e]; id == "" {
		if id, err = Resolve(ctx, r.cluster.Access(), e.Fault.Node); err == nil {
			r.resolved[e] = id
		}
	}
	return id, err
}

func (r *round) end(ctx context.Context, i *Injected) error {
	undo, ok := i.Fault.Undo()
	if i.Skipped != "" || !ok {
		return nil
	}
	i.Ended = time.Now()
	if err := r.cluster.Inject(ctx, undo); err != nil {
		return fmt.Errorf("%v: %w", undo, err)
	}
	if i.Fault.Kind == FullDisk {
		return r.restartEnded(ctx, i.Fault)
	}
	r.busy[i.Fault.target()] = false
	return nil
}

// restartEnded starts a node that has ended because of a fault.
func (r *round) restartEnded(ctx context.Context, f Fault) error {
	if err := r.checkProcesses(ctx); err != nil {
		return err
	}
	nodes, err := r.cluster.Nodes(ctx)
	if slices.ContainsFunc(nodes, func(n Node) bool { return strconv.Itoa(n.ID) == f.Node && n.State == Ended }) {
		r.busy[f.target()] = false
		return r.cluster.Inject(ctx, Fault{Kind: Restart, Node: f.Node})
	}
	// The node may still be shutting down.
	r.repairs[f.Node] = Event{Fault: Fault{Kind: Restart, Node: f.Node}, Shape: "after a full disk"}
	return err
}

// checkProcesses returns an error if a node has crashed, or has ended although no fault permits it.
func (r *round) checkProcesses(ctx context.Context) error {
	nodes, err := r.cluster.Nodes(ctx)
	for _, n := range nodes {
		if n.Crashed {
			err = errors.Join(err, fmt.Errorf("node %d has crashed; see its log", n.ID))
		} else if n.State == Ended && !r.busy[Fault{Kind: Kill, Node: strconv.Itoa(n.ID)}.target()] {
			err = errors.Join(err, fmt.Errorf("node %d has ended, but was not killed; see its log", n.ID))
		}
	}
	return err
}

// target returns a name of what the fault affects: a process, a disk or a connection. A process may end if its disk is
// full.
func (f Fault) target() string {
	switch f.Kind {
	case Cut, Delay, Drop, Reorder:
		return "connection " + min(f.Node, f.Peer) + " " + max(f.Node, f.Peer)
	case SlowDisk, SlowNode:
		return "disk " + f.Node
	case Clock:
		return "clock " + f.Node
	}
	return "process " + f.Node
}

// AwaitRecovery waits until all nodes are running, all brokers are unfenced and all ISRs are complete. If ctx ends first,
// it returns what is missing.
func AwaitRecovery(ctx context.Context, c Cluster) error {
	a, release, err := c.Access().Share()
	if err != nil {
		return err
	}
	defer release()
	if err := poll(ctx, func(ctx context.Context) error { return recovered(ctx, c, a.shared.controllers) }); err != nil {
		return fmt.Errorf("the cluster did not recover in time: %w", err)
	}
	return nil
}

func recovered(ctx context.Context, c Cluster, controllers *client.Client) error {
	nodes, err := c.Nodes(ctx)
	if err != nil {
		return err
	}
	listed, err := controllerpb.NewReaderApiClient(controllers).ListBrokers(ctx, &controllerpb.ListBrokersRequest{})
	if err != nil {
		return err
	}
	registered := map[int]*metadatapb.RegisterBroker{}
	for _, b := range listed.GetBrokers() {
		registered[int(b.GetRegistration().GetBrokerId())] = b.GetRegistration()
	}
	for _, n := range nodes {
		if n.State != Running {
			return fmt.Errorf("node %d is %s", n.ID, n.State)
		}
		if b := registered[n.ID]; n.Broker && (b == nil || b.GetFenced()) {
			return fmt.Errorf("broker %d is fenced", n.ID)
		} else if n.Broker && n.Controller {
			err = errors.Join(err, serves(ctx, c.Access(), n.ID))
		} else if n.Broker {
			err = errors.Join(err, runs(ctx, controllers, b))
		}
	}
	for _, answer := range controllers.Statuses(ctx) {
		if answer.Err != nil {
			err = errors.Join(err, answer.Err)
		} else if at := answer.Status.GetMetadataOffset(); at < listed.GetMetadataOffset() {
			err = errors.Join(err, fmt.Errorf("controller %d is at metadata offset %d of %d", answer.Status.GetNodeId(), at, listed.GetMetadataOffset()))
		}
	}
	if err != nil {
		return err
	}
	return completeISRs(ctx, controllers)
}

// runs returns an error if the process of a broker is not the registered one. A broker that was killed stays unfenced
// until its session ends. Its new process is in the state RUNNING only after that.
func runs(ctx context.Context, c *client.Client, b *metadatapb.RegisterBroker) error {
	conn, err := c.Conn(image.RecordAddress(b.GetListeners(), "GRPC"))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, client.ProbeTimeout)
	defer cancel()
	status, err := controllerpb.NewReaderApiClient(conn).NodeStatus(ctx, &controllerpb.NodeStatusRequest{})
	if err != nil {
		return fmt.Errorf("broker %d: %w", b.GetBrokerId(), err)
	}
	if status.GetState() != "RUNNING" {
		return fmt.Errorf("broker %d is in the state %s", b.GetBrokerId(), status.GetState())
	}
	return nil
}

// serves replaces runs for a node with both roles, whose status contains only the state of the controller. A broker
// answers Kafka requests only after its process has registered.
func serves(ctx context.Context, a Access, id int) error {
	c, err := a.Client()
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, readWait)
	defer cancel()
	if _, err := c.Broker(id).Request(ctx, kmsg.NewPtrApiVersionsRequest()); err != nil {
		return fmt.Errorf("broker %d: %w", id, err)
	}
	return nil
}

func completeISRs(ctx context.Context, c *client.Client) error {
	topics, err := describe(ctx, c)
	for _, t := range topics {
		for _, p := range t.GetPartitions() {
			if s := p.GetState(); s.Leader == nil || len(s.GetIsr()) != len(s.GetReplicas()) {
				return fmt.Errorf("%s-%s has the replicas %v, of which %v are in the ISR", t.GetName(), strconv.Itoa(int(s.GetPartition())), s.GetReplicas(), s.GetIsr())
			}
		}
	}
	return err
}
