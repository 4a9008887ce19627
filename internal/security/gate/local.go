package gate

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security"
)

// Local calls the unary methods of gRPC services in the same process, through the gate. It is for another listener of
// the node, which has already authenticated the caller in the context (see [security.WithCaller]).
//
// The calls have the rights of both roles, unless they are made on behalf of a client (see [client.Forward]). A refusal
// is returned as a [*client.Refusal].
type Local struct {
	gate    Gate
	after   grpc.UnaryServerInterceptor
	methods map[string]localMethod
}

type localMethod struct {
	server  any
	handler grpc.MethodHandler
}

// Local returns a connection without services. The interceptor runs after the gate.
func (g Gate) Local(after grpc.UnaryServerInterceptor) *Local {
	return &Local{gate: g, after: after, methods: map[string]localMethod{}}
}

// RegisterService implements [grpc.ServiceRegistrar]. It must not be called after Invoke.
func (l *Local) RegisterService(service *grpc.ServiceDesc, server any) {
	for _, m := range service.Methods {
		l.methods["/"+service.ServiceName+"/"+m.MethodName] = localMethod{server, m.Handler}
	}
}

// Invoke implements [grpc.ClientConnInterface]. It copies both messages, because the gate and the services change them.
func (l *Local) Invoke(ctx context.Context, method string, request, reply any, _ ...grpc.CallOption) error {
	m, ok := l.methods[method]
	if !ok {
		return status.Errorf(codes.Unimplemented, "method %s is not served", method)
	}
	encoded, err := proto.Marshal(request.(proto.Message))
	if err != nil { // a name that is not UTF-8 must not reach the metadata log
		return &client.Refusal{Code: invalidRequest, Message: "a name in the request is not valid UTF-8: correct it"}
	}
	sent, _ := metadata.FromOutgoingContext(ctx)
	ctx = peer.NewContext(metadata.NewIncomingContext(ctx, sent), &peer.Peer{AuthInfo: identity{caller: security.CallerOf(ctx), local: true}})
	ctx = metadata.NewOutgoingContext(ctx, nil) // the calls of the service itself are not made for the client
	decode := func(to any) error { return proto.Unmarshal(encoded, to.(proto.Message)) }
	response, err := m.handler(m.server, ctx, decode, func(ctx context.Context, request any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		return l.gate.unary(ctx, request, info, func(ctx context.Context, request any) (any, error) { return l.after(ctx, request, info, next) })
	})
	if refusal, ok := client.AsRefusal(err); ok {
		return refusal
	}
	if err == nil {
		proto.Merge(reply.(proto.Message), response.(proto.Message))
	}
	return err
}

// NewStream implements [grpc.ClientConnInterface]. It always returns an error.
func (l *Local) NewStream(_ context.Context, _ *grpc.StreamDesc, method string, _ ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Errorf(codes.Unimplemented, "method %s is a stream, and only unary methods can be called in the process", method)
}
