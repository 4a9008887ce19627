package main

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"
)

// TestMain runs the command instead of the tests in the processes that TestCommand starts.
func TestMain(m *testing.M) {
	if os.Getenv("KV_COMMAND") != "" {
		main()
		return
	}
	m.Run()
}

// freePort returns a value for -port. It is below the range that Linux uses for outgoing connections.
func freePort(t *testing.T) int {
next:
	for port := 20000 + os.Getpid()%300*30; port < 32000; port += 30 {
		for i := range 30 {
			l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port+i))
			if err != nil {
				continue next
			}
			l.Close()
		}
		return port
	}
	t.Fatal("no free ports")
	return 0
}

// TestCommand runs the command with real files and sockets, and stops its processes with real signals.
func TestCommand(t *testing.T) {
	dir, port := filepath.Join(t.TempDir(), "data"), freePort(t)
	start := func() (cmd *exec.Cmd, pids [4]int) {
		cmd = exec.Command(os.Args[0], "-dir", dir, "-port", fmt.Sprint(port))
		cmd.Env, cmd.Stderr, cmd.SysProcAttr = append(os.Environ(), "KV_COMMAND=1"), t.Output(), &syscall.SysProcAttr{Setpgid: true}
		out, err := cmd.StdoutPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if cmd.ProcessState == nil {
				_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
				_ = cmd.Wait()
			}
		})
		for id, lines := 1, bufio.NewScanner(out); id <= 3; id++ {
			lines.Scan()
			if _, err := fmt.Sscanf(lines.Text(), "node %d: pid %d,", &id, &pids[id]); err != nil {
				t.Fatalf("output %q: %v", lines.Text(), err)
			}
		}
		return cmd, pids
	}
	h := &history{client: &http.Client{Timeout: 2 * time.Second}}
	// all reads or writes keys of all partitions through one node.
	all := func(id int, write bool, value string) {
		t.Helper()
		for key := range 8 {
			op := operation{key: fmt.Sprint(key), write: write}
			if write {
				op.value = value
			}
			for deadline := time.Now().Add(time.Minute); ; time.Sleep(50 * time.Millisecond) {
				if got, ok := h.do(fmt.Sprint("127.0.0.1:", port+id), op); ok && got == value {
					break
				} else if ok || time.Now().After(deadline) {
					t.Fatalf("%+v through node %d: answered %v with %q, want %q", op, id, ok, got, value)
				}
			}
		}
	}
	signal := func(s syscall.Signal, pids ...int) {
		for _, pid := range pids {
			if err := syscall.Kill(pid, s); err != nil {
				t.Fatal(err)
			}
		}
	}

	cmd, pids := start()
	all(1, true, "first")
	signal(syscall.SIGSTOP, pids[1])
	all(2, true, "second")
	signal(syscall.SIGCONT, pids[1])
	all(1, false, "second") // not the old values of the replaced leader
	signal(syscall.SIGKILL, pids[2])
	all(3, true, "third")
	signal(syscall.SIGKILL, pids[1], pids[3])
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}

	cmd, _ = start()
	all(2, false, "third")
	signal(syscall.SIGTERM, cmd.Process.Pid)
	if err := cmd.Wait(); err != nil {
		t.Errorf("after SIGTERM: %v", err)
	}
}

func TestExampleHasAtMost400Lines(t *testing.T) {
	names, _ := filepath.Glob("*.go")
	lines := 0
	for _, name := range names {
		if text, err := os.ReadFile(name); err != nil {
			t.Fatal(err)
		} else if !strings.HasSuffix(name, "_test.go") {
			lines += strings.Count(string(text), "\n")
		}
	}
	if lines == 0 || lines > 400 {
		t.Errorf("the example has %d lines", lines)
	}
}
