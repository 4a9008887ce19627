package quorum

import (
	"errors"
	"fmt"
	"path/filepath"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/panics"
	"github.com/quorate/quorate/quorum/raftnode"
)

var (
	// ErrFormatted is wrapped by the error of Format for a directory that is already formatted.
	ErrFormatted = datadir.ErrFormatted
	// ErrNotFormatted is wrapped by the error of New for a directory that is missing or has no data.
	ErrNotFormatted = datadir.ErrNotFormatted
)

// Identity identifies a controller.
type Identity struct {
	// ClusterID is the same on all nodes of a cluster. `quorate random-uuid` and [NewClusterID] create one.
	ClusterID string
	NodeID    image.BrokerID
}

// NewClusterID returns a random id for a new cluster.
func NewClusterID() string { return datadir.RandomUUID().String() }

// Voter is one of the first controllers of a new cluster.
type Voter struct {
	NodeID image.BrokerID
	// RaftAddress is the address at which the other controllers reach its RAFT listener.
	RaftAddress string
	// DirectoryID identifies its data directory. Zero means an id that is derived from the ids of cluster and node.
	DirectoryID image.UUID
}

// Format prepares the data directory of a controller, which must be missing or empty. Each of the first controllers of
// a cluster needs the same voters, which include itself. A controller without voters waits until it is added to a running
// quorum. That is also the way to replace a lost directory, because its successor must not vote with an empty log.
//
// Format is therefore a step for the operator, and must not run at each start. If it is interrupted, it can run again.
func Format(dir string, id Identity, voters []Voter) error { return FormatIn(nil, dir, id, voters) }

// FormatIn is like Format, for a node whose Config.Env is e.
func FormatIn(e *env.Env, dir string, id Identity, voters []Voter) error {
	if dir == "" {
		return errors.New("quorum: the directory to format is empty; pass the path of a new directory")
	}
	own, servers, err := id.check(voters)
	if err != nil {
		return fmt.Errorf("quorum: cannot format %s: %w", dir, err)
	}
	e = env.OrOS(e)
	return datadir.Format(e, dir, own, func(dir string) error {
		if len(servers) == 0 {
			return nil
		}
		return raftnode.Bootstrap(e, filepath.Join(dir, datadir.RaftDir), servers)
	})
}

// check returns the content of meta.properties and the first Raft configuration.
func (id Identity) check(voters []Voter) (own datadir.Identity, servers []raftnode.Server, err error) {
	if cluster, err := image.ParseUUID(id.ClusterID); err != nil || cluster.IsZero() {
		return own, nil, fmt.Errorf("ClusterID %q is not an id of 22 characters; create one with NewClusterID or quorate random-uuid", id.ClusterID)
	}
	if id.NodeID < 0 {
		return own, nil, fmt.Errorf("NodeID is %d; use a number from 0", id.NodeID)
	}
	own = datadir.Identity{ClusterID: id.ClusterID, NodeID: id.NodeID, DirectoryID: datadir.RandomUUID()}
	for _, v := range voters {
		if _, err := advertised("RAFT", v.RaftAddress); err != nil {
			return own, nil, fmt.Errorf("voter %d: %w", v.NodeID, err)
		}
		setDefault(&v.DirectoryID, datadir.VoterDirectory(id.ClusterID, v.NodeID))
		s := raftnode.Server{ID: raftnode.ServerID{NodeID: int32(v.NodeID), DirectoryID: v.DirectoryID.String()}, Address: v.RaftAddress, Voter: true}
		for _, other := range servers {
			if other.ID.NodeID == s.ID.NodeID || other.ID.DirectoryID == s.ID.DirectoryID || other.Address == s.Address {
				return own, nil, fmt.Errorf("voters %d and %d have the same node id, address or directory id; list each voter once", other.ID.NodeID, v.NodeID)
			}
		}
		if servers = append(servers, s); v.NodeID == id.NodeID {
			own.DirectoryID, own.RaftBegun = v.DirectoryID, true
		}
	}
	if len(voters) > 0 && !own.RaftBegun {
		return own, nil, fmt.Errorf("node %d is not among the voters; for a controller that joins later, pass no voters", id.NodeID)
	}
	return own, servers, nil
}

// identify completes the configuration of a node that manages its directory.
func (c *Config) identify() error {
	files, dir := c.Env.FS, c.DataDir
	id, err := datadir.Identify(files, dir, "call quorum.Format once")
	switch {
	case err != nil:
		return err
	case c.NodeID != 0 && c.NodeID != id.NodeID:
		return fmt.Errorf("data directory %s belongs to node %d, but NodeID is %d; correct NodeID or DataDir", dir, id.NodeID, c.NodeID)
	case c.ClusterID != "" && c.ClusterID != id.ClusterID:
		return fmt.Errorf("data directory %s belongs to cluster %s, but ClusterID is %s; correct ClusterID or DataDir", dir, id.ClusterID, c.ClusterID)
	}
	c.ClusterID, c.NodeID, c.DirectoryID = id.ClusterID, id.NodeID, id.DirectoryID
	c.RaftBegun, c.BeginRaft = id.RaftBegun, func() error { return datadir.BeginRaft(files, dir) }
	setDefault(&c.Panics, panics.NewCatcher(c.Logger, c.Env.Now))
	return nil
}

// lockDirectory locks a managed directory, and completes an interrupted offline recovery in it.
func (n *Node) lockDirectory() (unlock func() error, err error) {
	if !n.managed {
		return func() error { return nil }, nil
	}
	lock, err := datadir.AcquireLock(n.cfg.Env, n.cfg.DataDir)
	if err != nil {
		return nil, err
	}
	if err := datadir.FinishRecovery(n.cfg.Env, n.cfg.DataDir); err != nil {
		return nil, errors.Join(err, lock.Release())
	}
	return lock.Release, nil
}
