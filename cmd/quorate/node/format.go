package node

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// raftDir is the name of the directory with the Raft stores, inside the data directory.
const raftDir = "raft"

// formattingSuffix follows the name of the data directory in the names of Format's temporary directories.
const formattingSuffix = ".formatting-"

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

// RandomUUID returns a random id. Its text never starts with a dash, so that it is not taken for a flag on a command
// line. Kafka has the same rule.
func RandomUUID() image.UUID {
	for {
		var id image.UUID
		_, _ = rand.Read(id[:]) // never fails
		id[6] = id[6]&0x0f | 0x40
		id[8] = id[8]&0x3f | 0x80
		if !strings.HasPrefix(id.String(), "-") {
			return id
		}
	}
}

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
	dir := filepath.Clean(o.Config.DataDir)
	if err := checkUnformatted(e.FS, dir); err != nil {
		return id, &DirectoryError{err}
	}
	parent := filepath.Dir(dir)
	if err := env.MakeDir(e.FS, parent, 0o700); err != nil {
		return id, &DirectoryError{fmt.Errorf("cannot create %s: %w", parent, err)}
	}
	if err := removeLeftovers(e.FS, dir); err != nil {
		return id, err
	}
	e.At("format.begin")
	tmp := dir + formattingSuffix + RandomUUID().String()
	if err := o.fill(e, tmp, id); err != nil {
		return id, &DirectoryError{errors.Join(fmt.Errorf("cannot format %s: %w", dir, err), e.FS.RemoveAll(tmp))}
	}
	e.At("format.filled")
	if err := replaceEmpty(e, tmp, dir); err != nil {
		return id, &DirectoryError{errors.Join(fmt.Errorf("cannot rename the new directory: %w; if %s is a mount point or a symbolic link, use a directory in it", err, dir), e.FS.RemoveAll(tmp))}
	}
	e.At("format.renamed")
	if err := e.FS.SyncDir(parent); err != nil {
		return id, err
	}
	e.At("format.done")
	return id, nil
}

// replaceEmpty renames tmp to dir. dir must be missing or an empty directory. If dir is a symbolic link, replaceEmpty
// returns an error, because replacing the link could move the data to another disk.
func replaceEmpty(e *env.Env, tmp, dir string) error {
	// With the slash, Remove returns an error for a symbolic link. Without the slash, it would delete the link.
	if err := e.FS.Remove(dir + string(filepath.Separator)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	e.At("format.empty-removed")
	return e.FS.Rename(tmp, dir)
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

// fill creates dir and writes the content of a new data directory into it.
func (o FormatOptions) fill(e *env.Env, dir string, id Identity) (err error) {
	if err := e.FS.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	lock, err := e.FS.Lock(filepath.Join(dir, lockFile))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	e.At("format.temporary-directory")
	if len(o.InitialControllers) > 0 {
		raft := filepath.Join(dir, raftDir)
		if err := e.FS.MkdirAll(raft, 0o700); err != nil {
			return err
		}
		if err := o.Bootstrap(e, raft, o.InitialControllers); err != nil {
			return fmt.Errorf("write the first Raft configuration: %w", err)
		}
		e.At("format.raft-bootstrapped")
	}
	if err := env.WriteFileAtomic(e.FS, filepath.Join(dir, metaFile), id.text(), 0o600); err != nil {
		return err
	}
	e.At("format.identity-written")
	return e.FS.SyncDir(dir)
}

// checkUnformatted returns an error if the directory is formatted or not empty.
func checkUnformatted(files env.FS, dir string) error {
	if err := checkNotKafka(files, dir); err != nil {
		return err
	}
	id, err := ReadIdentity(files, dir)
	if err == nil {
		return fmt.Errorf("%s is already formatted for node %d of cluster %s; to format it again, remove the directory first", dir, id.NodeID, id.ClusterID)
	}
	if !errors.Is(err, ErrNotFormatted) {
		return err
	}
	entries, err := files.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("cannot read the data directory: %w", err)
	}
	if len(entries) > 0 {
		return fmt.Errorf("%s is not empty (it contains %s) and was not formatted by quorate; set an empty or new directory in log.dirs", dir, entries[0].Name())
	}
	return nil
}

// removeLeftovers removes the temporary directories of interrupted calls of Format. It returns an error if another
// process is formatting the same directory.
func removeLeftovers(files env.FS, dir string) error {
	entries, err := files.ReadDir(filepath.Dir(dir))
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !strings.HasPrefix(entry.Name(), filepath.Base(dir)+formattingSuffix) {
			continue
		}
		left := filepath.Join(filepath.Dir(dir), entry.Name())
		lock, err := files.Lock(filepath.Join(left, lockFile))
		if errors.Is(err, env.ErrLocked) {
			return fmt.Errorf("another process is formatting %s", dir)
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if err := files.RemoveAll(left); err != nil {
			return fmt.Errorf("cannot remove the files of an interrupted format: %w", err)
		}
		if lock != nil {
			lock.Close()
		}
	}
	return nil
}
