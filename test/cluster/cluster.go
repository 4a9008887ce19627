package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	model "github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/waittest"
	"github.com/quorate/quorate/test/quoratetest"
)

const (
	// readyWait is the time limit for the start of a cluster. A busy machine may need it.
	readyWait = 90 * time.Second
	// stopWait is the time limit for the end of dev. It is a little longer than the time that dev has to stop its
	// nodes.
	stopWait = 45 * time.Second
	// checkPause is the pause between two checks of a condition. Most checks start a command.
	checkPause = 50 * time.Millisecond
	// commandWait is the time limit for one command.
	commandWait = 60 * time.Second
)

// Options are the options for starting a cluster.
type Options struct {
	Controllers, Brokers int
	// Combined starts one node with both roles instead.
	Combined bool
	Set      []string
	// Dir is the cluster's directory, which is kept after the test. If Dir is empty, a temporary directory is used.
	Dir string
	// Env contains additional environment variables for dev and all nodes.
	Env []string
	// Faults enables the commands of `quorate fault`.
	Faults bool
	// Secure starts the cluster with TLS, SCRAM and ACLs. Commands then run as its super user.
	Secure bool
	// ReleaseVersion is a release of Apache Kafka whose brokers the cluster admits. Brokers is then 0 by default.
	ReleaseVersion string
	// Binary is the path of the program to run. If it is empty, the result of Build is used.
	Binary string
}

// Node is the description of a node in cluster.json.
type Node struct {
	ID        int               `json:"id"`
	Roles     []string          `json:"roles"`
	PID       int               `json:"pid"`
	Argv      []string          `json:"argv"`
	Config    string            `json:"config"`
	DataDir   string            `json:"dataDir"`
	Log       string            `json:"log"`
	Addresses map[string]string `json:"addresses"`
}

// Cluster is a running `quorate dev` process with its nodes.
type Cluster struct {
	Dir         string
	Binary      string
	ClusterID   string   `json:"clusterId"`
	Kafka       []string `json:"kafka"`
	Controllers []string `json:"controllers"`
	Nodes       []Node   `json:"nodes"`
	Secure      bool     `json:"secure"`

	dev    *exec.Cmd
	exited chan struct{}
	output *lockedBuffer
	began  time.Time
	// memory and command replace the processes in a [Scenario].
	memory  *quoratetest.Cluster
	command Command

	mu sync.Mutex
	// restarted contains the pid of the last process that the test has started for each node.
	restarted map[int]int
	faults    model.Faults
}

var build struct {
	sync.Once
	path string
	err  error
}

// Build builds the program and returns its path. It builds once for each test process. If QUORATE_BIN is set, Build
// returns its value instead.
func Build(t testing.TB) string {
	t.Helper()
	build.Do(func() {
		if path := os.Getenv("QUORATE_BIN"); path != "" {
			build.path = path
			return
		}
		// Use the same path for every test run of a checkout. The file is large, and a new one for each run would fill
		// the disk.
		checkout, err := filepath.Abs(filepath.Join("..", ".."))
		if err != nil {
			build.err = err
			return
		}
		place := fnv.New64a()
		place.Write([]byte(checkout))
		dir := filepath.Join(os.TempDir(), fmt.Sprintf("quorate-test-bin-%d-%x", os.Getuid(), place.Sum64()))
		if build.err = os.MkdirAll(dir, 0o755); build.err != nil {
			return
		}
		build.path = filepath.Join(dir, "quorate")
		cmd := exec.Command("go", "build", "-tags", "quorate_hooks", "-o", build.path, "github.com/quorate/quorate/cmd/quorate")
		if out, err := cmd.CombinedOutput(); err != nil {
			build.err = fmt.Errorf("%w\n%s", err, out)
		}
	})
	if build.err != nil {
		t.Fatalf("build: %v", build.err)
	}
	return build.path
}

