package member

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

const (
	// identityFile contains the identity. It is not meta.properties, so that Quorate's nodes and members refuse each other's
	// directories.
	identityFile = "member.json"
	// statusTimeout limits one request for the cluster id. statusPause is the pause after a failure.
	statusTimeout = 5 * time.Second
	statusPause   = 200 * time.Millisecond
)

// identity binds a data directory to one member of one cluster.
type identity struct {
	ClusterID   string         `json:"clusterId"`
	ID          image.BrokerID `json:"brokerId"`
	Pool        string         `json:"pool"`
	DirectoryID string         `json:"directoryId"`
}

// directory returns the id of the directory, which is zero if its text is invalid.
func (id identity) directory() image.UUID {
	directory, err := image.ParseUUID(id.DirectoryID)
	if err != nil {
		return image.UUID{}
	}
	return directory
}

// prepareDirectory creates the data directory if it is missing.
func prepareDirectory(c *Config) error {
	if err := env.MakeDir(c.Env.FS, c.Dir, 0o700); err != nil {
		return fmt.Errorf("member: create the data directory: %w", err)
	}
	if other, _ := env.Exists(c.Env.FS, filepath.Join(c.Dir, datadir.MetaFile)); other {
		return fmt.Errorf("member: %s contains %s, so it belongs to a controller or a Kafka broker; choose another Dir", c.Dir, datadir.MetaFile)
	}
	return nil
}

// identify reads the identity of the data directory, or writes a new one. A new directory id is safe: the controller then
// treats all earlier replicas of the broker as lost. If ctx ends, the identity is empty and the error is nil.
func (m *Member) identify(ctx context.Context) (id identity, err error) {
	c := &m.cfg
	path := filepath.Join(c.Dir, identityFile)
	data, err := env.ReadFile(c.Env.FS, path)
	if errors.Is(err, fs.ErrNotExist) {
		cluster, err := m.clusterID(ctx)
		if cluster == "" {
			return id, err
		}
		id = identity{cluster, c.ID, c.Pool, datadir.RandomUUID().String()}
		if data, err = json.Marshal(id); err != nil {
			return id, err
		}
		return id, env.WriteFileAtomic(c.Env.FS, path, append(data, '\n'), 0o600)
	}
	if err != nil {
		return id, fmt.Errorf("member: %w", err)
	}
	switch cluster := client.ConfigOf(c.Client).ClusterID; {
	case json.Unmarshal(data, &id) != nil || id.ClusterID == "" || id.directory().IsZero():
		return id, fmt.Errorf("member: %s is damaged; restore it, or remove it so that all replicas are checked against their leaders", path)
	case id.ID != c.ID || id.Pool != c.Pool:
		return id, fmt.Errorf("member: %s belongs to broker %v of pool %q, not to broker %v of pool %q; correct Dir, ID or Pool", c.Dir, id.ID, id.Pool, c.ID, c.Pool)
	case cluster != "" && cluster != id.ClusterID:
		return id, fmt.Errorf("member: %s belongs to cluster %s, but the client is for cluster %s; correct Dir or the client", c.Dir, id.ClusterID, cluster)
	}
	return id, nil
}

// clusterID asks the active controller for the id of the cluster. It returns "" if ctx ends first, or with an error.
func (m *Member) clusterID(ctx context.Context) (string, error) {
	m.waiting.Store(new(errors.New("member: not ready: asking the controllers for the cluster id")))
	for warned := false; ; warned = true {
		call, cancel := context.WithTimeout(ctx, statusTimeout)
		status, err := controllerpb.NewReaderApiClient(m.cfg.Client).NodeStatus(call, &controllerpb.NodeStatusRequest{})
		cancel()
		if err == nil && status.GetClusterId() == "" {
			err = errors.New("the controller has sent no cluster id")
		}
		if err == nil || errors.Is(err, client.ErrClosed) {
			return status.GetClusterId(), err
		}
		m.waiting.Store(new(fmt.Errorf("member: not ready: asking the controllers for the cluster id: %w", err)))
		if !env.Sleep(ctx, statusPause) {
			return "", nil
		}
		if !warned {
			m.cfg.Logger.Warn("the controllers have not sent the cluster id; trying again", "error", err)
		}
	}
}
