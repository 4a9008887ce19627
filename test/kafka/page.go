package kafka

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// pageWait limits the commands of one section.
const pageWait = 10 * time.Minute

var (
	shellBlock = regexp.MustCompile("(?ms)^```sh\n(.*?)^```$")
	pagePort   = regexp.MustCompile(`\b9\d{3}\b`)
)

// RunPage runs the shell blocks below a "##" heading of docs/kafka.md as one script, and returns its output. The test fails
// if a command fails. The script runs in dir, with quorate and Kafka's scripts in its PATH, and with further variables.
//
// The numbers from 9000 to 9999 are replaced by other ports. Processes that the script leaves running end with the test.
func (r *Release) RunPage(t testing.TB, heading, dir string, variables ...string) string {
	t.Helper()
	page, err := os.ReadFile(filepath.Join("..", "..", "docs", "kafka.md"))
	_, section, _ := strings.Cut(string(page), "\n## "+heading+"\n")
	section, _, _ = strings.Cut(section, "\n## ")
	var script string
	for _, block := range shellBlock.FindAllStringSubmatch(section, -1) {
		script += block[1]
	}
	if err != nil || script == "" {
		t.Fatalf("docs/kafka.md has no commands below %q: %v", heading, err)
	}
	shift := 3000 + rand.IntN(19000)
	script = pagePort.ReplaceAllStringFunc(strings.ReplaceAll(script, "quorate dev", "quorate dev --port-base 9092"), func(port string) string {
		n, _ := strconv.Atoi(port)
		return strconv.Itoa(n + shift)
	})
	log, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	ctx, cancel := context.WithTimeout(t.Context(), pageWait)
	defer cancel()
	cmd := exec.CommandContext(ctx, "bash", "-exo", "pipefail", "-c", script)
	cmd.Dir, cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = dir, log, log, &syscall.SysProcAttr{Setpgid: true}
	cmd.Env = append(append(os.Environ(), "PATH="+r.Bin(t)+":"+os.Getenv("PATH")), variables...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { endGroup(cmd.Process.Pid) })
	err = cmd.Wait()
	output, _ := os.ReadFile(log.Name())
	if err != nil {
		t.Fatalf("the commands below %q: %v\n%s", heading, err, output)
	}
	return string(output)
}

// endGroup stops the processes of a group, and kills those that still run after a limit.
func endGroup(id int) {
	_ = syscall.Kill(-id, syscall.SIGTERM)
	for range 150 {
		if syscall.Kill(-id, 0) != nil {
			return
		}
		time.Sleep(100 * time.Millisecond)
	}
	_ = syscall.Kill(-id, syscall.SIGKILL)
}

// Bin returns a directory with the program quorate, and with scripts that have the names of Kafka's scripts, such as
// kafka-topics.sh. The Maven artifacts contain no scripts. Each script starts its own JVM.
func (r *Release) Bin(t testing.TB) string {
	t.Helper()
	dir := t.TempDir()
	write := func(name, class, level string) {
		words := r.Java(append(slices.Clone(quickStart), "-Xmx384m", "-Dorg.slf4j.simpleLogger.defaultLogLevel="+level, class)...).Args
		if err := os.WriteFile(filepath.Join(dir, name+".sh"), fmt.Appendf(nil, "#!/bin/sh\nexec '%s' \"$@\"\n", strings.Join(words, "' '")), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	write("kafka-server-start", "kafka.Kafka", "info")
	for name, class := range mainClasses {
		write(name, r.classes[class], "warn")
	}
	if err := os.Symlink(cluster.Build(t), filepath.Join(dir, "quorate")); err != nil {
		t.Fatal(err)
	}
	return dir
}
