package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/chaos"
	model "github.com/quorate/quorate/internal/cluster"
)

// Kill kills a node with SIGKILL and waits until its process has ended.
func (c *Cluster) Kill(t testing.TB, id int) { t.Helper(); c.mustInject(t, chaos.Kill, id) }

// Pause stops a node with SIGSTOP, and Resume continues it.
func (c *Cluster) Pause(t testing.TB, id int)  { t.Helper(); c.mustInject(t, chaos.Pause, id) }
func (c *Cluster) Resume(t testing.TB, id int) { t.Helper(); c.mustInject(t, chaos.Resume, id) }

// Restart starts a node with its original command line and additional environment variables. If the node runs, it is
// killed first. The result is nil for a cluster in memory.
func (c *Cluster) Restart(t testing.TB, id int, env ...string) *exec.Cmd {
	t.Helper()
	return c.mustInject(t, chaos.Restart, id, env...)
}

// KillIfAlive kills a node and waits until its process has ended. It returns false if the node did not run.
func (c *Cluster) KillIfAlive(t testing.TB, id int) bool {
	t.Helper()
	_, err := c.inject(t, chaos.Fault{Kind: chaos.Kill, Node: strconv.Itoa(c.Node(t, id).ID)})
	return err == nil
}

// KillMachines kills all nodes at the same time. The brokers treat their next start as one after a reboot. No data is removed,
// so the caller decides what the page cache has lost.
func (c *Cluster) KillMachines(t testing.TB) {
	t.Helper()
	if _, err := c.inject(t, chaos.Fault{Kind: chaos.PowerOff, Node: chaos.Everyone}); err != nil {
		t.Fatal(err)
	}
}

func (c *Cluster) mustInject(t testing.TB, kind chaos.Kind, id int, env ...string) *exec.Cmd {
	t.Helper()
	started, err := c.inject(t, chaos.Fault{Kind: kind, Node: strconv.Itoa(id)}, env...)
	if err != nil {
		t.Fatalf("%s %d: %v", kind, id, err)
	}
	return started
}

// inject takes the actions of a fault of processes. It does not ask `quorate dev --faults`, whose nodes have other files
// and connections than those of users, and cannot start with a [Hook].
func (c *Cluster) inject(t testing.TB, f chaos.Fault, env ...string) (started *exec.Cmd, err error) {
	t.Helper()
	if c.memory != nil {
		return nil, c.memory.Inject(t.Context(), f)
	}
	pids := map[int]int{}
	for _, n := range c.Nodes {
		if pid := c.pid(n); c.runs(pid, n) {
			pids[n.ID] = pid
		}
	}
	c.mu.Lock()
	step, err := c.faults.Apply(c.faults.Nodes(c.plan(), func(id int) bool { return pids[id] != 0 }), f, 0)
	if err == nil {
		c.faults = step.Faults
	}
	c.mu.Unlock()
	signals := map[model.Op]syscall.Signal{model.Pause: syscall.SIGSTOP, model.Halt: syscall.SIGSTOP, model.Resume: syscall.SIGCONT, model.Kill: syscall.SIGKILL}
	for _, a := range step.Actions {
		if sig, ok := signals[a.Op]; ok {
			if failed := syscall.Kill(pids[a.Node], sig); !errors.Is(failed, syscall.ESRCH) { // a hook may have just ended it
				err = errors.Join(err, failed)
			}
		}
		switch a.Op {
		case model.Kill:
			awaitExit(t, pids[a.Node])
		case model.DropUnsynced:
			err = errors.Join(err, reboot(c.Node(t, a.Node)))
		case model.Start:
			started = c.start(t, c.Node(t, a.Node), env)
		}
	}
	return started, err
}

// plan returns the plan that cluster.json contains.
func (c *Cluster) plan() model.Plan {
	p := model.Plan{ClusterID: c.ClusterID}
	for _, n := range c.Nodes {
		a := n.Addresses
		p.Nodes = append(p.Nodes, model.Node{
			ID: n.ID, Controller: slices.Contains(n.Roles, "controller"), Broker: slices.Contains(n.Roles, "broker"),
			Addresses: model.Addresses{model.Kafka: a["kafka"], model.GRPC: a["grpc"], model.Raft: a["raft"], model.HTTP: a["http"]},
		})
	}
	return p
}

func awaitExit(t testing.TB, pid int) {
	t.Helper()
	Eventually(t, 20*time.Second, "the process has exited", func() error {
		if !gone(pid) {
			return fmt.Errorf("pid %d", pid)
		}
		return nil
	})
}

var bootID = regexp.MustCompile(`"bootId":"[^"]*"`)

// reboot changes the boot id that a broker has recorded.
func reboot(n Node) error {
	if !slices.Contains(n.Roles, "broker") {
		return nil
	}
	path := filepath.Join(n.DataDir, ".quorate_life")
	data, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return os.WriteFile(path, bootID.ReplaceAll(data, []byte(`"bootId":"earlier"`)), 0o600)
}
