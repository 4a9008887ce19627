package chaos

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/env/faultenv"
)

// ErrNoFiles is wrapped by the error for a fault whose pattern of files matches nothing. The node is then unchanged.
var ErrNoFiles = errors.New("no file matches")

// Kind is the kind of a fault.
type Kind string

// The kinds of faults. Resume, Restart and Heal end other faults.
const (
	// Kill ends a node immediately, as kill -9 does.
	Kill Kind = "kill"
	// Restart starts a node again. If the node runs, it is killed first.
	Restart Kind = "restart"
	// Wipe kills a node and removes its data. The node starts again with an empty, newly formatted directory.
	Wipe Kind = "wipe"
	// CutTail kills a node, removes the ends of its files, and starts it again. Only clusters of processes support it.
	CutTail Kind = "cut-tail"
	// FlipByte is like CutTail, but inverts one byte of each file.
	FlipByte Kind = "flip-byte"
	// Pause stops a node without ending it. Its connections stay open.
	Pause Kind = "pause"
	// Resume continues a paused node.
	Resume Kind = "resume"
	// Cut stops the delivery of data between two nodes. Connections stay open.
	Cut Kind = "cut"
	// Delay delays all data between two nodes.
	Delay Kind = "delay"
	// Drop closes connections between two nodes again and again, in the middle of messages.
	Drop Kind = "drop"
	// SlowDisk delays each write and sync of a node.
	SlowDisk Kind = "slow-disk"
	// FullDisk makes each write of a node fail, because no space is left.
	FullDisk Kind = "full-disk"
	// Clock changes the time of day of a node by Delay, as an operator or NTP does. Only clusters inside a test support
	// it.
	Clock Kind = "clock"
	// PowerLoss is like Kill, but the node loses a random part of the data that it has not synced. Only clusters inside a
	// test support it.
	PowerLoss Kind = "power-loss"
	// PowerOff ends nodes at the same moment, and discards everything that they have not synced. Node may be [Everyone]
	// or several ids, separated by commas.
	PowerOff Kind = "power-off"
	// Corrupt damages one file of a node, whether the node runs or not. See [Fault.Locate].
	Corrupt Kind = "corrupt"
	// DetachDisk makes each call to the disk of a node fail with an I/O error. At the next start of the node, the disk is
	// mounted again without the unsynced data, and the machine has not restarted. Only clusters inside a test support it.
	DetachDisk Kind = "detach-disk"
	// WriteError lets the write-back of a node's unsynced data fail once. The data is lost, and the next sync of each affected
	// file fails, unless the node is restarted first. Only clusters inside a test support it.
	WriteError Kind = "write-error"
	// Reorder delays each message between two nodes by a random time up to Delay, so that messages on different connections
	// overtake each other. Only clusters inside a test support it.
	Reorder Kind = "reorder"
	// SlowNode combines SlowDisk with Reorder for all connections of a node. Only clusters inside a test support it.
	SlowNode Kind = "slow-node"
	// Heal ends the faults of a link or of the disk of a node. Without a node, it ends all faults: it also resumes and
	// restarts nodes.
	Heal Kind = "heal"
)

// DropsUnsynced reports whether a node with this fault can lose what it has not synced.
func (k Kind) DropsUnsynced() bool { return k.cutsPower() || k == DetachDisk || k == WriteError }

func (k Kind) cutsPower() bool { return k == PowerOff || k == PowerLoss }

// mayLoseLogs reports whether a node can come back from a fault with an empty directory.
func (k Kind) mayLoseLogs() bool { return k == Wipe || k == CutTail || k == FlipByte }

// damages reports whether a fault changes files that were synced.
func (k Kind) damages() bool { return k == CutTail || k == FlipByte || k == Corrupt }

// Everyone and Clients are names for the peers of a node.
const (
	Everyone = "*"       // all other nodes, and all clients
	Clients  = "clients" // all Kafka clients
)

// Fault is a fault in a cluster, or the end of one.
type Fault struct {
	Kind Kind `json:"kind"`
	// Node is the id of the node that has the fault. It is empty if Heal ends all faults.
	Node string `json:"node,omitempty"`
	// Peer is the other end of the link for Cut, Delay, Drop and Heal: the id of a node, Everyone or Clients.
	Peer string `json:"peer,omitempty"`
	// OneWay limits Cut, Delay and Drop to the data from Node to Peer.
	OneWay bool `json:"oneWay,omitempty"`
	// Delay is the duration for the kinds Delay, Reorder, SlowDisk, SlowNode and Clock. For Clock it may be negative.
	Delay time.Duration `json:"delay,omitempty"`
	// Files is the pattern of the file names for CutTail, FlipByte and Corrupt, for example *.log.
	Files string `json:"files,omitempty"`
	// Partition is the replica that Corrupt damages, for example orders-0. It may be a pattern.
	Partition string `json:"partition,omitempty"`
	// Offset is the place of Corrupt: a byte of the file if Files is set, and otherwise a record. It may be [Anywhere].
	Offset int64 `json:"offset,omitempty"`
	// Damage is what Corrupt does. Empty means that one bit changes.
	Damage faultenv.Damage `json:"damage,omitempty"`
}

// Affects reports whether Node includes the node with this id.
func (f Fault) Affects(id int) bool {
	return f.Node == Everyone || slices.Contains(strings.Split(f.Node, ","), strconv.Itoa(id))
}

// Undo returns the fault that ends f. ok is false if f has no effect that could be ended.
func (f Fault) Undo() (undo Fault, ok bool) {
	switch f.Kind {
	case Kill, PowerLoss, PowerOff, DetachDisk, WriteError:
		return Fault{Kind: Restart, Node: f.Node}, true
	case Pause:
		return Fault{Kind: Resume, Node: f.Node}, true
	case Cut, Delay, Drop, Reorder:
		return Fault{Kind: Heal, Node: f.Node, Peer: f.Peer}, true
	case Clock:
		return Fault{Kind: Clock, Node: f.Node, Delay: -f.Delay}, true
	case SlowDisk, SlowNode, FullDisk:
		return Fault{Kind: Heal, Node: f.Node}, true
	}
	return Fault{}, false
}
