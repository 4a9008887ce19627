package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/security/certs"
	"github.com/quorate/quorate/quorum/env"
)

// Settings for both sides of a gRPC connection.
const (
	// AnswerBytesMax is the maximum size of a message from a server.
	AnswerBytesMax = client.AnswerBytesMax
	// RequestBytesMax is the maximum size of a message from a client.
	RequestBytesMax = client.RequestBytesMax
	// KeepaliveTime is the time without data after which a peer sends a ping.
	KeepaliveTime = client.KeepaliveTime
	// KeepaliveTimeout is the time after which a connection is closed if the ping is not answered.
	KeepaliveTimeout = client.KeepaliveTimeout
	// HandshakeTimeout limits how long a new connection may take to start HTTP/2.
	HandshakeTimeout = client.HandshakeTimeout
	// StreamsMax limits the concurrent calls of one connection.
	StreamsMax = client.StreamsMax
)

// DialOptions returns the options for a gRPC connection to one node. A nil tlsConfig means plain text.
func DialOptions(network env.Network, tlsConfig *tls.Config) []grpc.DialOption {
	return client.DialOptions(withTLS(network, tlsConfig))
}

// Target returns the gRPC target for an address host:port. The Network resolves the name, not gRPC.
func Target(address string) string { return client.Target(address) }

// withTLS returns a network whose outgoing connections use TLS. It returns network if one of the arguments is nil.
func withTLS(network env.Network, config *tls.Config) env.Network {
	if network == nil || config == nil {
		return network
	}
	config = config.Clone()
	config.NextProtos = []string{"h2"} // gRPC servers require it
	return tlsNetwork{network, config}
}

type tlsNetwork struct {
	env.Network
	config *tls.Config
}

func (n tlsNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	raw, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	config := n.config.Clone()
	config.ServerName = cmp.Or(config.ServerName, host)
	conn := tls.Client(raw, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		raw.Close()
		return nil, fmt.Errorf("%w: %w", certs.ErrHandshake, err)
	}
	return conn, nil
}
