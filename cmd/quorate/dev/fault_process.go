package dev

import (
	"context"
	"errors"
	"syscall"
	"time"

	"github.com/quorate/quorate/cmd/quorate/node"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Time limits for replacing the directory of a controller.
const (
	replaceWait  = 60 * time.Second
	replacePause = 200 * time.Millisecond
)

// signal sends a signal to all processes of a node. It returns the pid of the first one.
func (s *supervisor) signal(n *Node, sig syscall.Signal) (pid int, err error) {
	pids := s.pids(*n)
	if len(pids) == 0 {
		return 0, refuse("BROKER_NOT_AVAILABLE", "%s %d has ended; start it with: quorate fault restart %d", n.role(), n.ID, n.ID)
	}
	for _, pid := range pids {
		if err := syscall.Kill(pid, sig); err != nil && !errors.Is(err, syscall.ESRCH) {
			return 0, err
		}
	}
	return pids[0], nil
}

// killNode kills the processes of a node and waits until they have ended. It returns 0 if no process ran.
func (s *supervisor) killNode(n *Node) (pid int, err error) {
	if len(s.pids(*n)) == 0 {
		return 0, nil
	}
	s.forgetProcess(n.ID)
	pid, err = s.signal(n, syscall.SIGKILL)
	if err != nil {
		return 0, err
	}
	s.wait([]Node{*n}, time.Now().Add(killWait))
	if len(s.pids(*n)) > 0 {
		return pid, refuse("REQUEST_TIMED_OUT", "%s %d (pid %d) has not ended within %v after it was killed", n.role(), n.ID, pid, killWait)
	}
	return pid, nil
}

// restartKilled kills a node if it runs, and starts it again.
func (s *supervisor) restartKilled(n *Node) (pid int, err error) {
	if _, err := s.killNode(n); err != nil {
		return 0, err
	}
	s.forgetProcess(n.ID)
	if err := s.start(n); err != nil {
		return 0, err
	}
	return n.Pid, s.cluster.write(s.env, s.dir)
}

// replaceDirectory replaces the data directory of a node with an empty one. The node gets a new directory id, so that the
// controllers treat everything that it had as lost.
func (s *supervisor) replaceDirectory(n *Node) (pid int, err error) {
	if _, err := s.killNode(n); err != nil {
		return 0, err
	}
	n.DirectoryID = node.RandomUUID().String()
	if err := s.cluster.write(s.env, s.dir); err != nil { // before the directory is formatted, as at the first start
		return 0, err
	}
	if err := s.env.FS.RemoveAll(n.DataDir); err != nil {
		return 0, err
	}
	if err := errors.Join(s.boot(n), prepareNode(s.env, s.options, s.cluster, *n)); err != nil {
		return 0, err
	}
	return s.restartKilled(n)
}

// wipeController replaces the data directory of a controller with an empty one. A controller that has forgotten its
// votes must not vote again under its old identity. So the quorum first removes it, and then adds it as a new member.
func (s *supervisor) wipeController(ctx context.Context, n *Node) (pid int, err error) {
	ctx, cancel := context.WithTimeout(ctx, replaceWait)
	defer cancel()
	api := controllerpb.NewOperatorApiClient(s.client)
	if _, err := api.RemoveController(ctx, &controllerpb.RemoveControllerRequest{ControllerId: int32(n.ID), RequestId: node.RandomUUID().String()}); err != nil {
		return 0, err
	}
	if pid, err = s.replaceRemoved(n); err != nil {
		return 0, err
	}
	id := node.RandomUUID().String()
	for {
		_, err := api.AddController(ctx, &controllerpb.AddControllerRequest{ControllerId: int32(n.ID), RequestId: id})
		if err == nil {
			return pid, nil
		}
		select { // the controller may not have registered yet
		case <-ctx.Done():
			return pid, refuse("REQUEST_TIMED_OUT", "controller %d has an empty directory, but has not joined the quorum yet (%v); add it with: quorate quorum add %d", n.ID, err, n.ID)
		case <-time.After(replacePause):
		}
	}
}

// replaceRemoved replaces the data directory of a controller that the quorum has removed.
func (s *supervisor) replaceRemoved(n *Node) (pid int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		return 0, errStopping
	}
	n.Joins = true
	return s.replaceDirectory(n)
}