// Start runs `quorate dev` and waits until the cluster is ready. The cluster stops when the test ends.
func Start(t testing.TB, o Options) *Cluster {
	t.Helper()
	if o.Binary == "" {
		o.Binary = Build(t)
	}
	dir := o.Dir
	if dir == "" {
		made, err := os.MkdirTemp("", "quorate-cluster")
		if err != nil {
			t.Fatal(err)
		}
		dir = made
		t.Cleanup(func() {
			if t.Failed() {
				t.Logf("data and logs are kept in %s", dir)
				return
			}
			os.RemoveAll(dir)
		})
	}
	args := []string{"dev", "--dir", dir, "--port-base", "0"}
	if o.Controllers > 0 {
		args = append(args, "--controllers", fmt.Sprint(o.Controllers))
	}
	if o.Brokers > 0 {
		args = append(args, "--brokers", fmt.Sprint(o.Brokers))
	}
	if o.ReleaseVersion != "" {
		args = append(args, "--release-version", o.ReleaseVersion, "--brokers", fmt.Sprint(o.Brokers))
	}
	if o.Combined {
		args = append(args, "--nodes", "1")
	}
	for _, s := range o.Set {
		args = append(args, "--set", s)
	}
	if o.Faults {
		args = append(args, "--faults")
	}
	if o.Secure {
		args = append(args, "--secure")
	}
	c := &Cluster{Dir: dir, Binary: o.Binary, exited: make(chan struct{}), output: &lockedBuffer{}, began: time.Now()}
	c.dev = exec.Command(o.Binary, args...)
	c.dev.Env = append(os.Environ(), o.Env...)
	c.dev.Stdout, c.dev.Stderr = c.output, c.output
	c.dev.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := c.dev.Start(); err != nil {
		t.Fatal(err)
	}
	go func() { _ = c.dev.Wait(); close(c.exited) }()
	t.Cleanup(func() { c.Stop(t) })
	Eventually(t, readyWait, "dev is ready", func() error {
		select {
		case <-c.exited:
			t.Fatalf("dev ended: %v\n%s", c.dev.ProcessState, c.output)
		default:
		}
		if !strings.Contains("\n"+c.output.String(), "\nready") {
			return fmt.Errorf("not yet:\n%s", c.output)
		}
		return nil
	})
	c.reload(t)
	return c
}

func (c *Cluster) reload(t testing.TB) {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(c.Dir, "cluster.json"))
	if err == nil {
		err = json.Unmarshal(data, c)
	}
	if err != nil {
		t.Fatalf("cluster.json: %v", err)
	}
}

// Output returns the output of dev.
func (c *Cluster) Output() string { return c.output.String() }

// Stop ends the process `quorate dev`, which stops the nodes of the cluster. The test fails if the exit code is not 0,
// or if a process of the cluster still runs.
func (c *Cluster) Stop(t testing.TB) {
	t.Helper()
	select {
	case <-c.exited:
	default:
		_ = c.dev.Process.Signal(syscall.SIGTERM)
	}
	select {
	case <-c.exited:
		if code := c.dev.ProcessState.ExitCode(); code != 0 && !t.Failed() {
			t.Errorf("dev exited with %d:\n%s", code, c.output)
		}
	case <-time.After(stopWait):
		t.Errorf("dev did not stop within %v:\n%s", stopWait, c.output)
		_ = c.dev.Process.Kill()
		<-c.exited
	}
	for _, n := range c.Nodes {
		if pid := c.pid(n); pid > 0 && c.runs(pid, n) {
			t.Errorf("node %d (pid %d) outlived dev", n.ID, pid)
			_ = syscall.Kill(pid, syscall.SIGKILL)
		}
	}
}

// Node returns the node with this id.
func (c *Cluster) Node(t testing.TB, id int) Node {
	t.Helper()
	for _, n := range c.Nodes {
		if n.ID == id {
			return n
		}
	}
	t.Fatalf("no node %d", id)
	return Node{}
}

// pid returns the pid of the node's current process. A process that the test has started may not have written its pid
// to the data directory yet. Other processes than the first one are only known from there, because cluster.json does not
// contain them.
func (c *Cluster) pid(n Node) int {
	c.mu.Lock()
	restarted := c.restarted[n.ID]
	c.mu.Unlock()
	if restarted != 0 {
		return restarted
	}
	data, err := os.ReadFile(filepath.Join(n.DataDir, "pid"))
	if err != nil {
		return n.PID
	}
	pid := 0
	if _, err := fmt.Sscan(string(data), &pid); err != nil {
		return n.PID
	}
	return pid
}

