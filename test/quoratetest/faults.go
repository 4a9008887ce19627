package quoratetest

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/env/faultenv"
	"github.com/quorate/quorate/internal/node"
)

var _ chaos.Cluster = (*Cluster)(nil)

// Access implements chaos.Cluster.
func (c *Cluster) Access() chaos.Access {
	return chaos.Access{ClusterID: c.id, Kafka: c.Bootstrap(), Controllers: c.controllers(), Network: c.network.Host(clientsHost)}
}

// Nodes implements chaos.Cluster.
func (c *Cluster) Nodes(context.Context) ([]chaos.Node, error) {
	c.faultsMu.Lock()
	defer c.faultsMu.Unlock()
	var nodes []chaos.Node
	for _, m := range c.nodes {
		n := chaos.Node{ID: m.id, Controller: m.role == node.Controller, Broker: m.role == node.Broker, State: chaos.Ended}
		switch {
		case m.runs() && c.isPaused(m):
			n.State = chaos.Paused
		case m.runs():
			n.State = chaos.Running
		}
		nodes = append(nodes, n)
	}
	slices.SortFunc(nodes, func(a, b chaos.Node) int { return a.ID - b.ID })
	return nodes, nil
}

// LostWrites returns how many unsynced writes the crashes of machines have removed completely, and how many in part.
func (c *Cluster) LostWrites() (lost, torn int) { return int(c.lost.Load()), int(c.torn.Load()) }

// isReachable reports whether a node runs and is neither paused nor cut off from all others.
func (c *Cluster) isReachable(id int) bool {
	c.faultsMu.Lock()
	defer c.faultsMu.Unlock()
	return slices.ContainsFunc(c.nodes, func(m *member) bool { return m.id == id && m.runs() }) &&
		!slices.ContainsFunc(c.faults, func(f chaos.Fault) bool {
			return f.Node == strconv.Itoa(id) && (f.Kind == chaos.Pause || f.Kind == chaos.Cut && f.Peer == chaos.Everyone)
		})
}

func (c *Cluster) isPaused(m *member) bool {
	return slices.Contains(c.faults, chaos.Fault{Kind: chaos.Pause, Node: strconv.Itoa(m.id)})
}

// Inject implements chaos.Cluster. A paused node continues to run, but its connections do not transfer data. A controller
// must be removed from the quorum before it is wiped, and added again afterwards.
func (c *Cluster) Inject(_ context.Context, f chaos.Fault) error {
	c.faultsMu.Lock()
	defer c.faultsMu.Unlock()
	c.logs.logger(new(atomic.Bool)).Info("fault", "fault", f.String())
	if f.Kind == chaos.Heal && f.Node == "" {
		return c.heal(f)
	}
	members, err := c.members(f)
	if err != nil {
		return err
	}
	m := members[0]
	switch f.Kind {
	case chaos.PowerOff, chaos.PowerLoss:
		powerOff(members, f.Kind == chaos.PowerLoss)
		return nil
	case chaos.Restart:
		return restart(members)
	case chaos.Corrupt:
		_, err := m.corrupt(f)
		return err
	case chaos.DetachDisk:
		m.detach()
		return nil
	case chaos.WriteError:
		m.disk.FailWriteBack()
		m.disk.DropCache()
		return nil
	case chaos.SlowDisk, chaos.SlowNode:
		if !canDelayDisks() {
			return errors.New("slow disks are not possible with testing/synctest, because its time can stop while goroutines wait for mutexes")
		}
		c.faults = append(c.faults, f)
	case chaos.Kill:
		m.kill()
		return nil
	case chaos.Wipe:
		m.kill()
		if err := c.wipe(m); err != nil {
			return err
		}
		return m.start()
	case chaos.Clock:
		m.clock.StepWall(f.Delay)
		return nil
	case chaos.Resume:
		c.faults = slices.DeleteFunc(c.faults, func(old chaos.Fault) bool { return old == chaos.Fault{Kind: chaos.Pause, Node: f.Node} })
	case chaos.Heal:
		return c.heal(f)
	default:
		c.faults = append(c.faults, f)
	}
	c.applyFaults()
	return nil
}

