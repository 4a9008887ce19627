package dev

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/cmd/quorate/inspect"
	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/cluster"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// Times for watching and restarting nodes.
const (
	restartWaitMin = 500 * time.Millisecond
	restartWaitMax = 10 * time.Second
	restartHealthy = 30 * time.Second // a node that ran for this time is restarted after the shortest pause
	watchPoll      = 100 * time.Millisecond
	// leftoverWait is the time that nodes of an earlier supervisor have to end. They stop by themselves when their
	// supervisor ends.
	leftoverWait = 10 * time.Second
)

type supervisor struct {
	options Options
	env     *env.Env
	dir     string
	client  *client.Client
	// tls has the certificate of the user admin, and logins the password of each user. Both are nil without the option
	// Secure.
	tls    *certs.Store
	logins map[string]inspect.Login
	// faultAddress is the address for requests of quorate fault, and faultToken authorizes them. Both are empty without
	// the option Faults.
	faultAddress, faultToken string
	// access is used to find the nodes that faults name by their roles.
	access chaos.Access

	// mu protects the following fields after the start, because requests for faults use them too.
	mu        sync.Mutex
	cluster   *Cluster
	processes map[int]*process
	restarts  map[int]restart
	faults    cluster.Faults
	stopping  bool // no more faults are accepted
}

// restart contains the time of a node's next restart, and the pause before it.
type restart struct {
	at   time.Time
	wait time.Duration
}

// Run starts a cluster, waits until ctx or the command in the options ends, and stops the cluster. It also stops the
// cluster before it returns an error. [ExitCode] returns the result of the command.
func Run(ctx context.Context, o Options) (err error) {
	if err := o.Validate(); err != nil {
		return err
	}
	dir, remove, err := directory(o.Dir)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, remove()) }()
	s := &supervisor{options: o, env: env.OS(""), dir: dir, processes: map[int]*process{}, restarts: map[int]restart{}}
	if err := s.open(); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, s.client.Close()) }()
	o.warnOfExternal()
	err = s.serve(ctx)
	if ctx.Err() != nil {
		fmt.Fprintln(o.Stderr, "stopping the brokers, then the controllers; press Ctrl-C again to exit without waiting")
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil // ctx ended before the cluster was ready
		if len(o.Command) > 0 {
			err = fmt.Errorf("%s has not finished: %w", o.Command[0], ctx.Err())
		}
	}
	return errors.Join(err, s.stop())
}

// directory creates the cluster's directory and returns its absolute path. If name is empty, directory creates a
// temporary directory, and the returned function remove deletes it. Otherwise remove does nothing.
func directory(name string) (dir string, remove func() error, err error) {
	if name == "" {
		dir, err = os.MkdirTemp("", "quorate-dev-")
		return dir, func() error { return os.RemoveAll(dir) }, err
	}
	if dir, err = filepath.Abs(name); err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	return dir, func() error { return nil }, err
}

// open reads the description of the cluster, or creates a new one. Then it prepares the nodes.
func (s *supervisor) open() (err error) {
	reserved := new(reservedPorts)
	defer func() { err = errors.Join(err, reserved.release()) }()
	existed, err := env.Exists(s.env.FS, filepath.Join(s.dir, clusterFile))
	if err != nil {
		return err
	}
	if s.cluster, err = open(s.env, s.options, s.dir, reserved); err != nil {
		return err
	}
	if err := s.awaitLeftovers(); err != nil {
		return err
	}
	for _, n := range s.cluster.Nodes {
		if err := reserved.hold(s.env, n); err != nil {
			if !existed { // no node is formatted yet, so the next start may use other ports
				err = errors.Join(err, s.env.FS.Remove(filepath.Join(s.dir, clusterFile)))
			}
			return err
		}
	}
	if s.cluster.Secure {
		if err := s.prepareSecurity(); err != nil {
			return err
		}
	}
	if err := prepare(s.env, s.options, s.cluster, s.dir); err != nil {
		return err
	}
	s.client, err = client.New(client.Config{Network: s.tls.Reloading(s.env.Network), Controllers: s.cluster.Controllers, ClusterID: s.cluster.ClusterID, TLS: s.tls})
	return err
}

