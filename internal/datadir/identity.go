package datadir

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/magiconair/properties"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/env"
)

const (
	// MetaFile is the name of the file that identifies a data directory. Its name and format are Kafka's (version 1,
	// KIP-853).
	MetaFile = "meta.properties"
	// RaftDir is the name of the directory with the Raft stores, inside the data directory.
	RaftDir = "raft"
)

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
	// KafkaMetadataVersion is the level of Apache Kafka's metadata.version with which a controller starts a new cluster, or 0.
	KafkaMetadataVersion int32
}

// The keys for RaftBegun and KafkaMetadataVersion in meta.properties. Kafka does not have these keys.
const (
	raftBegunKey    = "quorate.raft.begun"
	kafkaVersionKey = "quorate.initial.kafka.metadata.version"
)

func (id Identity) text(version string) []byte {
	text := fmt.Appendf(nil, "version=%s\ncluster.id=%s\nnode.id=%d\ndirectory.id=%s\n", version, id.ClusterID, id.NodeID, id.DirectoryID)
	if id.RaftBegun {
		text = fmt.Appendf(text, "%s=true\n", raftBegunKey)
	}
	if id.KafkaMetadataVersion != 0 {
		text = fmt.Appendf(text, "%s=%d\n", kafkaVersionKey, id.KafkaMetadataVersion)
	}
	return text
}

// BeginRaft sets RaftBegun in the meta.properties of a data directory.
func BeginRaft(files env.FS, dir string) error {
	id, version, err := ReadVersion(files, dir)
	if err != nil || id.RaftBegun {
		return err
	}
	id.RaftBegun = true
	return WriteVersion(files, dir, id, version)
}

// ReadIdentity reads a data directory's meta.properties. The error wraps [ErrNotFormatted] if the file does not exist.
func ReadIdentity(files env.FS, dir string) (Identity, error) {
	id, _, err := ReadVersion(files, dir)
	return id, err
}

// ReadVersion is like ReadIdentity, and also returns the version of the file.
func ReadVersion(files env.FS, dir string) (id Identity, version string, err error) {
	name := filepath.Join(dir, MetaFile)
	data, err := env.ReadFile(files, name)
	if errors.Is(err, fs.ErrNotExist) {
		return Identity{}, "", fmt.Errorf("%w: %s", ErrNotFormatted, dir)
	}
	if err != nil {
		return Identity{}, "", fmt.Errorf("cannot read the data directory: %w", err)
	}
	loader := properties.Loader{Encoding: properties.UTF8, DisableExpansion: true}
	p, err := loader.LoadBytes(data)
	if err != nil {
		return Identity{}, "", damaged(name, err)
	}
	id, version, err = parseIdentity(p)
	if err != nil {
		return Identity{}, "", damaged(name, err)
	}
	return id, version, nil
}

func damaged(name string, err error) error {
	return fmt.Errorf("%s: %w; restore the file, or set the node's own directory in log.dirs", name, err)
}

func parseIdentity(p *properties.Properties) (id Identity, version string, err error) {
	get := func(key string) string { return strings.TrimSpace(p.GetString(key, "")) }
	if version = get("version"); !slices.Contains([]string{Shared, Importing, Imported, Exporting}, version) {
		return Identity{}, "", fmt.Errorf("version is %q, but this program supports only 1", version)
	}
	id = Identity{ClusterID: get("cluster.id"), RaftBegun: get(raftBegunKey) == "true"}
	if id.ClusterID == "" {
		return Identity{}, "", errors.New("cluster.id is missing")
	}
	if id.NodeID, err = ParseNodeID(get("node.id")); err != nil {
		return Identity{}, "", err
	}
	if id.DirectoryID, err = image.ParseUUID(get("directory.id")); err != nil {
		return Identity{}, "", fmt.Errorf("directory.id: %w", err)
	}
	if v := get(kafkaVersionKey); v != "" {
		level, err := strconv.ParseUint(v, 10, 15)
		if err != nil {
			return Identity{}, "", fmt.Errorf("%s is %q, must be a whole number", kafkaVersionKey, v)
		}
		id.KafkaMetadataVersion = int32(level)
	}
	return id, version, nil
}

// ParseNodeID parses the value of node.id.
func ParseNodeID(v string) (image.BrokerID, error) {
	n, err := strconv.ParseUint(v, 10, 31)
	if err != nil {
		return image.NoBroker, fmt.Errorf("node.id is %q, must be a whole number from 0 to %d", v, math.MaxInt32)
	}
	return image.BrokerID(n), nil
}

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

// VoterDirectory returns the directory id of an initial voter for which the operator has chosen none. Every voter
// calculates the same id.
func VoterDirectory(clusterID string, node image.BrokerID) image.UUID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%s/%d", clusterID, node))
	sum[0] &= 0x7f // the text must not start with a dash
	return image.UUID(sum[:16])
}

// Identify returns the identity of a directory in which a node is about to run. Unlike ReadIdentity, it refuses the
// directories of Apache Kafka. The error matches [ErrNotFormatted] only if the directory contains no data. Its text
// then ends with advice.
func Identify(files env.FS, dir, advice string) (Identity, error) {
	if err := checkNotKafka(files, dir); err != nil {
		return Identity{}, err
	}
	id, err := ReadIdentity(files, dir)
	if !errors.Is(err, ErrNotFormatted) {
		return id, err
	}
	if held := heldData(files, dir); held != "" {
		return id, fmt.Errorf("data directory %s contains data (%s) but no %s: restore that file from a backup; "+
			"or, to discard the data, move the directory away and run quorate format", dir, held, MetaFile)
	}
	return id, &stateError{ErrNotFormatted, fmt.Sprintf("data directory %s is not formatted; %s", dir, advice)}
}

// stateError matches ErrFormatted or ErrNotFormatted, and has its own text.
type stateError struct {
	state error
	text  string
}

func (e *stateError) Error() string { return e.text }
func (e *stateError) Unwrap() error { return e.state }

// heldData returns the name of a subdirectory of dir that seems to contain the data of a node, or "" if there is none.
// Identify calls it if meta.properties is missing.
func heldData(files env.FS, dir string) string {
	entries, err := files.ReadDir(dir)
	if err != nil {
		return ""
	}
	for _, entry := range entries {
		if name := entry.Name(); entry.IsDir() && (name == RaftDir || strings.Contains(name, "-")) {
			return name
		}
	}
	return ""
}
