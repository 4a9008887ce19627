package metadatastream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/fsm"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/fsm/snapshot"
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
	// watchersMax limits the streams of Observe and Watch together. The streams of brokers do not count.
	watchersMax = 128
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
	// StreamsOpen is the number of open streams of brokers. WatchersOpen is the number of those of Observe and Watch.
	StreamsOpen, WatchersOpen atomic.Int64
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
	newest  *newestChange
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
	return &Server{cfg: cfg, node: node, raft: raft, fsm: machine, newest: new(newestChange)}
}

// Metrics returns the counters.
func (s *Server) Metrics() *Metrics { return &s.metrics }

// admitWatcher reserves one of the watchersMax streams. The caller calls release when the stream has ended.
func (s *Server) admitWatcher() (release func(), err error) {
	open := &s.metrics.WatchersOpen
	for n := open.Load(); n < watchersMax; n = open.Load() {
		if open.CompareAndSwap(n, n+1) {
			return func() { open.Add(-1) }, nil
		}
	}
	return nil, refusal(codes.ResourceExhausted, controllerpb.ErrorCode_ERROR_CODE_THROTTLING_QUOTA_EXCEEDED,
		"controller %d has reached the limit of %d watchers: ask another controller, or end a watch", s.cfg.NodeID, watchersMax)
}

// follower is the stream to one broker or observer.
type follower struct {
	*Server
	stream grpc.ServerStreamingServer[controllerpb.FollowFrame]
	broker int32
	// isObserver is set for a caller of Observe, who receives no secrets and cannot cause an alarm.
	isObserver bool
	// needsClusterID is set if the request has none.
	needsClusterID bool
	// lineage, offset and chain are the broker's position in the log: the lineage (the history of the log since an
	// offline recovery), the metadata offset and the checksum chain. Offset and chain are valid only within the
	// lineage.
	lineage image.LineageNumber
	offset  image.MetadataOffset
	chain   image.Chain
}

// Follow implements MetadataStream.
func (s *Server) Follow(r *controllerpb.FollowRequest, stream grpc.ServerStreamingServer[controllerpb.FollowFrame]) error {
	if r.GetBrokerId() < 0 {
		return invalid("the broker id is %d, but must be at least 0: a program that is not a broker calls Observe or Watch", r.GetBrokerId())
	}
	return s.follow(r, &follower{Server: s, stream: stream, broker: r.GetBrokerId()})
}

// Observe implements MetadataStream.
func (s *Server) Observe(r *controllerpb.FollowRequest, stream grpc.ServerStreamingServer[controllerpb.FollowFrame]) error {
	release, err := s.admitWatcher()
	if err != nil {
		return err
	}
	defer release()
	return s.follow(r, &follower{Server: s, stream: stream, broker: int32(image.NoBroker), isObserver: true})
}

func (s *Server) follow(r *controllerpb.FollowRequest, f *follower) error {
	f.lineage, f.offset, f.chain = image.LineageNumber(r.GetLineage()), image.MetadataOffset(r.GetMetadataOffset()), image.Chain(r.GetChain())
	f.needsClusterID = r.GetClusterId() == ""
	if f.offset < image.NoOffset || f.lineage < 0 {
		return invalid("the position has offset %d and lineage %d, but the lowest are -1 and 0", f.offset, f.lineage)
	}
	if f.offset == 0 && f.chain == 0 { // the request has no position
		f.offset = image.NoOffset
	}
	if err := s.checkServes(r.GetClusterId(), f.name(), f.lineage); err != nil {
		return err
	}
	if !f.isObserver {
		s.metrics.StreamsOpen.Add(1)
		defer s.metrics.StreamsOpen.Add(-1)
	}
	if err := f.sendPosition(); err != nil {
		return err
	}
	return s.run(f.stream.Context(), f.catchUp, f.sendPosition)
}

func (f *follower) name() string {
	if f.isObserver {
		return "the observer"
	}
	return fmt.Sprintf("broker %d", f.broker)
}

// checkServes returns an error if this controller cannot serve a caller who expects a cluster and has seen a lineage.
func (s *Server) checkServes(clusterID, caller string, lineage image.LineageNumber) error {
	if clusterID != "" && clusterID != s.cfg.ClusterID {
		return refuse(controllerpb.ErrorCode_ERROR_CODE_INCONSISTENT_CLUSTER_ID, "%s belongs to cluster %s, but this is cluster %s", caller, clusterID, s.cfg.ClusterID)
	}
	if ok, reason := s.node.Ready(); !ok {
		return status.Errorf(codes.Unavailable, "this controller is not caught up: %s", reason)
	}
	if own := s.fsm.Image().Lineage().Number; lineage > own {
		return refuse(controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER,
			"%s has followed lineage %d of the metadata log, but this controller has lineage %d, from before an offline recovery: stop this controller, format it again and add it with `quorate quorum add`",
			caller, lineage, own)
	}
	return nil
}

