package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	model "github.com/quorate/quorate/internal/cluster"
)

// Solo is a controller that the test formats and starts itself, without `quorate dev`. It is usually the only node of
// its cluster.
type Solo struct {
	ID                   int
	Dir, Config, DataDir string
	ClusterID, Directory string
	GRPC, Raft, HTTP     string

	binary  string
	initial string // value of --initial-controllers
}

// NewSolo writes the configuration of a controller. It neither formats nor starts the controller.
func NewSolo(t testing.TB) *Solo {
	t.Helper()
	return NewControllers(t, 1)[0]
}

// NewControllers writes the configurations of the controllers of one cluster. It neither formats nor starts them.
func NewControllers(t testing.TB, count int) []*Solo {
	t.Helper()
	p := planControllers(t, count)
	p.ClusterID = uuid(t)
	var all []*Solo
	var initial []string
	for _, n := range p.Nodes {
		a := n.Addresses
		s := &Solo{ID: n.ID, Dir: t.TempDir(), binary: Build(t), ClusterID: p.ClusterID, Directory: uuid(t), GRPC: a[model.GRPC], Raft: a[model.Raft], HTTP: a[model.HTTP]}
		s.Config, s.DataDir = filepath.Join(s.Dir, "server.properties"), filepath.Join(s.Dir, "home", "data")
		n.DataDir = s.DataDir
		if err := errors.Join(os.Mkdir(filepath.Dir(s.DataDir), 0o755), os.WriteFile(s.Config, []byte(p.Properties(n)), 0o644)); err != nil {
			t.Fatal(err)
		}
		all, initial = append(all, s), append(initial, fmt.Sprintf("%d@%s:%s", s.ID, s.Raft, s.Directory))
	}
	for _, s := range all {
		s.initial = strings.Join(initial, ",")
	}
	return all
}

// planControllers returns the plan of controllers on free ports.
func planControllers(t testing.TB, count int) model.Plan {
	t.Helper()
	p, _ := model.Shape{Controllers: count}.Plan("", func(model.Node, model.Listener, int) (string, error) { return freeAddress(t), nil })
	return p
}

// Format returns the command-line arguments that format the data directory.
func (s *Solo) Format() []string {
	return []string{"format", "--config", s.Config, "--cluster-id", s.ClusterID, "--initial-controllers", s.initial}
}

func uuid(t testing.TB) string {
	t.Helper()
	out, errs, code := Run(t, "random-uuid")
	if code != 0 {
		t.Fatalf("random-uuid: exit %d: %s", code, errs)
	}
	return strings.TrimSpace(out)
}

// Server returns the command-line arguments that run the controller.
func (s *Solo) Server() []string { return []string{"server", "--config", s.Config} }

// Start starts the controller and returns immediately. The output of the controller goes to log. The controller is
// killed when the test ends.
func (s *Solo) Start(t testing.TB, log *os.File) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(s.binary, s.Server()...)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Kill(cmd) })
	return cmd
}

// Kill kills the controller if it still runs.
func (s *Solo) Kill(cmd *exec.Cmd) {
	if cmd.ProcessState == nil {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	}
}

// Serves checks that the controller can start and stop. It waits until the controller is ready, stops it, and expects
// exit code 0.
func (s *Solo) Serves(t testing.TB) {
	t.Helper()
	var log bytes.Buffer
	cmd := exec.Command(s.binary, s.Server()...)
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	stop := func(sig syscall.Signal) error { _ = cmd.Process.Signal(sig); return <-ended }
	deadline := time.NewTimer(readyWait)
	defer deadline.Stop()
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for {
		err := readyz(s.HTTP)
		if err == nil {
			break
		}
		select {
		case <-ended:
			t.Fatalf("the controller ended:\n%s", log.String())
		case <-deadline.C:
			_ = stop(syscall.SIGKILL)
			t.Fatalf("the controller is not ready: %v\n%s", err, log.String())
		case <-poll.C:
		}
	}
	if err := stop(syscall.SIGTERM); err != nil {
		t.Fatalf("stop: %v\n%s", err, log.String())
	}
}

// Run runs the program with these arguments until it ends. It returns the output and the exit code.
func Run(t testing.TB, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return run(t, exec.Command(Build(t), args...))
}

// RunNode runs the command line of a node with additional arguments until the process ends. It returns the output and
// the exit code.
func (c *Cluster) RunNode(t testing.TB, id int, extra ...string) (stdout, stderr string, code int) {
	t.Helper()
	n := c.Node(t, id)
	return run(t, exec.Command(n.Argv[0], append(n.Argv[1:], extra...)...))
}

func run(t testing.TB, cmd *exec.Cmd) (stdout, stderr string, code int) {
	t.Helper()
	var out, errs bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errs
	limit := time.AfterFunc(commandWait, func() { _ = cmd.Process.Kill() })
	defer limit.Stop()
	err := cmd.Run()
	var exit *exec.ExitError
	if err != nil && !errors.As(err, &exit) {
		t.Fatalf("%v: %v", cmd.Args, err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// freeAddress returns a loopback address with a free port. The port is below the range that the system uses for
// outgoing connections.
func freeAddress(t testing.TB) string {
	t.Helper()
	for range 100 {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", 12000+rand.IntN(20000)))
		if err == nil {
			defer l.Close()
			return l.Addr().String()
		}
	}
	t.Fatal("no free port")
	return ""
}
