package cluster_test

import (
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// The commands of quorate fault act on the named nodes, and the printed commands undo them.
func TestFaultCommands(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{Faults: true, Set: []string{"broker.session.timeout.ms=3000", "broker.heartbeat.interval.ms=500"}})
	c.Must(t, "topic", "create", "orders", "--partitions", "1", "--replication-factor", "3")

	// inject runs a command and returns the id of the node, and the arguments of the command that undoes it.
	inject := func(args ...string) (node int, undo []string) {
		t.Helper()
		var out struct {
			Fault       struct{ Node string }
			UndoCommand string
		}
		if err := json.Unmarshal([]byte(c.Must(t, append([]string{"fault", "-o", "json"}, args...)...)), &out); err != nil {
			t.Fatal(err)
		}
		node, _ = strconv.Atoi(out.Fault.Node)
		command, _, _ := strings.Cut(strings.TrimPrefix(out.UndoCommand, "quorate "), " --cluster")
		return node, strings.Fields(command)
	}
	state := func(node int) string {
		t.Helper()
		var out struct {
			Nodes []struct {
				ID    int
				State string
			}
		}
		if err := json.Unmarshal([]byte(c.Must(t, "fault", "list", "-o", "json")), &out); err != nil {
			t.Fatal(err)
		}
		for _, n := range out.Nodes {
			if n.ID == node {
				return n.State
			}
		}
		return "missing"
	}
	newLeader := func(old int) {
		t.Helper()
		cluster.Eventually(t, 30*time.Second, "another leader", func() error {
			if now := c.Leader(t, "orders", 0); now == old || now < 0 {
				return fmt.Errorf("leader %d", now)
			}
			return nil
		})
	}

	leader := c.Leader(t, "orders", 0)
	killed, undo := inject("kill", "leader:orders-0")
	if killed != leader || state(killed) != "ended" {
		t.Errorf("killed node %d, which is %s; the leader was %d", killed, state(killed), leader)
	}
	if _, errs, code := c.CLI(t, "fault", "pause", strconv.Itoa(killed)); code != 1 || !strings.Contains(errs, "fault restart "+strconv.Itoa(killed)) {
		t.Errorf("pause of a dead node: exit %d, %s", code, errs)
	}
	if out, errs, code := c.CLI(t, "chaos", "--for", "1ms"); code != 1 || out != "" || !strings.Contains(errs, "quorate fault heal") {
		t.Errorf("chaos with a dead node: exit %d, %s%s", code, out, errs)
	}
	newLeader(killed)
	c.Must(t, undo...)

	active, undo := inject("cut", "active")
	cluster.Eventually(t, 30*time.Second, "another active controller", func() error {
		if now, _ := inject("kill", "active", "--dry-run"); now == active {
			return fmt.Errorf("controller %d is active", now)
		}
		return nil
	})
	c.Must(t, undo...)

	paused, _ := inject("pause", "active", "--for", "1s")
	cluster.Eventually(t, 30*time.Second, "the end of the pause", func() error {
		if now := state(paused); now != "running" {
			return fmt.Errorf("node %d is %s", paused, now)
		}
		return nil
	})

	inject("pause", "2")
	if inject("heal", "2"); state(2) != "running" {
		t.Errorf("node 2 is %s after it was healed", state(2))
	}

	// The process of a controller ends if its disk is full. Healing starts it again.
	full, _ := inject("full-disk", "active")
	c.CLI(t, "topic", "create", "other", "--partitions", "1")
	cluster.Eventually(t, 30*time.Second, "the end of the controller", func() error {
		if now := state(full); now != "ended" {
			return fmt.Errorf("controller %d is %s", full, now)
		}
		return nil
	})
	c.Must(t, "fault", "heal")

	// Wiped nodes copy the data of the others, and a wiped controller joins the quorum again.
	c.WholeISRs(t, 60*time.Second)
	follower, _ := inject("wipe", "follower:orders-0", "--dry-run")
	epoch := c.BrokerEpoch(t, follower)
	inject("wipe", strconv.Itoa(follower))
	inject("flip-byte", "1001", "*.bolt")
	if log := c.LogOf(t, 1001); strings.Count(log, "quorate fault flip-byte: ") != 2 {
		t.Errorf("the log does not name the two damaged files:\n%s", log)
	}
	inject("wipe", "1001")
	cluster.Eventually(t, 30*time.Second, "the registration of the wiped broker", func() error {
		if now := c.BrokerEpoch(t, follower); now == epoch {
			return fmt.Errorf("epoch %d", now)
		}
		return nil
	})
	c.WholeISRs(t, 60*time.Second)
	if state(follower) != "running" || !strings.Contains(c.Must(t, "quorum", "status"), "1001  voter") {
		t.Errorf("%s\n%s", c.Must(t, "fault", "list"), c.Must(t, "quorum", "status"))
	}
	c.SameDumps(t)
	if log := c.Output(); !strings.Contains(log, "killed by quorate fault; restart it with: quorate fault restart") {
		t.Errorf("dev printed:\n%s", log)
	}
}
