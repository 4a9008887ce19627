package gate

import (
	"bytes"
	"context"
	"io"
	"net"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/client"
	"github.com/quorate/quorate/internal/protocol"
	"github.com/quorate/quorate/internal/security/certs"
)

// Split divides the connections of a listener from [Gate.Listen] between gRPC and Kafka's protocol. A connection that has
// chosen a protocol in its TLS handshake (ALPN) is for gRPC. The first bytes decide about any other connection, because
// nodes and commands of earlier releases do not use ALPN.
//
// A connection counts towards the limits of gRPC until it is known to use Kafka's protocol. Closing grpc closes l, and
// waits for all goroutines. Closing kafka only ends the service of Kafka's protocol.
func Split(l net.Listener) (grpc, kafka net.Listener) {
	s := &splitter{grpc: newBranch(l), kafka: newBranch(l)}
	s.wg.Go(s.acceptLoop)
	return s, s.kafka
}

// splitter is the listener for gRPC.
type splitter struct {
	grpc, kafka *branch
	wg          sync.WaitGroup
}

func (s *splitter) Accept() (net.Conn, error) { return s.grpc.Accept() }
func (s *splitter) Addr() net.Addr            { return s.grpc.Addr() }

func (s *splitter) Close() error {
	s.grpc.cancel()
	err := s.grpc.Listener.Close()
	s.wg.Wait()
	return err
}

func (s *splitter) acceptLoop() {
	for s.grpc.ctx.Err() == nil {
		c, err := s.grpc.Listener.Accept()
		if err != nil || certs.HasChosenProtocol(c) {
			s.grpc.deliver(s.grpc.ctx, c, err) // after an error, the server decides whether and when to try again
			continue
		}
		s.wg.Go(func() { s.route(c) })
	}
}

// route waits for the first bytes of a connection, as long as gRPC would.
func (s *splitter) route(c net.Conn) {
	timer := time.AfterFunc(client.HandshakeTimeout, func() { c.Close() })
	stop := context.AfterFunc(s.grpc.ctx, func() { c.Close() })
	var first [4]byte
	_, err := io.ReadFull(c, first[:])
	timer.Stop()
	stop()
	switch {
	case err != nil:
		c.Close()
	case protocol.Recognize(first) == protocol.Kafka:
		s.kafka.deliver(s.grpc.ctx, unread(client.Uncount(c), first[:]), nil)
	default:
		s.grpc.deliver(s.grpc.ctx, unread(c, first[:]), nil)
	}
}

// branch is the listener for one protocol.
type branch struct {
	net.Listener
	ready  chan accepted
	ctx    context.Context // ends when the branch is closed
	cancel context.CancelFunc
}

type accepted struct {
	conn net.Conn
	err  error
}

func newBranch(l net.Listener) *branch {
	b := &branch{Listener: l, ready: make(chan accepted)}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

func (b *branch) Accept() (net.Conn, error) {
	select {
	case a := <-b.ready:
		return a.conn, a.err
	case <-b.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (b *branch) Close() error {
	b.cancel()
	return nil
}

// deliver waits until Accept has taken a result. It closes the connection if the branch is closed or ctx ends first.
func (b *branch) deliver(ctx context.Context, c net.Conn, err error) {
	select {
	case b.ready <- accepted{c, err}:
		return
	case <-b.ctx.Done():
	case <-ctx.Done():
	}
	if c != nil {
		c.Close()
	}
}

// unread returns a connection that returns the bytes first before those of c.
func unread(c net.Conn, first []byte) net.Conn {
	return &unreadConn{c, io.MultiReader(bytes.NewReader(first), c)}
}

type unreadConn struct {
	net.Conn
	all io.Reader
}

func (c *unreadConn) Read(p []byte) (int, error) { return c.all.Read(p) }

// NetConn returns the wrapped connection, for [certs.PeerOf].
func (c *unreadConn) NetConn() net.Conn { return c.Conn }
