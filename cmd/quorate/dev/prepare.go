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
	"github.com/quorate/quorate/internal/cluster/runner"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/settings"
)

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
		if err := env.WriteFileAtomic(e.FS, n.Config, []byte(c.plan().Properties(n.planned())), 0o600); err != nil {
			return err
		}
	}
	cfg, _, err := node.Load(e.FS, node.Sources{File: n.Config, Set: o.Set, Environ: nodeEnviron(o.Environ)})
	if err != nil {
		return err
	}
	id, err := node.CheckIdentity(e.FS, cfg, c.ClusterID)
	if level, _ := image.KafkaRelease(o.ReleaseVersion); err == nil && level != 0 && level != id.KafkaMetadataVersion && !n.Joins && n.isController() {
		return fmt.Errorf("the cluster was not created with --release-version %s: use a new --dir, or omit the flag and run quorate feature upgrade %s=%d",
			o.ReleaseVersion, image.FeatureKafkaMetadataVersion, level)
	}
	if _, formatted := node.ReadIdentity(e.FS, cfg.DataDir); !errors.Is(formatted, node.ErrNotFormatted) {
		return err
	}
	options, err := runner.FormatOptions(c.plan(), n.planned(), cfg)
	if options.ReleaseVersion = o.ReleaseVersion; err == nil {
		_, err = node.Format(e, options)
	}
	return err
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
