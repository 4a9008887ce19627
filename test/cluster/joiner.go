package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	model "github.com/quorate/quorate/internal/cluster"
)

// StartController formats and starts a controller that is not a member of the quorum yet. The controller is added to
// c.Nodes. It stops when the test ends.
func (c *Cluster) StartController(t testing.TB, id int) Node {
	t.Helper()
	dir := filepath.Join(c.Dir, fmt.Sprintf("joiner-%d", id))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	planned := planControllers(t, 1).Nodes[0]
	planned.ID, planned.DataDir = id, filepath.Join(dir, "data")
	a := planned.Addresses
	n := Node{
		ID: id, Roles: planned.Roles(), DataDir: planned.DataDir, Log: filepath.Join(dir, "log"),
		Addresses: map[string]string{"grpc": a[model.GRPC], "raft": a[model.Raft], "http": a[model.HTTP]},
	}
	config, text := filepath.Join(dir, "server.properties"), c.plan().Properties(planned)
	if err := os.WriteFile(config, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	n.Config = config
	n.Argv = []string{c.Binary, "server", "--config", config}
	out, errs, code := run(t, exec.Command(c.Binary, "format", "--config", config, "--cluster-id", c.ClusterID, "--no-initial-controllers"))
	if code != 0 {
		t.Fatalf("format: exit %d\n%s%s", code, out, errs)
	}
	c.Nodes = append(c.Nodes, n)
	c.Restart(t, id)
	t.Cleanup(func() { c.end(n) })
	return n
}

// end kills a node that was started by StartController.
func (c *Cluster) end(n Node) {
	if pid := c.pid(n); pid > 0 && c.runs(pid, n) {
		_ = syscall.Kill(pid, syscall.SIGKILL)
	}
}

// VotersOf returns the ids of the voters, in ascending order, according to the controller with this id.
func (c *Cluster) VotersOf(t testing.TB, id int) ([]int, error) {
	t.Helper()
	status, err := c.statusOf(t, id)
	if err != nil {
		return nil, err
	}
	var voters []int
	for _, m := range status.GetMembers() {
		if m.GetVoter() {
			voters = append(voters, int(m.GetNodeId()))
		}
	}
	slices.Sort(voters)
	return voters, nil
}
