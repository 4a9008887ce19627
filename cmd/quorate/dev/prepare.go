package dev

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/quorate/quorate/cmd/quorate/node"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/settings"
)

// properties returns the content of a node's configuration file. Some values differ from the defaults of a server,
// because the cluster is small and runs on one machine.
func properties(c *Cluster, n Node) string {
	var b strings.Builder
	line := func(key, value string) { fmt.Fprintf(&b, "%s=%s\n", key, value) }
	_, brokers := c.counts()
	line("process.roles", strings.Join(n.Roles, ","))
	line("node.id", fmt.Sprint(n.ID))
	line("log.dirs", escape(n.DataDir))
	line("listeners", n.listeners())
	line("controller.quorum.bootstrap.servers", strings.Join(c.Controllers, ","))
	if brokers >= 3 {
		line("min.insync.replicas", "2")
	}
	line("default.replication.factor", fmt.Sprint(max(1, min(3, brokers))))
	line("group.initial.rebalance.delay.ms", "0")
	line("controlled.shutdown.max.wait.ms", "10000")
	if c.Secure {
		for _, p := range securityProperties(n) {
			line(p[0], p[1])
		}
	}
	return b.String()
}

// escape returns path with the backslashes doubled, as properties files require.
func escape(path string) string { return strings.ReplaceAll(path, `\`, `\\`) }

// prepare writes the nodes' configuration files, formats new data directories, and sets each node's command line. It
// prepares all nodes at the same time, because formatting mostly waits for the disk.
func prepare(e *env.Env, o Options, c *Cluster, dir string) error {
	binary := filepath.Join(dir, "bin", "quorate")
	errs := make([]error, len(c.Nodes)+1)
	var pending sync.WaitGroup
	pending.Go(func() { errs[len(c.Nodes)] = copyBinary(e, dir, binary) })
	for i := range c.Nodes {
		n := &c.Nodes[i]
		n.Argv = []string{binary, "server", "--config", n.Config}
		for _, s := range slices.Concat(o.Set, n.externalSettings(c.Secure)) {
			n.Argv = append(n.Argv, "--set", s)
		}
	}
	for i, n := range c.Nodes { // a second loop, because each goroutine reads all nodes
		pending.Go(func() {
			if err := prepareNode(e, o, c, n); err != nil {
				errs[i] = fmt.Errorf("%s %d: %w", n.role(), n.ID, err)
			}
		})
	}
	pending.Wait()
	return cmp.Or(errs...)
}

func prepareNode(e *env.Env, o Options, c *Cluster, n Node) error {
	if err := e.FS.MkdirAll(filepath.Dir(n.Config), 0o700); err != nil {
		return err
	}
	exists, err := env.Exists(e.FS, n.Config)
	if err != nil {
		return err
	}
	if !exists {
		e.At("dev.node-file")
		if err := env.WriteFileAtomic(e.FS, n.Config, []byte(properties(c, n)), 0o600); err != nil {
			return err
		}
	}
	cfg, _, err := node.Load(e.FS, node.Sources{File: n.Config, Set: o.Set, Environ: nodeEnviron(o.Environ)})
	if err != nil {
		return err
	}
	_, err = node.CheckIdentity(e.FS, cfg, c.ClusterID)
	if _, formatted := node.ReadIdentity(e.FS, cfg.DataDir); !errors.Is(formatted, node.ErrNotFormatted) {
		return err
	}
	options, err := formatOptions(c, n)
	if err != nil {
		return err
	}
	options.Config = cfg
	_, err = node.Format(e, options)
	return err
}

func formatOptions(c *Cluster, n Node) (o node.FormatOptions, err error) {
	if o.ClusterID, err = image.ParseUUID(c.ClusterID); err != nil {
		return o, err
	}
	if o.DirectoryID, err = image.ParseUUID(n.DirectoryID); err != nil || !n.isController() {
		return o, err
	}
	if n.Joins {
		o.NoInitialControllers = true
		return o, nil
	}
	for _, other := range c.Nodes {
		if !other.isController() {
			continue
		}
		id, err := image.ParseUUID(other.DirectoryID)
		if err != nil {
			return o, err
		}
		o.InitialControllers = append(o.InitialControllers, node.InitialController{
			NodeID: image.BrokerID(other.ID), RaftAddress: other.Addresses.Raft, DirectoryID: id,
		})
	}
	return o, nil
}

// copyBinary copies the running program into the cluster's directory. The nodes run the copy, because `go run` removes
// the original when it ends.
func copyBinary(e *env.Env, dir, path string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if same, err := filepath.EvalSymlinks(self); err == nil && same == path {
		return nil
	}
	if err := e.FS.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	in, err := os.Open(self)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(path+".tmp", os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o700)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	if err = errors.Join(err, out.Close()); err != nil {
		return fmt.Errorf("cannot copy the program into %s: %w", dir, err)
	}
	e.At("dev.binary-copied")
	return os.Rename(path+".tmp", path)
}

// nodeEnviron returns the environment for the node processes. It removes the variables that set one of ownKeys, because
// every node would get the same value.
func nodeEnviron(environ []string) []string {
	return slices.DeleteFunc(slices.Clone(environ), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		key, _ := node.KeyOfVariable(name)
		own, ok := settings.Find(key)
		return name == node.ParentVariable || ok && slices.Contains(ownKeys, own.Name)
	})
}
