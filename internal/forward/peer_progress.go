package forward

import (
	"sync"

	"github.com/quorate/quorate/fsm/image"
)

// peerProgress records which metadata offset each other broker has applied. Several callers may wait for the same
// broker. They share its responses, so at most one request to each broker is in flight. All methods may be called from
// any goroutine.
type peerProgress struct {
	mu    sync.Mutex
	peers map[image.BrokerID]*peer
}

type peer struct {
	applied image.MetadataOffset
	// asking is closed when the request in flight to the broker has ended. It is nil if no request is in flight.
	asking chan struct{}
}

// begin reports whether a broker is known to have applied the metadata up to offset. If reached is false, there are two
// cases:
//   - asking is not nil: another caller's request to the broker is in flight. asking is closed when that request has
//     ended.
//   - asking is nil: the caller must send a request to the broker, and then call end.
func (pp *peerProgress) begin(id image.BrokerID, offset image.MetadataOffset) (reached bool, asking <-chan struct{}) {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	if pp.peers == nil {
		pp.peers = make(map[image.BrokerID]*peer)
	}
	p := pp.peers[id]
	if p == nil {
		p = &peer{applied: image.NoOffset}
		pp.peers[id] = p
	}
	switch {
	case p.applied >= offset:
		return true, nil
	case p.asking != nil:
		return false, p.asking
	}
	p.asking = make(chan struct{})
	return false, nil
}

// end records the metadata offset in the broker's response, or [image.NoOffset] after a failed request.
func (pp *peerProgress) end(id image.BrokerID, applied image.MetadataOffset) {
	pp.mu.Lock()
	defer pp.mu.Unlock()
	p := pp.peers[id]
	p.applied = max(p.applied, applied)
	close(p.asking)
	p.asking = nil
}
