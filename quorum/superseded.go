package quorum

import (
	"context"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
	"github.com/quorate/quorate/quorum/raftnode"
)

const (
	// stateSuperseded is the state of a controller that must not take part in Raft, because an offline recovery
	// continued without it.
	stateSuperseded = "superseded"
	// stateStale is the state of a controller whose data directory is empty or an older copy, so that acknowledged
	// entries are missing.
	stateStale = "stale"
)

// controllerService is the prefix of the gRPC methods that a controller refuses after it has left the quorum.
const controllerService = "/quorate.controller.v1."

// supersededState returns the state of a controller that has left the quorum, and the reason. It returns empty strings
// for any other controller.
func (n *Node) supersededState() (state, why string) {
	_, removed, why := n.memberState()
	switch s := n.raft.Superseded(); {
	case !removed:
		return "", ""
	case s != nil && s.Foreign:
		return stateForeign, why
	case s != nil && s.Stale:
		return stateStale, why
	case s != nil && !s.Removed:
		return stateSuperseded, why
	}
	return stateRemoved, why
}

// newestLineage returns the newest lineage of the metadata log that this node has seen, in its own log or in a message
// of another controller. A lineage is the history of the log since an offline recovery.
func (n *Node) newestLineage() int32 {
	return n.raft.NewestLineage(int32(n.fsm.Image().Lineage().Number))
}

// isAnsweredAlways reports whether a controller serves a method even after it has left the quorum. These are NodeStatus
// and the methods of a broker in the same process.
func (n *Node) isAnsweredAlways(method string) bool {
	return !strings.HasPrefix(method, controllerService) || method == controllerpb.ReaderApi_NodeStatus_FullMethodName ||
		method == controllerpb.ReaderApi_WaitMetadata_FullMethodName && n.attached != nil
}

// refuseOlder returns an error if this controller has left the quorum, or if the caller has seen a newer lineage of the
// metadata log than this node has.
func (n *Node) refuseOlder(ctx context.Context) error {
	select {
	case <-n.compared:
	case <-ctx.Done():
		return refusal(ctx.Err(), nil)
	}
	if s := n.raft.Superseded(); s != nil {
		return n.supersededRefusal(s, false)
	}
	if seen, own := client.SeenLineage(ctx), int32(n.fsm.Image().Lineage().Number); seen > own {
		return n.notController(false, "the caller has seen lineage %d of the log, but this controller has lineage %d: ask the controllers of the newer lineage", seen, own)
	}
	return nil
}

func (n *Node) supersededRefusal(s *raftnode.Superseded, unknown bool) error {
	return n.notController(unknown, "%s", controllerpb.Sentence(s.Reason(n.raft.ID())))
}

func (n *Node) notController(unknown bool, format string, args ...any) error {
	return client.RefusalStatus(codes.FailedPrecondition, &controllerpb.RefusalDetail{
		Error:          controllerpb.NewError(controllerpb.ErrorCode_ERROR_CODE_NOT_CONTROLLER, format, args...),
		OutcomeUnknown: unknown, NewestLineage: n.newestLineage(),
	}).Err()
}

// guardUnary refuses requests after this controller has left the quorum. If the controller leaves during a request,
// guardUnary returns an error instead of the response, because the change that the response acknowledges may be lost.
func (n *Node) guardUnary(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
	if n.isAnsweredAlways(info.FullMethod) {
		return next(ctx, request)
	}
	if err := n.refuseOlder(ctx); err != nil {
		return nil, err
	}
	response, err := next(ctx, request)
	if s := n.raft.Superseded(); s != nil {
		return nil, n.supersededRefusal(s, !strings.HasPrefix(info.FullMethod, controllerService+"ReaderApi/"))
	}
	return response, err
}

// guardStream refuses streams after this controller has left the quorum, and ends the streams that are open when it
// leaves.
func (n *Node) guardStream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) error {
	if n.isAnsweredAlways(info.FullMethod) {
		return next(server, stream)
	}
	if err := n.refuseOlder(stream.Context()); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	go func() { // ends with the call
		select {
		case <-n.raft.OutOfQuorum():
			cancel()
		case <-ctx.Done():
		}
	}()
	err := next(server, guardedStream{stream, n, ctx})
	if s := n.raft.Superseded(); s != nil {
		return n.supersededRefusal(s, false)
	}
	return err
}

// guardedStream is a stream that sends no messages after this controller has left the quorum.
type guardedStream struct {
	grpc.ServerStream
	n   *Node
	ctx context.Context
}

// Context implements grpc.ServerStream.
func (s guardedStream) Context() context.Context { return s.ctx }

// SendMsg implements grpc.ServerStream.
func (s guardedStream) SendMsg(m any) error {
	if out := s.n.raft.Superseded(); out != nil {
		return s.n.supersededRefusal(out, false)
	}
	return s.ServerStream.SendMsg(m)
}