// runs reports whether pid is still a process of this node. The system may use the pid of an ended process again.
func (c *Cluster) runs(pid int, n Node) bool {
	cmdline, err := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", pid))
	if err != nil || len(cmdline) == 0 {
		return false
	}
	return strings.HasPrefix(string(cmdline), n.Argv[0]+"\x00")
}

// Signal sends a signal to a node's process.
func (c *Cluster) Signal(t testing.TB, id int, sig syscall.Signal) {
	t.Helper()
	n := c.Node(t, id)
	pid := c.pid(n)
	if !c.runs(pid, n) {
		t.Fatalf("node %d (pid %d) does not run", id, pid)
	}
	if err := syscall.Kill(pid, sig); err != nil {
		t.Fatalf("signal node %d: %v", id, err)
	}
}

// gone reports whether a process has completely ended. A zombie process has not: its main thread has ended, but other
// threads may still hold the lock of the data directory.
func gone(pid int) bool {
	_, err := os.Stat(fmt.Sprintf("/proc/%d", pid))
	return errors.Is(err, os.ErrNotExist)
}

// start starts a node that has ended.
func (c *Cluster) start(t testing.TB, n Node, env []string) *exec.Cmd {
	t.Helper()
	log, err := os.OpenFile(n.Log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.Command(n.Argv[0], n.Argv[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(os.Environ(), env...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	c.mu.Lock()
	if c.restarted == nil {
		c.restarted = map[int]int{}
	}
	c.restarted[n.ID] = cmd.Process.Pid
	c.mu.Unlock()
	done := make(chan struct{})
	go func() { _ = cmd.Wait(); close(done) }()
	t.Cleanup(func() {
		select {
		case <-done:
		case <-time.After(time.Second):
			_ = cmd.Process.Kill()
			<-done
		}
	})
	return cmd
}

// CLI runs a command against this cluster, for example `topic list`. It returns the output and the exit code.
func (c *Cluster) CLI(t testing.TB, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), commandWait)
	defer cancel()
	if c.memory != nil {
		return c.command(ctx, c.memory, args)
	}
	cmd := exec.CommandContext(ctx, c.Binary, append(args, "--cluster", c.Dir)...)
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatalf("%v: %v", args, err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// Must runs a command against this cluster and returns its output. The test fails if the exit code is not 0.
func (c *Cluster) Must(t testing.TB, args ...string) string {
	t.Helper()
	out, errs, code := c.CLI(t, args...)
	if code != 0 {
		t.Fatalf("quorate %s: exit %d\n%s%s", strings.Join(args, " "), code, out, errs)
	}
	return out
}

// spaces matches the space between two columns of a table.
var spaces = regexp.MustCompile(" {2,}")

// Does runs a command line, and checks its exit code and that its output contains each of the texts. In the compared and
// the returned output, columns of a table are separated by one space.
func (c *Cluster) Does(t testing.TB, line string, code int, texts ...string) string {
	t.Helper()
	out, errs, got := c.CLI(t, strings.Fields(line)...)
	out = spaces.ReplaceAllString(out, " ")
	if got != code {
		t.Fatalf("quorate %s: exit %d, expected %d\n%s%s", line, got, code, out, errs)
	}
	for _, text := range texts {
		if !strings.Contains(out+errs, text) {
			t.Errorf("quorate %s: no %q in\n%s%s", line, text, out, errs)
		}
	}
	return out
}

// LogOf returns the log of a node.
func (c *Cluster) LogOf(t testing.TB, id int) string {
	t.Helper()
	if c.memory != nil {
		return c.memory.Log(id)
	}
	data, err := os.ReadFile(c.Node(t, id).Log)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

// Eventually calls check repeatedly until it returns nil. If this takes longer than limit, the test fails with the last
// error.
func Eventually(t testing.TB, limit time.Duration, what string, check func() error) {
	t.Helper()
	waittest.Pauses{Min: checkPause, Max: checkPause}.For(t, limit, what, check)
}

type lockedBuffer struct {
	mu  sync.Mutex
	buf bytes.Buffer
}

var _ io.Writer = (*lockedBuffer)(nil)

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.buf.String()
}
