package quorum

import (
	"google.golang.org/grpc"

	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/reader"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// readerServer implements ReaderApi: the reads that brokers serve too, and Watch.
type readerServer struct {
	*reader.Server
	n *Node
}

// Watch implements ReaderApi. A watch can continue from each image that the node keeps in memory.
func (s readerServer) Watch(r *controllerpb.WatchRequest, stream grpc.ServerStreamingServer[controllerpb.WatchResponse]) error {
	return s.n.streams.Watch(r, stream, func(offset image.MetadataOffset) (*image.Image, bool) {
		im, _, ok := s.n.fsm.imageAt(offset)
		return im, ok
	})
}

// isReplayed reports whether the node has applied its log since its start.
func (n *Node) isReplayed() bool {
	if n.hasReplayed.Load() {
		return true
	}
	ready, _ := n.Ready()
	return ready
}