// run calls catchUp after each change of the log, and tick after each streamIdle. It returns when one of them fails, the
// stream breaks, the node stops, or no leader is known for leaderlessStreamMax.
func (s *Server) run(ctx context.Context, catchUp, tick func() error) error {
	idle := time.NewTicker(streamIdle)
	defer idle.Stop()
	leaderless := 0
	for {
		changed := s.fsm.Changed()
		if err := catchUp(); err != nil {
			return err
		}
		select {
		case <-changed:
			leaderless = 0
			continue
		case <-ctx.Done():
			return ctx.Err()
		case <-s.cfg.Stopped:
			return status.Error(codes.Unavailable, "the controller is stopping")
		case <-idle.C:
		}
		if _, _, known := s.raft.Leader(); known {
			leaderless = 0
		} else if leaderless++; time.Duration(leaderless)*streamIdle > leaderlessStreamMax {
			return status.Error(codes.Unavailable, "this controller does not know the Raft leader")
		}
		if err := tick(); err != nil {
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
	if len(entries) == 0 { // the offset is inside the newest entry
		return f.sendSnapshot()
	}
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
	frame := EntryFrame(e)
	if f.isObserver {
		if err := maskSecrets(frame); err != nil {
			return status.Errorf(codes.Internal, "entry at metadata offset %d: %v", e.BaseOffset, err)
		}
	}
	err := f.stream.Send(&controllerpb.FollowFrame{Frame: &controllerpb.FollowFrame_Entry{Entry: frame}})
	f.offset, f.chain = e.LastOffset, e.Chain
	return err
}

// sendSnapshot sends the newest image as a snapshot.
func (f *follower) sendSnapshot() error {
	f.metrics.StreamSnapshots.Add(1)
	parts := &snapshotParts{stream: f.stream, buffer: make([]byte, 0, snapshotPartBytes)}
	position, err := f.writeSnapshot(parts)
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

func (f *follower) writeSnapshot(w io.Writer) (fsm.Position, error) {
	if !f.isObserver {
		return f.fsm.WriteSnapshot(w)
	}
	p := f.fsm.Position()
	return p, snapshot.Write(w, p.Header(f.cfg.ClusterID), p.Image.WithoutSecrets())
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
// same offset. The broker and this controller have then applied different entries. The chain 0 is not known.
func (f *follower) checkChain(ours image.Chain) error {
	if f.chain == ours || f.chain == 0 || f.offset == image.NoOffset {
		return nil
	}
	if f.isObserver {
		return invalid("at metadata offset %d the observer's chain is %v, but this controller's is %v: its image is from another history, so start again from offset -1",
			f.offset, f.chain, ours)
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
	p := &controllerpb.StreamPosition{
		MetadataOffset: int64(im.Offset()), Chain: uint64(im.Chain()), ControllerEpoch: state.ClaimTerm,
		NodeId: int32(f.cfg.NodeID), ActiveController: f.node.ActiveController(), Lineage: int32(im.Lineage().Number),
	}
	if f.needsClusterID {
		p.ClusterId = f.cfg.ClusterID
	}
	return f.stream.Send(&controllerpb.FollowFrame{Frame: &controllerpb.FollowFrame_Position{Position: p}})
}

// EntryFrame returns the message for an entry.
func EntryFrame(e *fsm.Entry) *controllerpb.EntryFrame {
	return &controllerpb.EntryFrame{
		Entry: e.Bytes, BaseOffset: int64(e.BaseOffset), Records: int32(e.Records), Chain: uint64(e.Chain), RaftIndex: e.Index, ControllerEpoch: e.Term,
	}
}

func refuse(code controllerpb.ErrorCode, format string, args ...any) error {
	return refusal(codes.FailedPrecondition, code, format, args...)
}

func invalid(format string, args ...any) error {
	return refusal(codes.InvalidArgument, controllerpb.ErrorCode_ERROR_CODE_INVALID_REQUEST, format, args...)
}

func refusal(status codes.Code, code controllerpb.ErrorCode, format string, args ...any) error {
	return client.RefusalStatus(status, &controllerpb.RefusalDetail{Error: controllerpb.NewError(code, format, args...)}).Err()
}
