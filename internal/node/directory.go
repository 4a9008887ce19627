package node

import (
	"fmt"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
)

const metaFile, raftDir = datadir.MetaFile, datadir.RaftDir

// Identity is the content of meta.properties.
type Identity = datadir.Identity

// RandomUUID returns a random id, see [datadir.RandomUUID].
func RandomUUID() image.UUID { return datadir.RandomUUID() }

// CheckIdentity reads the identity of the configured data directory. It returns an error if the node id differs from
// the configuration, or if the cluster id differs from clusterID. An empty clusterID matches every cluster.
func CheckIdentity(files env.FS, c *Config, clusterID string) (Identity, error) {
	id, err := datadir.Identify(files, c.DataDir,
		"run quorate format --config FILE --cluster-id ID first; a controller also needs --initial-controllers or --no-initial-controllers")
	switch {
	case err != nil:
		return id, err
	case id.NodeID != c.NodeID:
		return id, fmt.Errorf("data directory %s belongs to node %d, but node.id is %d; correct node.id or log.dirs", c.DataDir, id.NodeID, c.NodeID)
	case clusterID != "" && id.ClusterID != clusterID:
		return id, fmt.Errorf("data directory %s belongs to cluster %s, not to %s; correct log.dirs", c.DataDir, id.ClusterID, clusterID)
	}
	return id, nil
}

// protectDataDir makes the data directory accessible only to its owner, because it contains records and credentials.
// Earlier releases created it readable for all users. The node also runs if it may not change the permissions, as in a
// container whose volume belongs to another user.
func (o RunOptions) protectDataDir() {
	if o.MakePrivate == nil {
		return
	}
	dir := o.Config.DataDir
	if changed, err := o.MakePrivate(dir); err != nil {
		o.Logger.Warn("other users may be able to read the data directory", "error", err, "action", "run as its owner: chmod -R go= "+dir)
	} else if changed {
		o.Logger.Info("the data directory is now accessible only to its owner", "dataDir", dir)
	}
}
