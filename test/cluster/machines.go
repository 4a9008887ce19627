package cluster

import (
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"testing"
)

var bootID = regexp.MustCompile(`"bootId":"[^"]*"`)

// KillMachines kills all nodes at the same time. The brokers treat their next start as one after a reboot. No data is removed,
// so the caller decides what the page cache has lost.
func (c *Cluster) KillMachines(t testing.TB) {
	t.Helper()
	for _, n := range c.Nodes {
		c.Signal(t, n.ID, syscall.SIGSTOP)
	}
	for _, n := range c.Nodes {
		c.Kill(t, n.ID)
	}
	for _, id := range c.IDs("broker") {
		path := filepath.Join(c.Node(t, id).DataDir, ".quorate_life")
		data, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, bootID.ReplaceAll(data, []byte(`"bootId":"earlier"`)), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