// members returns the nodes of a fault. Only a loss of power and a restart may have several.
func (c *Cluster) members(f chaos.Fault) ([]*member, error) {
	found := slices.DeleteFunc(slices.Clone(c.nodes), func(m *member) bool { return !f.Affects(m.id) })
	switch {
	case f.Node == "":
		return nil, fmt.Errorf("quoratetest: the fault %s needs a node", f.Kind)
	case f.Node != chaos.Everyone && len(found) <= strings.Count(f.Node, ","):
		return nil, fmt.Errorf("quoratetest: the cluster has no node %q", f.Node)
	case len(found) > 1 && f.Kind != chaos.PowerOff && f.Kind != chaos.PowerLoss && f.Kind != chaos.Restart:
		return nil, fmt.Errorf("quoratetest: the fault %s needs one node, not %q", f.Kind, f.Node)
	}
	return found, nil
}

// restart kills the nodes that run, and starts all of them.
func restart(members []*member) error {
	for _, m := range members {
		m.kill()
		if err := m.start(); err != nil {
			return err
		}
	}
	return nil
}

// heal ends the faults of a connection or of a disk, or all faults. Then all nodes run.
func (c *Cluster) heal(f chaos.Fault) error {
	c.faults = slices.DeleteFunc(c.faults, func(old chaos.Fault) bool {
		switch {
		case f.Node == "":
			return true
		case old.Kind == chaos.Pause:
			return false
		case f.Peer == "" || old.Peer == "":
			return old.Node == f.Node && old.Peer == f.Peer
		}
		return old.Node == f.Node && old.Peer == f.Peer || old.Node == f.Peer && old.Peer == f.Node
	})
	c.applyFaults()
	if f.Node != "" {
		return nil
	}
	for _, m := range c.nodes {
		if !m.runs() || m.isDetached() {
			m.kill()
			if err := m.start(); err != nil {
				return err
			}
		}
	}
	return nil
}

// addLatency selects the constant times of connections and disks, see [Latency].
func (c *Cluster) addLatency(max time.Duration) {
	hosts := []string{clientsHost}
	for _, m := range c.nodes {
		hosts = append(hosts, strconv.Itoa(m.id))
		if canDelayDisks() {
			m.syncTime = rand.N(max)
		}
	}
	for _, from := range hosts {
		for _, to := range hosts {
			c.latencies = append(c.latencies, faultenv.LinkRule{From: from, To: to, Delay: rand.N(max)})
		}
	}
	c.applyFaults()
}

func canDelayDisks() bool { return faultenv.DelaysInBubbles || !hasVirtualTime() }

// applyFaults passes the faults in c.faults to the network and the disks.
func (c *Cluster) applyFaults() {
	links := slices.Clone(c.latencies)
	for _, f := range c.faults {
		l := faultenv.LinkRule{From: f.Node, To: f.Peer, Cut: f.Kind == chaos.Cut, Drop: f.Kind == chaos.Drop, Delay: f.Delay}
		switch f.Kind {
		case chaos.Pause:
			l.To, l.Cut = chaos.Everyone, true
		case chaos.SlowNode:
			l.To, l.Delay, l.Jitter = chaos.Everyone, 0, f.Delay
		case chaos.Reorder:
			l.Delay, l.Jitter = 0, f.Delay
		case chaos.Cut, chaos.Delay, chaos.Drop:
		default:
			continue
		}
		links = append(links, l)
		if !f.OneWay {
			l.From, l.To = l.To, l.From
			links = append(links, l)
		}
	}
	c.network.SetRules(links)
	for _, m := range c.nodes {
		m.applyDiskFaults(c.faults)
	}
}

// applyDiskFaults replaces the faults of the member's disk.
func (m *member) applyDiskFaults(faults []chaos.Fault) {
	for _, remove := range m.removeFaults {
		remove()
	}
	m.removeFaults = nil
	if m.syncTime > 0 {
		defer func() { // last, because only the first rule applies to a call
			m.removeFaults = append(m.removeFaults, m.faults.Add(faultenv.Rule{Kind: "sync*", Delay: m.syncTime}))
		}()
	}
	for _, f := range faults {
		switch {
		case f.Node != strconv.Itoa(m.id):
		case f.Kind == chaos.FullDisk:
			m.removeFaults = append(m.removeFaults, m.faults.Add(faultenv.Rule{Kind: "write", Err: env.ErrNoSpace}))
		case f.Kind == chaos.SlowDisk, f.Kind == chaos.SlowNode:
			for _, kind := range []string{"write", "sync*"} {
				m.removeFaults = append(m.removeFaults, m.faults.Add(faultenv.Rule{Kind: kind, Delay: f.Delay}))
			}
		}
	}
}
