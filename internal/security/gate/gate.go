package gate

import (
	"context"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/panics"
	"github.com/quorate/quorate/internal/security"
	"github.com/quorate/quorate/internal/security/certs"
)

const (
	listenerName = "GRPC"
	// handshakesMax limits the TLS handshakes in progress.
	handshakesMax = 256
)

var (
	errPanicked = status.Error(codes.Internal, panics.ErrPanicked.Error())
	// errNoACLs replaces a refusal that would end the watch of a user whose ACLs are not loaded yet.
	errNoACLs = status.Error(codes.Unavailable, "this controller has not loaded the newest ACLs yet: retry, or ask another controller")
)

// Gate protects a GRPC listener. All fields except Image may be nil.
type Gate struct {
	TLS        *certs.Store
	Authorizer *security.Authorizer
	Audit      *security.Audit
	Panics     *panics.Catcher
	// Image returns the node's newest metadata, or nil if it has none.
	Image func() *image.Image
	// Replayed reports whether the node has caught up with the metadata log since its start.
	Replayed func() bool
}

// Listen returns the listener for the gRPC server. It keeps at most connectionsMax connections of l open. With TLS, up to
// a quarter of them is reserved for handshakes, and peers without a certificate never get more.
func (g Gate) Listen(l net.Listener, counts *client.Connections, connectionsMax int) net.Listener {
	if g.TLS == nil {
		return counts.Count(l, connectionsMax)
	}
	handshakes := min(connectionsMax/4, handshakesMax)
	return counts.Count(g.TLS.Listen(l, handshakes, func(peer net.Addr, err error) {
		g.Audit.Refused(security.Caller{Principal: security.Anonymous, Address: security.AddressOf(peer), Listener: listenerName}, "TLS handshake", err.Error())
	}), connectionsMax-handshakes)
}

// ServerOptions returns the options of the gRPC server. Interceptors in later options run after those of the gate.
func (g Gate) ServerOptions() []grpc.ServerOption {
	return append(client.ServerOptions(), grpc.Creds(identifier{insecure.NewCredentials()}),
		grpc.MaxHeaderListSize(headerBytesMax), grpc.InTapHandle((&userCalls{authorizer: g.Authorizer}).admit),
		grpc.ForceServerCodecV2(limitedCodec{encoding.GetCodecV2("proto")}),
		grpc.ChainUnaryInterceptor(g.unary), grpc.ChainStreamInterceptor(g.stream))
}

func (g Gate) unary(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (response any, err error) {
	defer g.Panics.Recover(info.FullMethod, func() { response, err = nil, errPanicked })
	c, err := g.admit(ctx, info.FullMethod)
	if err == nil {
		err = c.checkMessage(request)
	}
	if err != nil {
		return nil, err
	}
	response, err = c.serve(request, func() (any, error) { return next(security.WithCaller(ctx, c.caller), request) })
	if err == nil {
		c.filter(request, response)
	}
	if c.rights.Administrative && g.Audit != nil {
		c.auditChange(request, response, err)
	}
	return response, err
}

func (g Gate) stream(server any, stream grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) (err error) {
	defer g.Panics.Recover(info.FullMethod, func() { err = errPanicked })
	c, err := g.admit(stream.Context(), info.FullMethod)
	if err != nil {
		return err
	}
	return next(server, &checkedStream{stream, security.WithCaller(stream.Context(), c.caller), c})
}

// checkedStream is a stream that checks each received message.
type checkedStream struct {
	grpc.ServerStream
	ctx  context.Context
	call *call
}

func (s *checkedStream) Context() context.Context { return s.ctx }

func (s *checkedStream) RecvMsg(m any) error {
	if err := s.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	return s.call.checkMessage(m)
}

func (s *checkedStream) SendMsg(m any) error {
	if s.call.rights.Lasting {
		if err := s.call.authorize(); err != nil {
			return err
		}
	}
	s.call.filter(nil, m)
	return s.ServerStream.SendMsg(m)
}

// identifier passes the peer of a connection to its calls. The listener has already done the handshake.
type identifier struct {
	credentials.TransportCredentials
}

// identity is the peer of a connection.
type identity struct {
	caller security.Caller
	tls    bool
	local  bool // see Local
}

func (identity) AuthType() string { return "quorate" }

func (identifier) ServerHandshake(conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	peer := certs.PeerOf(conn)
	caller := security.Caller{Principal: peer.Principal, Node: peer.Node, Address: security.AddressOf(conn.RemoteAddr()), Listener: listenerName}
	return conn, identity{caller: caller, tls: peer.TLS}, nil
}

func (i identifier) Clone() credentials.TransportCredentials { return i }