// awaitLeftovers waits until all nodes that an earlier supervisor started have ended. It returns an error if a node
// still runs after leftoverWait.
func (s *supervisor) awaitLeftovers() error {
	deadline := time.Now().Add(leftoverWait)
	for _, n := range s.cluster.Nodes {
		for {
			pid, err := node.RunningPid(s.env.FS, n.DataDir)
			if err != nil || pid == 0 {
				break
			}
			if time.Now().After(deadline) {
				return node.DirectoryErrorf("%s %d of %s is already running (pid %d); stop it, or use another --dir", n.role(), n.ID, s.dir, pid)
			}
			time.Sleep(watchPoll)
		}
	}
	return nil
}

// serve starts the nodes and waits until they are ready. Then it prints the description of the cluster and watches the
// nodes until ctx ends.
func (s *supervisor) serve(ctx context.Context) error {
	var faults net.Listener
	if s.options.Faults {
		var err error
		if faults, err = s.env.Network.Listen(ctx, net.JoinHostPort(host, "0")); err != nil {
			return err
		}
		defer faults.Close()
		s.faultAddress, s.faultToken = faults.Addr().String(), rand.Text()
	}
	for i := range s.cluster.Nodes {
		n := &s.cluster.Nodes[i]
		if err := s.boot(n); err != nil {
			return err
		}
		if err := s.start(n); err != nil {
			return err
		}
	}
	if err := s.cluster.write(s.env, s.dir); err != nil {
		return err
	}
	if err := s.awaitReady(ctx); err != nil {
		return err
	}
	if s.cluster.Secure {
		if err := s.createUsers(ctx); err != nil {
			return err
		}
	}
	if faults != nil {
		stop, err := s.serveFaults(faults)
		if err != nil {
			return err
		}
		defer stop()
	}
	if len(s.options.Command) > 0 {
		return s.runCommand(ctx)
	}
	s.describe(s.options.Stdout)
	return s.watch(ctx)
}

func (s *supervisor) start(n *Node) error {
	var faults *node.FaultRules
	if s.options.Faults {
		rules := s.rules(n)
		faults = &rules
	}
	p, err := start(*n, s.options.Environ, faults)
	if err != nil {
		return err
	}
	n.Pid, s.faults = p.pid(), s.faults.Started(n.ID)
	s.processes[n.ID] = p
	return nil
}

// dead returns the process of a node that has ended, or nil if all nodes run.
func (s *supervisor) dead() *process {
	for _, n := range s.cluster.Nodes {
		if p := s.processes[n.ID]; p != nil && !p.alive() {
			return p
		}
	}
	return nil
}

// watch prints a message for each node that ends. With Options.Restart it also restarts the node.
func (s *supervisor) watch(ctx context.Context) error {
	reported := map[int]*process{}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(watchPoll):
		}
		s.checkNodes(reported)
	}
}

// checkNodes handles the nodes that have ended. reported contains the processes whose end was already reported, by node.
func (s *supervisor) checkNodes(reported map[int]*process) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.cluster.Nodes {
		n := &s.cluster.Nodes[i]
		p := s.processes[n.ID]
		if p.alive() {
			continue
		}
		if reported[n.ID] != p {
			reported[n.ID] = p
			fmt.Fprintln(s.options.Stderr, p.why()+s.advice(*n))
			s.schedule(n.ID)
		}
		if s.options.Faults && len(s.pids(*n)) > 0 { // a process that was started by hand records no changes
			_ = s.boot(n)
		}
		if err := s.restartNode(n); err != nil {
			fmt.Fprintln(s.options.Stderr, err)
		}
	}
}

// advice returns the part of the message that describes how to restart the node. It returns "" if the supervisor
// restarts the node.
func (s *supervisor) advice(n Node) string {
	fault, killed := s.faults.Find(n.ID, chaos.Kill, chaos.PowerOff)
	switch {
	case killed && fault.Limit > 0:
		return "; it was killed by quorate fault, and restarts after the time in --for"
	case killed:
		return fmt.Sprintf("; it was killed by quorate fault; restart it with: quorate fault restart %d", n.ID)
	case s.options.Restart:
		return ""
	case s.options.Faults:
		return fmt.Sprintf("; its log is %s; restart it with: quorate fault restart %d", n.Log, n.ID)
	}
	return fmt.Sprintf("; its log is %s; restart it with: %s", n.Log, strings.Join(n.Argv, " "))
}

