package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/settings"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Settings for both sides of a gRPC connection.
const (
	// AnswerBytesMax is the maximum size of a gRPC message from a server. The largest message contains one record
	// batch, and the offsets of all partitions in a replica fetch. Metadata entries and parts of snapshots are much
	// smaller.
	AnswerBytesMax = settings.RecordBatchBytesMax + 4<<20
	// RequestBytesMax is the maximum size of a gRPC message from a client. An item of a request needs about 100 bytes.
	// So a request with too many items for the controller can still be received, and the client gets a useful error.
	// Package quorum limits the total size of waiting requests.
	RequestBytesMax = 8 << 20
	// KeepaliveTime is the time without data after which a peer sends a keepalive ping.
	KeepaliveTime = 10 * time.Second
	// KeepaliveTimeout is the time after which a connection is closed if the ping is not answered.
	KeepaliveTimeout = 2 * time.Second
	// keepaliveTimeMin is the minimum time between two pings of a client. A server closes connections with more
	// frequent pings.
	keepaliveTimeMin = 5 * time.Second
	// HandshakeTimeout limits how long a new connection may take to start HTTP/2.
	HandshakeTimeout = 5 * time.Second
	// StreamsMax limits the concurrent calls of one connection.
	StreamsMax = 1024

	// connectTimeout is the short limit of a connection attempt (see [env.Redialer]), and of the server's first frame.
	connectTimeout = time.Second
	// redialWaitMin and redialWaitMax limit the pause after a failed connection attempt. The longest pause is short, so that a
	// node that has returned is found soon. ClientConn.ResetConnectBackoff must not be used for this: it can end the process,
	// because it reads a map without a lock (gRPC 1.85).
	redialWaitMin = 50 * time.Millisecond
	redialWaitMax = 250 * time.Millisecond
)

// DialOptions returns the options of every outgoing gRPC connection of a node or a command. For TLS, pass the result of
// [certs.Store.Network].
func DialOptions(network env.Network) []grpc.DialOption {
	var redialer env.Redialer
	var wasSilent atomic.Bool
	return []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()), // the network does the handshake
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := redialer.Dial(ctx, address, connectTimeout, func(ctx context.Context) (net.Conn, error) { return network.Dial(ctx, address) })
			if err != nil {
				return nil, err
			}
			limit := connectTimeout
			if wasSilent.Swap(false) {
				limit = HandshakeTimeout
			}
			return &greetedConn{conn, time.AfterFunc(limit, func() { wasSilent.Store(true); conn.Close() })}, nil
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: KeepaliveTime, Timeout: KeepaliveTimeout}),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: redialWaitMin, Multiplier: 1.6, Jitter: 0.2, MaxDelay: redialWaitMax},
			MinConnectTimeout: 2 * env.DialMax, // the dialer has its own limits
		}),
		grpc.WithDefaultCallOptions(
			grpc.MaxCallRecvMsgSize(AnswerBytesMax), grpc.MaxCallSendMsgSize(RequestBytesMax)),
		grpc.WithChainUnaryInterceptor(checkRequestSize),
		grpc.WithDisableServiceConfig(),
		grpc.WithNoProxy(),
	}
}

// greetedConn is closed if the server sends nothing in time. Calls to a stopped process then fail, and do not wait.
type greetedConn struct {
	net.Conn
	silence *time.Timer
}

func (c *greetedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.silence != nil { // one goroutine reads at a time
		c.silence.Stop()
		c.silence = nil
	}
	return n, err
}

// IsRefused reports whether a host refuses connections to a GRPC listener, because no process listens at the address. It
// is false if the host does not answer within a second.
func IsRefused(ctx context.Context, network env.Network, address string) bool {
	return errors.Is(tryConnect(ctx, network, address), syscall.ECONNREFUSED)
}

// Accepts reports whether a GRPC listener accepts a connection in time.
func Accepts(ctx context.Context, network env.Network, address string) bool {
	return tryConnect(ctx, network, address) == nil
}

func tryConnect(ctx context.Context, network env.Network, address string) error {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	conn, err := network.Dial(ctx, address)
	if err == nil {
		_, _ = io.WriteString(conn, preface) // otherwise the listener would count the connection as foreign
		conn.Close()
	}
	return err
}

// Target returns the gRPC target for an address host:port. gRPC does not resolve the name itself.
func Target(address string) string { return "passthrough:///" + address }

// ServerOptions returns the options of every gRPC server. Their message sizes and keepalive times match the options
// that [DialOptions] returns for clients.
func ServerOptions() []grpc.ServerOption {
	return []grpc.ServerOption{
		grpc.MaxRecvMsgSize(RequestBytesMax),
		grpc.MaxSendMsgSize(AnswerBytesMax),
		grpc.MaxConcurrentStreams(StreamsMax),
		grpc.ConnectionTimeout(HandshakeTimeout),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: keepaliveTimeMin, PermitWithoutStream: true}),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: KeepaliveTime, Timeout: KeepaliveTimeout}),
	}
}

// checkRequestSize returns an error for a request above RequestBytesMax, because every server would refuse it with a
// less useful error.
func checkRequestSize(ctx context.Context, method string, request, answer any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption) error {
	if m, ok := request.(proto.Message); ok {
		if n := proto.Size(m); n > RequestBytesMax {
			return &Refusal{
				Code:    controllerpb.ErrorCode_ERROR_CODE_POLICY_VIOLATION,
				Message: fmt.Sprintf("the request has %d bytes, the limit is %d: split it", n, RequestBytesMax),
			}
		}
	}
	return invoke(ctx, method, request, answer, cc, options...)
}
