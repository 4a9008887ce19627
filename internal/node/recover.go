package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/quorum/raftnode"
	"github.com/quorate/quorate/quorum/recovery"
)

// Names of the directories that a recovery creates inside the data directory. The new Raft state is written to
// recoveringDir, which is then renamed to recoveredDir. Before the rename the old state in raftDir is valid, and
// afterwards the new state. FinishRecovery moves the new state to raftDir.
const (
	recoveringDir = raftDir + ".recovering"
	recoveredDir  = datadir.RecoveredDir
	copyingDir    = "lineage.copying"
)

// copyDir returns the name of the directory for a copy of the state before a recovery. lineage is the number of the
// lineage that ends: each recovery begins a new lineage of the metadata log. attempt distinguishes several copies.
func copyDir(lineage image.LineageNumber, attempt int) string {
	if attempt == 0 {
		return fmt.Sprintf("lineage-%d.copy", lineage)
	}
	return fmt.Sprintf("lineage-%d.%d.copy", lineage, attempt)
}

// RecoverOptions are the parameters of Recover.
type RecoverOptions struct {
	Config *Config
	// Directories are data directories of other controllers, or copies of them.
	Directories []string
	// WithoutOwn ignores the log of this node, for example because it is damaged.
	WithoutOwn bool
	// Force allows the recovery although it is unknown whether the old quorum still has a majority.
	Force bool
	// DryRun makes Recover return the plan without changing anything.
	DryRun bool
}

// RecoverResult is the result of a recovery.
type RecoverResult struct {
	Identity Identity
	// Plan describes the logs that were found and the new state. It is nil if Repeated is set.
	Plan *recovery.Plan
	// Copy is the path of the copy of the previous state. It is empty if there was no previous state.
	Copy string
	// Repeated is set if Recover found a complete earlier recovery, or only had to complete an interrupted one.
	Repeated bool
	// Lineage describes the new lineage. A lineage is the history of the metadata log since its last recovery.
	Lineage image.Lineage
	// MetadataOffset is the last metadata offset after the recovery.
	MetadataOffset image.MetadataOffset
}

// Recover restores the metadata after the permanent loss of a majority of the controllers. It compares the logs in the
// node's own data directory and in o.Directories, and continues from the most complete one. The configured node becomes
// the only voter. Recover refuses to start a recovery while a majority of the old voters still answers. After a crash
// at any time, the data directory contains either the old state or the new state, and Recover can run again.
func Recover(ctx context.Context, e *env.Env, o RecoverOptions) (r RecoverResult, err error) {
	dir := filepath.Clean(o.Config.DataDir)
	if !o.Config.Has(Controller) {
		return r, &ConfigError{fmt.Errorf("node %d is not a controller (process.roles), and only a controller has a metadata log to recover", o.Config.NodeID)}
	}
	if r.Identity, err = CheckIdentity(e.FS, o.Config, ""); err != nil {
		return r, &DirectoryError{err}
	}
	lock, err := datadir.AcquireLock(e, dir)
	if err != nil {
		return r, &DirectoryError{err}
	}
	defer func() { err = errors.Join(err, lock.Release()) }()
	own := directoryOf(dir, r.Identity)
	if done, err := r.finishEarlier(e, own, o); done || err != nil {
		return r, err
	}
	directories, err := o.directories(e.FS, own)
	if err != nil {
		return r, &DirectoryError{err}
	}
	listener, _ := o.Config.Advertised(RaftListener)
	var store *certs.Store // without it, running voters would seem to be silent
	if o.Config.nodeProtocol() != nodesPlaintext {
		if store, err = o.Config.openStore(RaftListener, r.Identity.ClusterID, e, nil); err != nil {
			return r, err
		}
	}
	r.Plan, err = recovery.Prepare(ctx, recovery.Options{
		Env: e, TLS: store, ClusterID: r.Identity.ClusterID, Directories: directories, Force: o.Force, WithoutOwn: o.WithoutOwn,
		Self: raftnode.Server{ID: own.ID, Address: Address(listener), Voter: true},
	})
	if err != nil {
		return r, recoverError(err)
	}
	r.Lineage, r.MetadataOffset = r.Plan.After.Image.Lineage(), r.Plan.After.State.Offset
	if o.DryRun {
		return r, nil
	}
	if err := r.write(e, dir); err != nil {
		return r, &DirectoryError{err}
	}
	return r, nil
}

// recoverError returns err unchanged if it is a [*recovery.RefusedError]. It converts every other error into a
// [*DirectoryError].
func recoverError(err error) error {
	var refused *recovery.RefusedError
	if errors.As(err, &refused) {
		return err
	}
	return &DirectoryError{err}
}

func directoryOf(dir string, id Identity) recovery.Directory {
	return recovery.Directory{
		Path: dir, Raft: filepath.Join(dir, raftDir),
		ID: raftnode.ServerID{NodeID: int32(id.NodeID), DirectoryID: id.DirectoryID.String()},
	}
}

// finishEarlier completes a recovery that was interrupted. done is true if the data directory contains the result of a
// recovery, and the node has not run since then. In this case Recover has nothing left to do.
func (r *RecoverResult) finishEarlier(e *env.Env, own recovery.Directory, o RecoverOptions) (done bool, err error) {
	pending, err := env.Exists(e.FS, filepath.Join(own.Path, recoveredDir))
	if err != nil {
		return false, &DirectoryError{err}
	}
	look := own
	if pending {
		if look.Raft = filepath.Join(own.Path, recoveredDir); !o.DryRun {
			if err := datadir.FinishRecovery(e, own.Path); err != nil {
				return false, &DirectoryError{err}
			}
			look = own
		}
	}
	at, fresh, err := recovery.Fresh(e, look, r.Identity.ClusterID)
	if err != nil || !fresh {
		return false, nil // the same error occurs again when all directories are read, and is returned there
	}
	r.Repeated, r.Lineage, r.MetadataOffset = true, at.Image.Lineage(), at.State.Offset
	return true, nil
}

