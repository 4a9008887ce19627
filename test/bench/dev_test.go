package bench

import (
	"bufio"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// BenchmarkDevReady measures the milliseconds from the command `quorate dev` until the cluster is ready.
// The reference is a command of the same program that does almost nothing.
func BenchmarkDevReady(b *testing.B) {
	program := cluster.Build(b)
	for _, size := range []struct{ name, flag string }{{"six", "--brokers=3"}, {"one", "--nodes=1"}} {
		b.Run(size.name, func(b *testing.B) {
			var rounds Rounds
			for b.Loop() {
				rounds.Add(timeUntilLine(b, exec.Command(program, "dev", "--port-base=0", size.flag, "--", "echo", "ready"), "ready"),
					timeUntilLine(b, exec.Command(program, "random-uuid"), ""))
			}
			rounds.Report(b)
		})
	}
}

// timeUntilLine runs a command to its end. It returns the milliseconds until the command printed a line with the prefix.
func timeUntilLine(b *testing.B, command *exec.Cmd, prefix string) float64 {
	b.Helper()
	output, err := command.StdoutPipe()
	if err != nil {
		b.Fatal(err)
	}
	command.Stderr = command.Stdout
	began := time.Now()
	if err := command.Start(); err != nil {
		b.Fatal(err)
	}
	var took time.Duration
	for lines := bufio.NewScanner(output); lines.Scan(); {
		if took == 0 && strings.HasPrefix(lines.Text(), prefix) {
			took = time.Since(began)
		}
	}
	if err := command.Wait(); err != nil || took == 0 {
		b.Fatalf("%v failed or printed no line that begins with %q: %v", command, prefix, err)
	}
	return milliseconds(took)
}
