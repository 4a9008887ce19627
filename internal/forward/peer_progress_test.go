package forward

import (
	"context"
	"sync"
	"testing"

	"google.golang.org/grpc"

	"github.com/quorate/quorate/broker/metadata/metadatatest"
	"github.com/quorate/quorate/fsm/image"
	"github.com/quorate/quorate/internal/security/certs"
	controllerpb "github.com/quorate/quorate/proto/controller/v1"
)

// waitingPeer is a connection to a broker that returns its metadata offset only when the test provides it.
type waitingPeer struct {
	recordingConn
	requested chan int64
	answer    chan int64
}

func (p *waitingPeer) Invoke(_ context.Context, _ string, in, out any, _ ...grpc.CallOption) error {
	p.requested <- in.(*controllerpb.WaitMetadataRequest).MetadataOffset
	out.(*controllerpb.WaitMetadataResponse).MetadataOffset = <-p.answer
	return nil
}

// TestRequestsShareTheProgressOfABroker lets many requests wait for another broker. One response completes all of them,
// and only a request for a higher offset sends a new request.
func TestRequestsShareTheProgressOfABroker(t *testing.T) {
	const requests = 50
	peer := &waitingPeer{requested: make(chan int64, 2*requests), answer: make(chan int64, 2*requests)}
	im := metadatatest.NewWorld(t).Put(metadatatest.BrokerRecord(1, 0), metadatatest.BrokerRecord(2, 1))
	ad := &Admin{
		ID: 1, Newest: func() *image.Image { return im },
		Connect: func(certs.Target, string) (grpc.ClientConnInterface, error) { return peer, nil },
	}
	wait := func(offset image.MetadataOffset) {
		if err := ad.WaitEveryBroker(t.Context(), offset, []image.BrokerID{2}); err != nil {
			t.Error(err)
		}
	}
	var waiting sync.WaitGroup
	waiting.Go(func() { wait(5) })
	if requested := <-peer.requested; requested != 5 {
		t.Errorf("requested offset %d", requested)
	}
	for i := range requests {
		waiting.Go(func() { wait(image.MetadataOffset(5 + i)) })
	}
	peer.answer <- 5 + requests
	waiting.Wait()
	if n := len(peer.requested); n > 0 {
		t.Errorf("%d more requests", n)
	}
	peer.answer <- 100
	wait(6 + requests)
	if requested := <-peer.requested; requested != 6+requests {
		t.Errorf("requested offset %d", requested)
	}
}
