package quorum

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/raftnode"
)

// stateForeign is the state of a controller that was formatted as a new quorum, although its cluster has one.
const stateForeign = "foreign"

// otherQuorumInterval is the time between two searches for another quorum. It also limits the confirmation of a finding.
const otherQuorumInterval = 2 * time.Second

// watchOtherQuorums makes this controller leave Raft if its bootstrap servers lead to another quorum with the same
// cluster id, and that quorum is the real one. A controller with a new log serves requests only after the first search.
func (n *Node) watchOtherQuorums(ctx context.Context, isNew bool) {
	if isNew {
		own := n.Status()
		own.AppliedIndex, own.LastLogIndex, own.RegisteredBrokers = 1, 1, new(int32(0)) // what it has written since the start does not count
		if len(own.GetMembers()) == 1 {                                                 // it is about to become active
			own.ActiveController = &controllerpb.ActiveController{NodeId: own.GetNodeId()}
		}
		if other, found := firstToYieldTo(own, n.askStrangers(ctx, own)); found {
			n.yield(other)
		}
	}
	close(n.compared)
	for env.Sleep(ctx, otherQuorumInterval) && n.raft.Superseded() == nil {
		if ready, _ := n.Ready(); !ready { // its status may lack brokers and removed controllers
			continue
		}
		own := n.Status()
		if other, found := firstToYieldTo(own, n.askStrangers(ctx, own)); found && n.confirmYield(ctx, other) {
			n.yield(other)
		}
	}
}

// askStrangers returns the status of the bootstrap servers that are not members of this node's quorum, and of the
// controllers that they name. Usually there is no such server, and nothing is sent.
func (n *Node) askStrangers(ctx context.Context, own *controllerpb.NodeStatusResponse) []client.Answer {
	strangers := slices.DeleteFunc(slices.Clone(n.cfg.Bootstrap), func(address string) bool {
		return address == image.RecordAddress(n.cfg.Listeners, "GRPC") ||
			slices.ContainsFunc(own.GetMembers(), func(m *controllerpb.QuorumMember) bool { return m.GetGrpcAddress() == address })
	})
	if len(strangers) == 0 || len(own.GetMembers()) == 0 {
		return nil
	}
	// The node's own client ignores other quorums.
	c, err := client.New(client.Config{Network: n.cfg.Env.Network, TLS: n.cfg.TLS, Controllers: strangers, ClusterID: n.cfg.ClusterID})
	if err != nil {
		return nil
	}
	defer c.Close()
	return c.Statuses(ctx)
}

func firstToYieldTo(own *controllerpb.NodeStatusResponse, others []client.Answer) (client.Answer, bool) {
	for _, a := range others {
		if a.Err == nil && mustYield(own, a.Status) {
			return a, true
		}
	}
	return client.Answer{}, false
}

// mustYield reports whether a controller must stop serving because of the status of another one. A quorum with brokers
// needs more evidence than precedence, because stopping the real quorum would be worse than running two: the other
// quorum must have a longer log, and must have had all its node ids, but not the other way round.
func mustYield(own, other *controllerpb.NodeStatusResponse) bool {
	return client.Displaces(other, own) &&
		(own.GetRegisteredBrokers() == 0 || other.GetAppliedIndex() > own.GetAppliedIndex() && hasHadMembers(other, own) && !hasHadMembers(own, other))
}

// hasHadMembers reports whether each member of b has the node id of a present or removed controller of a.
func hasHadMembers(a, b *controllerpb.NodeStatusResponse) bool {
	had := map[int32]bool{}
	for _, m := range a.GetMembers() {
		had[m.GetNodeId()] = true
	}
	for _, r := range a.GetRemoved() {
		had[r.GetControllerId()] = true
	}
	return !slices.ContainsFunc(b.GetMembers(), func(m *controllerpb.QuorumMember) bool { return !had[m.GetNodeId()] })
}

// confirmYield excludes that this node is only a deposed leader of the other controller's quorum. It commits an entry,
// and compares again.
func (n *Node) confirmYield(ctx context.Context, other client.Answer) bool {
	if client.AreUnrelated(n.Status(), other.Status) {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, otherQuorumInterval)
	defer cancel()
	_, err := n.Read(ctx, nil)
	return err == nil && mustYield(n.Status(), other.Status)
}

func (n *Node) yield(to client.Answer) {
	n.raft.Supersede(raftnode.Superseded{
		Lineage: n.newestLineage(), Own: n.newestLineage(), Removed: true, Foreign: true, Keep: true,
		By: fmt.Sprintf("controller %d at %s", to.Status.GetNodeId(), to.Address),
	})
}
