package node

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"

	"github.com/magiconair/properties"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

// metaFile is the name of the file that identifies a data directory. Its name and format are Kafka's (version 1,
// KIP-853).
const metaFile = "meta.properties"

// ErrNotFormatted is wrapped by errors about a directory without meta.properties.
var ErrNotFormatted = errors.New("node: not formatted")

// Identity is the content of meta.properties: the cluster, the node and the id of the directory.
type Identity struct {
	ClusterID   string
	NodeID      image.BrokerID
	DirectoryID image.UUID
	// RaftBegun is set when the node has created its Raft stores in the directory. If the stores are missing later, the
	// node knows that they were lost.
	RaftBegun bool
}

// raftBegunKey is the key for RaftBegun in meta.properties. Kafka does not have this key.
const raftBegunKey = "quorate.raft.begun"

func (id Identity) text() []byte {
	text := fmt.Appendf(nil, "version=1\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", id.ClusterID, id.NodeID, id.DirectoryID)
	if id.RaftBegun {
		text = fmt.Appendf(text, "%s=true\n", raftBegunKey)
	}
	return text
}

// beginRaft sets RaftBegun in the meta.properties of a data directory.
func beginRaft(files env.FS, dir string) error {
	id, err := ReadIdentity(files, dir)
	if err != nil || id.RaftBegun {
		return err
	}
	id.RaftBegun = true
	return env.WriteFileAtomic(files, filepath.Join(dir, metaFile), id.text(), 0o600)
}

// ReadIdentity reads a data directory's meta.properties. The error wraps [ErrNotFormatted] if the file does not exist.
func ReadIdentity(files env.FS, dir string) (Identity, error) {
	name := filepath.Join(dir, metaFile)
	data, err := env.ReadFile(files, name)
	if errors.Is(err, fs.ErrNotExist) {
		return Identity{}, fmt.Errorf("%w: %s", ErrNotFormatted, dir)
	}
	if err != nil {
		return Identity{}, fmt.Errorf("cannot read the data directory: %w", err)
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	p, err := loader.LoadBytes(data)
	if err != nil {
		return Identity{}, damaged(name, err)
	}
	id, err := parseIdentity(p)
	if err != nil {
		return Identity{}, damaged(name, err)
	}
	return id, nil
}

func damaged(name string, err error) error {
	return fmt.Errorf("%s: %w; restore the file, or set the node's own directory in log.dirs", name, err)
}

func parseIdentity(p *properties.Properties) (Identity, error) {
	get := func(key string) string { return strings.TrimSpace(p.GetString(key, "")) }
	if v := get("version"); v != "1" {
		return Identity{}, fmt.Errorf("version is %q, but this program supports only 1", v)
	}
	id := Identity{ClusterID: get("cluster.id"), RaftBegun: get(raftBegunKey) == "true"}
	if id.ClusterID == "" {
		return Identity{}, errors.New("cluster.id is missing")
	}
	var err error
	if id.NodeID, err = parseNodeID(get("node.id")); err != nil {
		return Identity{}, err
	}
	if id.DirectoryID, err = image.ParseUUID(get("directory.id")); err != nil {
		return Identity{}, fmt.Errorf("directory.id: %w", err)
	}
	return id, nil
}

// CheckIdentity reads the identity of the configured data directory. It returns an error if the node id differs from
// the configuration, or if the cluster id differs from clusterID. An empty clusterID matches every cluster.
func CheckIdentity(files env.FS, c *Config, clusterID string) (Identity, error) {
	if err := checkNotKafka(files, c.DataDir); err != nil {
		return Identity{}, err
	}
	id, err := ReadIdentity(files, c.DataDir)
	switch {
	case errors.Is(err, ErrNotFormatted):
		if held := heldData(files, c.DataDir); held != "" {
			return id, fmt.Errorf("data directory %s contains data (%s) but no %s: restore that file from a backup; "+
				"or, to discard the data, move the directory away and run quorate format", c.DataDir, held, metaFile)
		}
		return id, fmt.Errorf("data directory %s is not formatted; run quorate format --config FILE --cluster-id ID first; a controller also needs --initial-controllers or --no-initial-controllers", c.DataDir)
	case err != nil:
		return id, err
	case id.NodeID != c.NodeID:
		return id, fmt.Errorf("data directory %s belongs to node %d, but node.id is %d; correct node.id or log.dirs", c.DataDir, id.NodeID, c.NodeID)
	case clusterID != "" && id.ClusterID != clusterID:
		return id, fmt.Errorf("data directory %s belongs to cluster %s, not to %s; correct log.dirs", c.DataDir, id.ClusterID, clusterID)
	}
	return id, nil
}

// heldData returns the name of a subdirectory of dir that seems to contain the data of a node, or "" if there is none.
// CheckIdentity calls it if meta.properties is missing.
func heldData(files env.FS, dir string) string {
	entries, err := files.ReadDir(dir)
	if err != nil {
		return ""
	}
	for _, entry := range entries {
		if name := entry.Name(); entry.IsDir() && (name == raftDir || strings.Contains(name, "-")) {
			return name
		}
	}
	return ""
}
