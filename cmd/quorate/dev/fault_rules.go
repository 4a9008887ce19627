package dev

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"
	"time"

	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/internal/chaos"
)

// rulesWait is the time limit for a node to apply new rules.
const rulesWait = 5 * time.Second

// rules returns the faults that a node applies itself.
func (s *supervisor) rules(n *Node) node.FaultRules {
	r := node.FaultRules{Supervisor: s.faultAddress, Host: strconv.Itoa(n.ID), Nodes: map[string]string{}, Links: s.faults.Links()}
	r.DataDir, r.PageCache = n.DataDir, n.pageCacheDir()
	for _, other := range s.cluster.Nodes {
		for _, address := range other.Addresses.all() {
			r.Nodes[address] = strconv.Itoa(other.ID)
		}
	}
	disk := s.faults.Disk(n.ID)
	r.DiskDelay, r.DiskFull = disk.Delay, disk.Full
	return r
}

// distribute sends the current rules to all nodes and waits until they are in effect. A paused node receives them when
// it continues.
func (s *supervisor) distribute() error {
	var sent []*process
	for i := range s.cluster.Nodes {
		n := &s.cluster.Nodes[i]
		p := s.processes[n.ID]
		if p == nil || !p.alive() || s.faults.Has(n.ID, chaos.Pause) {
			continue
		}
		if err := p.faults.send(s.rules(n)); err == nil {
			sent = append(sent, p)
		} else if err := p.unreachable(err); err != nil {
			return err
		}
	}
	for _, p := range sent {
		if _, err := p.faults.await(); err != nil {
			if err := p.unreachable(err); err != nil {
				return err
			}
		}
	}
	return nil
}

// usage returns the resources that the process of a node uses.
func (s *supervisor) usage(id string) (*chaos.Usage, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	n, err := s.node(id)
	if err != nil {
		return nil, err
	}
	var a node.FaultAnswer
	if p := s.processes[n.ID]; p.alive() && !s.faults.Has(n.ID, chaos.Pause) {
		rules := s.rules(n)
		rules.Measure = true
		if err = p.faults.send(rules); err == nil {
			a, err = p.faults.await()
		}
	}
	if err == nil && a.Usage == nil {
		err = refuse("BROKER_NOT_AVAILABLE", "%s %d has not reported its usage; start it again with: quorate fault restart %d", n.role(), n.ID, n.ID)
	}
	return a.Usage, err
}

// unreachable returns an error if a process that still runs has not applied its rules.
func (p *process) unreachable(err error) error {
	wait := killWait // a node that is ending closes the connection before its process ends
	if errors.Is(err, os.ErrDeadlineExceeded) {
		wait = 0
	}
	select {
	case <-p.ended:
		return nil
	case <-time.After(wait):
	}
	if !p.alive() {
		return nil
	}
	return refuse("REQUEST_TIMED_OUT", "node %d (pid %d) has not applied the faults: %v; start it again with: quorate fault restart %d", p.node.ID, p.pid(), err, p.node.ID)
}

// faultChannel is the connection over which the supervisor sends rules to a node.
type faultChannel struct {
	file     *os.File
	rules    *json.Encoder
	answers  *bufio.Reader // a json.Decoder would repeat a timeout forever
	partial  []byte        // the beginning of an answer that a timeout has interrupted
	sequence int
}

// descriptors returns the file that a node inherits, and the file that the supervisor keeps open until the node ends.
// They are the ends of a pipe, or of a socket if the node accepts faults.
func descriptors(faults bool) (inherited, own *os.File, err error) {
	if !faults {
		return os.Pipe()
	}
	// macOS cannot create a socket with close-on-exec. The lock prevents that a new process inherits it meanwhile.
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0)
	if err != nil {
		return nil, nil, fmt.Errorf("socketpair: %w", err)
	}
	for _, fd := range fds {
		syscall.CloseOnExec(fd)
		if err := syscall.SetNonblock(fd, true); err != nil {
			return nil, nil, errors.Join(err, syscall.Close(fds[0]), syscall.Close(fds[1]))
		}
	}
	return os.NewFile(uintptr(fds[0]), "node"), os.NewFile(uintptr(fds[1]), "supervisor"), nil
}

func newFaultChannel(own *os.File) *faultChannel {
	return &faultChannel{file: own, rules: json.NewEncoder(own), answers: bufio.NewReader(own)}
}

func (c *faultChannel) send(r node.FaultRules) error {
	c.sequence++
	r.Sequence = c.sequence
	return errors.Join(c.file.SetDeadline(time.Now().Add(rulesWait)), c.rules.Encode(r))
}

// await waits until the node has applied the rules that were sent last.
func (c *faultChannel) await() (node.FaultAnswer, error) {
	for {
		var a node.FaultAnswer
		line, err := c.answers.ReadBytes('\n')
		if c.partial = append(c.partial, line...); err != nil {
			return a, err
		}
		line, c.partial = c.partial, nil
		if err := json.Unmarshal(line, &a); err != nil || a.Sequence >= c.sequence {
			return a, err
		}
	}
}
