package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"

	"github.com/quorate/quorate/internal/security/certs"
)

// conns contains one gRPC connection for each destination. A connection is opened when it is first used.
type conns struct {
	options func(certs.Target) []grpc.DialOption

	mu     sync.Mutex
	open   map[destination]*grpc.ClientConn
	order  []destination // by last use, oldest first
	closed bool
}

// destination is an address with the node that must listen there.
type destination struct {
	address string
	node    certs.Target
}

// get returns the connection to a destination. It creates the connection if there is none.
func (cs *conns) get(to destination) (*grpc.ClientConn, error) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.closed {
		return nil, ErrClosed
	}
	if cc, ok := cs.open[to]; ok {
		i := slices.Index(cs.order, to)
		cs.order = append(slices.Delete(cs.order, i, i+1), to)
		return cc, nil
	}
	if len(cs.open) >= connectionsMax {
		oldest := cs.order[0]
		cs.order = cs.order[1:]
		cs.open[oldest].Close()
		delete(cs.open, oldest)
	}
	cc, err := grpc.NewClient(Target(to.address), cs.options(to.node)...)
	if err != nil {
		return nil, err
	}
	cs.open[to] = cc
	cs.order = append(cs.order, to)
	return cc, nil
}

func (cs *conns) close() {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.closed = true
	for _, cc := range cs.open {
		cc.Close()
	}
	cs.open = nil
}

// sentKey is the context key of a flag (*atomic.Bool) that is set when a part of the request may have been sent.
type sentKey struct{}

// wasSent reports whether a part of the request with this context may have been sent.
func wasSent(ctx context.Context) bool {
	sent, ok := ctx.Value(sentKey{}).(*atomic.Bool)
	return ok && sent.Load()
}

// sentMark is a gRPC stats handler that sets the flag with the key sentKey.
type sentMark struct{}

func (sentMark) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }

func (sentMark) HandleRPC(ctx context.Context, s stats.RPCStats) {
	switch s.(type) {
	case *stats.OutHeader, *stats.OutPayload:
		if sent, ok := ctx.Value(sentKey{}).(*atomic.Bool); ok {
			sent.Store(true)
		}
	}
}

func (sentMark) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (sentMark) HandleConn(context.Context, stats.ConnStats)                       {}
