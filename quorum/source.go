package quorum

import (
	"context"
	"strings"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/reader"
	"github.com/quorate/quorate/internal/security"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	metadatapb "github.com/quorate/quorate/proto/metadata/v1"
	"github.com/quorate/quorate/quorum/eventloop"
)

// Read returns the image for a read request.
//
// By default the read is linearizable, and only the active controller can serve it. It waits until it has applied an
// entry that it proposed after the request arrived. Concurrent reads share this entry. With other options, any
// controller returns its own image, at once or when it has reached a minimum offset.
func (n *Node) Read(ctx context.Context, options *controllerpb.ReadOptions) (*image.Image, error) {
	switch {
	case options != nil && options.MinOffset != nil:
		im, err := n.fsm.WaitOffset(ctx, image.MetadataOffset(options.GetMinOffset()))
		return im, refusal(err, nil)
	case options.GetLocal():
		return n.fsm.Image(), nil
	}
	r, err := n.loop.Do(ctx, &eventloop.Operation{Cause: &metadatapb.Cause{Name: "Read", Principal: security.CallerOf(ctx).Principal}})
	return r.Image, refusal(err, n.ActiveController())
}

// LastHeartbeat returns the content of a broker's last heartbeat. It returns [reader.NoHeartbeat] if there was none, or
// if this controller is not active.
func (n *Node) LastHeartbeat(id image.BrokerID) reader.Heartbeat {
	soft := n.loop.Liveness()
	if soft == nil {
		return reader.NoHeartbeat
	}
	state, ok := soft.HeartbeatState(id)
	if !ok || state.MetadataOffset == image.NoOffset {
		return reader.NoHeartbeat
	}
	return reader.Heartbeat{
		MetadataOffset: state.MetadataOffset, Chain: state.Chain,
		AgeMs: max(0, n.cfg.Env.Now().Sub(state.LastContact).Milliseconds()),
	}
}

// Wait returns when this node has applied the metadata up to the requested offset. If a broker runs in the same
// process, Wait returns when the broker has applied this offset.
func (n *Node) Wait(ctx context.Context, r *controllerpb.WaitMetadataRequest) (image.MetadataOffset, error) {
	if n.attached != nil {
		return n.attached.Wait(ctx, r)
	}
	im, err := n.fsm.WaitOffset(ctx, image.MetadataOffset(r.GetMetadataOffset()))
	if err != nil {
		return n.fsm.Image().Offset(), err
	}
	return im.Offset(), nil
}

// Metadata returns the newest image that this node has applied.
func (n *Node) Metadata() *image.Image { return n.fsm.Image() }

// Status returns the state of this node, and the state of the quorum as far as this node knows it. It works without a
// leader.
func (n *Node) Status() *controllerpb.NodeStatusResponse {
	im := n.fsm.Image()
	response := &controllerpb.NodeStatusResponse{
		ClusterId: n.cfg.ClusterID, NodeId: int32(n.cfg.NodeID), DirectoryId: n.cfg.DirectoryID.Bytes(),
		Roles: []string{"controller"}, State: "starting", AppliedIndex: n.fsm.AppliedIndex(),
		MetadataOffset: int64(im.Offset()), Chain: uint64(im.Chain()), LastContactMs: -1, Listeners: n.cfg.Protection,
		Lineage: int32(im.Lineage().Number), LineageUnconfirmed: im.Lineage().IsUnconfirmed(), NewestLineage: n.newestLineage(),
	}
	if size, free, err := n.cfg.Env.FS.Space(n.cfg.DataDir); err == nil {
		response.DiskSizeBytes, response.DiskFreeBytes = size, free
	}
	if n.attached != nil {
		response.Roles = append(response.Roles, "broker")
		if n.attached.Status != nil {
			n.attached.Status(response)
		}
	}
	for c := range im.RemovedControllers() {
		response.Removed = append(response.Removed, c.Record())
	}
	if !n.open.Load() {
		return response
	}
	response.State = strings.ToLower(n.raft.State().String())
	response.ActiveController = n.ActiveController()
	if response.StorageProblems, response.StorageRepairs = n.damage(); n.raft.Stalled() {
		response.StorageProblems = append(response.StorageProblems, stalledText)
	}
	response.LastLogIndex = n.raft.LastIndex()
	if im.BrokerCount() > 0 || n.hasReplayed.Load() || n.loop.Active() != nil {
		response.RegisteredBrokers = new(int32(im.BrokerCount()))
	}
	response.Changes = n.membership.Changes()
	if contact, ok := n.raft.LastContact(); ok {
		response.LastContactMs = contact.Milliseconds()
	}
	state, why := n.supersededState()
	if state != "" {
		response.State, response.StateReason, response.ActiveController = state, why, nil
	}
	configuration, err := n.raft.GetConfiguration()
	if err != nil {
		return response
	}
	response.ConfigurationIndex = configuration.Index
	for _, s := range configuration.Servers {
		if state != "" && s.ID == n.raft.ID() {
			continue // this node has left the quorum after it received this configuration
		}
		member := &controllerpb.QuorumMember{NodeId: s.ID.NodeID, RaftAddress: s.Address, Voter: s.Voter}
		if directory, err := image.ParseUUID(s.ID.DirectoryID); err == nil {
			member.DirectoryId = directory.Bytes()
		}
		if known, ok := im.Controller(image.BrokerID(s.ID.NodeID)); ok {
			member.GrpcAddress = image.RecordAddress(known.Record().GetListeners(), "GRPC")
		}
		response.Members = append(response.Members, member)
	}
	return response
}

// compareChains logs an error if a broker's metadata log differs from this controller's log. It compares the checksums
// of both logs up to the metadata offset in the heartbeat. While this controller applies entries, compareChains may
// skip a heartbeat. A later heartbeat is then compared. A heartbeat without a chain is not compared.
func (n *Node) compareChains(r *controllerpb.BrokerHeartbeatRequest) {
	im, ok := n.fsm.imageAtOnce(image.MetadataOffset(r.GetMetadataOffset()))
	if !ok || r.GetChain() == 0 || uint64(im.Chain()) == r.GetChain() || image.LineageNumber(r.GetLineage()) != im.Lineage().Number {
		return
	}
	n.metrics.ChainMismatches.Add(1)
	n.cfg.Logger.Error("a broker's metadata differs at an equal offset", "broker", r.GetBrokerId(),
		"metadataOffset", r.GetMetadataOffset(), "chain", image.Chain(r.GetChain()).String(), "ours", im.Chain().String())
}

// Authorizer implements [reader.Source].
func (n *Node) Authorizer() *security.Authorizer { return n.cfg.Authorizer }

// Setting implements [reader.Source].
func (n *Node) Setting(name string) (string, bool) {
	if n.cfg.Settings == nil {
		return "", false
	}
	return n.cfg.Settings(name)
}
