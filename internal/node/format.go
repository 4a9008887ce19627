package node

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
)

// InitialController is a voter of a new cluster's first Raft configuration.
type InitialController struct {
	NodeID image.BrokerID
	// RaftAddress is the address of the controller's RAFT listener as host:port.
	RaftAddress string
	DirectoryID image.UUID
}

// FormatOptions are the inputs of Format.
type FormatOptions struct {
	Config    *Config
	ClusterID image.UUID
	// DirectoryID is the id of the new data directory. If it is zero, Format uses the directory id that
	// InitialControllers contains for this node. Without InitialControllers, Format creates an id.
	DirectoryID image.UUID
	// InitialControllers are the first voters of a new cluster. For a controller, either InitialControllers or
	// NoInitialControllers must be set. For a broker, both must be unset.
	InitialControllers []InitialController
	// NoInitialControllers is set for a controller that will be added to a running quorum.
	NoInitialControllers bool
	// ReleaseVersion is a release of Apache Kafka, such as 4.4. If it is set, a new cluster admits Kafka's brokers, and has
	// the feature levels of this release. Only the first active controller of a cluster uses it.
	ReleaseVersion string
	// Bootstrap writes Raft's stores with the first configuration into an empty directory and syncs them. Nil means
	// bootstrapRaft; tests set another function.
	Bootstrap func(e *env.Env, dir string, initial []InitialController) error
}

// OptionsError is an error about options that contradict each other or the configuration. Format checks them before it
// accesses the disk.
type OptionsError struct{ Err error }

func (e *OptionsError) Error() string { return e.Err.Error() }

// Unwrap returns the wrapped error.
func (e *OptionsError) Unwrap() error { return e.Err }

// ParseInitialControllers parses a list in the form NODE@host:port:DIRECTORYID,…
func ParseInitialControllers(v string) ([]InitialController, error) {
	var out []InitialController
	for _, part := range splitList(v) {
		node, rest, ok := strings.Cut(part, "@")
		at := strings.LastIndex(rest, ":")
		if !ok || at < 0 {
			return nil, fmt.Errorf("%q is not NODE@host:port:DIRECTORYID", part)
		}
		id, err := strconv.ParseInt(node, 10, 32)
		if err != nil || id < 0 {
			return nil, fmt.Errorf("%q: node %q is not a number from 0", part, node)
		}
		host, _, err := splitAddress(rest[:at])
		if err != nil || host == "" {
			return nil, fmt.Errorf("%q: %q is not host:port", part, rest[:at])
		}
		directory, err := image.ParseUUID(rest[at+1:])
		if err != nil {
			return nil, fmt.Errorf("%q: directory id: %w", part, err)
		}
		for _, other := range out {
			if other.NodeID == image.BrokerID(id) || other.RaftAddress == rest[:at] || other.DirectoryID == directory {
				return nil, fmt.Errorf("%q has the same node id, address or directory id as node %d", part, other.NodeID)
			}
		}
		out = append(out, InitialController{NodeID: image.BrokerID(id), RaftAddress: rest[:at], DirectoryID: directory})
	}
	return out, nil
}

// Format prepares the configured data directory and returns its identity. It writes a temporary directory and renames
// it at the end. After a crash, the data directory is therefore either completely formatted or not formatted, and
// Format can run again.
func Format(e *env.Env, o FormatOptions) (Identity, error) {
	id, err := o.identity()
	if err != nil {
		return id, &OptionsError{err}
	}
	if o.Bootstrap == nil {
		o.Bootstrap = bootstrapRaft
	}
	return id, ofDirectory(datadir.Format(e, o.Config.DataDir, id, func(dir string) error { return o.fill(e, dir) }))
}

// fill writes the Raft stores of an initial controller into the new data directory dir.
func (o FormatOptions) fill(e *env.Env, dir string) error {
	if len(o.InitialControllers) == 0 {
		return nil
	}
	raft := filepath.Join(dir, raftDir)
	if err := e.FS.MkdirAll(raft, 0o700); err != nil {
		return err
	}
	if err := o.Bootstrap(e, raft, o.InitialControllers); err != nil {
		return fmt.Errorf("write the first Raft configuration: %w", err)
	}
	e.At("format.raft-bootstrapped")
	return nil
}

// identity checks the options and returns the identity of the directory.
func (o FormatOptions) identity() (Identity, error) {
	c := o.Config
	given := len(o.InitialControllers) > 0
	id := Identity{ClusterID: o.ClusterID.String(), NodeID: c.NodeID, DirectoryID: o.DirectoryID, RaftBegun: given}
	switch {
	case o.ClusterID.IsZero():
		return id, errors.New("the cluster id is zero; create one with quorate random-uuid")
	case c.Has(Controller) && given == o.NoInitialControllers:
		return id, errors.New("a controller needs either --initial-controllers or --no-initial-controllers")
	case !c.Has(Controller) && (given || o.NoInitialControllers):
		return id, errors.New("only nodes with the controller role accept --initial-controllers or --no-initial-controllers")
	}
	if o.ReleaseVersion != "" {
		level, err := image.KafkaRelease(o.ReleaseVersion)
		if err != nil {
			return id, fmt.Errorf("--release-version: %w", err)
		}
		id.KafkaMetadataVersion = level
	}
	if given {
		own, err := o.own()
		if err != nil {
			return id, err
		}
		id.DirectoryID = own.DirectoryID
	}
	if id.DirectoryID.IsZero() {
		id.DirectoryID = RandomUUID()
	}
	return id, nil
}

// own returns the entry of this node in InitialControllers. It returns an error if the entry contradicts the
// configuration.
func (o FormatOptions) own() (InitialController, error) {
	raft, _ := o.Config.Advertised(RaftListener)
	for _, ic := range o.InitialControllers {
		if ic.NodeID != o.Config.NodeID {
			continue
		}
		if !o.DirectoryID.IsZero() && ic.DirectoryID != o.DirectoryID {
			return ic, fmt.Errorf("--initial-controllers gives node %d the directory id %s, but --directory-id is %s", ic.NodeID, ic.DirectoryID, o.DirectoryID)
		}
		if ic.RaftAddress != Address(raft) {
			return ic, fmt.Errorf("--initial-controllers gives node %d the address %s, but its advertised RAFT listener is %s", ic.NodeID, ic.RaftAddress, Address(raft))
		}
		return ic, nil
	}
	return InitialController{}, fmt.Errorf("node %d is not in --initial-controllers; for a controller that joins later, use --no-initial-controllers", o.Config.NodeID)
}
