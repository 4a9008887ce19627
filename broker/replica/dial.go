package replica

import (
	"context"
	"net"
	"sync/atomic"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/env"
	"github.com/quorate/quorate/internal/security/certs"
)

// Dialer opens connections to other brokers.
type Dialer interface {
	// Dial returns a connection that opens when it is first used. The caller closes it.
	Dial(broker image.BrokerID, address string) (Conn, error)
}

// Conn is a connection to a broker.
type Conn interface {
	grpc.ClientConnInterface
	// Received returns how many bytes have arrived on the connection, including incomplete messages.
	Received() int64
	Close() error
}

// GRPC returns a Dialer for gRPC connections, with the options that all nodes use. If store is nil, the connections
// are not encrypted.
func GRPC(network env.Network, store *certs.Store) Dialer { return grpcDialer{network, store} }

type grpcDialer struct {
	network env.Network
	store   *certs.Store
}

func (d grpcDialer) Dial(broker image.BrokerID, address string) (Conn, error) {
	c := &grpcConn{network: countingNetwork{Network: d.network, received: new(atomic.Int64)}}
	var err error
	c.ClientConn, err = grpc.NewClient(client.Target(address), client.DialOptions(d.store.Network(c.network, certs.Broker(int32(broker))))...)
	return c, err
}

type grpcConn struct {
	*grpc.ClientConn
	network countingNetwork
}

func (c *grpcConn) Received() int64 { return c.network.received.Load() }

// countingNetwork counts the bytes that arrive on the connections that it opens.
type countingNetwork struct {
	env.Network
	received *atomic.Int64
}

func (n countingNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	c, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return countingConn{c, n.received}, nil
}

type countingConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}
