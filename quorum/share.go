package quorum

import (
	"context"
	"fmt"
	"net"
	"sync"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/internal/reader"
	"github.com/quorate/quorate/internal/security/gate"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// Share passes the connections of the GRPC listener that use Kafka's protocol to another server. Run calls serve while
// Raft is open. serve must close the listener and return when its context ends. Share must be called before Run.
func (n *Node) Share(serve func(context.Context, net.Listener) error) { n.shared = serve }

// Local returns a connection that calls the unary methods of this controller without the network, with all rights of a
// node. Only the function that was passed to [Node.Share] may send requests over it.
func (n *Node) Local() grpc.ClientConnInterface {
	local := n.gate().Local(n.guardUnary)
	controllerpb.RegisterBrokerApiServer(local, &brokerServer{n: n})
	controllerpb.RegisterOperatorApiServer(local, &operatorServer{n: n})
	controllerpb.RegisterReaderApiServer(local, reader.New(n))
	return local
}

// share starts the server that shares the GRPC listener, if there is one. It returns the listener for gRPC.
func (n *Node) share(ctx context.Context, listener net.Listener, parts *sync.WaitGroup, failed chan<- error) net.Listener {
	if n.shared == nil {
		return listener
	}
	own, other := gate.Split(listener)
	parts.Go(func() {
		if err := n.shared(ctx, other); err != nil {
			select {
			case failed <- fmt.Errorf("quorum: serve Kafka's protocol: %w", err):
			case <-ctx.Done():
			}
		}
	})
	return own
}
