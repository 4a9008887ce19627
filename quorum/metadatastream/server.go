package metadatastream

import (
	"errors"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/raftnode"
)

const (
	// streamIdle is the time after which an idle stream sends the controller's position in the log.
	streamIdle = 100 * time.Millisecond
	// streamEntriesMax limits how many entries a stream reads from memory at once.
	streamEntriesMax = 64
	// snapshotPartBytes is the size of one part of a snapshot.
	snapshotPartBytes = 256 << 10
	// leaderlessStreamMax is the time without a known Raft leader after which a controller ends its streams.
	leaderlessStreamMax = 2 * time.Second
)

// Controller is the part of the controller node that a Server uses.
type Controller interface {
	// Ready reports whether the node has caught up, or else the reason.
	Ready() (ok bool, reason string)
	// ActiveController returns the active controller, or nil if the node knows none.
	ActiveController() *controllerpb.ActiveController
}

// Raft is the part of Raft that a Server uses.
type Raft interface {
	fsm.Logs
	// Leader returns the Raft leader. known is false if this node knows no leader.
	Leader() (id raftnode.ServerID, address string, known bool)
}

// Metrics counts events of the streams. Its fields may be read at any time.
type Metrics struct {
	// StreamsOpen is the number of open streams.
	StreamsOpen atomic.Int64
	// StreamSnapshots counts the snapshots that were sent. StreamsFromLog counts how often a stream sent entries from
	// the Raft log, because they were no longer in memory.
	StreamSnapshots, StreamsFromLog atomic.Int64
	// ChainMismatches counts how often a broker had different metadata than this controller: the same offset, but
	// another checksum chain.
	ChainMismatches atomic.Int64
}

// Server implements the gRPC service MetadataStream. It sends entries from memory. Older entries come from the Raft
// log. If the log does not have them any more, it sends a snapshot. A slow stream delays neither other streams nor the
// state machine.
type Server struct {
	controllerpb.UnimplementedMetadataStreamServer
	cfg     Config
	node    Controller
	raft    Raft
	fsm     *fsm.FSM
	metrics Metrics
}

// Config configures a Server.
type Config struct {
	ClusterID string
	NodeID    image.BrokerID
	Logger    *slog.Logger
	// Stopped is closed when the node stops. All streams then end.
	Stopped <-chan struct{}
}

// New returns a server that sends the log that machine applies.
func New(cfg Config, node Controller, raft Raft, machine *fsm.FSM) *Server {
	return &Server{cfg: cfg, node: node, raft: raft, fsm: machine}
}

// Metrics returns the counters.
func (s *Server) Metrics() *Metrics { return &s.metrics }

// follower is the stream to one broker.
type follower struct {
	*Server
	stream grpc.ServerStreamingServer[controllerpb.FollowFrame]
	broker int32
	// lineage, offset and chain are the broker's position in the log: the lineage (the history of the log since an
	// offline recovery), the metadata offset and the checksum chain. Offset and chain are valid only within the
	// lineage.
	lineage image.LineageNumber
	offset  image.MetadataOffset
	chain   image.Chain
}

// Follow implements MetadataStream.
func (s *Server) Follow(r *controllerpb.FollowRequest, stream grpc.ServerStreamingServer[controllerpb.FollowFrame]) error {
	if r.GetClusterId() != s.cfg.ClusterID {
		return refuse(controllerpb.ErrorCode_ERROR_CODE_INCONSISTENT_CLUSTER_ID,
			"the broker was formatted for cluster %s, but this is cluster %s", r.GetClusterId(), s.cfg.ClusterID)
	}
	if ok, reason := s.node.Ready(); !ok {
		return status.Errorf(codes.Unavailable, "this controller is not caught up: %s", reason)
	}
	lineage, own := image.LineageNumber(r.GetLineage()), s.fsm.Image().Lineage().Number
	if lineage > own {
		return refuse(controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER,
			"broker %d has followed lineage %d of the metadata log, but this controller has lineage %d, from before an offline recovery: stop this controller, format it again and add it with `quorate quorum add`",
			r.GetBrokerId(), lineage, own)
	}
	s.metrics.StreamsOpen.Add(1)
	defer s.metrics.StreamsOpen.Add(-1)
	f := &follower{Server: s, stream: stream, broker: r.GetBrokerId(), lineage: lineage, offset: image.MetadataOffset(r.GetMetadataOffset()), chain: image.Chain(r.GetChain())}
	if err := f.sendPosition(); err != nil {
		return err
	}
	return f.run()
}

// run sends the log until the stream breaks, the node stops, or no leader is known for leaderlessStreamMax.
func (f *follower) run() error {
	idle := time.NewTicker(streamIdle)
	defer idle.Stop()
	leaderless := 0
	for {
		changed := f.fsm.Changed()
		if err := f.catchUp(); err != nil {
			return err
		}
		select {
		case <-changed:
			leaderless = 0
			continue
		case <-f.stream.Context().Done():
			return f.stream.Context().Err()
		case <-f.cfg.Stopped:
			return status.Error(codes.Unavailable, "the controller is stopping")
		case <-idle.C:
		}
		if _, _, known := f.raft.Leader(); known {
			leaderless = 0
		} else if leaderless++; time.Duration(leaderless)*streamIdle > leaderlessStreamMax {
			return status.Error(codes.Unavailable, "this controller does not know the Raft leader")
		}
		if err := f.sendPosition(); err != nil {
			return err
		}
	}
}

