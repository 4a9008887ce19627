package chaos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
)

// faultWait limits the time to find a node by its role, and the time to inject a fault.
const faultWait = 30 * time.Second

// sameTarget is a value of [Injected.Skipped].
const sameTarget = "another fault affects the same target"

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
	run := round{cluster: c, begun: time.Now(), busy: map[string]Kind{}, repairs: map[string]Event{}, resolved: map[Event]string{}}
	type step struct {
		at time.Duration
		do func(context.Context) error
	}
	var steps []step
	together := map[Event][]*Injected{} // the nodes that lose power at the same time
	for _, e := range r {
		i, key := &Injected{Event: e}, e
		if e.Fault.Kind.cutsPower() {
			key = Event{At: e.At, Fault: Fault{Kind: e.Fault.Kind}}
		}
		if together[key] = append(together[key], i); len(together[key]) == 1 {
			steps = append(steps, step{e.At, func(ctx context.Context) error { return run.begin(ctx, together[key]) }})
		}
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
	busy     map[string]Kind // the faults of processes, disks and connections
	// repairs contains the nodes that may end because of a fault, each with the event that starts it again.
	repairs map[string]Event
	// resolved contains the node of each fault, see resolve.
	resolved map[Event]string
}

// begin injects one fault for these events, which differ only in their nodes and durations.
func (r *round) begin(ctx context.Context, events []*Injected) error {
	r.injected = append(r.injected, events...)
	var nodes []string
	events = slices.DeleteFunc(slices.Clone(events), func(i *Injected) bool {
		if i.Skipped = r.admit(ctx, i); i.Skipped == "" && slices.Contains(nodes, i.Fault.Node) {
			i.Skipped = sameTarget
		} else if i.Skipped == "" {
			nodes = append(nodes, i.Fault.Node)
		}
		return i.Skipped != ""
	})
	if len(events) == 0 {
		return nil
	}
	f, begun := events[0].Fault, time.Now()
	f.Node = strings.Join(nodes, ",")
	err := r.checkProcesses(ctx)
	if err == nil {
		err = r.cluster.Inject(ctx, f)
	}
	for _, i := range events {
		if i.Begun = begun; err != nil {
			i.Skipped = err.Error()
		} else {
			r.began(i.Fault)
		}
	}
	if err != nil && !errors.Is(err, ErrNoFiles) {
		return fmt.Errorf("%v: %w", f, err)
	}
	return nil
}

// admit replaces the role in an event with the id of its node. It returns the reason if the event must be skipped.
func (r *round) admit(ctx context.Context, i *Injected) string {
	id, err := r.resolve(ctx, i.Event)
	if err != nil {
		return err.Error()
	}
	f := &i.Fault
	f.Node = id
	if other := r.busy[f.target()]; f.Node == f.Peer || other != "" && !(other == Kill && f.Kind.cutsPower()) {
		return sameTarget
	}
	return ""
}

// began records a fault that is now in effect.
func (r *round) began(f Fault) {
	_, lasts := f.Undo()
	if f.Kind == CutTail || f.Kind == FlipByte {
		r.repairs[f.Node], lasts = Event{Fault: Fault{Kind: Wipe, Node: f.Node}, Shape: "after a refused start"}, true
	}
	if lasts {
		r.busy[f.target()] = f.Kind
	}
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
	if undo.Kind == Restart && r.busy[i.Fault.target()] != i.Fault.Kind {
		return nil // the killed node has also lost power, and starts at the end of that fault
	}
	if err := r.cluster.Inject(ctx, undo); err != nil {
		return fmt.Errorf("%v: %w", undo, err)
	}
	if i.Fault.Kind == FullDisk {
		return r.restartEnded(ctx, i.Fault)
	}
	delete(r.busy, i.Fault.target())
	return nil
}

// restartEnded starts a node that has ended because of a fault.
func (r *round) restartEnded(ctx context.Context, f Fault) error {
	if err := r.checkProcesses(ctx); err != nil {
		return err
	}
	nodes, err := r.cluster.Nodes(ctx)
	if slices.ContainsFunc(nodes, func(n Node) bool { return strconv.Itoa(n.ID) == f.Node && n.State == Ended }) {
		delete(r.busy, f.target())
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
		} else if n.State == Ended && r.busy[Fault{Kind: Kill, Node: strconv.Itoa(n.ID)}.target()] == "" {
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
	case Corrupt:
		return "files " + f.Node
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

// Recovered checks once what [AwaitRecovery] waits for.
func Recovered(ctx context.Context, c Cluster) error {
	a, release, err := c.Access().Share()
	if err != nil {
		return err
	}
	defer release()
	return recovered(ctx, c, a.shared.controllers)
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
		} else if n.Broker && (n.Controller || image.RecordAddress(b.GetListeners(), "GRPC") == "") {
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

// serves replaces runs for a node with both roles, whose status contains only the state of the controller, and for a broker
// of Apache Kafka. A broker answers Kafka requests only after its process has registered.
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
			if len(p.GetDamage()) > 0 {
				return fmt.Errorf("%s-%d has damaged replicas: %v", t.GetName(), p.GetState().GetPartition(), p.GetDamage())
			}
		}
	}
	return err
}
