package datadir

import (
	"fmt"
	"path/filepath"

	"github.com/quorate/quorate/internal/env"
)

// RecoveredDir contains the complete Raft state that an offline recovery has written, until it replaces RaftDir.
const RecoveredDir = RaftDir + ".recovered"

// FinishRecovery moves the new Raft state to its final place if a recovery was interrupted before this step. It must be
// called before the Raft stores are opened. The caller must have locked the data directory.
func FinishRecovery(e *env.Env, dir string) error {
	recovered := filepath.Join(dir, RecoveredDir)
	exists, err := env.Exists(e.FS, recovered)
	if err != nil || !exists {
		return err
	}
	if err := e.FS.RemoveAll(filepath.Join(dir, RaftDir)); err != nil {
		return fmt.Errorf("finish the recovery of %s: %w", dir, err)
	}
	e.At("recover.old-removed")
	if err := e.FS.Rename(recovered, filepath.Join(dir, RaftDir)); err != nil {
		return fmt.Errorf("finish the recovery of %s: %w", dir, err)
	}
	e.At("recover.done")
	return e.FS.SyncDir(dir)
}
