package quoratetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/cluster/runner"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
)

var _ chaos.Cluster = (*Cluster)(nil)

// Access implements chaos.Cluster.
func (c *Cluster) Access() chaos.Access { return c.access }

// Nodes implements chaos.Cluster.
func (c *Cluster) Nodes(context.Context) ([]chaos.Node, error) {
	c.faultsMu.Lock()
	defer c.faultsMu.Unlock()
	return c.states(), nil
}

// states returns the states of the nodes. c.faultsMu must be locked.
func (c *Cluster) states() []chaos.Node {
	return c.faults.Nodes(c.plan, func(id int) bool { return c.find(id).runs() })
}

// find returns the node with this id, or nil.
func (c *Cluster) find(id int) *member {
	if i := slices.IndexFunc(c.nodes, func(m *member) bool { return m.ID == id }); i >= 0 {
		return c.nodes[i]
	}
	return nil
}

// LostWrites returns how many unsynced writes the crashes of machines have removed completely, and how many in part.
func (c *Cluster) LostWrites() (lost, torn int) { return int(c.lost.Load()), int(c.torn.Load()) }

// isReachable reports whether a node runs and is neither paused nor cut off from all others.
func (c *Cluster) isReachable(id int) bool {
	c.faultsMu.Lock()
	defer c.faultsMu.Unlock()
	m := c.find(id)
	return m != nil && m.runs() && !c.faults.Isolated(id)
}

// Inject implements chaos.Cluster. A paused node continues to run, but its connections do not transfer data. A fault
// that would change nothing, for example the pause of a killed node, is no error.
func (c *Cluster) Inject(ctx context.Context, f chaos.Fault) error {
	c.logs.note("fault", "fault", f.String())
	switch {
	case f.Kind == chaos.CutTail || f.Kind == chaos.FlipByte:
		return fmt.Errorf("quoratetest: the fault %s needs real files; use Corrupt", f.Kind)
	case (f.Kind == chaos.SlowDisk || f.Kind == chaos.SlowNode) && !canDelayDisks():
		return errors.New("slow disks are not possible with testing/synctest, because its time can stop while goroutines wait for mutexes")
	}
	c.faultsMu.Lock()
	step, err := c.faults.Apply(c.states(), f, 0)
	if err == nil && !step.Replaces {
		err = c.take(step)
	}
	c.faultsMu.Unlock()
	if step.Replaces { // other faults may begin and end while the quorum changes
		err = runner.Replace(ctx, c.client, step.Actions[0].Node, func() (err error) {
			c.faultsMu.Lock()
			defer c.faultsMu.Unlock()
			if step, err = c.faults.Apply(c.states(), f, 0); err == nil {
				err = c.take(step)
			}
			return err
		})
	}
	if r, ok := errors.AsType[*cluster.Refusal](err); ok && r.Reason != cluster.Invalid {
		return nil
	}
	return err
}

// take takes the actions of a step. c.faultsMu must be locked.
func (c *Cluster) take(step cluster.Step) (err error) {
	c.faults = step.Faults
	defer c.setRules() // a pause is a rule here, and it ends with its process
	for _, a := range step.Actions {
		switch m := c.find(a.Node); a.Op {
		case cluster.Halt:
			m.halt()
		case cluster.Kill:
			m.kill()
		case cluster.DropUnsynced:
			m.powerOff(step.Fault.Kind == chaos.PowerLoss)
		case cluster.Wipe:
			err = m.wipe()
		case cluster.Alter:
			err = m.alter(step.Fault)
		case cluster.Start:
			c.setRules()
			err = m.start()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// alter changes the files, the disk or the clock of a node.
func (m *member) alter(f chaos.Fault) (err error) {
	switch f.Kind {
	case chaos.Corrupt:
		_, err = m.corrupt(f)
	case chaos.DetachDisk:
		m.detach()
	case chaos.WriteError:
		m.disk.FailWriteBack()
		m.disk.DropCache()
	case chaos.Clock:
		m.clock.StepWall(f.Delay)
	}
	return err
}

// addLatency selects the constant times of connections and disks, see [Latency].
func (c *Cluster) addLatency(max time.Duration) {
	hosts := []string{clientsHost}
	for _, m := range c.nodes {
		hosts = append(hosts, m.host)
		if canDelayDisks() {
			m.syncTime = rand.N(max)
		}
	}
	for _, from := range hosts {
		for _, to := range hosts {
			c.latencies = append(c.latencies, faultenv.LinkRule{From: from, To: to, Delay: rand.N(max)})
		}
	}
	c.setRules()
}

func canDelayDisks() bool { return faultenv.DelaysInBubbles || !hasVirtualTime() }

// setRules passes the faults in effect to the network and the disks.
func (c *Cluster) setRules() {
	links := slices.Concat(c.latencies, c.faults.Links())
	for _, m := range c.nodes {
		if c.faults.Has(m.ID, chaos.Pause) {
			links = append(links, faultenv.LinkRule{From: m.host, To: chaos.Everyone, Cut: true}, faultenv.LinkRule{From: chaos.Everyone, To: m.host, Cut: true})
		}
		m.setDiskRules(c.faults.Disk(m.ID))
	}
	c.network.SetRules(links)
}

// setDiskRules replaces the faults of the member's disk. Only the first matching rule applies to a call.
func (m *member) setDiskRules(d cluster.Disk) {
	old := m.removeRules
	m.removeRules = nil
	add := func(r faultenv.Rule) { m.removeRules = append(m.removeRules, m.faults.Add(r)) }
	if d.Full {
		add(faultenv.Rule{Kind: "write", Err: env.ErrNoSpace})
	} else if d.Delay > 0 {
		add(faultenv.Rule{Kind: "write", Delay: d.Delay})
	}
	if delay := max(d.Delay, m.syncTime); delay > 0 {
		add(faultenv.Rule{Kind: "sync*", Delay: delay})
	}
	for _, remove := range old { // last, so that a fault that continues is not interrupted
		remove()
	}
}
