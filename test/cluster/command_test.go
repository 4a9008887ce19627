package cluster_test

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/quorate/quorate/test/cluster"
)

// `quorate dev -- COMMAND` runs the command beside a cluster that serves, and exits with the command's code.
func TestCommandBesideCluster(t *testing.T) {
	t.Parallel()
	binary := cluster.Build(t)
	script := `"$0" topic create orders >&2 && test "$KAFKA_BOOTSTRAP_SERVERS" && { "$0" status; exit 7; }` // status fails if the disk is nearly full
	cmd := exec.Command(binary, "dev", "--nodes", "1", "--port-base", "0", "--", "sh", "-c", script, binary)
	cmd.Env = append(cmd.Environ(), "QUORATE_CONTROLLERS=127.0.0.1:1") // dev replaces it
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if code := cmd.ProcessState.ExitCode(); code != 7 {
		t.Errorf("exit code %d, %v\n%s%s", code, err, out, errs.String())
	}
	if !strings.Contains(string(out), "1 of 1 in service") || strings.Contains(string(out), "ready ") {
		t.Errorf("stdout is not the command's:\n%s", out)
	}
}

// The command gets the certificate and the password of admin. It finds the only mechanism that the broker offers.
func TestCommandBesideSecureCluster(t *testing.T) {
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), cluster.Build(t), "dev", "--secure", "--nodes", "1", "--port-base", "0", "--set", "sasl.enabled.mechanisms=PLAIN", "--",
		"quorate", "group", "list")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}

// The command ends during the first round. The recovery is still checked, here of a node with both roles.
func TestChaosWithShortCommand(t *testing.T) {
	t.Parallel()
	cmd := exec.CommandContext(t.Context(), cluster.Build(t), "dev", "--nodes", "1", "--port-base", "0", "--faults", "--",
		"quorate", "chaos", "--seed", "861439", "--faults", "pause", "--", "sleep", "0.2")
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Count(string(out), "round ") != strings.Count(string(out), "s  recovered") {
		t.Errorf("%v\n%s", err, out)
	}
}
