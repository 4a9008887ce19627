package quoratetest_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/test/quoratetest"
)

// With each fault of the leader, a producer continues, another broker leads if necessary, and the broker catches up
// after the end of the fault.
func TestFaultsOfALeader(t *testing.T) {
	for _, f := range []struct {
		name   string
		begin  func(c *quoratetest.Cluster, leader int)
		end    func(c *quoratetest.Cluster, leader int)
		leaves bool // the leader changes
	}{
		{"kill", (*quoratetest.Cluster).Kill, (*quoratetest.Cluster).Restart, true},
		{"pause", (*quoratetest.Cluster).Pause, (*quoratetest.Cluster).Resume, true},
		{"cut", func(c *quoratetest.Cluster, leader int) { c.Cut(leader, quoratetest.Everyone) }, heal, true},
		{"delay", func(c *quoratetest.Cluster, leader int) { c.Delay(leader, quoratetest.Everyone, 100*time.Millisecond) }, heal, false},
		{"full disk", (*quoratetest.Cluster).FullDisk, heal, true},
	} {
		t.Run(f.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := quoratetest.New(t)
				c.CreateTopic("orders", 1)
				c.Produce("orders", "before")
				old := c.Leader("orders", 0)
				f.begin(c, old)
				c.Produce("orders", "during")
				if next := c.Leader("orders", 0); (next != old) != f.leaves {
					t.Errorf("broker %d leads, and broker %d did before", next, old)
				}
				f.end(c, old)
				c.WaitISR()
				c.Produce("orders", "after")
			})
		})
	}
}

func heal(c *quoratetest.Cluster, _ int) { c.Heal() }

// A wiped broker copies all its data from the others.
func TestWipe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t)
		c.CreateTopic("orders", 1)
		c.Produce("orders", "a")
		leader := c.Leader("orders", 0)
		if err := c.Inject(t.Context(), chaos.Fault{Kind: chaos.Wipe, Node: strconv.Itoa(leader)}); err != nil {
			t.Fatal(err)
		}
		c.WaitISR("orders")
	})
}

// A cluster with three controllers continues when the active one is killed.
func TestKillActiveController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t, quoratetest.Controllers(3), quoratetest.Set("num.partitions", "2"))
		active := c.Controller()
		c.Kill(active)
		c.CreateTopic("orders", 1)
		if next := c.Controller(); next == active {
			t.Errorf("controller %d is still active", active)
		}
		c.Restart(active)
		c.Produce("other", "a", "b") // creates the topic
		c.WaitISR()
	})
}

// A controller that cannot write its term ends, but the process of the test does not.
func TestElectionWithFullDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t, quoratetest.Controllers(3), quoratetest.Brokers(0))
		<-time.After(5 * time.Second) // until the controllers have nothing left to write
		c.Kill(c.Controller())
		for _, id := range []string{"1001", "1002", "1003"} {
			if err := c.Inject(t.Context(), chaos.Fault{Kind: chaos.FullDisk, Node: id}); err != nil {
				t.Fatal(err)
			}
		}
		<-time.After(5 * time.Second)
		c.Heal()
		c.Controller()
	})
}

// The files of a log without records are not synced. Their loss must not leave the partition without a leader.
func TestPowerLossAfterCreatingATopic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.New(t, quoratetest.Brokers(1), quoratetest.LoseUnsynced())
		c.CreateTopic("orders", 20)
		c.Restart(1)
		<-time.After(5 * time.Second) // until the new process has registered
		c.WaitISR("orders")
	})
}
