package kafkabrokers

import (
	"bytes"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/kraft"
	"github.com/quorate/quorate/quorum"
)

const (
	// snapshotsMax limits the snapshots in memory.
	snapshotsMax = 4
	// snapshotIdleMax is the time after its last use at which a snapshot is dropped.
	snapshotIdleMax = time.Minute
)

// snapshotID contains the offset after the last record of a snapshot, and the epoch in which it was offered.
type snapshotID struct {
	end   int64
	epoch int32
}

type snapshot struct {
	id     snapshotID
	bytes  []byte
	expiry *time.Timer
}

// snapshots holds the snapshots that brokers are copying. A broker reads one in several requests, so the bytes of an id
// must never change. It asks only the controller of the id's epoch.
type snapshots struct {
	mu   sync.Mutex
	list []*snapshot // ascending by id
	// lastID and lastTimeMs describe the newest snapshot. Only this one can be written again after it was dropped.
	lastID     snapshotID
	lastTimeMs int64
}

// offer returns the id of a snapshot for a broker whose log ends at behind. It writes one unless the log can still be
// continued from the newest snapshot.
func (s *snapshots) offer(n *quorum.Node, behind snapshotID, now time.Time) (snapshotID, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if old := s.use(s.lastID); old != nil && old.id.epoch == behind.epoch && old.id.end > behind.end {
		if im, _ := n.Applied(image.MetadataOffset(old.id.end-1), 0); im != nil {
			return old.id, nil
		}
	}
	im := n.Metadata()
	if id := (snapshotID{int64(im.Offset()) + 1, behind.epoch}); id != s.lastID {
		s.lastID, s.lastTimeMs = id, now.UnixMilli()
	}
	var b bytes.Buffer
	if err := writeSnapshot(&b, kraft.Header{Epoch: behind.epoch, TimeMs: s.lastTimeMs}, im); err != nil {
		return snapshotID{}, err
	}
	added := &snapshot{id: s.lastID, bytes: b.Bytes()}
	added.expiry = time.AfterFunc(snapshotIdleMax, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.drop(added)
	})
	if len(s.list) == snapshotsMax {
		s.drop(s.list[0])
	}
	s.list = append(s.list, added)
	return added.id, nil
}

// use returns a snapshot and delays its expiry, or returns nil. The caller holds s.mu.
func (s *snapshots) use(id snapshotID) *snapshot {
	for _, known := range s.list {
		if known.id == id {
			known.expiry.Reset(snapshotIdleMax)
			return known
		}
	}
	return nil
}

// drop removes a snapshot. The caller holds s.mu.
func (s *snapshots) drop(old *snapshot) {
	old.expiry.Stop()
	old.bytes = nil // a stopped timer can keep its function for some time
	s.list = slices.DeleteFunc(s.list, func(known *snapshot) bool { return known == old })
}

// read returns the bytes of a snapshot, or nil.
func (s *snapshots) read(id snapshotID) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	if known := s.use(id); known != nil {
		return known.bytes
	}
	return nil
}

// fetchSnapshot sends a part of a snapshot that a Fetch response has offered (KIP-630).
func (s *server) fetchSnapshot(_ context.Context, req *kmsg.FetchSnapshotRequest) (*kmsg.FetchSnapshotResponse, error) {
	resp := kmsg.NewPtrFetchSnapshotResponse()
	claim, isOwn, _ := s.node.Claim()
	switch {
	case len(req.Topics) != 1 || req.Topics[0].Topic != metadataTopic || len(req.Topics[0].Partitions) != 1 || req.Topics[0].Partitions[0].Partition != 0:
		resp.ErrorCode = kerr.UnknownTopicOrPartition.Code
	case s.checkCluster(req.ClusterID) != nil:
		resp.ErrorCode = kerr.InconsistentClusterID.Code
	case claim == nil || int32(claim.GetControllerEpoch()) < req.Topics[0].Partitions[0].CurrentLeaderEpoch:
		resp.ErrorCode = kerr.BrokerNotAvailable.Code
	}
	if resp.ErrorCode != 0 {
		return resp, nil
	}
	p, out := req.Topics[0].Partitions[0], kmsg.NewFetchSnapshotResponseTopicPartition()
	out.SnapshotID.EndOffset, out.SnapshotID.Epoch, out.Bytes = -1, -1, []byte{}
	out.CurrentLeader.LeaderID, out.CurrentLeader.LeaderEpoch = claim.GetNodeId(), int32(claim.GetControllerEpoch())
	switch data := s.snapshots.read(snapshotID{p.SnapshotID.EndOffset, p.SnapshotID.Epoch}); {
	case p.CurrentLeaderEpoch < out.CurrentLeader.LeaderEpoch:
		out.ErrorCode = kerr.FencedLeaderEpoch.Code
	case !isOwn:
		out.ErrorCode = kerr.NotLeaderForPartition.Code
	case data == nil:
		out.ErrorCode = kerr.SnapshotNotFound.Code
	case p.Position < 0 || p.Position >= int64(len(data)):
		out.ErrorCode = kerr.PositionOutOfRange.Code
	default:
		rest := data[p.Position:]
		out.SnapshotID.EndOffset, out.SnapshotID.Epoch = p.SnapshotID.EndOffset, p.SnapshotID.Epoch
		out.Size, out.Position, out.Bytes = int64(len(data)), p.Position, rest[:min(len(rest), max(int(req.MaxBytes), 1), responseBytesMax)]
	}
	host, port := hostPort(claim)
	resp.Topics = []kmsg.FetchSnapshotResponseTopic{{Topic: metadataTopic, Partitions: []kmsg.FetchSnapshotResponseTopicPartition{out}}}
	resp.NodeEndpoints = []kmsg.FetchSnapshotResponseNodeEndpoint{{NodeID: claim.GetNodeId(), Host: host, Port: port}}
	return resp, nil
}
