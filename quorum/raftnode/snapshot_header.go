package raftnode

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/env"
)

// factsFile is the name of a file that contains a copy of a snapshot's metadata. It is in the snapshot's directory. The
// raft library has a checksum for the snapshot's content but not for its metadata. The metadata contains the index, the
// term and the configuration, which determine what is committed and who votes.
const factsFile = "facts.json"

// snapshotFacts is the content of facts.json: the metadata of a snapshot. It must match the raft library's meta.json,
// the name of the directory, and the header of the snapshot's content.
type snapshotFacts struct {
	Index              uint64   `json:"index"`
	Term               uint64   `json:"term"`
	ConfigurationIndex uint64   `json:"configurationIndex"`
	Servers            []string `json:"servers"`
}

func factsOf(index, term uint64, configuration raft.Configuration, configurationIndex uint64) snapshotFacts {
	f := snapshotFacts{Index: index, Term: term, ConfigurationIndex: configurationIndex}
	for _, s := range configuration.Servers {
		f.Servers = append(f.Servers, fmt.Sprintf("%v %s %s", s.Suffrage, s.ID, s.Address))
	}
	return f
}

// writeFacts writes facts.json into the directory of a snapshot that is being created.
func writeFacts(files env.FS, snapshots, id string, f snapshotFacts) error {
	data, err := json.Marshal(f)
	if err != nil {
		return err
	}
	return env.WriteFileAtomic(files, filepath.Join(snapshots, id+snapshotTmpSuffix, factsFile), append(data, '\n'), 0o600)
}

// SnapshotHeader is the header of a snapshot's content. Index and Term must not be higher than those in the snapshot's
// metadata.
type SnapshotHeader struct {
	Index, Term uint64
	ClusterID   string
}

// ContradictionError is returned if two files of a snapshot contain different values for the same property. It is
// unknown which value is right.
type ContradictionError struct {
	Folder, Why string
}

func (e *ContradictionError) Error() string {
	return fmt.Sprintf("raftnode: the files of the metadata snapshot %s contradict each other: %s; put the folder back as it was, or %s", e.Folder, e.Why, replaceMember)
}

// checkFacts returns a [*ContradictionError] if a snapshot's metadata does not match the name of its directory, or
// facts.json if this file exists.
func checkFacts(files env.FS, folder string, m *raft.SnapshotMeta) error {
	contradicts := func(format string, args ...any) error {
		return &ContradictionError{Folder: folder, Why: fmt.Sprintf(format, args...)}
	}
	if term, index, ok := folderPosition(filepath.Base(folder)); ok && (term != m.Term || index != m.Index) {
		return contradicts("%s has term %d, index %d, but the folder's name has term %d, index %d", snapshotMetaFile, m.Term, m.Index, term, index)
	}
	data, err := env.ReadFile(files, filepath.Join(folder, factsFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	var f snapshotFacts
	if err := json.Unmarshal(data, &f); err != nil {
		return contradicts("%s cannot be read: %v", factsFile, err)
	}
	meta := factsOf(m.Index, m.Term, m.Configuration, m.ConfigurationIndex)
	switch {
	case f.Index != meta.Index || f.Term != meta.Term:
		return contradicts("%s has term %d, index %d, but %s has term %d, index %d", snapshotMetaFile, meta.Term, meta.Index, factsFile, f.Term, f.Index)
	case f.ConfigurationIndex != meta.ConfigurationIndex || !slices.Equal(f.Servers, meta.Servers):
		return contradicts("%s has the members %[3]v at index %[2]d, but %[4]s has %[6]v at index %[5]d", snapshotMetaFile, meta.ConfigurationIndex, meta.Servers,
			factsFile, f.ConfigurationIndex, f.Servers)
	}
	return nil
}

// checkHeader returns a [*ContradictionError] if the header of a snapshot's content does not match the snapshot's
// metadata or the cluster id. It ignores unreadable content, because the raft library refuses it later.
func checkHeader(files env.FS, folder string, m *raft.SnapshotMeta, clusterID string, read func(io.Reader) (SnapshotHeader, error)) error {
	if read == nil {
		return nil
	}
	file, err := files.OpenFile(filepath.Join(folder, snapshotStateFile), os.O_RDONLY, 0)
	if err != nil {
		return nil
	}
	defer file.Close()
	h, err := read(file)
	switch {
	case err != nil:
		return nil
	case h.Index > m.Index || h.Term > m.Term:
		return &ContradictionError{Folder: folder, Why: fmt.Sprintf("%s has term %d, index %d, but %s ends at term %d, index %d",
			snapshotMetaFile, m.Term, m.Index, snapshotStateFile, h.Term, h.Index)}
	case h.ClusterID != clusterID:
		return &ContradictionError{Folder: folder, Why: fmt.Sprintf("%s is of cluster %q, but this node belongs to cluster %q", snapshotStateFile, h.ClusterID, clusterID)}
	}
	return nil
}
