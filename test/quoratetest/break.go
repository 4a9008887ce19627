package quoratetest

import (
	"context"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/chaos"
)

// Everyone and Clients can be the second node of [Cluster.Cut] and [Cluster.Delay].
const (
	Everyone = -1 // all other nodes, and all clients
	Clients  = -2 // all clients
)

// Kill ends a node immediately, as kill -9 does. The node sends no message about its end, and its connections are
// closed.
func (c *Cluster) Kill(id int) {
	c.t.Helper()
	c.inject(chaos.Fault{Kind: chaos.Kill}, id)
}

// Restart starts a node again, with the data that it had written. If the node runs, Restart kills it first. Use
// [Cluster.WaitISR] to wait until a broker has copied what it missed.
func (c *Cluster) Restart(id int) {
	c.t.Helper()
	c.inject(chaos.Fault{Kind: chaos.Restart}, id)
}

// Pause makes a node unreachable, as if its process had been stopped. Its connections stay open, but transfer no data
// until [Cluster.Resume]. Unlike a stopped process, the node continues to run, so it notices that it receives no answers.
//
// Clients notice a pause or a cut only when their requests time out. By default, this takes up to a minute with many
// clients. Use testing/synctest, so that the test does not wait in real time.
func (c *Cluster) Pause(id int) {
	c.t.Helper()
	c.inject(chaos.Fault{Kind: chaos.Pause}, id)
}

// Resume ends [Cluster.Pause].
func (c *Cluster) Resume(id int) {
	c.t.Helper()
	c.inject(chaos.Fault{Kind: chaos.Resume}, id)
}

// Cut stops the delivery of data between two nodes, in both directions. Connections stay open, and new ones are not
// possible. b can be [Everyone] or [Clients].
func (c *Cluster) Cut(a, b int) {
	c.t.Helper()
	c.inject(chaos.Fault{Kind: chaos.Cut, Peer: name(b)}, a)
}

// Delay delays all data between two nodes, in both directions. b can be [Everyone] or [Clients]. It replaces an
// earlier delay between them.
func (c *Cluster) Delay(a, b int, d time.Duration) {
	c.t.Helper()
	c.inject(chaos.Fault{Kind: chaos.Delay, Peer: name(b), Delay: d}, a)
}

// SlowDisk delays each write and each sync of a node. It is not possible with testing/synctest.
func (c *Cluster) SlowDisk(id int, d time.Duration) {
	c.t.Helper()
	c.inject(chaos.Fault{Kind: chaos.SlowDisk, Delay: d}, id)
}

// FullDisk makes each write of a node fail, because no space is left.
func (c *Cluster) FullDisk(id int) {
	c.t.Helper()
	c.inject(chaos.Fault{Kind: chaos.FullDisk}, id)
}

// Wipe kills a node and starts it with an empty disk. A controller first leaves the quorum, and Wipe waits until it has
// joined again as a new member. The only controller of a cluster cannot be wiped.
func (c *Cluster) Wipe(id int) {
	c.t.Helper()
	c.inject(chaos.Fault{Kind: chaos.Wipe}, id)
}

// Heal ends all faults. Paused nodes continue, and nodes that do not run start again.
func (c *Cluster) Heal() {
	c.t.Helper()
	if err := c.Inject(context.Background(), chaos.Fault{Kind: chaos.Heal}); err != nil {
		c.t.Fatalf("quoratetest: end all faults: %v", err)
	}
}

func (c *Cluster) inject(f chaos.Fault, id int) {
	c.t.Helper()
	f.Node = name(id)
	if err := c.Inject(context.Background(), f); err != nil {
		c.t.Fatalf("quoratetest: %v: %v", f, err)
	}
}

// name returns the name of a node in package chaos.
func name(id int) string {
	switch id {
	case Everyone:
		return chaos.Everyone
	case Clients:
		return chaos.Clients
	}
	return strconv.Itoa(id)
}
