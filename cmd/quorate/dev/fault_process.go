package dev

import (
	"cmp"
	"errors"
	"syscall"
	"time"

	"github.com/quorate/quorate/cmd/quorate/node"
)

// signal sends a signal to all processes of a node. It returns the pid of the first one, or 0 if none runs.
func (s *supervisor) signal(n *Node, sig syscall.Signal) (first int, err error) {
	for _, pid := range s.pids(*n) {
		if err := syscall.Kill(pid, sig); err != nil && !errors.Is(err, syscall.ESRCH) {
			return 0, err
		}
		first = cmp.Or(first, pid)
	}
	return first, nil
}

// killNode kills the processes of a node and waits until they have ended. It returns 0 if no process ran.
func (s *supervisor) killNode(n *Node) (pid int, err error) {
	if pid, err = s.signal(n, syscall.SIGKILL); err != nil {
		return 0, err
	}
	s.wait([]Node{*n}, time.Now().Add(killWait))
	if len(s.pids(*n)) > 0 {
		return pid, refuse("REQUEST_TIMED_OUT", "%s %d (pid %d) has not ended within %v after it was killed", n.role(), n.ID, pid, killWait)
	}
	return pid, nil
}

// replaceDirectory replaces the data directory of a node that does not run with an empty one. The node gets a new
// directory id, so that the controllers treat everything that it had as lost.
func (s *supervisor) replaceDirectory(n *Node) error {
	n.DirectoryID, n.Joins = node.RandomUUID().String(), n.isController()
	if err := s.cluster.write(s.env, s.dir); err != nil { // before the directory is formatted, as at the first start
		return err
	}
	if err := s.env.FS.RemoveAll(n.DataDir); err != nil {
		return err
	}
	return errors.Join(s.boot(n), prepareNode(s.env, s.options, s.cluster, *n))
}
