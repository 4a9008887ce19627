package quorate

import (
	"cmp"
	"errors"
	"fmt"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/datadir"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/node"
	"github.com/quorate/quorate/quorum"
)

// ErrFormatted is wrapped by the error of Format for a data directory that is already formatted.
var ErrFormatted = datadir.ErrFormatted

// Voter is one of the first controllers of a new cluster.
type Voter = quorum.Voter

// FormatOptions describe the cluster of a new node. A controller needs either Voters or Join, and a broker neither.
type FormatOptions struct {
	// ClusterID is the same on all nodes of a cluster. See [NewClusterID].
	ClusterID string
	// Voters are the first controllers of a new cluster. Each of them needs the same list, which includes itself.
	Voters []Voter
	// Join is set for a controller that will be added to a running quorum, also if it replaces a lost directory.
	Join bool
}

// NewClusterID returns a random id for a new cluster.
func NewClusterID() string { return quorum.NewClusterID() }

// fieldNames replaces the flags of `quorate format` in an error.
var fieldNames = strings.NewReplacer("--initial-controllers", "FormatOptions.Voters", "--no-initial-controllers", "FormatOptions.Join")

// Format prepares the directory in log.dirs, which must be missing or empty. If it is interrupted, it can run again.
// It must not run at each start: a voter that has lost its directory would then vote with an empty log.
func Format(settings Settings, options FormatOptions) error {
	config, _, err := node.FromSettings(settings)
	if err != nil {
		return err
	}
	o := node.FormatOptions{Config: config, NoInitialControllers: options.Join}
	if o.ClusterID, err = image.ParseUUID(options.ClusterID); err != nil {
		return fmt.Errorf("FormatOptions.ClusterID: %w; create one with NewClusterID", err)
	}
	var voters []string
	for _, v := range options.Voters {
		voters = append(voters, fmt.Sprintf("%d@%s:%s", v.NodeID, v.RaftAddress, cmp.Or(v.DirectoryID, datadir.VoterDirectory(options.ClusterID, v.NodeID))))
	}
	if o.InitialControllers, err = node.ParseInitialControllers(strings.Join(voters, ",")); err != nil {
		return fmt.Errorf("FormatOptions.Voters: %w", err)
	}
	if _, err = node.Format(env.OS(""), o); errors.As(err, new(*node.OptionsError)) {
		return errors.New(fieldNames.Replace(err.Error()))
	}
	return err
}