// catchUp sends the entries after the broker's position.
func (f *follower) catchUp() error {
	for {
		im := f.fsm.Image()
		switch {
		case im.Lineage().Number != f.lineage:
			if err := f.sendSnapshot(); err != nil { // the entries of one lineage do not continue another one
				return err
			}
			continue
		case im.Offset() < f.offset:
			return nil // the follower has newer metadata than this node, which will catch up
		case im.Offset() == f.offset:
			return f.checkChain(im.Chain())
		}
		entries, ok := f.fsm.After(f.offset, streamEntriesMax)
		if !ok {
			if err := f.sendOlder(); err != nil {
				return err
			}
			continue
		}
		if err := f.sendEntries(entries); err != nil {
			return err
		}
	}
}

func (f *follower) sendEntries(entries []*fsm.Entry) error {
	for _, e := range entries {
		err := f.sendEntry(e)
		if errors.Is(err, errNotContinuous) {
			return f.sendSnapshot()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// sendOlder sends entries that are no longer in memory. It reads them from the Raft log. If the log does not contain
// them any more, or they are damaged, it sends a snapshot.
func (f *follower) sendOlder() error {
	from := f.offset
	walker, err := f.fsm.Walk(f.raft, f.offset)
	for err == nil {
		var e *fsm.Entry
		if e, err = walker.Next(); err == nil {
			if err = f.sendEntry(e); err != nil && !errors.Is(err, errNotContinuous) {
				return err
			}
		}
	}
	if errors.Is(err, io.EOF) && f.offset > from {
		f.metrics.StreamsFromLog.Add(1)
		return nil
	}
	return f.sendSnapshot()
}

// errNotContinuous is returned if no entry in this controller's log starts directly after the broker's offset. For
// example, the offset may be inside an entry, because each record of an entry has its own offset. The broker then needs
// a snapshot.
var errNotContinuous = errors.New("metadatastream: the follower's offset is not the end of an entry")

func (f *follower) sendEntry(e *fsm.Entry) error {
	if e.BaseOffset != f.offset+1 {
		return errNotContinuous
	}
	err := f.stream.Send(&controllerpb.FollowFrame{Frame: &controllerpb.FollowFrame_Entry{Entry: EntryFrame(e)}})
	f.offset, f.chain = e.LastOffset, e.Chain
	return err
}

// sendSnapshot sends the newest image as a snapshot.
func (f *follower) sendSnapshot() error {
	f.metrics.StreamSnapshots.Add(1)
	parts := &snapshotParts{stream: f.stream, buffer: make([]byte, 0, snapshotPartBytes)}
	position, err := f.fsm.WriteSnapshot(parts)
	if err != nil {
		return err
	}
	if err := parts.flush(true); err != nil {
		return err
	}
	f.cfg.Logger.Info("sent a metadata snapshot", "broker", f.broker, "from", int64(f.offset), "metadataOffset", int64(position.State.Offset))
	f.lineage, f.offset, f.chain = position.Image.Lineage().Number, position.State.Offset, position.State.Chain
	return nil
}

// snapshotParts splits a snapshot into messages.
type snapshotParts struct {
	stream grpc.ServerStreamingServer[controllerpb.FollowFrame]
	buffer []byte
}

func (p *snapshotParts) Write(data []byte) (int, error) {
	for rest := data; len(rest) > 0; {
		n := min(len(rest), snapshotPartBytes-len(p.buffer))
		p.buffer, rest = append(p.buffer, rest[:n]...), rest[n:]
		if len(p.buffer) == snapshotPartBytes {
			if err := p.flush(false); err != nil {
				return 0, err
			}
		}
	}
	return len(data), nil
}

func (p *snapshotParts) flush(last bool) error {
	err := p.stream.Send(&controllerpb.FollowFrame{Frame: &controllerpb.FollowFrame_Snapshot{
		Snapshot: &controllerpb.SnapshotPart{Data: p.buffer, Last: last},
	}})
	p.buffer = p.buffer[:0]
	return err
}

// checkChain returns an error if the broker's checksum chain differs from ours, which is this controller's chain at the
// same offset. The broker and this controller have then applied different entries.
func (f *follower) checkChain(ours image.Chain) error {
	if f.chain == ours || f.offset == image.NoOffset {
		return nil
	}
	f.metrics.ChainMismatches.Add(1)
	f.cfg.Logger.Error("a follower's metadata differs at an equal offset", "broker", f.broker,
		"metadataOffset", int64(f.offset), "chain", f.chain.String(), "ours", ours.String())
	return status.Errorf(codes.DataLoss, "at metadata offset %d the follower's chain is %s, but this controller's is %s: the histories differ",
		f.offset, f.chain, ours)
}

func (f *follower) sendPosition() error {
	im := f.fsm.Image()
	state := f.fsm.State()
	return f.stream.Send(&controllerpb.FollowFrame{Frame: &controllerpb.FollowFrame_Position{Position: &controllerpb.StreamPosition{
		MetadataOffset: int64(im.Offset()), Chain: uint64(im.Chain()), ControllerEpoch: state.ClaimTerm,
		NodeId: int32(f.cfg.NodeID), ActiveController: f.node.ActiveController(), Lineage: int32(im.Lineage().Number),
	}}})
}

// EntryFrame returns the message for an entry.
func EntryFrame(e *fsm.Entry) *controllerpb.EntryFrame {
	return &controllerpb.EntryFrame{
		Entry: e.Bytes, BaseOffset: int64(e.BaseOffset), Records: int32(e.Records), Chain: uint64(e.Chain), RaftIndex: e.Index, ControllerEpoch: e.Term,
	}
}

func refuse(code controllerpb.ErrorCode, format string, args ...any) error {
	return client.RefusalStatus(codes.FailedPrecondition, &controllerpb.RefusalDetail{Error: controllerpb.NewError(code, format, args...)}).Err()
}
