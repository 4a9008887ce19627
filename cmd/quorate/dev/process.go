package dev

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"github.com/quorate/quorate/cmd/quorate/node"
)

// tailLines is the number of log lines that are printed when a node ends during the start.
const tailLines = 20

// childDescriptor is the number that the first file in exec.Cmd.ExtraFiles gets in the child process.
const childDescriptor = 3

// process is the process of a node that the supervisor started.
type process struct {
	node Node
	cmd  *exec.Cmd
	// logFrom is the size of the log file before the process started. The output of earlier processes is before this
	// position.
	logFrom int64
	// ended is closed when the process has ended. Then state is set.
	ended chan struct{}
	state *os.ProcessState
	// faults is nil without the option Faults.
	faults *faultChannel
}

// start starts a node in its own process group. The node gets the read end of a pipe. When the supervisor ends, even by
// a crash, the write end closes and the node stops. Each node has its own pipe: a node changes the blocking mode of its
// pipe, which would also affect other nodes with the same pipe.
//
// If faults is not nil, the node gets a socket instead, and reads its first faults from it before it does anything else.
func start(n Node, environ []string, faults *node.FaultRules) (*process, error) {
	log, err := os.OpenFile(n.Log, os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	info, err := log.Stat()
	if err != nil {
		return nil, err
	}
	parent, own, err := descriptors(faults != nil)
	if err != nil {
		return nil, err
	}
	defer parent.Close()
	p := &process{node: n, logFrom: info.Size(), ended: make(chan struct{})}
	if faults != nil {
		p.faults = newFaultChannel(own)
		if err := p.faults.send(*faults); err != nil {
			return nil, errors.Join(err, own.Close())
		}
	}
	cmd := exec.Command(n.Argv[0], n.Argv[1:]...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Env = append(nodeEnviron(environ), fmt.Sprintf("%s=%d", node.ParentVariable, childDescriptor))
	cmd.ExtraFiles = []*os.File{parent}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		own.Close()
		return nil, fmt.Errorf("cannot start %s %d: %w", n.role(), n.ID, err)
	}
	p.cmd = cmd
	go func() {
		defer close(p.ended)
		defer own.Close()
		_ = cmd.Wait() // the result is in the process state
		p.state = cmd.ProcessState
	}()
	return p, nil
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// alive reports whether the process still runs.
func (p *process) alive() bool {
	select {
	case <-p.ended:
		return false
	default:
		return true
	}
}

// crashed reports whether the process has ended with a panic or a fatal error. Go then exits with code 2.
func (p *process) crashed() bool { return p != nil && !p.alive() && p.state.ExitCode() == 2 }

// why returns the message that the process has ended, with its exit status.
func (p *process) why() string {
	return fmt.Sprintf("%s %d (pid %d) ended: %s", p.node.role(), p.node.ID, p.pid(), p.state)
}

// tail returns the last lines that this process wrote to the log file.
func (p *process) tail() string {
	data, err := os.ReadFile(p.node.Log)
	if err != nil {
		return err.Error() + "\n"
	}
	lines := strings.SplitAfter(string(data[min(int64(len(data)), p.logFrom):]), "\n")
	return strings.Join(lines[max(0, len(lines)-tailLines-1):], "")
}