// schedule sets the time at which a node that has just ended is restarted.
func (s *supervisor) schedule(id int) {
	r := s.restarts[id]
	if r.wait == 0 || time.Since(r.at) > restartHealthy {
		r.wait = restartWaitMin
	} else {
		r.wait = min(2*r.wait, restartWaitMax)
	}
	r.at = time.Now().Add(r.wait)
	s.restarts[id] = r
}

// restartNode restarts a node that has ended, when the pause before the restart is over. It does nothing if the
// operator has already restarted the node, or if quorate fault has killed it.
func (s *supervisor) restartNode(n *Node) error {
	if !s.options.Restart || s.faults.Has(n.ID, chaos.Kill, chaos.PowerOff) || time.Now().Before(s.restarts[n.ID].at) {
		return nil
	}
	if pid, err := node.RunningPid(s.env.FS, n.DataDir); err != nil || pid != 0 {
		return err
	}
	if err := s.start(n); err != nil {
		return err
	}
	fmt.Fprintf(s.options.Stderr, "%s %d restarted (pid %d)\n", n.role(), n.ID, s.processes[n.ID].pid())
	return s.cluster.write(s.env, s.dir)
}

// describe prints a line for each node, then a line that begins with "ready", and then three commands to try. The last
// line has the address of the web console. With the option Faults, it includes the token for injecting faults.
//
// If the controllers do not use the default ports, other commands need the variable QUORATE_CONTROLLERS. In this case,
// describe also prints the shell command that sets it: at the end of the ready line for scripts, and on its own line
// for people. For a secure cluster, it prints the files with the credentials instead.
func (s *supervisor) describe(w io.Writer) {
	for _, n := range s.cluster.Nodes {
		line := fmt.Sprintf("%s %d pid=%d", n.role(), n.ID, n.Pid)
		for _, a := range []struct{ name, address string }{
			{"kafka", n.Addresses.Kafka}, {"external", n.Addresses.External}, {"grpc", n.Addresses.GRPC}, {"raft", n.Addresses.Raft}, {"http", n.Addresses.HTTP},
		} {
			if a.address != "" {
				line += " " + a.name + "=" + a.address
			}
		}
		fmt.Fprintf(w, "%s dataDir=%s\n", line, n.DataDir)
	}
	if s.options.ReleaseVersion != "" {
		fmt.Fprintf(w, "for Apache Kafka: cluster.id=%s controller.quorum.bootstrap.servers=%s\n", s.cluster.ClusterID, strings.Join(s.cluster.Controllers, ","))
	}
	ready := "ready kafka=" + strings.Join(s.cluster.Kafka, ",") + " controllers=" + strings.Join(s.cluster.Controllers, ",")
	if external := s.cluster.external(); len(external) > 0 {
		ready += " external=" + strings.Join(external, ",")
	}
	if !s.cluster.Secure && s.cluster.Controllers[0] != fmt.Sprintf("%s:%d", host, PortBaseDefault+portsApart) {
		export := "export QUORATE_CONTROLLERS=" + strings.Join(s.cluster.Controllers, ",")
		ready += " " + export + "\n" + export
	}
	fmt.Fprintln(w, ready)
	scheme := "http://"
	if s.cluster.Secure {
		scheme = "https://"
		s.describeClients(w)
	}
	for i, command := range []string{"status", "topic create orders --partitions 3", "topic describe orders"} {
		fmt.Fprintf(w, "%s quorate %s\n", []string{"try", "   "}[min(i, 1)], command)
	}
	if len(s.cluster.Nodes) > 0 {
		address := scheme + s.cluster.Nodes[0].Addresses.HTTP + "/"
		if s.faultToken != "" {
			address += "#token=" + s.faultToken // a browser does not send this part to the server
		}
		fmt.Fprintf(w, "console %s\n", address)
	}
}
