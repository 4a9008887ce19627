package raftnode

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
)

// scrubStepBytes is the amount that a scrub reads between two pauses.
const scrubStepBytes = 256 << 10

// Damage is a damaged or missing file that [Node.Scrub] has found.
type Damage struct {
	// Path is the file, or the directory of a snapshot. Err describes the damage.
	Path string
	Err  error
	// Unrepaired is the reason why the damage still exists, or nil.
	Unrepaired error
}

// Suspected returns a channel that receives a value when a read has found damage. The receiver should call [Node.Scrub].
func (n *Node) Suspected() <-chan struct{} { return n.stores.guard.suspected }

// Scrub reads the votes, the log and the snapshots from the disk, and repairs damage from the state in memory. It calls
// pace with the number of bytes after each read, and stops if pace returns an error. Only one call may run at a time, and
// it must return before Close is called.
//
//   - The file with the votes is written again.
//   - A new snapshot replaces damaged snapshots.
//   - After a new snapshot, a new log with the newest entries replaces a damaged log.
func (n *Node) Scrub(ctx context.Context, pace func(bytes int) error) (found []Damage) {
	isDamage := func(err error) bool { return err != nil && ctx.Err() == nil && !errors.Is(err, syscall.EMFILE) }
	votes, log := filepath.Join(n.cfg.Dir, stableName), filepath.Join(n.cfg.Dir, logFile)
	if err := n.stores.votes.check(n.cfg.Env, votes); isDamage(err) {
		found = append(found, Damage{votes, err, n.stores.votes.rewrite(n.cfg.Env, votes, n.stores.guard)})
	}
	logErr := n.checkLog(log, pace)
	n.stores.file.damaged.Store(isDamage(logErr))
	_, snapshots := n.checkSnapshots(pace)
	snapshots = slices.DeleteFunc(snapshots, func(d Damage) bool { return !isDamage(d.Err) })
	if !isDamage(logErr) && len(snapshots) == 0 {
		return found
	}
	covered, err := n.replaceSnapshots(ctx)
	for _, d := range snapshots {
		found = append(found, Damage{d.Path, d.Err, err})
	}
	if isDamage(logErr) {
		if err == nil {
			err = n.rewriteLog(log, covered)
		}
		found = append(found, Damage{log, logErr, err})
	}
	return found
}

// replaceSnapshots takes a snapshot, checks it on the disk, and removes the damaged ones. It returns the last index of the
// newest good snapshot.
func (n *Node) replaceSnapshots(ctx context.Context) (covered uint64, err error) {
	failed := n.Snapshot(ctx) // it also fails if only the compaction of a damaged log does
	needed := n.snapshots.covered.Load()
	covered, damaged := n.checkSnapshots(func(int) error { return ctx.Err() })
	if err := ctx.Err(); err != nil {
		return 0, err
	}
	if covered < needed || covered == 0 {
		return 0, cmp.Or(failed, errors.New("there is no good snapshot yet"))
	}
	for _, d := range damaged {
		if d.Path != n.snapshots.dir && !errors.Is(d.Err, syscall.EMFILE) {
			err = errors.Join(err, n.cfg.Env.FS.RemoveAll(d.Path))
		}
	}
	return covered, errors.Join(err, n.cfg.Env.FS.SyncDir(n.snapshots.dir))
}

// checkSnapshots reads all snapshots. It returns the last index of the newest good one, and the damaged ones.
func (n *Node) checkSnapshots(pace func(int) error) (covered uint64, damaged []Damage) {
	s, files := n.snapshots, uncachedFS{n.cfg.Env.FS}
	needed, replaced := s.covered.Load(), false
	entries, _ := files.ReadDir(s.dir) // without the directory, the newest snapshot is missing
	for _, e := range entries {
		if !e.IsDir() || strings.HasSuffix(e.Name(), snapshotTmpSuffix) {
			continue
		}
		folder := filepath.Join(s.dir, e.Name())
		m, err := readSnapshotMeta(files, folder)
		if err == nil {
			err = s.checkContent(files, folder, m, pace)
		}
		switch {
		case err == nil:
			covered = max(covered, m.Index)
		case s.wasRemoved(folder):
			replaced = true
		default:
			damaged = append(damaged, Damage{Path: folder, Err: err})
		}
	}
	if covered < needed && len(damaged) == 0 && !replaced {
		damaged = append(damaged, Damage{Path: s.dir, Err: fmt.Errorf("the snapshot up to index %d is missing", needed)})
	}
	return covered, damaged
}

// wasRemoved reports whether a newer snapshot has replaced the one in a folder.
func (s *snapshotStore) wasRemoved(folder string) bool {
	s.closing.Lock()
	defer s.closing.Unlock()
	there, err := env.Exists(s.guard.env.FS, folder)
	return err == nil && !there
}

// checkContent compares the content of a snapshot with the size and the checksum in its metadata.
func (s *snapshotStore) checkContent(files env.FS, folder string, m *raft.SnapshotMeta, pace func(int) error) error {
	if _, library := s.inner.(*raft.FileSnapshotStore); !library { // the checksum has another format
		_, content, err := s.inner.Open(m.ID)
		if err != nil {
			return err
		}
		return content.Close()
	}
	var stored struct{ CRC []byte }
	data, err := env.ReadFile(files, filepath.Join(folder, snapshotMetaFile))
	if err = errors.Join(err, json.Unmarshal(data, &stored)); err != nil {
		return err
	}
	file, err := files.OpenFile(filepath.Join(folder, snapshotStateFile), os.O_RDONLY, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	sum, size := crc64.New(crc64.MakeTable(crc64.ECMA)), int64(0)
	for buffer := make([]byte, scrubStepBytes); err == nil; {
		var n int
		n, err = file.Read(buffer)
		sum.Write(buffer[:n])
		if size += int64(n); err == nil {
			err = pace(n)
		}
	}
	switch {
	case !errors.Is(err, io.EOF):
		return err
	case m.Version != raft.SnapshotVersionMax:
		return fmt.Errorf("%s has version %d", snapshotMetaFile, m.Version)
	case size != m.Size:
		return fmt.Errorf("%s has %d bytes instead of %d", snapshotStateFile, size, m.Size)
	case string(sum.Sum(nil)) != string(stored.CRC):
		return fmt.Errorf("%s: %w", snapshotStateFile, errChecksum)
	}
	return nil
}

// uncachedFS opens files for reading from the disk, not from the page cache.
type uncachedFS struct{ env.FS }

// OpenFile implements env.FS.
func (f uncachedFS) OpenFile(name string, flag int, perm fs.FileMode) (env.File, error) {
	return f.FS.OpenFile(name, flag|env.Uncached, perm)
}
