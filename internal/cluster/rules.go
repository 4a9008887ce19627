package cluster

import (
	"slices"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// ofLink reports whether a fault concerns the connections between a node and its peer.
func ofLink(f chaos.Fault) bool {
	return slices.Contains([]chaos.Kind{chaos.Cut, chaos.Delay, chaos.Drop, chaos.Reorder}, f.Kind)
}

// ofDisk reports whether a fault is a rule for the disk of a node. A slow node counts, because it ends in the same way.
func ofDisk(f chaos.Fault) bool {
	return slices.Contains([]chaos.Kind{chaos.SlowDisk, chaos.SlowNode, chaos.FullDisk}, f.Kind)
}

// sameLink reports whether two faults have the same two ends, in any order.
func sameLink(a, b chaos.Fault) bool {
	return a.Node == b.Node && a.Peer == b.Peer || a.Node == b.Peer && a.Peer == b.Node
}

// Links returns the rules for the network, one for each direction. The names of hosts are the ids of the nodes, and
// [chaos.Clients]. If several rules apply to a connection, the longest delay counts.
func (s Faults) Links() []faultenv.LinkRule {
	links := []faultenv.LinkRule{}
	for _, a := range s.Active {
		l := faultenv.LinkRule{From: a.Node, To: a.Peer}
		switch a.Kind {
		case chaos.Cut:
			l.Cut = true
		case chaos.Drop:
			l.Drop = true
		case chaos.Delay:
			l.Delay = a.Delay
		case chaos.Reorder:
			l.Jitter = a.Delay
		case chaos.SlowNode:
			l.To, l.Jitter = chaos.Everyone, a.Delay
		default:
			continue
		}
		if links = append(links, l); !a.OneWay {
			l.From, l.To = l.To, l.From
			links = append(links, l)
		}
	}
	return links
}

// Disk contains the rules for the disk of a node.
type Disk struct {
	// Delay is added to each write and sync.
	Delay time.Duration
	// Full is set if each write fails, because no space is left.
	Full bool
}

// Disk returns the rules for the disk of a node. Of several delays, the longest one counts.
func (s Faults) Disk(id int) (d Disk) {
	for _, a := range s.Active {
		if ofDisk(a.Fault) && a.Node == strconv.Itoa(id) {
			d.Delay, d.Full = max(d.Delay, a.Delay), d.Full || a.Kind == chaos.FullDisk
		}
	}
	return d
}

// Isolated reports whether a node is paused, or cut off from all others.
func (s Faults) Isolated(id int) bool {
	return s.Has(id, chaos.Pause) || slices.ContainsFunc(s.Active, func(a Active) bool { return of(id, chaos.Cut)(a) && a.Peer == chaos.Everyone })
}
