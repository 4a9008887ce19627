package dev

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/quorate/quorate/internal/chaos"
	"github.com/quorate/quorate/internal/env/faultenv"
)

// pageCacheDir returns the directory in which a node with faults records its unsynced changes.
func (n Node) pageCacheDir() string { return filepath.Join(filepath.Dir(n.DataDir), "page-cache") }

func (s *supervisor) pageCache(n *Node) *faultenv.PageCache {
	return faultenv.NewPageCache(s.env.FS, n.DataDir, n.pageCacheDir())
}

// boot forgets the unsynced changes of a node. It is needed whenever the data directory may have changed without a record.
func (s *supervisor) boot(n *Node) error {
	if !s.options.Faults {
		return os.RemoveAll(n.pageCacheDir())
	}
	return s.pageCache(n).Boot()
}

// ofSeveral reports whether a fault may name several nodes.
func ofSeveral(f chaos.Fault) bool { return f.Kind == chaos.PowerOff || f.Kind == chaos.Restart }

// resolveSeveral returns the ids of the nodes in a list of ids and roles, separated by commas.
func (s *supervisor) resolveSeveral(ctx context.Context, names string) (string, error) {
	var ids []string
	if names == chaos.Everyone {
		for _, n := range s.cluster.Nodes {
			ids = append(ids, strconv.Itoa(n.ID))
		}
		return strings.Join(ids, ","), nil
	}
	for name := range strings.SplitSeq(names, ",") {
		id, err := s.nodeWithRole(ctx, name)
		if err != nil {
			return "", err
		}
		if !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return strings.Join(ids, ","), nil
}

// corrupt damages one file of a node, and adds a line to the node's log. With dryRun, it only returns the place.
func (s *supervisor) corrupt(n *Node, f chaos.Fault, dryRun bool) (*chaos.Place, error) {
	do := f.Apply
	if dryRun {
		do = f.Locate
	}
	p, err := do(s.env.FS, n.DataDir, rand.New(rand.NewPCG(rand.Uint64(), 0)))
	switch {
	case errors.Is(err, chaos.ErrNoFiles):
		return nil, refuse(codeNoFiles, "%v", err)
	case err != nil:
		return nil, refuse(codeInvalid, "%v", err)
	case dryRun:
		return &p, nil
	}
	log, err := os.OpenFile(n.Log, os.O_APPEND|os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(log, "quorate fault %v: %s at byte %d\n", f, p.File, p.Byte)
	return &p, log.Close()
}
