package client

import (
	"context"
	"crypto/tls"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/quorate/quorate/internal/client"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// ConnectionsMax limits the open connections of a listener that [Connections.Count] returns.
const ConnectionsMax = client.ConnectionsMax

// ServerOptions returns the options of a gRPC server that match [DialOptions]. A nil tlsConfig means plain text.
func ServerOptions(tlsConfig *tls.Config) []grpc.ServerOption {
	if tlsConfig == nil {
		return client.ServerOptions()
	}
	return append(client.ServerOptions(), grpc.Creds(credentials.NewTLS(tlsConfig)))
}

// Connections counts and limits the connections of gRPC listeners. Its methods Open, Refused and Foreign return the
// counts, and Collectors returns them as metrics. The zero value is ready to use.
type Connections struct{ counts }

type counts = client.Connections

// Count returns a listener whose connections are counted. tlsConfig is the argument of [ServerOptions].
func (c *Connections) Count(l net.Listener, tlsConfig *tls.Config) net.Listener {
	if tlsConfig != nil {
		return c.counts.CountEncrypted(l, ConnectionsMax)
	}
	return c.counts.Count(l, ConnectionsMax)
}

// RefusalStatus returns the status with which a server refuses a request. Clients receive it as a [Refusal].
func RefusalStatus(code codes.Code, detail *controllerpb.RefusalDetail) *status.Status {
	return client.RefusalStatus(code, detail)
}

// SeenLineage returns the newest lineage that the client of an incoming request has seen.
func SeenLineage(ctx context.Context) int32 { return client.SeenLineage(ctx) }

// ForwardedPrincipal returns the principal that the client of an incoming request has set with [WithPrincipal], in the
// form User:NAME. It returns "" if there is none.
func ForwardedPrincipal(ctx context.Context) (string, error) {
	caller, _, err := client.Forwarded(ctx)
	if err != nil {
		return "", err
	}
	return caller.Principal, nil
}
