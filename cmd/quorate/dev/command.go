package dev

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// commandStopMax is the time that the user's command has to end after SIGTERM. Then it is killed.
const commandStopMax = 10 * time.Second

// Variables that the user's command gets, with the addresses of the cluster.
const (
	kafkaVariable       = "KAFKA_BOOTSTRAP_SERVERS"
	controllersVariable = "QUORATE_CONTROLLERS"
)

// LookPath is like [exec.LookPath], but the name quorate means the running program.
func LookPath(name string) (string, error) {
	if name == "quorate" {
		return os.Executable()
	}
	return exec.LookPath(name)
}

// Command returns a command that finds the cluster in its environment variables, and this program in its PATH. If ctx
// ends, the command and its descendants receive SIGTERM. Its error is an *exec.ExitError if it did not succeed.
func Command(ctx context.Context, args, environ, kafka, controllers []string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Path, cmd.Err = LookPath(args[0])
	cmd.Stdin = os.Stdin
	cmd.Env = append(withOwnDirectory(environ), kafkaVariable+"="+strings.Join(kafka, ","), controllersVariable+"="+strings.Join(controllers, ","))
	cmd.Cancel = func() error {
		others := descendants(cmd.Process.Pid)
		err := cmd.Process.Signal(syscall.SIGTERM)
		for _, pid := range others {
			_ = syscall.Kill(pid, syscall.SIGTERM) // the process may have ended
		}
		return err
	}
	cmd.WaitDelay = commandStopMax
	return cmd
}

// withOwnDirectory returns a copy of environ in which PATH contains the directory of this program.
func withOwnDirectory(environ []string) []string {
	environ = slices.Clone(environ)
	program, err := os.Executable()
	if err != nil {
		return environ
	}
	dir := filepath.Dir(program)
	for i, variable := range environ {
		if path, ok := strings.CutPrefix(variable, "PATH="); ok && !slices.Contains(filepath.SplitList(path), dir) {
			environ[i] = "PATH=" + strings.Join(append([]string{dir}, filepath.SplitList(path)...), ":")
		}
	}
	return environ
}

// descendants returns the ids of all processes below a process, parents first. It returns none if ps is not installed.
// A separate process group would be simpler, but an interactive command could then not read from the terminal.
func descendants(root int) []int {
	ctx, cancel := context.WithTimeout(context.Background(), commandStopMax)
	defer cancel()
	out, _ := exec.CommandContext(ctx, "ps", "-A", "-o", "pid=", "-o", "ppid=").Output()
	children := map[int][]int{}
	for line := range strings.Lines(string(out)) {
		var pid, parent int
		if _, err := fmt.Sscan(line, &pid, &parent); err == nil {
			children[parent] = append(children[parent], pid)
		}
	}
	found := children[root]
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i]]...)
	}
	return found
}

// runCommand runs the user's command, and watches the nodes until it ends.
func (s *supervisor) runCommand(ctx context.Context) error {
	cmd := Command(ctx, s.options.Command, s.options.Environ, s.cluster.Kafka, s.cluster.Controllers)
	if s.cluster.Secure {
		cmd.Env = append(cmd.Env, variables(s.dir, s.cluster, s.logins[Admin])...)
	}
	cmd.Stdout, cmd.Stderr = s.options.Stdout, s.options.Stderr
	watched, ended := context.WithCancel(context.WithoutCancel(ctx))
	var command sync.WaitGroup
	var err error
	command.Go(func() {
		defer ended()
		err = cmd.Run()
	})
	watchErr := s.watch(watched)
	command.Wait()
	return errors.Join(err, watchErr)
}

// ExitCode returns the exit code of the command in [Options], if err is the result of that command. For a command that
// a signal has ended it is 128 plus the number of the signal, as in a shell.
func ExitCode(err error) (code int, ok bool) {
	var e *exec.ExitError
	if !errors.As(err, &e) {
		return 0, false
	}
	if status, signaled := e.Sys().(syscall.WaitStatus); signaled && status.Signaled() {
		return 128 + int(status.Signal()), true
	}
	return e.ExitCode(), true
}
