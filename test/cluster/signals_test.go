package cluster_test

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorate/quorate/test/cluster"
)

// outputWait limits the wait for a line of output on a busy machine.
const outputWait = 90 * time.Second

// piped is a process whose output goes to a pipe that the test can close.
type piped struct {
	cmd    *exec.Cmd
	output *os.File
	lines  *bufio.Scanner
	limit  *time.Timer
}

func startPiped(t *testing.T, name string, args ...string) *piped {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	p := &piped{cmd: exec.Command(name, args...), output: r, lines: bufio.NewScanner(r)}
	p.cmd.Stdout, p.cmd.Stderr = w, w
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := p.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	p.limit = time.AfterFunc(outputWait, func() { _ = p.cmd.Process.Kill() })
	t.Cleanup(func() {
		p.limit.Stop()
		r.Close()
		if p.cmd.ProcessState == nil {
			_ = p.cmd.Process.Kill()
			_ = p.cmd.Wait()
		}
	})
	return p
}

// await reads the output until a line contains a text.
func (p *piped) await(t *testing.T, text string) {
	t.Helper()
	var seen []string
	for p.lines.Scan() {
		if strings.Contains(p.lines.Text(), text) {
			return
		}
		seen = append(seen, p.lines.Text())
	}
	t.Fatalf("the output ended without %q:\n%s", text, strings.Join(seen, "\n"))
}

func (p *piped) signal(t *testing.T, sig syscall.Signal) {
	t.Helper()
	if err := p.cmd.Process.Signal(sig); err != nil {
		t.Fatalf("%v: %v", sig, err)
	}
}

// stopped waits until the process has exited with 0.
func (p *piped) stopped(t *testing.T) {
	t.Helper()
	if err := p.cmd.Wait(); err != nil {
		t.Errorf("%s: %v, want exit 0", strings.Join(p.cmd.Args, " "), err)
	}
}

func TestOnlyStopSignalsEndANode(t *testing.T) {
	t.Parallel()
	s := cluster.NewSolo(t)
	if out, errs, code := cluster.Run(t, s.Format()...); code != 0 {
		t.Fatalf("format: exit %d\n%s%s", code, out, errs)
	}
	p := startPiped(t, cluster.Build(t), s.Server()...)
	p.await(t, "msg=starting")
	p.signal(t, syscall.SIGHUP)
	p.await(t, "SIGHUP: reading the TLS files again")
	p.signal(t, syscall.SIGQUIT)
	p.await(t, "goroutine 1 [")
	p.output.Close()
	p.signal(t, syscall.SIGHUP)  // the node logs one line
	p.signal(t, syscall.SIGTERM) // the node logs more lines, into a closed pipe
	p.stopped(t)
}

// A terminal that is closed sends SIGHUP to dev, but not to its nodes, and accepts no more output.
func TestClosedTerminalStopsDevInOrder(t *testing.T) {
	t.Parallel()
	hangup := make(chan os.Signal, 1)
	signal.Notify(hangup, syscall.SIGHUP) // if nohup runs the tests, dev would inherit that the signal is ignored
	defer signal.Stop(hangup)
	dir := t.TempDir()
	p := startPiped(t, cluster.Build(t), "dev", "--dir", dir, "--port-base", "0", "--controllers", "1", "--brokers", "1")
	p.await(t, "ready kafka=")
	p.output.Close()
	p.signal(t, syscall.SIGHUP)
	p.signal(t, syscall.SIGHUP) // the shell and the kernel may both send the signal
	p.stopped(t)
	logs, err := filepath.Glob(filepath.Join(dir, "*", "server.log"))
	if err != nil || len(logs) != 2 {
		t.Fatalf("logs %v: %v", logs, err)
	}
	for _, name := range logs {
		log, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(log), "msg=stopped") {
			t.Errorf("%s: no controlled shutdown in the log:\n%s", name, log)
		}
	}
}

// nohup starts a program with SIGHUP ignored, and dev must keep it ignored.
func TestDevKeepsHangupIgnored(t *testing.T) {
	t.Parallel()
	p := startPiped(t, "/bin/sh", "-c", `trap "" HUP; exec "$@"`, "sh",
		cluster.Build(t), "dev", "--dir", t.TempDir(), "--port-base", "0", "--controllers", "1", "--brokers", "0")
	p.await(t, "ready kafka=")
	status, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(p.cmd.Process.Pid), "status"))
	if err != nil {
		t.Fatal(err)
	}
	_, ignored, _ := strings.Cut(string(status), "SigIgn:\t")
	if ignored = strings.Fields(ignored)[0]; (ignored[len(ignored)-1]-'0')&1 == 0 {
		t.Errorf("SIGHUP is handled; ignored signals: %s", ignored)
	}
	p.signal(t, syscall.SIGTERM)
	p.stopped(t)
}

// A leader that shuts down moves its leadership first. All records that it acknowledged exist afterwards, and producers
// continue.
func TestLeaderHandsOverBeforeItStops(t *testing.T) {
	t.Parallel()
	c := cluster.Start(t, cluster.Options{})
	c.Must(t, "topic", "create", "orders", "--partitions", "3", "--replication-factor", "3")
	w := c.StartWriters(t, "orders", cluster.WriterOptions{Idempotent: 1, Plain: 1})
	w.AwaitAcks(t, 50)
	leader := c.Leader(t, "orders", 0)
	c.Signal(t, leader, syscall.SIGTERM)
	cluster.Eventually(t, 60*time.Second, "another leader", func() error {
		p, err := c.PartitionOf(t, "orders", 0)
		if err == nil && (p.Leader < 0 || p.Leader == leader) {
			err = fmt.Errorf("%+v", p)
		}
		return err
	})
	acked := len(w.Acks())
	w.AwaitAcks(t, acked+50)
	c.AwaitGone(t, leader)
	c.Restart(t, leader)
	c.WholeISRs(t, 60*time.Second)
	w.Stop(t)
	c.VerifyAcknowledged(t, w)
}
