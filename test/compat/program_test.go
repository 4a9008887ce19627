package compat

import (
	"os/exec"
	"testing"

	"github.com/quorate/quorate/quorum/quorumtest"
)

func TestProgramOfFirstReleaseCreatesATopic(t *testing.T) {
	c := quorumtest.Start(t, quorumtest.Options{Controllers: 1, RealNetwork: true})
	c.RegisterBroker(t, 1)
	out, err := exec.CommandContext(t.Context(), "go", "run", "./testdata/0.1.0/program", c.Client.Known()[0], orders).CombinedOutput()
	if err != nil || string(out) != "created orders\n" {
		t.Fatalf("%v: %s", err, out)
	}
	if n := c.Active(t).Node.Metadata().PartitionCount(); n != 2 {
		t.Errorf("the controller has %d partitions, want 2", n)
	}
}
