package metadata

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"log/slog"
	"path/filepath"

	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// knownQuorumFile is the name of the file with the controllers of the broker's quorum. It contains a CRC-32 of the
// rest, and a NodeStatusResponse.
const knownQuorumFile = "metadata-quorum-checkpoint"

// KnownQuorum binds a broker to the quorum at which it has registered, also across restarts. So the broker ignores a
// second quorum with the same cluster id, even while the real one is down.
type KnownQuorum struct {
	files  env.FS
	name   string
	client *client.Client
	log    *slog.Logger
	wake   chan struct{}
	// written is the identity in the file. Only Load and Run use it.
	written []byte
}

// NewKnownQuorum returns a KnownQuorum whose file is in dir.
func NewKnownQuorum(files env.FS, dir string, c *client.Client, log *slog.Logger) *KnownQuorum {
	return &KnownQuorum{files: files, name: filepath.Join(dir, knownQuorumFile), client: c, log: log, wake: make(chan struct{}, 1)}
}

// Load binds the client to the quorum in the file. It ignores a missing or damaged file, which Run then writes again.
func (k *KnownQuorum) Load() {
	data, err := env.ReadFile(k.files, k.name)
	home := new(controllerpb.NodeStatusResponse)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil || len(data) <= crc32.Size || binary.BigEndian.Uint32(data) != crc32.ChecksumIEEE(data[crc32.Size:]) ||
		proto.Unmarshal(data[crc32.Size:], home) != nil:
		k.log.Warn("the file with the known controllers is damaged; it is written again after the registration", "file", k.name, "error", err)
	default:
		k.written = identityOf(home, 0)
		k.client.Pin(home)
	}
}

// Confirm must be called when the active controller has accepted a heartbeat. It does not block.
func (k *KnownQuorum) Confirm() {
	select {
	case k.wake <- struct{}{}:
	default:
	}
}

// Run writes the file when the controllers of the confirmed quorum have changed, until ctx ends.
func (k *KnownQuorum) Run(ctx context.Context) {
	for {
		select {
		case <-k.wake:
		case <-ctx.Done():
			return
		}
		home := k.client.Home()
		if len(home.GetMembers()) == 0 || bytes.Equal(identityOf(home, 0), k.written) {
			continue
		}
		k.client.Pin(home)
		data := identityOf(home, home.GetAppliedIndex())
		data = append(binary.BigEndian.AppendUint32(nil, crc32.ChecksumIEEE(data)), data...)
		if err := env.WriteFileAtomic(k.files, k.name, data, 0o600); err != nil {
			k.log.Debug("the known controllers could not be written; trying again after the next heartbeat", "file", k.name, "error", err)
			continue
		}
		k.written = identityOf(home, 0)
	}
}

// identityOf encodes the part of a status that identifies its quorum.
func identityOf(s *controllerpb.NodeStatusResponse, appliedIndex uint64) []byte {
	data, _ := proto.MarshalOptions{Deterministic: true}.Marshal(&controllerpb.NodeStatusResponse{ // its strings were valid when it was decoded
		ClusterId: s.GetClusterId(), Members: s.GetMembers(), Removed: s.GetRemoved(), Lineage: s.GetLineage(), AppliedIndex: appliedIndex,
	})
	return data
}
