package node

import (
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/quorum/raftnode"
)

// bootstrapRaft writes the Raft stores of a new cluster's controller. They contain the first Raft configuration, in
// which every initial controller is a voter.
func bootstrapRaft(e *env.Env, dir string, initial []InitialController) error {
	servers := make([]raftnode.Server, 0, len(initial))
	for _, ic := range initial {
		servers = append(servers, raftnode.Server{
			ID:      raftnode.ServerID{NodeID: int32(ic.NodeID), DirectoryID: ic.DirectoryID.String()},
			Address: ic.RaftAddress, Voter: true,
		})
	}
	return raftnode.Bootstrap(e, dir, servers)
}