// directories returns the node's own directory, followed by o.Directories. It returns an error if one of these is not
// usable, for example because a process uses it.
func (o RecoverOptions) directories(files env.FS, own recovery.Directory) ([]recovery.Directory, error) {
	id, err := datadir.ReadIdentity(files, own.Path)
	if err != nil {
		return nil, err
	}
	out := []recovery.Directory{own}
	seen := map[string]bool{own.Path: true}
	for _, given := range o.Directories {
		dir := filepath.Clean(given)
		if seen[dir] {
			return nil, fmt.Errorf("--directory %s is given twice, or is the node's own", given)
		}
		seen[dir] = true
		other, err := datadir.ReadIdentity(files, dir)
		switch {
		case errors.Is(err, datadir.ErrNotFormatted):
			return nil, fmt.Errorf("--directory %s is not the data directory of a controller: it has no %s", given, metaFile)
		case err != nil:
			return nil, err
		case other.ClusterID != id.ClusterID:
			return nil, fmt.Errorf("--directory %s belongs to cluster %s, but this node belongs to %s; omit it", given, other.ClusterID, id.ClusterID)
		}
		pid, err := datadir.RunningPid(files, dir)
		if err != nil && !errors.Is(err, fs.ErrPermission) {
			return nil, fmt.Errorf("--directory %s: %w", given, err)
		}
		if pid != 0 {
			return nil, fmt.Errorf("--directory %s is in use by process %d; stop it first", given, pid)
		}
		d := directoryOf(dir, other)
		if exists, err := env.Exists(files, filepath.Join(dir, recoveredDir)); err == nil && exists {
			d.Raft = filepath.Join(dir, recoveredDir)
		}
		if exists, err := env.Exists(files, d.Raft); err != nil || !exists {
			return nil, errors.Join(err, fmt.Errorf("--directory %s has no directory %s: it does not belong to a controller, or its log was deleted; omit it", given, raftDir))
		}
		out = append(out, d)
	}
	return out, nil
}

// write copies the previous state to a separate directory and then replaces it by the new state.
func (r *RecoverResult) write(e *env.Env, dir string) error {
	e.At("recover.begin")
	for _, left := range []string{recoveringDir, copyingDir} {
		if err := e.FS.RemoveAll(filepath.Join(dir, left)); err != nil {
			return err
		}
	}
	if err := r.copyPrevious(e, dir); err != nil {
		return fmt.Errorf("copy the previous state: %w", err)
	}
	tmp := filepath.Join(dir, recoveringDir)
	if err := e.FS.MkdirAll(tmp, 0o700); err != nil {
		return err
	}
	e.At("recover.temporary-directory")
	if err := r.Plan.Write(e, tmp); err != nil {
		return fmt.Errorf("write the new state: %w", err)
	}
	e.At("recover.written")
	if err := e.FS.Rename(tmp, filepath.Join(dir, recoveredDir)); err != nil {
		return err
	}
	e.At("recover.renamed")
	if err := e.FS.SyncDir(dir); err != nil {
		return err
	}
	return datadir.FinishRecovery(e, dir)
}

// copyPrevious copies the Raft stores and meta.properties, so that the operator can restore the state before the
// recovery.
func (r *RecoverResult) copyPrevious(e *env.Env, dir string) error {
	exists, err := env.Exists(e.FS, filepath.Join(dir, raftDir))
	if err != nil || !exists {
		return err
	}
	name := ""
	for attempt := 0; ; attempt++ {
		name = copyDir(r.Lineage.Number-1, attempt)
		taken, err := env.Exists(e.FS, filepath.Join(dir, name))
		if err != nil {
			return err
		}
		if !taken {
			break
		}
	}
	tmp := filepath.Join(dir, copyingDir)
	if err := e.FS.MkdirAll(tmp, 0o700); err != nil {
		return err
	}
	for _, part := range []string{metaFile, raftDir} {
		if err := copyTree(e.FS, filepath.Join(dir, part), filepath.Join(tmp, part)); err != nil {
			return err
		}
	}
	if err := e.FS.SyncDir(tmp); err != nil {
		return err
	}
	e.At("recover.copied")
	if err := e.FS.Rename(tmp, filepath.Join(dir, name)); err != nil {
		return err
	}
	r.Copy = filepath.Join(dir, name)
	return e.FS.SyncDir(dir)
}

// copyTree copies a file, or a directory with its content, and syncs the copy.
func copyTree(files env.FS, from, to string) error {
	info, err := files.Stat(from)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return copyFile(files, from, to, info.Mode().Perm())
	}
	if err := files.MkdirAll(to, info.Mode().Perm()); err != nil {
		return err
	}
	entries, err := files.ReadDir(from)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if err := copyTree(files, filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())); err != nil {
			return err
		}
	}
	return files.SyncDir(to)
}

func copyFile(files env.FS, from, to string, mode fs.FileMode) (err error) {
	in, err := files.OpenFile(from, os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := files.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, out.Close()) }()
	if _, err := io.Copy(out, in); err != nil {
		return err
	}
	return out.Sync()
}
